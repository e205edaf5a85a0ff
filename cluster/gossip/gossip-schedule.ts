import type { Counts } from '../../crdt/counts.ts'
import type { Random } from '../random.ts'
import type { Defers, ReplicatedState } from '../replicated-state.ts'
import type { Recipient } from '../replication/replica-sets.ts'
import { DELTA_KEYS_PER_TICK, GOSSIP_JITTER } from '../timing.ts'

/**
 * Minimum time between two early flushes. Shorter: a crash loses less, but more frames are sent.
 */
export const EARLY_FLUSH_MS = 50
/**
 * An early flush is requested when the unsent admissions of a key reach this share of its burst.
 */
export const EARLY_FLUSH_BURST_SHARE = 0.1

type RecipientsOf = (hashHi: number) => readonly Recipient[]
type CountsByRecipient = ReadonlyMap<Recipient, readonly Counts[]>

interface RoundTimes {
  readonly previousMs: number
  readonly lastMs: number
}

/**
 * Determines when this node gossips its own counts, and which ones.
 *
 * A round starts every gossip interval, with jitter so that the nodes do not send at the same time.
 * Between rounds, keys with many unsent admissions are sent early, but at most once in
 * `EARLY_FLUSH_MS`. Each round contains every slice since the round before the last, as absolute
 * counts. The next round therefore replaces a lost frame, and a duplicate or late frame does no
 * harm.
 */
export class GossipSchedule {
  readonly #state: ReplicatedState
  readonly #random: Random
  readonly #intervalMs: number
  #nextGossipMs: number
  #lastRoundMs: number
  #previousRoundMs: number
  #lastFlushMs = Number.NEGATIVE_INFINITY
  /**
   * Keys of the current round that are still to be sent, and the start of the time span that it
   * covers.
   */
  #remainingKeys = 0
  #deltaSinceMs: number
  /** The times of the last two rounds. They are restored if the current round sends nothing. */
  #unsentRound: RoundTimes | undefined

  constructor(state: ReplicatedState, random: Random, intervalMs: number, nowMs: number) {
    this.#state = state
    this.#random = random
    this.#intervalMs = intervalMs
    this.#nextGossipMs = nowMs + random.nextInt(intervalMs)
    this.#lastRoundMs = nowMs
    this.#previousRoundMs = nowMs
    this.#deltaSinceMs = nowMs
  }

  get nextGossipMs(): number {
    return this.#nextGossipMs
  }

  isGossipDue(nowMs: number): boolean {
    return nowMs >= this.#nextGossipMs
  }

  /** When urgent counts may be sent next. Infinite if there are none. */
  get nextFlushMs(): number {
    if (!this.#state.flushRequested) return Number.POSITIVE_INFINITY
    return Math.max(this.#lastRoundMs, this.#lastFlushMs) + EARLY_FLUSH_MS
  }

  isFlushDue(nowMs: number): boolean {
    return nowMs >= this.nextFlushMs
  }

  /** A round with many keys is sent in parts, one per tick, so that no tick takes long. */
  get isRoundInProgress(): boolean {
    return this.#remainingKeys > 0
  }

  /** The counts to gossip now, in messages that each fit into a frame. */
  takeDelta(nowMs: number): Counts[] {
    this.#advance(nowMs)
    const delta = this.#state.deltas.take(this.#deltaSinceMs, nowMs, DELTA_KEYS_PER_TICK)
    this.#endPart(delta.length > 0)
    return delta
  }

  /** The counts that must be sent before the next round. The next round contains them, too. */
  takeUrgentDelta(nowMs: number): Counts[] {
    const urgent = this.#state.deltas.takeUrgent(this.#previousRoundMs, nowMs, DELTA_KEYS_PER_TICK)
    if (!this.#state.flushRequested) this.#lastFlushMs = nowMs
    return urgent
  }

  /** Like `takeDelta`, but each recipient gets only the counts of the keys that it needs. */
  takeDeltaByRecipient(
    recipientsOf: RecipientsOf,
    nowMs: number,
    defers?: Defers,
  ): CountsByRecipient {
    this.#advance(nowMs, defers)
    const delta = this.#state.deltas.takeByRecipient(
      recipientsOf,
      this.#deltaSinceMs,
      nowMs,
      DELTA_KEYS_PER_TICK,
      defers,
    )
    this.#endPart([...delta.values()].some((messages) => messages.length > 0))
    return delta
  }

  /** The counts that must be sent before the next round, which does not repeat them. */
  takeUrgentDeltaByRecipient(recipientsOf: RecipientsOf, nowMs: number): CountsByRecipient {
    const urgent = this.#state.deltas.takeUrgentByRecipient(
      recipientsOf,
      this.#previousRoundMs,
      nowMs,
      DELTA_KEYS_PER_TICK,
    )
    if (!this.#state.flushRequested) this.#lastFlushMs = nowMs
    return urgent
  }

  /** Everything that has not been sent yet, in one go, before this node leaves. */
  takeFinalDelta(nowMs: number): Counts[] {
    this.#state.deltas.resumeDeferred()
    return this.#state.deltas.take(this.#dirtySinceMs, nowMs)
  }

  takeFinalDeltaByRecipient(recipientsOf: RecipientsOf, nowMs: number): CountsByRecipient {
    this.#state.deltas.resumeDeferred()
    return this.#state.deltas.takeByRecipient(recipientsOf, this.#dirtySinceMs, nowMs)
  }

  get #dirtySinceMs(): number {
    return Math.min(this.#deltaSinceMs, this.#previousRoundMs)
  }

  #advance(nowMs: number, defers?: Defers): void {
    if (this.isGossipDue(nowMs)) this.#nextGossipMs = nowMs + this.#jitteredIntervalMs()
    if (!this.isRoundInProgress) this.#state.deltas.resumeDeferred(defers)
    if (!this.isRoundInProgress && this.#state.dirtyKeys > 0) this.#startRound(nowMs)
    this.#remainingKeys = Math.max(0, this.#remainingKeys - DELTA_KEYS_PER_TICK)
  }

  #startRound(nowMs: number): void {
    this.#unsentRound = { previousMs: this.#previousRoundMs, lastMs: this.#lastRoundMs }
    this.#remainingKeys = this.#state.dirtyKeys
    this.#deltaSinceMs = this.#previousRoundMs
    this.#previousRoundMs = this.#lastRoundMs
    this.#lastRoundMs = nowMs
  }

  /**
   * Ends one tick's portion of a round. A round that has sent nothing, because all its counts had
   * expired, does not count as a round: it has not repeated the counts of a lost frame.
   */
  #endPart(isSent: boolean): void {
    if (isSent) this.#unsentRound = undefined
    if (this.isRoundInProgress || this.#unsentRound === undefined) return
    this.#previousRoundMs = this.#unsentRound.previousMs
    this.#lastRoundMs = this.#unsentRound.lastMs
    this.#unsentRound = undefined
  }

  #jitteredIntervalMs(): number {
    const span = Math.max(1, Math.round(this.#intervalMs * GOSSIP_JITTER))
    return this.#intervalMs - span + this.#random.nextInt(2 * span + 1)
  }
}
