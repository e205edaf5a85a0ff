import { type NodeId, sortedIndexOf } from '../../crdt/node-id.ts'
import type { MemberRecord } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import { FRAME_MEMBERS_MAX } from '../wire/resource-limits.ts'
import type { Absence } from './absence.ts'
import type { Membership } from './membership.ts'
import type { Refusals } from './refusals.ts'

/**
 * Peers to which a node of a large cluster sends all members in one gossip interval. More: outdated
 * peers are up to date sooner, but receive more frames.
 */
export const MEMBERSHIP_SYNCS_PER_INTERVAL = 2
/** While dead members may be alive, a node asks one peer this often for evidence of their end. */
export const ABSENCE_INTERVAL_MS = 1_000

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
 * the same change. A node that has left sends none: most views differ while many nodes leave, and each
 * peer learns of a leave only from the leaver.
 */
export class MembershipSync {
  readonly #membership: Membership
  readonly #outbox: Outbox
  readonly #intervalMs: number
  readonly #refusals: Pick<Refusals, 'peers' | 'objectionToJoiners'>
  readonly #lastSyncMs = new Map<NodeId, number>()
  /** When each peer has last got single records. */
  readonly #lastNoticeMs = new Map<NodeId, number>()
  #budget = { untilMs: Number.NEGATIVE_INFINITY, syncs: 0 }
  #questions = { nextMs: 0, count: 0 }
  #nextObjectionsMs = 0
  /** The peers whose last message had the objection to joiners. */
  readonly #refusedJoiners = new Set<NodeId>()

  constructor(
    membership: Membership,
    outbox: Outbox,
    intervalMs: number,
    refusals: Pick<Refusals, 'peers' | 'objectionToJoiners'>,
  ) {
    this.#refusals = refusals
    this.#membership = membership
    this.#outbox = outbox
    this.#intervalMs = intervalMs
  }

