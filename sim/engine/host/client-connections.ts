/** A client closes a connection that has been idle for this time, as the agent of Node.js does. */
const IDLE_MS_MAX = 5_000

/**
 * The connections of a node's clients. Each carries one check at a time. A check that finds no idle one opens
 * another, and waits until the node accepts that.
 */
export class ClientConnections<Check> {
  /** Since when each connection is idle. The last one is used first. */
  readonly #idleSinceMs: number[] = []
  readonly #unaccepted: Check[] = []

  get hasUnaccepted(): boolean {
    return this.#unaccepted.length > 0
  }

  /** Returns whether the node can read the check at once. */
  send(check: Check, nowMs: number): boolean {
    const sinceMs = this.#idleSinceMs.pop()
    if (sinceMs !== undefined && nowMs - sinceMs < IDLE_MS_MAX) return true
    this.#idleSinceMs.length = 0
    this.#unaccepted.push(check)
    return false
  }

  /** The check of the connection that has waited longest. */
  accept(): Check | undefined {
    return this.#unaccepted.shift()
  }

  onAnswered(nowMs: number): void {
    this.#idleSinceMs.push(nowMs)
  }
}
