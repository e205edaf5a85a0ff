import { IDLE_TICK_MS, REST_TICK_MS, TICK_MS } from '../../../cluster/resource-limits.ts'

/** Calls a node when its next tick is due. Times are those of the node. */
export class TickTimer {
  readonly #tick: (dueMs: number) => void
  #timer: NodeJS.Timeout | undefined
  #dueMs = Number.POSITIVE_INFINITY
  #isLate = false
  /** Whether no tick is planned as soon as for a node with work. */
  isAsleep = true
  /** Whether the next tick is planned later than for a node with checks. */
  isResting = false
  #isRunning = false

  /** `tick` gets the time for which it was planned. */
  constructor(tick: (dueMs: number) => void) {
    this.#tick = tick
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
   * Plans the next tick for `nextMs`, unless an earlier one is planned. A node whose ticks are late has
   * much to do. Then there is one every `TICK_MS`, because they show how late it is.
   */
  plan(nextMs: number, nowMs: number): void {
    const soonMs = nowMs + TICK_MS
    const dueMs = this.#isLate ? soonMs : Math.min(nextMs, nowMs + REST_TICK_MS)
    this.isResting = Math.min(dueMs, this.#dueMs) > nowMs + IDLE_TICK_MS
    if (!this.#isRunning || dueMs >= this.#dueMs) return
    this.#dueMs = dueMs
    this.isAsleep = dueMs > soonMs
    this.#startTimer(dueMs - nowMs)
  }

  /** How late a tick is that was due at `dueMs`. */
  lateMs(dueMs: number, nowMs: number): number {
    const lateMs = Math.max(0, nowMs - dueMs)
    this.#isLate = lateMs >= TICK_MS
    return lateMs
  }

  #startTimer(ms: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(this.#onTimer, Math.max(1, ms)).unref()
  }

  /**
   * After a stall the timer runs before the sockets are read. `setImmediate` lets waiting frames come
   * first, so that the node does not treat its own stall as silence of its peers.
   */
  readonly #onTimer = () => {
    setImmediate(() => {
      if (!this.#isRunning) return
      const dueMs = this.#dueMs
      this.#dueMs = Number.POSITIVE_INFINITY
      this.isAsleep = true
      try {
        this.#tick(dueMs)
      } finally {
        // A program that continues after an error still needs the node.
        if (this.#dueMs === Number.POSITIVE_INFINITY) this.#startTimer(TICK_MS)
      }
    })
  }
}
