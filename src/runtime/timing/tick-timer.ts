import { IDLE_TICK_MS, LARGE_REST_TICK_MS_MAX, TICK_MS } from '../../../cluster/timing.ts'
import { BackgroundWork } from './background-work.ts'

const BUSY_MS = 2
/**
 * A tick that is late by less does not show an overload: on a full machine, every process waits that
 * long for a core. More ticks would only lengthen the wait.
 */
const OVERLOAD_LATE_MS = IDLE_TICK_MS

/** Calls a node when its next tick is due. Times are those of the node. */
export class TickTimer {
  readonly #tick: (dueMs: number) => void
  readonly #background: BackgroundWork
  #timer: NodeJS.Timeout | undefined
  #dueMs = Number.POSITIVE_INFINITY
  #isLate = false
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

  /** `tick` gets the time for which it was planned. */
  constructor(tick: (dueMs: number) => void, background = new BackgroundWork()) {
    this.#tick = tick
    this.#background = background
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
    clearTimeout(this.#timer)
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
    this.#startTimer(dueMs - nowMs)
  }

  /**
   * Moves a tick that is no longer needed so soon. That takes a fraction of the time of a tick. But a
   * busy node would do it hundreds of times for each tick that it saves.
   */
  postpone(nextMs: () => number, nowMs: number): void {
    const isBusy = nowMs - this.#askedToPostponeMs < BUSY_MS
    this.#askedToPostponeMs = nowMs
    if (isBusy || this.#isLate || this.#dueMs <= nowMs) return
    const dueMs = nextMs()
    if (dueMs <= this.#dueMs) return
    this.#dueMs = Number.POSITIVE_INFINITY
    this.plan(dueMs, nowMs)
  }

  /** How late a tick is that was due at `dueMs`. */
  lateMs(dueMs: number, nowMs: number): number {
    const lateMs = Math.max(0, nowMs - dueMs)
    this.#isLate = lateMs >= OVERLOAD_LATE_MS
    return lateMs
  }

  #startTimer(ms: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(this.#onTimer, Math.max(1, ms)).unref()
  }

  /**
   * After a stall the timer runs before the sockets are read. `BackgroundWork` lets waiting frames come
   * first, so that the node does not treat its own stall as silence of its peers.
   */
  readonly #onTimer = () => {
    this.#background.schedule('tick', () => {
      if (!this.#isRunning) return
      const dueMs = this.#dueMs
      this.#dueMs = Number.POSITIVE_INFINITY
      this.isAsleep = true
      try {
        this.#tick(dueMs)
      } finally {
        // If the tick has thrown, it has not planned the next one. The program may catch the error
        // and continue, so the ticks must continue, too.
        if (this.#dueMs === Number.POSITIVE_INFINITY) this.#startTimer(TICK_MS)
      }
    })
  }
}
