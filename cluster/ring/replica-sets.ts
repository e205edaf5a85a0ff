import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import {
  FULL_REPLICATION_AT,
  PARTIAL_REPLICATION_ABOVE,
  REPLICATION_FACTOR,
} from '../resource-limits.ts'
import { Placement } from './placement.ts'

/**
 * How many nodes replicate each key: all, a fixed number, or depending on the number of members.
 */
export type CopiesWanted = 'auto' | 'all' | number

/** A peer on its stream, or all members by a broadcast. */
export type Recipient = NodeId | 'all'

/**
 * Determines the replicas of a key: its owner and the next nodes on the ring. In a small cluster
 * these are all members. In a large cluster they are a few (partial replication), so that the
 * traffic of a node does not grow with the number of members.
 *
 * Every node decides by its own ring. Two different rings do no harm: a broadcast also reaches
 * those few replicas, counts that another node would not keep are merged like any other, and a
 * digest says which entries it covers.
 */
export class ReplicaSets {
  /** Number of replicas of a key with partial replication. */
  readonly replicationFactor: number
  readonly #configured: CopiesWanted
  readonly #membership: Membership
  readonly #stableAfterMs: number
  #isPartial = false
  /** The time of the last change of the ring that `takeRingChanged` has reported. */
  #comparedRingMs = Number.NEGATIVE_INFINITY
  #ringWithJoiners = { view: 0, joining: NO_NODES, placement: new Placement([]) }

  /**
   * `stableAfterMs`: a ring that has not changed for this long is most likely the same on all
   * nodes.
   */
  constructor(membership: Membership, configured: CopiesWanted, stableAfterMs: number) {
    this.replicationFactor = typeof configured === 'number' ? configured : REPLICATION_FACTOR
    this.#configured = configured
    this.#membership = membership
    this.#stableAfterMs = stableAfterMs
  }

  /** Whether only some nodes replicate each key, according to this node. */
  get isPartial(): boolean {
    return this.#isPartial
  }

  /**
   * Updates the mode. Returns true once after each change of the ring: keys may have new replicas
   * that lack their counts, and only some nodes may have the latest counts of a member that died.
   * Call at every tick.
   */
  takeRingChanged(nowMs: number): boolean {
    const { placement, ringChangedMs: changedMs } = this.#membership
    const size = placement.members.length
    this.#isPartial = isPartiallyReplicated(this.#configured, size, this.#isPartial)
    if (changedMs === this.#comparedRingMs || nowMs - changedMs < this.#stableAfterMs) return false
    this.#comparedRingMs = changedMs
    return true
  }

  /**
   * Owner, first successor, second successor ... A joining node is listed at its future position,
   * but does not replace another replica before it has joined. It therefore misses no counts
   * meanwhile, and nothing is lost if it never joins.
   */
  replicas(hashHi: number): readonly NodeId[] {
    const { placement, joining } = this.#withJoiners()
    return placement.preferenceList(hashHi, this.replicationFactor, joining)
  }

  /**
   * The recipients of this node's counts for a key: its replicas. A node that is not a replica acts
   * as a fallback and sends to all members: it does not know which other nodes are fallbacks, too,
   * or which node decides next.
   */
  recipients(hashHi: number): readonly Recipient[] {
    const replicas = this.replicas(hashHi)
    return replicas.includes(this.#membership.self.id) ? replicas : [...replicas, 'all']
  }

  /** Whether the peer will become a replica of some keys, with partial replication. */
  isJoining(peer: NodeId): boolean {
    return this.#isPartial && this.#membership.joiningPeers().includes(peer)
  }

  /**
   * Whether this node may give up keys that it does not replicate. Not while it may be a fallback
   * for nodes on the other side of a partition: its admissions then weigh more than their count.
   */
  canDropKeys(nowMs: number): boolean {
    return this.#isPartial && this.#membership.unreachable(nowMs).size === 0
  }

  /** Whether the node needs an entry: it is a replica of the key, or it wrote the entry. */
  isRelevantTo(node: NodeId, hashHi: number, writer: NodeId): boolean {
    return writer === node || this.replicas(hashHi).includes(node)
  }

  /** The ring as it will be when the joining nodes have joined. */
  #withJoiners() {
    const { self, placement, ring } = this.#membership
    const { view } = placement
    const others = this.#membership.joiningPeers()
    const joining = self.state === 'joining' ? [...others, self.id] : others
    const cached = this.#ringWithJoiners
    if (cached.view === view && isSameList(cached.joining, joining)) return cached
    const members =
      joining.length === 0 ? placement : ring.placementOf([...placement.members, ...joining])
    this.#ringWithJoiners = { view, joining, placement: members }
    return this.#ringWithJoiners
  }
}

/** The two thresholds differ, so that a cluster near one of them does not keep switching modes. */
export function isPartiallyReplicated(
  configured: CopiesWanted,
  members: number,
  wasPartial: boolean,
): boolean {
  if (configured === 'all') return false
  if (typeof configured === 'number') return members > configured
  return wasPartial ? members > FULL_REPLICATION_AT : members > PARTIAL_REPLICATION_ABOVE
}

function isSameList(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((id, at) => id === b[at])
}

const NO_NODES: readonly NodeId[] = []
