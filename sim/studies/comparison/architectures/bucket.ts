import { ROUNDING } from '../../../checkers/model/meter.ts'
import { getOrCreate } from '../../../engine/maps.ts'
import { LIMIT } from '../conditions.ts'

/**
 * How long an excess is remembered after its detection. Levels are limited to B + R·memory, as
 * window counters are limited to a window. Without this limit a long split would be followed by an
 * equally long time without admissions. Weir's slices have the same memory: 18 slices of 125 ms.
 */
const MEMORY_MS = 2_250

/**
 * A token bucket, implemented as a leaky-bucket meter. It drains at R, rises by admitted tokens,
 * and refuses what would raise it above B. Admissions of others may raise it above B. Then nothing
 * is allowed until it has drained, so the excess is paid back. The level has a maximum, which
 * limits this time.
 */
class Bucket {
  readonly #perMs: number
  readonly #burst: number
  readonly #levelMax: number
  #level = 0
  #lastMs = 0

  /** `share` is the share of the whole limit, in (0, 1]. */
  constructor(share: number) {
    const { rate, burst } = LIMIT
    this.#perMs = (rate.count / rate.periodMs) * share
    this.#burst = burst * share
    this.#levelMax = this.#burst + this.#perMs * MEMORY_MS
  }

  levelAt(nowMs: number): number {
    return Math.max(0, this.#level - (nowMs - this.#lastMs) * this.#perMs)
  }

  /** Whole tokens that are available now. */
  roomAt(nowMs: number): number {
    return Math.max(0, Math.floor(this.#burst - this.levelAt(nowMs) + ROUNDING))
  }

  take(cost: number, nowMs: number): boolean {
    if (this.levelAt(nowMs) + cost > this.#burst + ROUNDING) return false
    this.charge(cost, nowMs)
    return true
  }

  /** Adds tokens that were admitted here or elsewhere, even if there is no room. */
  charge(cost: number, nowMs: number): void {
    this.setLevel(this.levelAt(nowMs) + cost, nowMs)
  }

  setLevel(level: number, nowMs: number): void {
    this.#level = Math.min(level, this.#levelMax)
    this.#lastMs = nowMs
  }
}

/** One bucket for each requested key, at a share of the limit. */
export class KeyBuckets {
  readonly #share: number
  readonly #buckets = new Map<string, Bucket>()

  constructor(share = 1) {
    this.#share = share
  }

  of(key: string): Bucket {
    return getOrCreate(this.#buckets, key, () => new Bucket(this.#share))
  }

  levelsAt(nowMs: number): Map<string, number> {
    return new Map([...this.#buckets].map(([key, bucket]) => [key, bucket.levelAt(nowMs)]))
  }
}
