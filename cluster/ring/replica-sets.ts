import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import {
  ALL_COPIES_REPLICATION_SIZES,
  FULL_REPLICATION_AFTER_MS,
  REPLICATION_FACTOR,
  REPLICATION_SIZES,
} from '../resource-limits.ts'
import { Placement } from './placement.ts'
import { Zones } from './zones.ts'

/**
 * How many nodes replicate each key: all, a fixed number, or depending on the number of members.
 */
export type CopiesWanted = 'auto' | 'all' | number

/** A peer on its stream, or all members by a broadcast. */
export type Recipient = NodeId | 'all'

export interface ReplicationNeeds {
  /** True with local mode. */
  prefersAllCopies(): boolean
  readonly hasRegions: boolean
  /** See `Forwarder.suspectsSplit`. Default: never. */
  suspectsSplit?(nowMs: number): boolean
}

const NO_NEEDS: ReplicationNeeds = { prefersAllCopies: () => false, hasRegions: false }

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
  readonly zones = new Zones()
  readonly #configured: CopiesWanted
  readonly #membership: Membership
  readonly #stableAfterMs: number
  readonly #needs: ReplicationNeeds
  #isPartial = false
  /** When the ring was last too large for all copies, and the size that it exceeded. */
  #exceeded = { size: 0, atMs: Number.NEGATIVE_INFINITY }
  /** When the mode has last changed. */
  #switchedMs = Number.NEGATIVE_INFINITY
  /** See `onPartialPeer`. */
  #peerPartialMs = Number.NEGATIVE_INFINITY
  /** The time of the last change of the ring that `takeRingChanged` has reported. */
  #comparedRingMs = Number.NEGATIVE_INFINITY
  #ringWithJoiners = { view: 0, joining: NO_NODES, placement: new Placement([]) }
  /** The ring with the members in `ids`, which are unreachable. */
  #wholeRing = { view: 0, ids: NO_NODES, placement: new Placement([]) }

  /**
   * `stableAfterMs`: a ring that has not changed for this long is most likely the same on all
   * nodes.
   */
  constructor(
    membership: Membership,
    configured: CopiesWanted,
    stableAfterMs: number,
    needs = NO_NEEDS,
  ) {
    this.#needs = needs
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
   * Whether replication is partial, here or at a peer, or has been after this time. Some members may then
   * lack counts.
   */
  wasPartialSince(sinceMs: number): boolean {
    return this.#isPartial || Math.max(this.#switchedMs, this.#peerPartialMs) > sinceMs
  }

  /**
   * A peer sends only some keys to this node. For example, 7 nodes stay partial for a while after a
   * deployment in which they were 9. A node that joins them then lacks most keys, although its ring is small.
   */
  onPartialPeer(nowMs: number): void {
    this.#peerPartialMs = nowMs
  }

  /** Whether counts are broadcast. Otherwise broadcasts only repeat what links carry. */
  get needsBroadcasts(): boolean {
    const { isLarge, self } = this.#membership
    const isFull = !this.#isPartial && self.state === 'active'
    return !isLarge || isFull || this.#needs.hasRegions
  }

  /**
   * Updates the mode. Returns true once after changes of the ring or the mode, if all nodes have to
   * compare their counts: keys may have new replicas that lack their counts, and only some nodes may
   * have the latest counts of a member that died. With partial replication, nodes that join or leave
   * in order move their counts themselves. Call at every tick.
   */
  takeRingChanged(nowMs: number): boolean {
    const { ring } = this.#membership
    this.#updateMode(nowMs)
    const changedMs = Math.max(ring.changedMs, this.#switchedMs)
    if (changedMs === this.#comparedRingMs || nowMs - changedMs < this.#stableAfterMs) return false
    this.#comparedRingMs = changedMs
    const { needsRepair } = ring
    ring.needsRepair = false
    return needsRepair || !this.#isPartial
  }

  #updateMode(nowMs: number): void {
    const membership = this.#membership
    const prefersAll = this.#needs.hasRegions || this.#needs.prefersAllCopies()
    const { partialAbove, fullAt } = replicationSizes(this.#configured, prefersAll)
    const { length } = membership.placement.members
    // The members of a large cluster do not send a joiner the digest that would show their mode.
    if (membership.isLarge && membership.self.state === 'joining') this.onPartialPeer(nowMs)
    if (length > partialAbove) this.#exceeded = { size: partialAbove, atMs: nowMs }
    const { size, atMs } = this.#exceeded
    const isRecent = size === partialAbove && nowMs - atMs < FULL_REPLICATION_AFTER_MS
    // The small side of a split has enough work without copying all keys to all its nodes. So have the
    // few nodes to which many others hand over.
    const hasMoreNodes = !prefersAll && membership.isLarge
    const staysPartial = this.#isPartial && (hasMoreNodes || (isRecent && length > fullAt))
    const isPartial = length > partialAbove || staysPartial
    if (isPartial !== this.#isPartial) this.#switchedMs = nowMs
    this.#isPartial = isPartial
    // A node notices lost broadcasts of counts by the heartbeats of their author.
    membership.setSmallMembersMax(isPartial ? fullAt : partialAbove)
  }

  /**
   * Owner, first successor, second successor ... A joining node is listed at its future position,
   * but does not replace another replica before it has joined. It therefore misses no counts
   * meanwhile, and nothing is lost if it never joins.
   */
  replicas(hashHi: number): readonly NodeId[] {
    const { placement, joining } = this.#withJoiners()
    const first = placement.preferenceList(hashHi, this.replicationFactor, joining)
    return this.zones.spread(first, placement, hashHi, joining)
  }

  /**
   * Whether this node knows what a key has used. It does not if it is no replica, or has become one because
   * all replicas are on the other side of a split.
   */
  hasCounts(hashHi: number, nowMs: number): boolean {
    if (!this.#isPartial) return true
    const { self, placement, ring } = this.#membership
    if (!this.replicas(hashHi).includes(self.id)) return false
    const unreachable = this.#membership.unreachable(nowMs)
    if (unreachable.size === 0) return true
    const [{ view }, ids] = [placement, [...unreachable.keys()]]
    if (this.#wholeRing.view !== view || !isSameList(this.#wholeRing.ids, ids))
      this.#wholeRing = { view, ids, placement: ring.placementOf([...placement.members, ...ids]) }
    const whole = this.#wholeRing.placement
    const first = whole.preferenceList(hashHi, this.replicationFactor)
    return this.zones.spread(first, whole, hashHi, NO_NODES).some((id) => !unreachable.has(id))
  }

  /**
   * The recipients of this node's counts for a key: its replicas. A node that is not a replica acts
   * as a fallback, or for its region. It does not know which node decides next, so it sends to all
   * members. But in a large cluster, one overloaded node would then overload all. There, a fallback
   * adds only the nodes that the others would ask first. The exception is the start of a split: until
   * the replicas count as silent, each node gives up on them, and decides the key itself.
   */
  recipients(hashHi: number, nowMs: number): readonly Recipient[] {
    const membership = this.#membership
    const replicas = this.replicas(hashHi)
    if (replicas.includes(membership.self.id)) return replicas
    if (this.needsBroadcasts) return [...replicas, 'all']
    const { placement } = membership
    const heard = placement
      .preferenceList(hashHi, placement.members.length)
      .filter((id) => membership.isLinked(id) && !membership.hasMissedHeartbeat(id, nowMs))
    const isUnnoticed =
      this.#needs.suspectsSplit?.(nowMs) && membership.unreachable(nowMs).size === 0
    const next = isUnnoticed ? heard : heard.slice(0, 2 * this.replicationFactor)
    return [...new Set([...replicas, ...next])]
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

/** See `REPLICATION_SIZES`. */
function replicationSizes(
  configured: CopiesWanted,
  prefersAll: boolean,
): Readonly<Record<'partialAbove' | 'fullAt', number>> {
  if (configured === 'auto') return prefersAll ? ALL_COPIES_REPLICATION_SIZES : REPLICATION_SIZES
  const size = configured === 'all' ? Number.POSITIVE_INFINITY : configured
  return { partialAbove: size, fullAt: size }
}

function isSameList(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((id, at) => id === b[at])
}

const NO_NODES: readonly NodeId[] = []
