import type { NodeId } from '../../crdt/node-id.ts'
import type { MemberRecord } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import { FRAME_MEMBERS_MAX, MEMBERSHIP_SYNCS_PER_INTERVAL } from '../resource-limits.ts'
import type { Membership } from './membership.ts'

/**
 * Sends all members to a peer on the stream, when a link opens and when the peer acts on another
 * view (push, as in memberlist). At most once per gossip interval and peer, so that two nodes that
 * disagree do not flood each other.
 *
 * In a large cluster all members take many frames, and many nodes notice a new or outdated peer at
 * the same time. A node therefore sends only its own record and those of joiners on a new link. Its
 * view shows the other node whether they agree.
 *
 * It sends all members to at most `MEMBERSHIP_SYNCS_PER_INTERVAL` peers that
 * disagree. A node whose own ring has just changed waits, because the peer may be about to receive
 * the same change.
 */
export class MembershipSync {
  readonly #membership: Membership
  readonly #outbox: Outbox
  readonly #intervalMs: number
  readonly #lastSyncMs = new Map<NodeId, number>()
  /** When each peer has last got single records. */
  readonly #lastNoticeMs = new Map<NodeId, number>()
  #budget = { untilMs: Number.NEGATIVE_INFINITY, syncs: 0 }

  constructor(membership: Membership, outbox: Outbox, intervalMs: number) {
    this.#membership = membership
    this.#outbox = outbox
    this.#intervalMs = intervalMs
  }

  /** A new link: the peer has received nothing on it yet. */
  onLinkUp(peer: NodeId, nowMs: number): void {
    this.forget(peer)
    if (this.#membership.isLarge) this.#send(peer, this.#joiners())
    else this.#sendAllMembers(peer, nowMs)
  }

  /** Two joiners that do not know each other would both own some keys, and no view shows them. */
  #joiners(): MemberRecord[] {
    const membership = this.#membership
    if (membership.self.state !== 'active') return []
    const some = membership.joiningPeers().slice(0, FRAME_MEMBERS_MAX - 1)
    return some.flatMap((id) => membership.record(id) ?? [])
  }

  /** The peer acts on another view. */
  onViewMismatch(peer: NodeId, nowMs: number): void {
    const { isLarge, ringChangedMs } = this.#membership
    if (isLarge && nowMs >= this.#budget.untilMs)
      this.#budget = { untilMs: nowMs + this.#intervalMs, syncs: MEMBERSHIP_SYNCS_PER_INTERVAL }
    if (isLarge && (this.#budget.syncs <= 0 || nowMs - ringChangedMs < this.#intervalMs)) return
    if (this.#sendAllMembers(peer, nowMs)) this.#budget.syncs -= 1
  }

  /** A member is alive that this node considers dead. It gets its record, so that it refutes it. */
  onReturn(peer: NodeId, nowMs: number): void {
    const membership = this.#membership
    const record = membership.record(peer)
    if (record === undefined || !membership.isLinked(peer)) return
    if (!membership.isLarge) this.#sendAllMembers(peer, nowMs)
    else if (this.#takeTurn(this.#lastNoticeMs, peer, nowMs)) this.#send(peer, [record])
  }

  /** The peer considers this node suspect or dead. A large cluster does not broadcast the refutation. */
  onAccused(peer: NodeId): void {
    if (this.#membership.isLarge && this.#membership.isLinked(peer)) this.#send(peer, [])
  }

  /** The peer's ring is empty, and this node may be the only one that it knows. */
  onNewPeer(peer: NodeId, nowMs: number): void {
    this.#sendAllMembers(peer, nowMs)
  }

  /** False if the peer has had its turn in the last interval. */
  #takeTurn(lastTurnsMs: Map<NodeId, number>, peer: NodeId, nowMs: number): boolean {
    const lastMs = lastTurnsMs.get(peer)
    if (lastMs !== undefined && nowMs - lastMs < this.#intervalMs) return false
    lastTurnsMs.set(peer, nowMs)
    return true
  }

  /** Returns whether it has sent them. */
  #sendAllMembers(peer: NodeId, nowMs: number): boolean {
    if (!this.#takeTurn(this.#lastSyncMs, peer, nowMs)) return false
    const { records, self } = this.#membership
    const others = records.filter((record) => record.id !== self.id)
    for (let at = 0; at === 0 || at < others.length; at += FRAME_MEMBERS_MAX - 1) {
      this.#send(peer, others.slice(at, at + FRAME_MEMBERS_MAX - 1))
    }
    return true
  }

  #send(peer: NodeId, others: readonly MemberRecord[]): void {
    const { self, placement } = this.#membership
    this.#outbox.send(peer, {
      type: 'membership-sync',
      view: placement.view,
      members: [self, ...others],
    })
  }

  forget(peer: NodeId): void {
    this.#lastNoticeMs.delete(peer)
    this.#lastSyncMs.delete(peer)
  }
}
