import type { MemberState } from '../message.ts'

/**
 * A cluster with more members is large: its heartbeats go to a few peers, and rumours are not
 * broadcast. Higher: the work of each node grows with the members, and much faster when they are late.
 */
export const SMALL_CLUSTER_MEMBERS_MAX = 8
/**
 * Up to this size, the connection for gossipsub follows its link after a second. Further nodes
 * connect later. Higher: checks wait for the handshakes when several nodes start at once.
 */
export const CONNECTED_NODES_MAX = 3

/**
 * Replicas of a key in a large cluster: two may die at the same time, and a third still has its
 * counts. More: more traffic for each key.
 */
export const REPLICATION_FACTOR = 3
/**
 * A single replica would be the owner itself, and no other node could take over its keys. Above the
 * maximum, use full replication.
 */
export const REPLICATION_FACTOR_MIN = 2
export const REPLICATION_FACTOR_MAX = 16
/**
 * With more than `partialAbove` members, a key has `REPLICATION_FACTOR` replicas instead of one on
 * every node. With `fullAt` members or fewer, every node is a replica again at once. In between, that
 * takes `FULL_REPLICATION_AFTER_MS`.
 */
export const REPLICATION_SIZES = { partialAbove: SMALL_CLUSTER_MEMBERS_MAX, fullAt: 6 } as const
/** The same if other nodes than the replicas rely on a key's counts; see `ClusterMode`. */
const ALL_COPIES_REPLICATION_SIZES = { partialAbove: 16, fullAt: 12 } as const
/**
 * Shorter: the extra pods of a deployment switch the mode with each step. Longer: new nodes have
 * another mode than their peers for longer.
 */
const FULL_REPLICATION_AFTER_MS = 30_000

/**
 * How many nodes replicate each key: all, a fixed number, or depending on the number of members.
 */
export type CopiesWanted = 'auto' | 'all' | number

export interface ModeSettings {
  /** Default: `auto`. */
  readonly copies?: CopiesWanted | undefined
  readonly hasRegions?: boolean
}

/**
 * Which protocol this node speaks. This is the only place that derives it from the size of the cluster.
 *
 * - **Partial**: each key has a few replicas, instead of a copy on every node.
 * - **Large**: heartbeats go to a few peers, which relay them, and rumours are not broadcast.
 *
 * They follow from two numbers. The *ring* has the members that own keys. The *nodes* also include
 * those that join, leave or may be alive behind a split. With the default settings:
 *
 * | situation                          | ring | nodes | partial | large |
 * |------------------------------------|------|-------|---------|-------|
 * | eight members                      | 8    | 8     | no      | no    |
 * | a ninth one is joining             | 8    | 9     | no      | yes   |
 * | it has joined                      | 9    | 9     | yes     | yes   |
 * | this side of a split has 3 of them | 3    | 9     | yes     | yes   |
 * | one of nine has just left          | 8    | 8     | for 30 s| no    |
 *
 * Every node computes its own mode, so nodes in different modes must work together.
 */
export class ClusterMode {
  /** Number of replicas of a key with partial replication. */
  readonly replicationFactor: number
  readonly #settings: ModeSettings
  #nodes = 0
  #smallNodesMax: number = SMALL_CLUSTER_MEMBERS_MAX
  #isPartial = false
  /** When the ring was last too large for all copies. */
  #tooLargeMs = Number.NEGATIVE_INFINITY
  #replicationChangedMs = Number.NEGATIVE_INFINITY
  /** See `onPartialPeer`. */
  #peerPartialMs = Number.NEGATIVE_INFINITY

  constructor(settings: ModeSettings = {}) {
    const { copies } = settings
    this.#settings = settings
    this.replicationFactor = typeof copies === 'number' ? copies : REPLICATION_FACTOR
  }

  get isLarge(): boolean {
    return this.#nodes > this.#smallNodesMax
  }

  get isPartial(): boolean {
    return this.#isPartial
  }

