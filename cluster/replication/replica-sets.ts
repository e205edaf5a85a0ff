import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { Placement } from '../ring/placement.ts'
import { Zones } from './zones.ts'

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
  readonly zones = new Zones()
  readonly #membership: Membership
  readonly #stableAfterMs: number
  /** The time of the last change of the ring that `takeRingChanged` has reported. */
  #comparedRingMs = Number.NEGATIVE_INFINITY
  /** Scans ask once for each row of a key. */
  readonly #lastKey = { hashHi: 0, ring: new Placement([]), zoneChanges: 0, replicas: NO_NODES }

  /** `stableAfterMs`: a ring that has not changed for this long is most likely the same on all nodes. */
  constructor(membership: Membership, stableAfterMs: number) {
    this.replicationFactor = membership.mode.replicationFactor
    this.#membership = membership
    this.#stableAfterMs = stableAfterMs
  }

  /** See `ClusterMode.needsBroadcasts`. */
  get needsBroadcasts(): boolean {
    const { mode, self } = this.#membership
    return mode.needsBroadcasts(self.state)
  }

  /**
   * Returns true once after changes of the ring or the mode, if all nodes have to
   * compare their counts: keys may have new replicas that lack their counts, and only some nodes may
   * have the latest counts of a member that died. With partial replication, nodes that join or leave
   * in order move their counts themselves. Call at every tick.
   */
  takeRingChanged(nowMs: number): boolean {
    const { ring, mode } = this.#membership
    const changedMs = Math.max(ring.changedMs, mode.replicationChangedMs)
    if (changedMs === this.#comparedRingMs || nowMs - changedMs < this.#stableAfterMs) return false
    this.#comparedRingMs = changedMs
    const { needsRepair } = ring
    ring.needsRepair = false
    return needsRepair || !mode.isPartial
  }

  /**
   * Owner, first successor, second successor ... A joining node is listed at its future position,
   * but does not replace another replica before it has joined. It therefore misses no counts
   * meanwhile, and nothing is lost if it never joins.
   */
  replicas(hashHi: number): readonly NodeId[] {
    const { self, ring } = this.#membership
    const peers = this.#membership.joiningPeers()
    const joining = self.state === 'joining' ? [...peers, self.id] : peers
    const placement = ring.including('joining', joining)
    const last = this.#lastKey
    if (
      last.hashHi === hashHi &&
      last.ring === placement &&
      last.zoneChanges === this.zones.changes
    )
      return last.replicas
    const first = placement.preferenceList(hashHi, this.replicationFactor, joining)
    last.hashHi = hashHi
    last.ring = placement
    last.zoneChanges = this.zones.changes
    last.replicas = this.zones.spread(first, placement, hashHi, joining)
    return last.replicas
  }

  /**
   * Whether this node knows what a key has used. It does not if it is no replica, or has become one because
   * all replicas are on the other side of a split.
   */
  hasCounts(hashHi: number, nowMs: number): boolean {
    if (!this.#membership.mode.isPartial) return true
    return (
      this.replicas(hashHi).includes(this.#membership.self.id) && this.reachesCopy(hashHi, nowMs)
    )
  }

  /** False if all replicas of a key are on the other side of a split. */
  reachesCopy(hashHi: number, nowMs: number): boolean {
    const { mode, ring } = this.#membership
    const unreachable = this.#membership.unreachable(nowMs)
    if (!mode.isPartial || unreachable.size === 0) return true
    const whole = ring.including('unreachable', [...unreachable.keys()])
    const first = whole.preferenceList(hashHi, this.replicationFactor)
    return this.zones.spread(first, whole, hashHi, NO_NODES).some((id) => !unreachable.has(id))
  }

  /**
   * The recipients of this node's counts for a key: its replicas. A node that is not a replica acts
   * as a fallback, or for its region. It does not know which node decides next, so it sends to all
   * members. But in a large cluster, one overloaded node would then overload all. There, a fallback
   * adds only the nodes that the others would ask first.
   */
  recipients(hashHi: number, nowMs: number): readonly Recipient[] {
    const membership = this.#membership
    const replicas = this.replicas(hashHi)
    if (replicas.includes(membership.self.id)) return this.#withSpareCopy(replicas, hashHi)
    if (this.needsBroadcasts) return [...replicas, 'all']
    const { placement } = membership
    const heard = placement
      .preferenceList(hashHi, placement.members.length)
      .filter((id) => membership.isLinked(id) && !membership.hasMissedHeartbeat(id, nowMs))
    const next = heard.slice(0, 2 * this.replicationFactor)
    return this.#withSpareCopy([...new Set([...replicas, ...next])], hashHi)
  }

  /**
   * A recipient without a link gets nothing, and after a split many links are missing for a while. If no
   * copy would then outlast this node and its zone, the next linked node that does gets one.
   */
  #withSpareCopy(recipients: readonly NodeId[], hashHi: number): readonly NodeId[] {
    const membership = this.#membership
    const { placement, self } = membership
    if (recipients.every((id) => id === self.id || membership.isLinked(id))) return recipients
    const keepsCopy = (id: NodeId) => membership.isLinked(id) && this.zones.outlasts(id, self.id)
    if (recipients.some(keepsCopy)) return recipients
    const spare = placement.preferenceList(hashHi, placement.members.length).find(keepsCopy)
    return spare === undefined ? recipients : [...recipients, spare]
  }

  /** Whether the peer will become a replica of some keys, with partial replication. */
  isJoining(peer: NodeId): boolean {
    return this.#membership.mode.isPartial && this.#membership.joiningPeers().includes(peer)
  }

  /**
   * Whether this node may give up keys that it does not replicate. Not while it may be a fallback
   * for nodes on the other side of a partition: its admissions then weigh more than their count.
   */
  canDropKeys(nowMs: number): boolean {
    return this.#membership.mode.isPartial && this.#membership.unreachable(nowMs).size === 0
  }

  /** Whether the node needs an entry: it is a replica of the key, or it wrote the entry. */
  isRelevantTo(node: NodeId, hashHi: number, writer: NodeId): boolean {
    return writer === node || this.replicas(hashHi).includes(node)
  }
}

const NO_NODES: readonly NodeId[] = []
