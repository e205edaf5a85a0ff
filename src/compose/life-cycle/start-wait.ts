/** How long applications wait for a node that is not ready. The wait begins with the process. */
export class StartWait {
  readonly #waitMs: number
  #endMs: number

  /** Null: they wait until it is ready. */
  constructor(waitMs: number | null) {
    this.#waitMs = waitMs ?? Number.POSITIVE_INFINITY
    this.#endMs = this.#waitMs
  }

  /**
   * Goes on with the wait of a node that has crashed. So a sidecar does not keep its pod out of service for a
   * second wait.
   */
  resume(waitedMs: number): void {
    this.#endMs = Math.min(this.#endMs, performance.now() + this.#waitMs - waitedMs)
  }

  readonly isOver = (): boolean => performance.now() >= this.#endMs

  /** Whether this process alone has taken that long. */
  get isOverInProcess(): boolean {
    return performance.now() >= this.#waitMs
  }
}
