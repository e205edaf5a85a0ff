import { DisciplinedClock } from '../../../src/core/node/disciplined-clock.ts'

/** Microseconds per second. */
const PARTS_PER_MILLION = 1_000_000

/**
 * The wall clock of one host. It has an offset from the simulation's time, drifts at a constant
 * rate, and can be stepped. It outlives the node's processes.
 */
export class WallClock {
  readonly #driftPpm: number
  readonly #startMs: number
  #offsetMs: number
  readonly #stops: { readonly fromMs: number; readonly untilMs: number }[] = []

  /**
   * At `sinceMs` of the simulation's time the clock is `offsetMs` ahead. It gains `driftPpm`
   * microseconds per second.
   */
  constructor(sinceMs: number, offsetMs = 0, driftPpm = 0) {
    this.#startMs = sinceMs
    this.#offsetMs = offsetMs
    this.#driftPpm = driftPpm
  }

  timeAt(worldMs: number): number {
    return worldMs + this.#offsetMs + this.#driftMs(this.#startMs, worldMs)
  }

  /** Sets the clock forwards or back. */
  step(byMs: number): void {
    this.#offsetMs += byMs
  }

  /** The monotonic clock of the host stops from now on for this time. The wall clock continues. */
  stop(nowMs: number, forMs: number): void {
    this.#stops.push({ fromMs: nowMs, untilMs: nowMs + forMs })
  }

  /** The clock of a process that starts now. `worldMs` returns the simulation's time. */
  processClock(startMs: number, worldMs: () => number): DisciplinedClock {
    return new DisciplinedClock(
      {
        now: () =>
          worldMs() + this.#driftMs(startMs, worldMs()) - this.#stoppedMs(startMs, worldMs()),
      },
      { now: () => this.timeAt(worldMs()) },
    )
  }

  /** How long the monotonic clock has stood still between these times. */
  #stoppedMs(fromMs: number, toMs: number): number {
    return this.#stops.reduce((sum, stop) => {
      const ms = Math.min(stop.untilMs, toMs) - Math.max(stop.fromMs, fromMs)
      return sum + Math.max(0, ms)
    }, 0)
  }

  #driftMs(fromMs: number, toMs: number): number {
    return this.#driftPpm === 0 ? 0 : ((toMs - fromMs) * this.#driftPpm) / PARTS_PER_MILLION
  }
}
