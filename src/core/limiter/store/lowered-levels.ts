import type { Limit } from '../algorithms/limit-algorithm.ts'
import { RowNumbers } from './reserved-memory.ts'

/** A lowered level is in hundredths of the limit's units, so that each percent is exact. */
export const LOWERED_SCALE = 100

const PERCENT = 0
const TIME = 1
const LEVELS = 2

/**
 * The levels of keys in their lowered buckets: see `lowered-meters.ts`. They exist only during an
 * adaptation, and only at the node that decides a key. The counts can replace them up to the burst.
 */
export class LoweredLevels {
  /** For each row: the percent (0 without levels), the time of the levels, one level per limit. */
  readonly #doubles: RowNumbers
  readonly #stride: number

  constructor(rowsMax: number, limits: number) {
    this.#stride = LEVELS + limits
    this.#doubles = new RowNumbers(rowsMax * this.#stride)
  }

  /** The percent at which the levels of a key drain. 0 if the key has none. */
  percent(key: number): number {
    return this.#doubles.get(key * this.#stride + PERCENT)
  }

  timeMs(key: number): number {
    return this.#doubles.get(key * this.#stride + TIME)
  }

  level(key: number, index: number, { drainPerMs }: Limit, nowMs: number): number {
    const drained = Math.max(0, nowMs - this.timeMs(key)) * drainPerMs * this.percent(key)
    return Math.max(0, this.#doubles.get(key * this.#stride + LEVELS + index) - drained)
  }

  /** Replaces all levels of a key. */
  set(key: number, percent: number, levels: readonly number[], atMs: number): void {
    const at = key * this.#stride
    this.#doubles.set(at + PERCENT, percent)
    this.#doubles.set(at + TIME, atMs)
    for (let index = 0; index < levels.length; index++) {
      this.#doubles.set(at + LEVELS + index, levels[index] as number)
    }
  }

  /** Changes one level of a key that has levels. */
  setLevel(
    key: number,
    index: number,
    limits: readonly Limit[],
    level: number,
    nowMs: number,
  ): void {
    const at = key * this.#stride
    for (let other = 0; other < limits.length; other++) {
      const next = other === index ? level : this.level(key, other, limits[other] as Limit, nowMs)
      this.#doubles.set(at + LEVELS + other, next)
    }
    this.#doubles.set(at + TIME, Math.max(nowMs, this.timeMs(key)))
  }

  /** Adds tokens that were taken without a check of this node, or given back if they are negative. */
  add(key: number, index: number, limits: readonly Limit[], tokens: number, nowMs: number): void {
    const limit = limits[index] as Limit
    const percent = this.percent(key)
    if (percent === 0 || limit.drainPerMs === 0) return
    const level = this.level(key, index, limit, nowMs)
    const changed = level + Math.ceil(tokens * limit.tokenUnits * LOWERED_SCALE)
    const levelMax = Math.max(level, limit.debtUnitsMax * percent)
    this.setLevel(key, index, limits, Math.max(0, Math.min(changed, levelMax)), nowMs)
  }

  /**
   * A split has ended in which each token cost `weight`. Usually the key then gets new levels from its
   * counts. But those are at most full, so a key that is above a lowered burst keeps its levels, without
   * the extra charge: a check of cost 20 at a burst of 3 is still paid off.
   */
  endShare(key: number, limits: readonly Limit[], weight: number): void {
    const [percent, atMs] = [this.percent(key), this.timeMs(key)]
    if (percent === 0) return
    let isAboveBurst = false
    const levels = limits.map((limit, index) => {
      const full = Math.max(limit.tokenUnits * LOWERED_SCALE, limit.capacityUnits * percent)
      const charged = this.level(key, index, limit, atMs)
      const used = Math.floor(charged / weight)
      isAboveBurst ||= used > full
      return Math.max(used, Math.min(charged, full))
    })
    if (isAboveBurst) this.set(key, percent, levels, atMs)
    else this.remove(key)
  }

  /** Whether any token of the key is in use. */
  isUsed(key: number, limits: readonly Limit[], nowMs: number): boolean {
    if (this.percent(key) === 0) return false
    return limits.some((limit, index) => this.level(key, index, limit, nowMs) > 0)
  }

  remove(key: number): void {
    if (this.percent(key) > 0) this.#doubles.set(key * this.#stride + PERCENT, 0)
  }
}
