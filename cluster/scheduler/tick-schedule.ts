import type { AntiEntropy } from '../anti-entropy/anti-entropy.ts'
import type { EntryReplication } from '../entries/entry-replication.ts'
import type { GossipSchedule } from '../gossip/gossip-schedule.ts'
import type { Heartbeats } from '../gossip/heartbeats.ts'
import type { HandOver } from '../hand-over/hand-over.ts'
import type { HandOverReceiver } from '../hand-over/hand-over-receiver.ts'
import type { Membership } from '../membership/membership.ts'
import type { Message } from '../message.ts'
import type { Pusher } from '../push/pusher.ts'
import type { ReplicatedState } from '../replicated-state.ts'
import type { Forwarder } from '../routing/forwarder.ts'
import type { KeyQueues } from '../routing/key-queues.ts'
import type { OwnershipTransfer } from '../routing/ownership-transfer.ts'
import {
  IDLE_TICK_MS,
  largeRestTickMs,
  REST_AFTER_MS,
  REST_TICK_MS,
  STALL_MS,
  TICK_MS,
} from '../timing.ts'
import type { WorkBudget } from './work-budget.ts'

/**
 * A node is busy when it has this many forwards, or messages that are not routine, within
 * `REST_TICK_MS`. Fewer: a node with few checks spends most of its processor time on ticks. More: it
 * spends that time on timers, which a resting node sets for each forward.
 */
export const BUSY_INPUTS = 20
/** A check that needs no other node sets no timer, so it counts as this part of an input. */
export const DECISION_INPUTS = 1 / 8
/**
 * How long a node sleeps at most while it joins, leaves, or waits for a peer of a large cluster.
 * Longer: it takes more of its own stalls for delays of the peers.
 */
const WAITING_TICK_MS = 50
/** A node is calm when nothing has changed for this time. A wait that ends later takes up to `UPKEEP_MS` more. */
export const CALM_AFTER_MS = 35_000
/** How often a calm node does its upkeep. */
export const UPKEEP_MS = 5_000

/** Messages for which no check waits. They do not end the rest of a node. */
export const ROUTINE: ReadonlySet<string> = new Set<Message['type']>([
  'heartbeat',
  'gossip',
  'overshoot-sync',
  'digest',
  'repair',
  'hand-over-sent',
  'hand-over-confirmed',
  'key-request',
  'key-sent',
  'entry-root',
  'question',
  'report',
])

/** The components whose state determines when the next tick is needed. */
interface TickScheduleDependencies {
  readonly membership: Membership
  readonly heartbeats: Heartbeats
  readonly state: ReplicatedState
  readonly gossipSchedule: GossipSchedule
  readonly forwarder: Forwarder
  readonly ownershipTransfer: OwnershipTransfer
  readonly antiEntropy: AntiEntropy
  readonly budget: WorkBudget
  readonly keyQueues: KeyQueues
  readonly pusher: Pusher
  readonly handOver: HandOver
  readonly handOverReceiver: HandOverReceiver
  readonly entries: EntryReplication
}

/**
 * Plans the next tick, and detects stalls. A node with work has a tick every `TICK_MS`. Without
 * work it sleeps up to `IDLE_TICK_MS`. After `REST_AFTER_MS` with few checks it rests, and sleeps
 * up to `REST_TICK_MS`.
 *
 * Most parts of a node only follow changes. That is its *upkeep*, which a calm node leaves out of most ticks.
 */
export class TickSchedule {
  readonly #dependencies: TickScheduleDependencies
  #tickedMs: number
  /** When the node must be called again. If that comes later, this process was stalled. */
  dueMs: number
  /** The same if no check waits for a peer. */
  #unhurriedMs: number
  /** When the node may rest; see `BUSY_INPUTS`. */
  busyUntilMs: number
  /** The inputs since `#countedSinceMs`. */
  #inputs = 0
  #countedSinceMs = 0
  /** By how much the planned sleep is longer than `IDLE_TICK_MS`. */
  #restMs = 0
  #changedMs: number
  #upkeepMs = Number.NEGATIVE_INFINITY
  /** Whether an input may have brought work since `#findNext`. Forwards and their replies bring little. */
  mayHaveWork = true

  constructor(dependencies: TickScheduleDependencies, nowMs: number) {
    this.#dependencies = dependencies
    this.#tickedMs = nowMs
    this.#changedMs = nowMs
    this.busyUntilMs = nowMs + REST_AFTER_MS
    this.dueMs = nowMs + TICK_MS
    this.#unhurriedMs = this.dueMs
  }

