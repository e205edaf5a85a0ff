/**
 * A peer is skipped after this many unanswered forwards within the window, or immediately when its
 * link is lost.
 */
export const BREAKER_FAILURES = 3
export const BREAKER_WINDOW_MS = 1_000
/** A skipped peer gets one check as a probe this often. */
export const BREAKER_PROBE_INTERVAL_MS = 250
/** A peer without a failure for this long is treated as healthy again. */
export const BREAKER_RESET_MS = 2_000

/**
 * Circuit breaker for forwards to one peer.
 *
 * - It opens when the link is lost, or after `BREAKER_FAILURES` timeouts within
 *   `BREAKER_WINDOW_MS`.
 * - While open, it allows one check every `BREAKER_PROBE_INTERVAL_MS` as a probe.
 * - Any answer closes it, and so do `BREAKER_RESET_MS` without a failure: by then the failures say
 *   nothing about the peer's present state.
 */
export class CircuitBreaker {
  readonly #failureTimesMs: number[] = []
  #isOpen = false
  #nextProbeMs = 0
  #lastFailureMs = 0

  get isOpen(): boolean {
    return this.#isOpen
  }

  /**
   * Whether a check may be forwarded now. While the breaker is open, a `true` uses up the probe.
   */
  allowRequest(nowMs: number): boolean {
    if (!this.#isOpen) return true
    if (nowMs < this.#nextProbeMs) return false
    this.#nextProbeMs = nowMs + BREAKER_PROBE_INTERVAL_MS
    return true
  }

  /** Returns whether this closed the breaker. */
  onSuccess(): boolean {
    const closes = this.#isOpen
    this.#isOpen = false
    if (this.#failureTimesMs.length > 0) this.#failureTimesMs.length = 0
    return closes
  }

  /** Closes the breaker if the last failure is too old. Returns whether this closed it. */
  closeIfExpired(nowMs: number): boolean {
    return this.#isOpen && nowMs - this.#lastFailureMs > BREAKER_RESET_MS && this.onSuccess()
  }

  /** Returns whether this opened the breaker. */
  onFailure(nowMs: number): boolean {
    this.#lastFailureMs = nowMs
    this.#failureTimesMs.push(nowMs)
    while ((this.#failureTimesMs[0] as number) < nowMs - BREAKER_WINDOW_MS)
      this.#failureTimesMs.shift()
    if (this.#failureTimesMs.length < BREAKER_FAILURES) return false
    this.#failureTimesMs.length = 0
    return this.#trip(nowMs)
  }

  onLinkDown(nowMs: number): boolean {
    this.#lastFailureMs = nowMs
    return this.#trip(nowMs)
  }

  #trip(nowMs: number): boolean {
    const opens = !this.#isOpen
    this.#isOpen = true
    this.#nextProbeMs = nowMs + BREAKER_PROBE_INTERVAL_MS
    return opens
  }
}
