import { REST_AFTER_MS, STALL_MS } from './timing.ts'

/** How long a step of background work should take; see `WorkBudget`. Longer: checks wait for it. */
export const STEP_MS = 10
/** Table rows in such a step. With fewer, the frames and ticks cost more than the rows. */
export const STEP_ROWS_MIN = 256
export const STEP_ROWS_MAX = 4_096
/** After a step of a late node, the work pauses for this many times the delay. Longer: repairs end later. */
const STEP_PAUSE_LATE_FACTOR = 3
export const STEP_PAUSE_MS_MAX = 300
/**
 * A pass over all tables has at most so many steps, as far as `STEP_ROWS_MAX` allows, and pauses for at most
 * this time in all. More: a sidecar that is killed after 2 s has not handed over its quotas.
 */
const PASS_STEPS_MAX = 32
const PASS_PAUSES_MS_MAX = 1_000

/** The kinds of background work. A row that is pushed to three peers costs far more than one in a digest. */
export type Job = 'digest' | 'repair' | 'push' | 'near keys'

export interface WorkBudgetDependencies {
  /** The rows of all tables. */
  readonly rowCount: () => number
  /** Whether the work must not pause, because checks wait for it. */
  readonly isUrgent?: () => boolean
}

/**
 * Background work reads whole tables, one step in each tick. This budget leaves time for checks between
 * the steps:
 *
 * - A step takes about `STEP_MS`. Each job finds its number of rows by doubling and halving.
 * - After a step, the work pauses for as long as the step took. It pauses longer if the tick was late,
 *   because the node then lacks processor time.
 * - Joins and hand-overs have deadlines. So large tables get larger steps and shorter pauses.
 *
 * A fixed number of rows does not work: it takes far longer in a new process with a tenth of
 * a core. Node.js accepts one connection in each turn of its event loop, so long steps lock new clients out.
 */
export class WorkBudget {
  readonly #rowCount: () => number
  readonly #isUrgent: () => boolean
  readonly #rows = new Map<Job, number>()
  /** The jobs that have made a step in the last tick. */
  readonly #stepped = new Set<Job>()
  #isJobWaiting = false
  #stepStartMs = 0
  #stepDurationMs = 0
  #isPaused = false
  /** No step begins before this time. */
  nextStepMs = 0

  constructor({ rowCount, isUrgent = () => false }: WorkBudgetDependencies) {
    this.#rowCount = rowCount
    this.#isUrgent = isUrgent
  }

  /** Whether a job has asked for rows in the last tick, and so may have further work. */
  get isInUse(): boolean {
    return this.#stepped.size > 0 || this.#isJobWaiting
  }

  startTick(nowMs: number): void {
    if (this.#stepped.size > 0) this.#resizeSteps()
    else if (this.#rows.size > 0 && nowMs - this.#stepStartMs > REST_AFTER_MS) this.#rows.clear()
    this.#isJobWaiting = false
    this.#isPaused = nowMs < this.nextStepMs && !this.#isUrgent()
  }

  /** The rows that a job may read in this tick. 0 during a pause. */
  take(job: Job, nowMs: number): number {
    this.#isJobWaiting = this.#isPaused
    if (this.#isPaused) return 0
    this.#stepped.add(job)
    this.#stepStartMs = nowMs
    return this.#rowsOf(job)
  }

  /**
   * Call it when the messages of a tick are sent. `lateMs`: how much later than planned the tick began.
   * Without this call, steps count as taking no time.
   */
  endTick(lateMs: number, nowMs: number): void {
    if (this.#stepped.size === 0) return
    this.#stepDurationMs = nowMs - this.#stepStartMs
    const delayMs = lateMs + Math.max(0, this.#stepDurationMs - STEP_MS)
    const pauseMs =
      this.#stepDurationMs + (delayMs > STALL_MS ? STEP_PAUSE_LATE_FACTOR * delayMs : 0)
    const pauseMsMax = Math.min(
      STEP_PAUSE_MS_MAX,
      (PASS_PAUSES_MS_MAX * this.#rowsMin) / this.#rowCount(),
    )
    this.nextStepMs = this.#isUrgent() ? nowMs : nowMs + Math.ceil(Math.min(pauseMsMax, pauseMs))
  }

  #resizeSteps(): void {
    for (const job of this.#stepped) {
      const rows = this.#rowsOf(job)
      if (this.#stepDurationMs > STEP_MS) this.#rows.set(job, Math.floor(rows / 2))
      else if (2 * this.#stepDurationMs <= STEP_MS)
        this.#rows.set(job, Math.min(STEP_ROWS_MAX, 2 * rows))
    }
    this.#stepped.clear()
    this.#stepDurationMs = 0
  }

  #rowsOf(job: Job): number {
    return Math.max(this.#rowsMin, this.#rows.get(job) ?? 0)
  }

  get #rowsMin(): number {
    const rows = Math.ceil(this.#rowCount() / PASS_STEPS_MAX)
    return Math.min(STEP_ROWS_MAX, Math.max(STEP_ROWS_MIN, rows))
  }
}
