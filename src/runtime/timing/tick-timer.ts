import type { Load } from '../../../cluster/scheduler/load.ts'
import { IDLE_TICK_MS, LARGE_REST_TICK_MS_MAX, TICK_MS } from '../../../cluster/timing.ts'

const BUSY_MS = 2
/**
 * A tick that is late by less does not show an overload: on a full machine, every process waits that
 * long for a core. More ticks would only lengthen the wait.
 */
const OVERLOAD_LATE_MS = IDLE_TICK_MS

/** The timer of a node's next tick. Times are those of the node. */
export class TickTimer {
  readonly #onDue: () => void
  readonly #load: Pick<Load, 'lagMs'>
  /** The first plan after a tick, and its time. */
  #timer: NodeJS.Timeout | undefined
  #timerMs = Number.POSITIVE_INFINITY
  /** An earlier plan. A forwarded check makes one, and its reply usually ends it. */
  #earlyTimer: NodeJS.Timeout | undefined
  #dueMs = Number.POSITIVE_INFINITY
  /**
   * True if no tick is planned within `TICK_MS` (10 ms), the interval of a node with work. New work
   * must then plan an earlier tick.
   */
  isAsleep = true
  /**
   * True if no tick is planned within `IDLE_TICK_MS` (100 ms) either. This happens only after a
   * second with few checks. The check that makes the node busy must plan an earlier tick.
   */
  isResting = false
  #isRunning = false
  #askedToPostponeMs = Number.NEGATIVE_INFINITY

  /** `onDue` has to lead to a call of `run`. */
  constructor(onDue: () => void, load: Pick<Load, 'lagMs'>) {
    this.#onDue = onDue
    this.#load = load
  }

  /** When the next tick is planned. */
  get dueMs(): number {
    return this.#dueMs
  }

  start(nowMs: number): void {
    this.#isRunning = true
    this.plan(nowMs + TICK_MS, nowMs)
  }

  stop(): void {
    this.#isRunning = false
    this.#clearTimers()
  }

  /**
   * Plans the next tick for `nextMs`, unless an earlier one is planned. If the last tick was late,
   * the node is busy. It then ticks every `TICK_MS` regardless of `nextMs`, because the ticks
   * measure the lag of the event loop.
   */
  plan(nextMs: number, nowMs: number): void {
    const soonMs = nowMs + TICK_MS
    const dueMs = this.#isLate ? soonMs : Math.min(nextMs, nowMs + LARGE_REST_TICK_MS_MAX)
    this.isResting = Math.min(dueMs, this.#dueMs) > nowMs + IDLE_TICK_MS
    if (!this.#isRunning || dueMs >= this.#dueMs) return
    this.#dueMs = dueMs
    this.isAsleep = dueMs > soonMs
    if (dueMs === this.#timerMs) return
    const ms = Math.max(1, dueMs - nowMs)
    if (dueMs < this.#timerMs && this.#timerMs !== Number.POSITIVE_INFINITY) {
      clearTimeout(this.#earlyTimer)
      // No `unref`: Node.js wakes the process for such a timer even after it was cleared.
      this.#earlyTimer = setTimeout(this.#onDue, ms)
    } else this.#startTimer(ms, dueMs)
  }

  /**
   * Moves a tick that is no longer needed so soon. That takes a fraction of the time of a tick. But a
   * busy node would do it hundreds of times for each tick that it saves.
   */
  postpone(dueMs: number, nowMs: number): void {
    const isBusy = nowMs - this.#askedToPostponeMs < BUSY_MS
    this.#askedToPostponeMs = nowMs
    if (isBusy || this.#isLate || this.#dueMs <= nowMs || dueMs <= this.#dueMs) return
    clearTimeout(this.#earlyTimer)
    this.#dueMs = Number.POSITIVE_INFINITY
    this.plan(dueMs, nowMs)
  }

  /** Runs the tick that is due, which plans the next one. `tick` gets the time for which it was planned. */
  run(tick: (dueMs: number) => void): void {
    if (!this.#isRunning) return
    const dueMs = this.#dueMs
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#clearTimers()
    this.isAsleep = true
    try {
      tick(dueMs)
    } finally {
      // If the tick has thrown, it has not planned the next one. The program may catch the error
      // and continue, so the ticks must continue, too.
      if (this.#dueMs === Number.POSITIVE_INFINITY) this.#startTimer(TICK_MS)
    }
  }

  get #isLate(): boolean {
    return this.#load.lagMs >= OVERLOAD_LATE_MS
  }

  #startTimer(ms: number, dueMs = Number.POSITIVE_INFINITY): void {
    this.#clearTimers()
    this.#timer = setTimeout(this.#onDue, ms).unref()
    this.#timerMs = dueMs
  }

  #clearTimers(): void {
    clearTimeout(this.#timer)
    clearTimeout(this.#earlyTimer)
    this.#timerMs = Number.POSITIVE_INFINITY
  }
}