  /** When `isPartial` has last changed. */
  get replicationChangedMs(): number {
    return this.#replicationChangedMs
  }

  /**
   * Whether replication is partial, here or at a peer, or has been after this time. Some members may then
   * lack counts.
   */
  wasPartialSince(sinceMs: number): boolean {
    return this.#isPartial || Math.max(this.#replicationChangedMs, this.#peerPartialMs) > sinceMs
  }

  /** Whether a node in this state relies on broadcasts. Otherwise they only repeat what links carry. */
  needsBroadcasts(ownState: MemberState): boolean {
    const hasAllKeys = !this.#isPartial && ownState === 'active'
    return !this.isLarge || hasAllKeys || this.#settings.hasRegions === true
  }

  /**
   * A peer sends only some keys to this node. For example, 7 nodes stay partial for a while after a
   * deployment in which they were 9. A node that joins them then lacks most keys, although its ring is small.
   */
  onPartialPeer(nowMs: number): void {
    this.#peerPartialMs = nowMs
  }

  /** `isLarge` follows at once, because a joiner can learn of many members between two ticks. */
  setNodes(nodes: number): void {
    this.#nodes = nodes
  }

  /** Decides whether replication is partial. */
  tick(ringSize: number, ownState: MemberState, nowMs: number): void {
    // The members of a large cluster do not send a joiner the digest that would show their mode.
    if (this.isLarge && ownState === 'joining') this.onPartialPeer(nowMs)
    const sizes = this.#replicationSizes
    const isTooLarge = ringSize > sizes.partialAbove
    if (isTooLarge) this.#tooLargeMs = nowMs
    const isPartial = isTooLarge || (this.#isPartial && this.#staysPartial(ringSize, sizes, nowMs))
    if (isPartial !== this.#isPartial) this.#replicationChangedMs = nowMs
    this.#isPartial = isPartial
    // If the settings keep all keys on more than eight nodes, the cluster stays small. Counts are then
    // broadcast, and a node needs the heartbeats of each author to notice that it has missed some.
    const allCopiesMax = isPartial ? sizes.fullAt : sizes.partialAbove
    this.#smallNodesMax = Math.max(SMALL_CLUSTER_MEMBERS_MAX, allCopiesMax)
  }

  /** The ring is small enough for all copies again. But copying all keys to all nodes is much work. */
  #staysPartial(ringSize: number, sizes: ReplicationSizes, nowMs: number): boolean {
    // The other nodes are behind a split or still hand over, so those in the ring have enough to do.
    const hasManyNodes = this.#nodes > Math.max(SMALL_CLUSTER_MEMBERS_MAX, sizes.partialAbove)
    if (hasManyNodes && !this.#prefersAllCopies) return true
    // The next step of a deployment may exceed the size again.
    const wasTooLarge = nowMs - this.#tooLargeMs < FULL_REPLICATION_AFTER_MS
    return wasTooLarge && ringSize > sizes.fullAt
  }

  /** With regions, other nodes than the replicas decide a key, and need its counts. */
  get #prefersAllCopies(): boolean {
    return this.#settings.hasRegions === true
  }

  get #replicationSizes(): ReplicationSizes {
    const { copies = 'auto' } = this.#settings
    if (copies === 'auto')
      return this.#prefersAllCopies ? ALL_COPIES_REPLICATION_SIZES : REPLICATION_SIZES
    const size = copies === 'all' ? Number.POSITIVE_INFINITY : copies
    return { partialAbove: size, fullAt: size }
  }
}

/** See `REPLICATION_SIZES`. */
type ReplicationSizes = Readonly<Record<'partialAbove' | 'fullAt', number>>

/**
 * Whether the transport can afford to deliver broadcasts to each linked peer directly. That is a
 * question of cost and not of the mode: 40 nodes with `copies: all` are not large, but cannot afford it.
 */
export function isFullMesh(linkedPeers: number): boolean {
  return linkedPeers < SMALL_CLUSTER_MEMBERS_MAX
}
