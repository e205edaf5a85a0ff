import { PRIORITIES, type Priority } from '../priority.ts'

/**
 * Number of failures in a row after which the limiter counts as failed. Higher: more requests wait
 * for their deadline first.
 */
export const CIRCUIT_FAILURES = 5
/**
 * Time between two probes of a failed limiter. Lower: its return is noticed sooner, but it gets
 * more requests while it fails.
 */
export const CIRCUIT_PROBE_MS = 1_000

/**
 * `allow`: send the request. `reject`: do not. `probe`: do not wait for the limiter, but check in
 * the background whether it is back.
 */
export type CircuitPermission = 'allow' | 'reject' | 'probe'

/**
 * Decides whether a request is sent to the limiter. Times are monotonic milliseconds.
 *
 * The circuit opens after `CIRCUIT_FAILURES` failures in a row. From then on no request waits for
 * the limiter, and one request every `CIRCUIT_PROBE_MS` starts a probe in the background. Any
 * response closes the circuit. If the limiter gave a time with `Retry-After`, it gets no request
 * until then, even if other requests succeed. If it is only overloaded, it still gets requests that
 * are more important than the rejected one.
 */
export class LimiterCircuit {
  #failures = 0
  #nextProbeMs = 0
  #overloadedUntilMs = Number.NEGATIVE_INFINITY
  readonly #retryAfterUntilMs: Record<Priority, number> = {
    low: Number.NEGATIVE_INFINITY,
    normal: Number.NEGATIVE_INFINITY,
    high: Number.NEGATIVE_INFINITY,
  }

  requestPermission(nowMs: number, priority: Priority = 'normal'): CircuitPermission {
    if (nowMs < this.#retryAfterUntilMs[priority]) return 'reject'
    if (!this.isOpen) return 'allow'
    if (nowMs < this.#nextProbeMs) return 'reject'
    this.#nextProbeMs = nowMs + CIRCUIT_PROBE_MS
    return 'probe'
  }

  /** Allows requests until the next failure. */
  halfOpen(): void {
    this.#failures = CIRCUIT_FAILURES - 1
  }

  onSuccess(): void {
    this.#failures = 0
  }

  /** `retryAfterMs`: the pause that the limiter asked for. */
  onFailure(nowMs: number, retryAfterMs = 0): void {
    const wasOpen = this.isOpen
    this.#failures += 1
    if (this.isOpen && !wasOpen) this.#nextProbeMs = nowMs + CIRCUIT_PROBE_MS
    if (retryAfterMs > 0) this.#pause('high', nowMs + retryAfterMs)
  }

  /** The limiter responds, but has no time for requests with this priority and lower ones. */
  onRejection(nowMs: number, retryAfterMs: number, priority: Priority): void {
    this.#failures = 0
    this.#overloadedUntilMs = nowMs + retryAfterMs
    this.#pause(priority, nowMs + retryAfterMs)
  }

  /** The rest of the pause that an overloaded limiter has asked for. Negative or 0 without one. */
  overloadedForMs(nowMs: number): number {
    return this.#overloadedUntilMs - nowMs
  }

  #pause(highest: Priority, untilMs: number): void {
    for (const priority of PRIORITIES.slice(0, PRIORITIES.indexOf(highest) + 1)) {
      this.#retryAfterUntilMs[priority] = Math.max(this.#retryAfterUntilMs[priority], untilMs)
    }
  }

  /** Milliseconds until the next normal request or probe. 0 if a request would be sent now. */
  retryInMs(nowMs: number): number {
    const untilMs = this.isOpen
      ? Math.max(this.#retryAfterUntilMs.normal, this.#nextProbeMs)
      : this.#retryAfterUntilMs.normal
    return Math.max(0, untilMs - nowMs)
  }

  get isOpen(): boolean {
    return this.#failures >= CIRCUIT_FAILURES
  }
}