  /** A new link: the peer has received nothing on it yet. */
  onLinkUp(peer: NodeId, nowMs: number): void {
    this.forget(peer)
    if (this.#membership.mode.isLarge) this.#send(peer, this.#joiners(), nowMs)
    else this.#sendAllMembers(peer, nowMs)
  }

  /** Two joiners that do not know each other would both own some keys, and no view shows them. */
  #joiners(): MemberRecord[] {
    if (this.#membership.self.state !== 'active') return []
    return this.#records(this.#membership.joiningPeers().slice(0, FRAME_MEMBERS_MAX - 1))
  }

  #records(ids: readonly NodeId[]): MemberRecord[] {
    return ids.flatMap((id) => this.#membership.record(id) ?? [])
  }

  tick(nowMs: number): void {
    this.#repeatObjections(nowMs)
    this.#askAboutDead(nowMs)
  }

  /** A refused peer gets this instead of heartbeats. It answers with its record, which may be acceptable by then. */
  #repeatObjections(nowMs: number): void {
    if (nowMs < this.#nextObjectionsMs) return
    this.#nextObjectionsMs = nowMs + this.#intervalMs
    for (const [peer, { own }] of this.#refusals.peers) if (own) this.#send(peer, [], nowMs)
    if (this.#refusals.objectionToJoiners !== undefined) return
    for (const peer of this.#refusedJoiners) this.#send(peer, [], nowMs)
  }

  /** The peer refuses this node. */
  onObjection(peer: NodeId, nowMs: number): void {
    if (this.#takeTurn(this.#lastNoticeMs, peer, nowMs)) this.#send(peer, [], nowMs)
  }

  /** A later process has the identity of this peer, which answers the objection with its record. */
  onOutdatedPeer(peer: NodeId, nowMs: number): void {
    if (this.#refusals.peers.has(peer) || !this.#takeTurn(this.#lastNoticeMs, peer, nowMs)) return
    this.#send(peer, [], nowMs, { reason: 'identity' })
  }

  /** This node has begun or ceased to refuse the peer, or the peer has ceased. */
  onRefusalChanged(peer: NodeId, nowMs: number): void {
    this.#lastSyncMs.delete(peer)
    if (this.#refusals.peers.get(peer)?.own) this.#send(peer, [], nowMs)
    else this.#sendAllMembers(peer, nowMs)
  }

  /** No view shows the dead members that may be alive. So the peers get some of them in turn. */
  #askAboutDead(nowMs: number): void {
    const membership = this.#membership
    const unreachable = membership.unreachable(nowMs)
    const { nextMs, count } = this.#questions
    if (unreachable.size === 0 || nowMs < nextMs) return
    this.#questions = { nextMs: nowMs + ABSENCE_INTERVAL_MS, count: count + 1 }
    const dead = this.#records([...unreachable.keys()]).filter(({ state }) => state === 'dead')
    const peers = membership.linkedPeers().filter((id) => !unreachable.has(id))
    const peer = peers[(sortedIndexOf(peers, membership.self.id) + count) % peers.length]
    if (dead.length === 0 || peer === undefined) return
    const first = (count * (FRAME_MEMBERS_MAX - 1)) % dead.length
    const rotated = [...dead.slice(first), ...dead.slice(0, first)]
    this.#send(peer, rotated.slice(0, FRAME_MEMBERS_MAX - 1), nowMs)
  }

  /** Tells a peer which of the members that it misses have left, ended or been outvoted. */
  onAbsences(peer: NodeId, absences: readonly Absence[], nowMs: number): void {
    const outdated = absences.filter(({ id, evidence, vote }) => {
      if (evidence.length > 0) return false
      const known = this.#membership.absence(id, nowMs)
      if (known === undefined) return this.#membership.record(id)?.state === 'left'
      return known.evidence.length > 0 || (known.vote.isOutvoted && !vote.isOutvoted)
    })
    const records = this.#records(outdated.map(({ id }) => id))
    if (records.length > 0) this.#send(peer, records, nowMs)
  }

  /** Sends what this node knows about these members to all peers. */
  announce(members: readonly NodeId[], nowMs: number): void {
    for (const peer of this.#membership.linkedPeers())
      this.#send(peer, this.#records(members), nowMs)
  }

  /** The peer acts on another view. */
  onViewMismatch(peer: NodeId, nowMs: number): void {
    const { mode, ringChangedMs, self } = this.#membership
    if (mode.isLarge && self.state === 'left') return
    if (mode.isLarge && nowMs >= this.#budget.untilMs)
      this.#budget = { untilMs: nowMs + this.#intervalMs, syncs: MEMBERSHIP_SYNCS_PER_INTERVAL }
    if (mode.isLarge && (this.#budget.syncs <= 0 || nowMs - ringChangedMs < this.#intervalMs))
      return
    if (this.#sendAllMembers(peer, nowMs)) this.#budget.syncs -= 1
  }

  /** A member is alive that this node considers dead. It gets its record, so that it refutes it. */
  onReturn(peer: NodeId, nowMs: number): void {
    const membership = this.#membership
    const record = membership.record(peer)
    if (record === undefined || !membership.isLinked(peer)) return
    if (!membership.mode.isLarge) this.#sendAllMembers(peer, nowMs)
    else if (this.#takeTurn(this.#lastNoticeMs, peer, nowMs)) this.#send(peer, [record], nowMs)
  }

  /** The peer considers this node suspect or dead. A large cluster does not broadcast the refutation. */
  onAccused(peer: NodeId, nowMs: number): void {
    if (this.#membership.mode.isLarge && this.#membership.isLinked(peer))
      this.#send(peer, [], nowMs)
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
    this.#send(peer, others, nowMs)
    return true
  }

  #send(
    peer: NodeId,
    others: readonly MemberRecord[],
    nowMs: number,
    own = this.#refusals.peers.get(peer)?.own,
  ): void {
    const objection = own ?? this.#refusals.objectionToJoiners
    if (objection === own) this.#refusedJoiners.delete(peer)
    else this.#refusedJoiners.add(peer)
    const { self, placement } = this.#membership
    for (let at = 0; at === 0 || at < others.length; at += FRAME_MEMBERS_MAX - 1) {
      const some = others.slice(at, at + FRAME_MEMBERS_MAX - 1)
      const absences = some.flatMap(({ id }) => this.#membership.absence(id, nowMs) ?? [])
      this.#outbox.send(peer, {
        type: 'membership-sync',
        view: placement.view,
        members: [self, ...some],
        ...(absences.length > 0 && { absences }),
        ...(objection && { objection }),
      })
    }
  }

  forget(peer: NodeId): void {
    this.#lastNoticeMs.delete(peer)
    this.#lastSyncMs.delete(peer)
    this.#refusedJoiners.delete(peer)
  }
}
