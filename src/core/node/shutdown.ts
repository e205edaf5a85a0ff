import type { Replica } from '../../../cluster/replica.ts'
import type { OvershootSync } from './overshoot/overshoot-sync.ts'

/**
 * The stages in their order. Each wait also ends at its deadline.
 *
 * - `serving`: clients may send checks, also after the node has left the ring.
 * - `answering`: it waits for its last checks. It may still have to admit those that it has forwarded.
 * - `reporting`: it waits until owners have acknowledged what it has admitted at once.
 * - `handing-over`: it waits until the nodes that stay have confirmed its counts.
 * - `ended`: the process may exit.
 */
export type ShutdownStage = 'serving' | 'answering' | 'reporting' | 'handing-over' | 'ended'

/** Enough for all attempts of a forward with the default timeout. */
const LAST_CHECKS_MS_MAX = 600
/** An owner that acknowledges no report for this long counts as dead. */
const LAST_REPORTS_MS_MAX = 5_000

/**
 * How a node ends in order. Its host calls `Node.leave`, closes its listeners, and calls `begin`. At the
 * stage `ended`, it calls `Node.decidePending` and exits.
 */
export class Shutdown {
  readonly #replica: Replica
  readonly #reports: OvershootSync
  #stage: ShutdownStage = 'serving'
  #deadlineMs = 0

  constructor(replica: Replica, reports: OvershootSync) {
    this.#replica = replica
    this.#reports = reports
  }

  get stage(): ShutdownStage {
    return this.#stage
  }

  /** At the stage `ended`: whether the nodes that stay have all counts of this one. */
  get isHandedOver(): boolean {
    return this.#replica.handOver.isConfirmed && this.#reports.isReported
  }

  /** Call it when the last check has arrived. A node with nothing to wait for ends at once. */
  begin(nowMs: number): void {
    this.#enter('answering', nowMs + LAST_CHECKS_MS_MAX)
    this.advance(nowMs)
  }

  /**
   * Call it at the start of a tick. Directly after a reply it would be too early: a check with several
   * rules has not begun its next step yet, so nothing seems to be in flight.
   */
  advance(nowMs: number): void {
    if (this.#stage === 'serving') return
    const { handOver, keyQueues, pending } = this.#replica
    const isOver = (isDone: boolean) => isDone || nowMs >= this.#deadlineMs
    if (this.#stage === 'answering' && isOver(pending + keyQueues.size === 0))
      this.#enter('reporting', nowMs + LAST_REPORTS_MS_MAX)
    if (this.#stage === 'reporting' && isOver(this.#reports.isReported))
      this.#enter('handing-over', nowMs + handOver.remainingMs(nowMs))
    if (this.#stage !== 'handing-over') return
    // Also in this stage, the node may admit a check that is overdue or that it relays.
    handOver.includeLateCounts(nowMs)
    // A check that the node still relays would be asked again, and count twice.
    if (isOver(handOver.isComplete && pending === 0)) this.#stage = 'ended'
  }

  #enter(stage: ShutdownStage, deadlineMs: number): void {
    this.#stage = stage
    this.#deadlineMs = deadlineMs
  }
}
