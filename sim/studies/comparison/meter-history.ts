import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { meterOf } from '../../checkers/model/meter.ts'
import { overshootOf, type TimedCost } from '../../checkers/model/overshoot.ts'

/** The ideal meter of all admissions of one key, with its level at any time of a run. */
export class MeterHistory {
  readonly #limit: LimitPolicy
  /** Ordered by time. */
  readonly #admissions: readonly TimedCost[]
  /** The level after each admission. */
  readonly #levels: readonly number[]

  constructor(admissions: readonly TimedCost[], limit: LimitPolicy) {
    this.#limit = limit
    this.#admissions = [...admissions].sort((a, b) => a.atMs - b.atMs)
    const meter = meterOf(limit)
    this.#levels = this.#admissions.map(({ atMs, cost }) => meter.admit(atMs, cost))
  }

  /** The level just before `atMs`. */
  levelBefore(atMs: number): number {
    return this.#drained(this.#countBefore(atMs) - 1, atMs)
  }

  /** The highest level between two times, both included. The level rises only at admissions. */
  highestIn(fromMs: number, toMs: number): number {
    let highest = this.levelBefore(fromMs)
    for (let at = this.#countBefore(fromMs); at < this.#levels.length; at++) {
      if ((this.#admissions[at]?.atMs ?? 0) > toMs) break
      highest = Math.max(highest, this.#levels[at] ?? 0)
    }
    return highest
  }

  /**
   * The overshoot of the admissions in a period. The meter starts at its current level, but at most
   * at B.
   */
  overshootIn({ fromMs, toMs }: { readonly fromMs: number; readonly toMs: number }): number {
    const inPeriod = this.#admissions.slice(this.#countBefore(fromMs), this.#countBefore(toMs))
    const cost = Math.min(this.levelBefore(fromMs), this.#limit.burst)
    return overshootOf([{ atMs: fromMs, cost }, ...inPeriod], this.#limit)
  }

  #drained(index: number, atMs: number): number {
    const level = this.#levels[index] ?? 0
    const sinceMs = atMs - (this.#admissions[index]?.atMs ?? atMs)
    const { count, periodMs } = this.#limit.rate
    return Math.max(0, level - (sinceMs * count) / periodMs)
  }

  #countBefore(atMs: number): number {
    let [low, high] = [0, this.#admissions.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#admissions[middle]?.atMs ?? 0) < atMs) low = middle + 1
      else high = middle
    }
    return low
  }
}
