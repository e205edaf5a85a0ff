import { KEEPALIVE_INTERVAL_MS, KEEPALIVES_MISSED_MAX } from '../resource-limits.ts'

/**
 * Ends a channel whose peer is silent. If packets are silently dropped, a socket would stay open for
 * a quarter of an hour. Silent intervals are counted, not timed: a stall of this process counts as
 * only one.
 */
export class Keepalive {
  readonly #send: () => void
  readonly #abort: (error: Error) => void
  #silentIntervals = 0
  #hasSent = false

  constructor(send: () => void, abort: (error: Error) => void) {
    this.#send = send
    this.#abort = abort
  }

  onSent(): void {
    this.#hasSent = true
  }

  onReceived(): void {
    this.#silentIntervals = 0
  }

  /** Call it every `KEEPALIVE_INTERVAL_MS`. Sends a keepalive if nothing else was sent meanwhile. */
  check(): void {
    if (++this.#silentIntervals > KEEPALIVES_MISSED_MAX) {
      const seconds = (KEEPALIVES_MISSED_MAX * KEEPALIVE_INTERVAL_MS) / 1_000
      this.#abort(new Error(`nothing has been heard of the peer for ${seconds} s`))
    } else if (!this.#hasSent) this.#send()
    this.#hasSent = false
  }
}
