import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises'

/** A node pauses this many times as long as it has worked, so it spends a quarter of its time at most. */
const PAUSE_FACTOR = 3
/** Timers are not exact enough for shorter pauses. These add up instead. */
const PAUSE_MS_MIN = 3
/** A step may include a stall of the process. Other nodes still have to get their answers in time. */
const PAUSE_MS_MAX = 250

/** Runs the steps of backups and restores, so that checks come first. */
export class Pacer {
  #owedMs = 0

  /** `step` takes a few milliseconds at most. The time that its promise waits does not count. */
  async run<Result>(step: () => Result | Promise<Result>): Promise<Result> {
    const startMs = performance.now()
    const result = step()
    this.#owedMs += PAUSE_FACTOR * (performance.now() - startMs)
    const pauseMs = this.#owedMs < PAUSE_MS_MIN ? 0 : Math.min(this.#owedMs, PAUSE_MS_MAX)
    if (pauseMs > 0) this.#owedMs = 0
    const [value] = await Promise.all([result, pauseMs > 0 ? pause(pauseMs) : nextTurn()])
    return value
  }
}
