import { STALL_MS } from '../timing.ts'

/** A node counts as late for this time after a stall. */
export const LATE_NODE_MS = 5_000
/** The longest lag is kept for its own window and for the next one. */
const LAG_WINDOW_MS = 10_000
/** Fewer connections show only that one turn was long. */
const BACKLOG_CONNECTIONS_MIN = 2

/**
 * How short of processor time a node is. Everything that reacts to that reads it here. There are two signs:
 *
 * - **Ticks come late.** The node cannot tell its own work from a CPU limit or a full machine, and need not.
 * - **Connections wait.** Node.js accepts one in each turn of its event loop, and does not show how many others
 *   wait. So there is a backlog for as long as every turn accepts one.
 */
export class Load {
  /** How much later than planned the last tick has begun. */
  lagMs = 0
  #stalledMs = Number.NEGATIVE_INFINITY
  #windowStartMs = 0
  #windowLagMs = 0
  #formerWindowLagMs = 0
  /** The connections since the last turn without one. */
  #connections = 0
  #firstAcceptedMs = 0
  #hasAcceptedInTurn = false

  onTick(lagMs: number, nowMs: number): void {
    this.lagMs = lagMs
    if (lagMs > STALL_MS) this.onStall(nowMs)
    if (nowMs - this.#windowStartMs > LAG_WINDOW_MS) {
      this.#formerWindowLagMs = this.#windowLagMs
      this.#windowLagMs = 0
      this.#windowStartMs = nowMs
    }
    this.#windowLagMs = Math.max(this.#windowLagMs, lagMs)
  }

  /** A tick is more than `STALL_MS` late. A check or a frame may notice that before the tick runs. */
  onStall(nowMs: number): void {
    this.#stalledMs = nowMs
  }

  onAccepted(nowMs: number): void {
    this.#hasAcceptedInTurn = true
    if (this.#connections++ === 0) this.#firstAcceptedMs = nowMs
  }

  endTurn(): void {
    if (!this.#hasAcceptedInTurn) this.#connections = 0
    this.#hasAcceptedInTurn = false
  }

  isLate(nowMs: number): boolean {
    return nowMs - this.#stalledMs < LATE_NODE_MS
  }

  /** The longest lag of the last ten to twenty seconds. */
  get lagMsMax(): number {
    return Math.max(this.#windowLagMs, this.#formerWindowLagMs)
  }

  /** Whether the last turn has accepted a connection, so that further ones may wait. */
  get isAccepting(): boolean {
    return this.#connections > 0
  }

  /** How long the next connection may have waited. */
  backlogMs(nowMs: number): number {
    return this.#connections < BACKLOG_CONNECTIONS_MIN ? 0 : nowMs - this.#firstAcceptedMs
  }
}
