import { REST_AFTER_MS, STALL_MS } from '../timing.ts'
import type { Load } from './load.ts'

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

/** One of so many steps of a late node serves all jobs, so that none waits for ever. */
const STEPS_PER_COMMON_STEP = 4

/** The jobs that read whole tables. A lower rank comes first: counts that could be lost, repairs, housekeeping. */
const RANKS = { push: 0, digest: 1, repair: 1, 'near keys': 1, compaction: 2 } as const
export type Job = keyof typeof RANKS
const ALL_RANKS = Number.POSITIVE_INFINITY

export interface WorkBudgetDependencies {
  readonly load: Load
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
 * - In a late node, a step serves only the jobs of the first rank that has work.
 * - Joins and hand-overs have deadlines. So large tables get larger steps and shorter pauses.
 *
 * A fixed number of rows does not work: it takes far longer in a new process with a tenth of a core.
 */
export class WorkBudget {
  /** No step begins before this time. */
  nextStepMs = 0
  /** Nor while `Scheduler` lets connecting clients go first. */
  isYielding = false
  /** How many rows the jobs may read in the present tick. */
  stepRows = 0
  readonly #load: Load
  readonly #rowCount: () => number
  readonly #isUrgent: () => boolean
  readonly #rows = new Map<Job, number>()
  /** The jobs that have made a step in the last tick. */
  readonly #stepped = new Set<Job>()
  /** The first rank that has asked for rows since the start of the last tick. */
  #askedRank = ALL_RANKS
  /** The last rank that gets rows in this tick; -1 during a pause. */
  #servedRank = ALL_RANKS
  #steps = 0
  #stepStartMs = 0
  #stepDurationMs = 0

  constructor({ load, rowCount, isUrgent = () => false }: WorkBudgetDependencies) {
    this.#load = load
    this.#rowCount = rowCount
    this.#isUrgent = isUrgent
  }

  /** Whether a job has asked for rows in the last tick, and so may have further work. */
  get isInUse(): boolean {
    return this.#askedRank !== ALL_RANKS
  }

  startTick(nowMs: number): void {
    if (this.#stepped.size > 0) this.#resizeSteps()
    else if (this.#rows.size > 0 && nowMs - this.#stepStartMs > REST_AFTER_MS) this.#rows.clear()
    this.#servedRank = this.#findServedRank(nowMs)
    this.#askedRank = ALL_RANKS
    this.stepRows = 0
  }

  /** The rows that a job may read in this tick. 0 if it has to wait. */
  take(job: Job, nowMs: number): number {
    this.#askedRank = Math.min(this.#askedRank, RANKS[job])
    if (RANKS[job] > this.#servedRank) return 0
    this.#stepped.add(job)
    this.#stepStartMs = nowMs
    this.stepRows += this.#rowsOf(job)
    return this.#rowsOf(job)
  }

  /** Call it when the messages of a tick are sent. Without this call, steps count as taking no time. */
  endTick(nowMs: number): void {
    if (this.#stepped.size === 0) return
    this.#stepDurationMs = nowMs - this.#stepStartMs
    const delayMs = this.#load.lagMs + Math.max(0, this.#stepDurationMs - STEP_MS)
    const pauseMs =
      this.#stepDurationMs + (delayMs > STALL_MS ? STEP_PAUSE_LATE_FACTOR * delayMs : 0)
    const pauseMsMax = Math.min(
      STEP_PAUSE_MS_MAX,
      (PASS_PAUSES_MS_MAX * this.#rowsMin) / this.#rowCount(),
    )
    this.nextStepMs = this.#isUrgent() ? nowMs : nowMs + Math.ceil(Math.min(pauseMsMax, pauseMs))
  }

  #findServedRank(nowMs: number): number {
    if (this.#isUrgent()) return ALL_RANKS
    if (nowMs < this.nextStepMs || this.isYielding) return -1
    const isCommon = this.#steps % STEPS_PER_COMMON_STEP === 0
    return this.#load.isLate(nowMs) && !isCommon ? this.#askedRank : ALL_RANKS
  }

  #resizeSteps(): void {
    this.#steps += 1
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
