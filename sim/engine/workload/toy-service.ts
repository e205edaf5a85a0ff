/** A service that handles a fixed number of requests per second. The others wait in a queue. */
export class ToyService {
  perS: number
  /** What each request takes besides its time in the queue. */
  workMs: number
  #freeMs = 0

  constructor(perS: number, workMs: number) {
    this.perS = perS
    this.workMs = workMs
  }

  /** How long a new request would wait. */
  queueMs(nowMs: number): number {
    return Math.max(0, this.#freeMs - nowMs)
  }

  /** Takes a request, and returns its latency. */
  take(nowMs: number): number {
    this.#freeMs = Math.max(this.#freeMs, nowMs) + 1_000 / this.perS
    return this.#freeMs - nowMs + this.workMs
  }
}
