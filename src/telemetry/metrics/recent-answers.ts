/** Seconds that are kept: the width of the chart on the live page. */
export const RECENT_SECONDS_MAX = 300
const MS_PER_SECOND = 1_000
const OVERLOAD_SECONDS = 60

/** The answers of each of the last seconds, the latest last. All lists have the same length. */
export interface AnswersPerSecond {
  /** The last of these seconds, as its number since 1970. */
  readonly lastSecond: number
  readonly answers: readonly number[]
  readonly refused: readonly number[]
  /** Answers of a fallback, because the owner of the key could not be reached. */
  readonly degraded: readonly number[]
  /** Answers while members that may be alive could not be reached. */
  readonly partitioned: readonly number[]
  /** The largest bound of the overshoot, in tokens. */
  readonly overshootBound: readonly number[]
  /** The rule of that bound, or empty. */
  readonly overshootRule: readonly string[]
  /** Answers within the `overshoot` of their rule. */
  readonly bounded: readonly number[]
  /** Bounded answers that have waited for no other node. */
  readonly atOnce: readonly number[]
}

/** The figures of one second, plus the requests that were refused because of overload. */
interface AnswersOfSecond
  extends Record<Exclude<keyof AnswersPerSecond, 'lastSecond' | 'overshootRule'>, number> {
  overshootRule: string
  overloaded: number
}

function noAnswers(): AnswersOfSecond {
  return {
    answers: 0,
    refused: 0,
    degraded: 0,
    partitioned: 0,
    overshootBound: 0,
    overshootRule: '',
    bounded: 0,
    atOnce: 0,
    overloaded: 0,
  }
}

/** The answers of the last minutes by second. */
export class RecentAnswers {
  /** The figures of the current, incomplete second. */
  present = noAnswers()
  readonly #past = Array.from({ length: RECENT_SECONDS_MAX - 1 }, noAnswers)
  /** 0 until the first tick. What was counted before it belongs to the second of that tick. */
  #second = 0

  /** The requests of the last minute that were refused because of overload. */
  get overloaded(): number {
    const seconds = [...this.#past.slice(1 - OVERLOAD_SECONDS), this.present]
    return seconds.reduce((sum, { overloaded }) => sum + overloaded, 0)
  }

  /** Begins a new second when it is time. Call it several times a second. */
  tick(nowMs: number): void {
    const second = Math.floor(nowMs / MS_PER_SECOND)
    if (this.#second === 0) this.#second = second
    for (let left = Math.min(second - this.#second, RECENT_SECONDS_MAX); left > 0; left--) {
      this.#past.push(this.present)
      this.#past.shift()
      this.present = noAnswers()
    }
    this.#second = Math.max(second, this.#second)
  }

  /** The last complete seconds, `RECENT_SECONDS_MAX - 1` at most. */
  last(seconds: number): AnswersPerSecond {
    const past = this.#past.slice(-seconds)
    return {
      lastSecond: this.#second - 1,
      answers: past.map(({ answers }) => answers),
      refused: past.map(({ refused }) => refused),
      degraded: past.map(({ degraded }) => degraded),
      partitioned: past.map(({ partitioned }) => partitioned),
      overshootBound: past.map(({ overshootBound }) => overshootBound),
      overshootRule: past.map(({ overshootRule }) => overshootRule),
      bounded: past.map(({ bounded }) => bounded),
      atOnce: past.map(({ atOnce }) => atOnce),
    }
  }
}