  /** A check has arrived, or a message that is not routine. */
  onInput(nowMs: number, inputs = 1): void {
    if (nowMs - this.#countedSinceMs > REST_TICK_MS) {
      this.#countedSinceMs = nowMs
      this.#inputs = 0
    }
    this.#inputs += inputs
    if (this.#inputs >= BUSY_INPUTS) this.busyUntilMs = nowMs + REST_AFTER_MS
  }

  isBusy(nowMs: number): boolean {
    return nowMs < this.busyUntilMs
  }

  /** The members, the links or the rules have changed, or the node is not steady. */
  onChange(nowMs: number): void {
    this.#changedMs = nowMs
    this.mayHaveWork = true
  }

  isCalm(nowMs: number): boolean {
    return nowMs - this.#changedMs >= CALM_AFTER_MS
  }

  /** Whether this tick has to do the upkeep. */
  takeUpkeep(nowMs: number): boolean {
    const mayWait = this.isCalm(nowMs) && nowMs - this.#upkeepMs < UPKEEP_MS
    if (mayWait && !this.#hasWork && this.#nextStepMs === Number.POSITIVE_INFINITY) return false
    this.#upkeepMs = nowMs
    return true
  }

  /**
   * Records that the node runs. Returns how much later than planned this is; negative if it is in
   * time. A stall may have begun at any time during a rest, so the result then includes the rest.
   */
  recordActivity(nowMs: number): number {
    const lateMs = nowMs - this.dueMs
    const stallMs = lateMs > STALL_MS ? lateMs + this.#restMs : lateMs
    this.#unhurriedMs = nowMs + TICK_MS
    this.dueMs = this.#unhurriedMs
    this.#restMs = 0
    return stallMs
  }

  /**
   * When the next tick is due. Work that has come since the last call makes it earlier. It becomes
   * later again when all forwarded checks are answered, which is usually long before that tick.
   */
  nextMs(nowMs: number): number {
    const { state, keyQueues, budget } = this.#dependencies
    const hasNews =
      this.mayHaveWork ||
      nowMs < this.busyUntilMs ||
      state.flushRequested ||
      budget.isInUse ||
      keyQueues.routedCount > 0
    if (hasNews && this.#unhurriedMs > nowMs + TICK_MS) {
      this.#unhurriedMs = Math.min(this.#unhurriedMs, this.#findNext(nowMs))
    }
    // A tick that is overdue stays so, because its delay shows a stall.
    if (this.dueMs > nowMs) this.#plan(this.dueMs, nowMs)
    return this.dueMs
  }

  /** Call it at the end of a tick. Returns how many ticks a node with work would have had meanwhile. */
  endTick(nowMs: number): number {
    const ticks = Math.round((nowMs - this.#tickedMs) / TICK_MS)
    this.#tickedMs = nowMs
    this.#unhurriedMs = this.#findNext(nowMs)
    this.#plan(this.#unhurriedMs, nowMs)
    return Math.max(1, Math.min(ticks, this.#sleepMsMax(nowMs) / TICK_MS))
  }

  #plan(plannedMs: number, nowMs: number): void {
    const isWaiting = this.#dependencies.forwarder.pending > 0
    this.dueMs = isWaiting
      ? Math.min(this.#unhurriedMs, plannedMs, this.#nextWhileWaiting(nowMs))
      : this.#unhurriedMs
    this.#restMs = Math.max(0, this.dueMs - nowMs - IDLE_TICK_MS)
  }

  /**
   * A node that does not rest has a tick within `IDLE_TICK_MS` anyway, so its forwards set no timer.
   * A tick before a short timeout shows whether this node itself is stalled.
   */
  #nextWhileWaiting(nowMs: number): number {
    const { forwarder, membership } = this.#dependencies
    const sleepMs = membership.mode.isLarge ? WAITING_TICK_MS : IDLE_TICK_MS
    const { nextDeadlineMs } = forwarder
    if (nextDeadlineMs > nowMs + sleepMs + STALL_MS) return nowMs + sleepMs
    if (!membership.mode.isLarge) return nowMs + TICK_MS
    // In a large cluster, late answers would otherwise cause ticks, which make further answers late.
    return Math.max(nowMs + TICK_MS, Math.min(nextDeadlineMs, nowMs + sleepMs))
  }

  #findNext(nowMs: number): number {
    const soonMs = nowMs + TICK_MS
    this.mayHaveWork = !this.isCalm(nowMs)
    if (this.#hasWork) return soonMs
    const { membership, heartbeats, gossipSchedule } = this.#dependencies
    const dueMs = Math.min(
      membership.nextCheckMs,
      heartbeats.nextCheckMs,
      gossipSchedule.nextGossipMs,
      gossipSchedule.nextFlushMs,
      this.#nextStepMs,
    )
    return Math.max(soonMs, Math.min(dueMs, nowMs + this.#sleepMsMax(nowMs)))
  }

  get #nextStepMs(): number {
    const { budget, antiEntropy, pusher } = this.#dependencies
    const hasJob = budget.isInUse || antiEntropy.isActive || pusher.isActive
    return hasJob ? budget.nextStepMs : Number.POSITIVE_INFINITY
  }

  #sleepMsMax(nowMs: number): number {
    const { membership, handOver } = this.#dependencies
    const { self, mode, gossipIntervalMs } = membership
    if (self.state !== 'active')
      return Math.min(REST_TICK_MS, Math.max(WAITING_TICK_MS, Math.ceil(handOver.idleMs(nowMs))))
    if (this.isBusy(nowMs)) return IDLE_TICK_MS
    return mode.isLarge ? largeRestTickMs(gossipIntervalMs) : REST_TICK_MS
  }

  /** Whether a component has work in progress, and so needs every tick. */
  get #hasWork(): boolean {
    const { membership, gossipSchedule, ownershipTransfer } = this.#dependencies
    const { handOverReceiver, keyQueues, entries } = this.#dependencies
    const isJoining = membership.self.state === 'joining'
    return (
      (membership.self.state !== 'active' && !membership.mode.isLarge) ||
      handOverReceiver.isActive ||
      keyQueues.routedCount > 0 ||
      gossipSchedule.isRoundInProgress ||
      (ownershipTransfer.isPending && !isJoining) ||
      entries.isActive
    )
  }
}
