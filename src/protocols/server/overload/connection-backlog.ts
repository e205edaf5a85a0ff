/**
 * Measures how long new connections have been waiting. Node.js accepts one in each turn of its event loop, and
 * does not show how many others wait. So there is a backlog for as long as every turn accepts a connection.
 */
export class ConnectionBacklog {
  #sinceMs: number | undefined
  #hasAccepted = false

  onAccepted(): void {
    this.#hasAccepted = true
    if (this.#sinceMs !== undefined) return
    this.#sinceMs = performance.now()
    setImmediate(this.#endTurn)
  }

  /** 0 without a backlog. */
  get durationMs(): number {
    return this.#sinceMs === undefined ? 0 : performance.now() - this.#sinceMs
  }

  readonly #endTurn = (): void => {
    if (this.#hasAccepted) setImmediate(this.#endTurn)
    else this.#sinceMs = undefined
    this.#hasAccepted = false
  }
}
