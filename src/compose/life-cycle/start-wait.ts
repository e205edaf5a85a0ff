/** How long applications wait for a node that is not ready. */
export class StartWait {
  readonly #waitMs: number
  readonly #ownEndMs: number
  #endMs: number

  /** Null: they wait until it is ready. By default, the wait begins with the process. */
  constructor(waitMs: number | null, startMs = 0) {
    this.#waitMs = waitMs ?? Number.POSITIVE_INFINITY
    this.#ownEndMs = startMs + this.#waitMs
    this.#endMs = this.#ownEndMs
  }

  /**
   * Goes on with the wait of another process, such as one that has crashed. So a sidecar does not keep its pod
   * out of service for a second wait.
   */
  resume(waitedMs: number): void {
    this.#endMs = Math.min(this.#endMs, performance.now() + this.#waitMs - waitedMs)
  }

  /** Another process of the application has waited already. */
  skip(): void {
    this.#endMs = 0
  }

  readonly isOver = (): boolean => performance.now() >= this.#endMs

  /** Whether this process alone has taken that long. */
  get isOverInProcess(): boolean {
    return performance.now() >= this.#ownEndMs
  }
}
