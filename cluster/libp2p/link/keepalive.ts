import {
  KEEPALIVE_ANSWER_INTERVALS,
  KEEPALIVE_INTERVAL_MS,
  KEEPALIVES_MISSED_MAX,
} from '../resource-limits.ts'

/**
 * - `always`: both ends send something in each interval.
 * - `on-demand`: an end sends only what answers the frames of the other (as in WireGuard). A link
 *   without frames costs nothing, which matters if a node has hundreds.
 */
type KeepaliveMode = 'always' | 'on-demand'

/**
 * Ends a channel whose peer is silent. If packets are silently dropped, a socket would stay open for
 * a quarter of an hour. Silent intervals are counted, not timed: a stall of this process counts as
 * only one.
 */
export class Keepalive {
  readonly #send: () => void
  readonly #abort: (error: Error) => void
  readonly #isOnDemand: boolean
  #silentIntervals = 0
  #hasSent = false
  /** Whether this end has sent a frame since it has last received anything. */
  #awaitsAnswer = false
  /** For how many checks a frame of the peer has been unanswered. Undefined if none is. */
  #unansweredIntervals: number | undefined

  constructor(send: () => void, abort: (error: Error) => void, mode: KeepaliveMode) {
    this.#send = send
    this.#abort = abort
    this.#isOnDemand = mode === 'on-demand'
  }

  /** A frame or a keepalive was sent. */
  onSent(): void {
    this.#hasSent = true
    this.#awaitsAnswer = true
    this.#unansweredIntervals = undefined
  }

  /** Any bytes have arrived. */
  onReceived(): void {
    this.#silentIntervals = 0
    this.#awaitsAnswer = false
  }

  /** A frame has arrived. Keepalives are no frames. */
  onFrame(): void {
    this.#unansweredIntervals ??= 0
  }

  /** Sends a keepalive, which the peer need not answer. Its host resets a socket that it has closed. */
  send(): void {
    const awaitsAnswer = this.#awaitsAnswer
    this.#send()
    this.#awaitsAnswer = awaitsAnswer
  }

  /** Call it every `KEEPALIVE_INTERVAL_MS`. Sends a keepalive if the peer waits for one. */
  check(): void {
    if (this.#awaitsAnswer || !this.#isOnDemand) this.#silentIntervals += 1
    if (this.#unansweredIntervals !== undefined) this.#unansweredIntervals += 1
    const isOwed = (this.#unansweredIntervals ?? 0) >= KEEPALIVE_ANSWER_INTERVALS
    if (this.#silentIntervals > KEEPALIVES_MISSED_MAX) {
      const seconds = (KEEPALIVES_MISSED_MAX * KEEPALIVE_INTERVAL_MS) / 1_000
      this.#abort(new Error(`nothing has been heard of the peer for ${seconds} s`))
    } else if (this.#isOnDemand ? isOwed : !this.#hasSent) this.send()
    this.#hasSent = false
  }
}
