import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import type { Recipient } from '../replication/replica-sets.ts'
import { turnMsMax } from '../timing.ts'

/**
 * Selects who gets counts in a round of a large cluster. Nearly every peer replicates some keys of this
 * node, so a frame for each of them would make the work grow with the cluster.
 *
 * Counts go to the peers that get a heartbeat anyway. If no counts are waiting for such a peer, the round
 * may serve one other peer as well. So a node with little load holds nothing back.
 */
export class RoundRecipients {
  readonly #membership: Membership
  /** Undefined if no counts wait in this round. */
  #selected: Set<NodeId> | undefined
  #freePlaces = 0
  #waiting = new Set<NodeId>()

  constructor(membership: Membership) {
    this.#membership = membership
  }

  /** `turn`: see `Heartbeats.send`. */
  startRound(turn: readonly NodeId[] | undefined): void {
    this.#selected = turn && new Set(turn)
    this.#freePlaces = turn?.filter((peer) => !this.#waiting.has(peer)).length ?? 0
    this.#waiting = new Set()
  }

  /** See `Defers`. Call it for the oldest counts first. */
  defers(recipient: Recipient, hashHi: number | undefined, nowMs: number): boolean {
    const selected = this.#selected
    if (selected === undefined || recipient === 'all' || selected.has(recipient)) return false
    const { placement, self } = this.#membership
    // An owner needs the counts of a fallback at once.
    const isOwn =
      hashHi === undefined ? this.#isSettled(nowMs) : placement.owner(hashHi) === self.id
    if (!isOwn) return false
    if (this.#waiting.has(recipient)) return true
    if (!this.#mayWait(recipient, nowMs)) return false
    if (this.#freePlaces > 0) {
      this.#freePlaces -= 1
      selected.add(recipient)
      return false
    }
    this.#waiting.add(recipient)
    return true
  }

  /** Whether the keys that wait still have the replicas for which they wait. */
  #isSettled(nowMs: number): boolean {
    const { ringChangedMs, gossipIntervalMs, placement } = this.#membership
    const hasRested = nowMs - ringChangedMs > turnMsMax(gossipIntervalMs, placement.members.length)
    return hasRested && this.#membership.joiningPeers().length === 0
  }

  /** A joiner needs counts at once, and a silent peer has no turn. */
  #mayWait(peer: NodeId, nowMs: number): boolean {
    const membership = this.#membership
    return (
      membership.placement.has(peer) &&
      membership.isLinked(peer) &&
      !membership.hasMissedHeartbeat(peer, nowMs)
    )
  }
}
