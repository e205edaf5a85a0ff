/** Maximum time a frame is delayed so that others can be sent with it. */
const BATCH_DELAY_MS_MAX = 1
const RESOLVED = Promise.resolve()
const NEVER = Number.POSITIVE_INFINITY

/**
 * Calls `flush` once for several events, so that their messages share a frame. A frame to a peer
 * costs ten times as much as a check in it.
 *
 * A single event is flushed at the end of the current round of the event loop. Several events in
 * one round mean load, and more will probably follow. Then the flush waits until a round has at
 * most one event, or until `BATCH_DELAY_MS_MAX` have passed. A calm node has nothing to collect, so it
 * flushes directly after the event.
 */
export class FlushScheduler {
  readonly #flush: () => void
  readonly #isCalm: () => boolean
  #events = 0
  #isScheduled = false
  #scheduledMs = 0
  #timer: NodeJS.Timeout | undefined
  #timerMs = NEVER

  constructor(flush: () => void, isCalm = () => false) {
    this.#isCalm = isCalm
    this.#flush = flush
  }

  /** Called after each event that may have effects. */
  schedule(): void {
    this.#events += 1
    if (this.#isScheduled) return
    this.#isScheduled = true
    if (this.#isCalm()) {
      void RESOLVED.then(this.#flushNow)
      return
    }
    this.#scheduledMs = performance.now()
    setImmediate(this.#onEventLoopRound)
  }

  /** Flushes after `ms` at the latest. An infinite time cancels the timer. */
  scheduleWithin(ms: number): void {
    const dueMs = ms === NEVER ? NEVER : performance.now() + ms
    // Cancels a timer that is no longer needed: letting it fire costs as much as a check.
    const isNeeded = dueMs === NEVER ? this.#timerMs !== NEVER : dueMs < this.#timerMs
    if (!isNeeded) return
    clearTimeout(this.#timer)
    this.#timerMs = dueMs
    if (dueMs !== NEVER) this.#timer = setTimeout(this.#onTimer, ms).unref()
  }

  readonly #onTimer = () => {
    this.#timerMs = NEVER
    // After a stall, timers run before the sockets are read. `setImmediate` lets the node read the
    // answers that have arrived before it flushes.
    setImmediate(this.#flush)
  }

  readonly #onEventLoopRound = () => {
    const isBusy = this.#events > 1
    this.#events = 0
    if (isBusy && performance.now() - this.#scheduledMs < BATCH_DELAY_MS_MAX) {
      setImmediate(this.#onEventLoopRound)
      return
    }
    this.#flushNow()
  }

  readonly #flushNow = () => {
    this.#events = 0
    this.#isScheduled = false
    this.#flush()
  }
}
