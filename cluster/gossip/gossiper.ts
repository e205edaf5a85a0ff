import { type Counts, NO_COUNTS } from '../../crdt/counts.ts'
import type { Membership } from '../membership/membership.ts'
import type { GossipMessage, MemberRecord, RefusedKey } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import type { RefusedKeysHandler } from '../replica-options.ts'
import type { ReplicaSets } from '../replication/replica-sets.ts'
import { FRAME_RUMOURS_MAX } from '../wire/resource-limits.ts'
import type { GossipSchedule } from './gossip-schedule.ts'
import type { Heartbeats } from './heartbeats.ts'
import { RoundRecipients } from './round-recipients.ts'

/** Sends this node's gossip frames, which contain both rumours and counts. */
export class Gossiper {
  readonly #membership: Membership
  readonly #schedule: GossipSchedule
  readonly #heartbeats: Heartbeats
  readonly #replicaSets: ReplicaSets
  readonly #outbox: Outbox
  readonly #recipients: RoundRecipients
  readonly #refusedKeys: RefusedKeysHandler | undefined
  /** All frames of one moment carry the same refused keys. */
  #refused: { atMs: number; keys: readonly RefusedKey[] | undefined } | undefined

  constructor(
    membership: Membership,
    schedule: GossipSchedule,
    heartbeats: Heartbeats,
    replicaSets: ReplicaSets,
    outbox: Outbox,
    refusedKeys?: RefusedKeysHandler,
  ) {
    this.#refusedKeys = refusedKeys
    this.#membership = membership
    this.#replicaSets = replicaSets
    this.#schedule = schedule
    this.#heartbeats = heartbeats
    this.#outbox = outbox
    this.#recipients = new RoundRecipients(membership)
  }

  /** Sends everything that is due. */
  tick(nowMs: number): void {
    const isTick = this.#schedule.isGossipDue(nowMs)
    // A member that has just stopped hearing this node must not wait for the next gossip interval.
    const isNewlyUnheard = this.#heartbeats.checkContacts(isTick, nowMs)
    if (isTick) this.#recipients.startRound(this.#heartbeats.send(nowMs))
    if (this.#sendCounts(isTick, nowMs)) return
    const hasNews = this.#heartbeats.isUnheard || !this.#membership.rumours.isEmpty
    if (!isNewlyUnheard && !(isTick && hasNews)) return
    // In a large cluster, only an operator causes a rumour, and gossipsub may have no connections.
    if (this.#replicaSets.needsBroadcasts) this.publish(NO_COUNTS, nowMs)
    else this.announceState(nowMs)
  }

  /** Returns true if it has sent a frame to all members. */
  #sendCounts(isTick: boolean, nowMs: number): boolean {
    const isDue = isTick || this.#schedule.isRoundInProgress
    if (!isDue && !this.#schedule.isFlushDue(nowMs)) return false
    if (this.#membership.mode.isPartial) {
      this.#sendCountsToReplicas(isDue, nowMs)
      return false
    }
    if (!isDue) {
      this.#sendUrgentCounts(nowMs)
      return false
    }
    const delta = this.#schedule.takeDelta(nowMs)
    for (const counts of delta) this.publish(counts, nowMs)
    return delta.length > 0
  }

  /**
   * Urgent counts are sent directly on the links, which costs a tenth of gossip. The next round
   * gossips them as well, because a link may be dead before a node notices. If a link is missing,
   * they are gossiped immediately.
   */
  #sendUrgentCounts(nowMs: number): void {
    for (const counts of this.#schedule.takeUrgentDelta(nowMs)) {
      if (this.#heartbeats.isUnheard) {
        this.publish(counts, nowMs)
        continue
      }
      const message = this.#message(counts, NO_MEMBERS, 0, nowMs)
      for (const peer of this.#membership.linkedPeers()) this.#outbox.send(peer, message)
    }
  }

  /**
   * Sends counts only to the replicas of their keys, on the stream. Only rumours are broadcast.
   * Replicas without a link get the counts by anti-entropy when they are linked.
   *
   * Between rounds, it sends only urgent counts. The others would wake nearly every peer.
   */
  #sendCountsToReplicas(isRound: boolean, nowMs: number): void {
    const recipientsOf = (hashHi: number) => this.#replicaSets.recipients(hashHi, nowMs)
    const deltas = isRound
      ? this.#schedule.takeDeltaByRecipient(recipientsOf, nowMs, (recipient, hashHi) =>
          this.#recipients.defers(recipient, hashHi, nowMs),
        )
      : this.#schedule.takeUrgentDeltaByRecipient(recipientsOf, nowMs)
    for (const [recipient, delta] of deltas) {
      for (const counts of delta) {
        if (recipient === 'all')
          this.#outbox.broadcast(this.#sequencedMessage(counts, NO_MEMBERS, nowMs))
        else this.#outbox.send(recipient, this.#message(counts, NO_MEMBERS, 0, nowMs))
      }
    }
  }

  /**
   * Joining members get counts on the stream, too. Broadcasts may not reach them yet, and they must
   * not miss anything between their pull and the ownership transfer.
   */
  publish(counts: Counts, nowMs: number): void {
    const gossip = this.#sequencedMessage(counts, this.#takeRumours(), nowMs)
    this.#outbox.broadcast(gossip)
    if (counts.blocks.length === 0) return
    for (const peer of this.#membership.joiningPeers()) this.#outbox.send(peer, gossip)
  }

  /** Tells every peer the state of this node, on the stream, before any later message there. */
  announceState(nowMs: number): void {
    const gossip = this.#sequencedMessage(NO_COUNTS, this.#takeRumours(), nowMs)
    this.#outbox.broadcast(gossip)
    for (const peer of this.#membership.linkedPeers()) this.#outbox.send(peer, gossip)
  }

  #takeRumours(): readonly MemberRecord[] {
    return this.#membership.takeRumours(FRAME_RUMOURS_MAX)
  }

  /** If this frame is lost, the recipient learns from the next heartbeats that it was sent. */
  #sequencedMessage(
    counts: Counts,
    members: readonly MemberRecord[],
    nowMs: number,
  ): GossipMessage {
    const sequence = counts.blocks.length === 0 ? 0 : this.#heartbeats.nextGossipSequence()
    return this.#message(counts, members, sequence, nowMs)
  }

  #message(
    counts: Counts,
    members: readonly MemberRecord[],
    sequence: number,
    nowMs: number,
  ): GossipMessage {
    if (this.#refused?.atMs !== nowMs)
      this.#refused = { atMs: nowMs, keys: this.#refusedKeys?.take(nowMs) }
    const { incarnation, sentMs, view } = this.#heartbeats.current(nowMs)
    const refusedKeys = this.#refused.keys
    return { type: 'gossip', incarnation, sentMs, view, sequence, members, counts, refusedKeys }
  }
}

const NO_MEMBERS: readonly MemberRecord[] = []
