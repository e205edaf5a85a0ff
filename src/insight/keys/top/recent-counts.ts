import { highestCounts, type KeyCount, type KeyCounts, mergeCounts } from './key-counts.ts'

/** The counts cover the current minute and the ones before it. */
export const WINDOWS = 5
export const WINDOW_MS = 60_000
/** The number of keys that are kept when a window ends. */
const KEPT_KEYS = 128

/** The counts of a minute of the clock. */
export interface Minute {
  /** When counting began. A node that restarts within a minute has two records for that minute. */
  readonly startMs: number
  readonly counts: KeyCounts
}

/** The most frequent keys of one rule in the last minutes. */
export class RecentCounts {
  readonly #current: HeavyHitters
  #past: readonly KeyCounts[] = []
  #startMs: number

  constructor(random: () => number, nowMs: number) {
    this.#current = new HeavyHitters(random)
    this.#startMs = nowMs
  }

  /** See `HeavyHitters.add`. */
  add(key: string, weight: number, checks: number): void {
    this.#current.add(key, weight, checks)
  }

  get total(): number {
    return this.#past.reduce((sum, { total }) => sum + total, this.#current.total)
  }

  /** The counts since the last window has ended. */
  get current(): Minute {
    return { startMs: this.#startMs, counts: this.#current.highest(KEPT_KEYS) }
  }

  /**
   * Begins a new window if the current one has ended, and then returns the former one. Call it at least
   * every few seconds.
   */
  tick(nowMs: number): Minute | undefined {
    if (Math.floor(nowMs / WINDOW_MS) <= Math.floor(this.#startMs / WINDOW_MS)) return undefined
    const ended = this.current
    this.#past = [ended.counts, ...this.#past].slice(0, WINDOWS - 1)
    this.#current.clear()
    this.#startMs = nowMs
    return ended
  }

  highest(length: number): KeyCounts {
    const { total } = this
    if (length === 0) return { total, unlisted: total, keys: [] }
    return mergeCounts([this.#current.highest(KEPT_KEYS), ...this.#past], length)
  }
}

/** Keys that share a hash compete for this many rows. */
const WAYS = 8
const SETS = 128
export const ROWS = WAYS * SETS

/**
 * Finds the most frequent keys of a stream in constant memory. It has a fixed number of rows, each
 * with a key and its count. A key without a row replaces the one with the lowest count `m` of its
 * set with the probability `weight / (m + weight)`, and continues from `m`. So the expected count
 * of each key is its true one, and the many rare keys hardly ever replace another. That is more
 * exact than Space-Saving, and a check of a rare key is as cheap as that of a frequent one.
 *
 * Source: Ben Basat, Einziger, Friedman and Kassner, "Randomized Admission Policy for Efficient
 * Top-k and Frequency Estimation", 2017 (d-Way RAP), here with weights.
 */
export class HeavyHitters {
  readonly #random: () => number
  /** Makes it impossible to choose keys that all compete for the same rows. */
  readonly #seed: number
  readonly #keys: string[] = new Array(ROWS).fill('')
  readonly #hashes = new Int32Array(ROWS)
  readonly #counts = new Float64Array(ROWS)
  /** The expected squares of the errors of the counts. */
  readonly #variances = new Float64Array(ROWS)
  #total = 0

  constructor(random: () => number) {
    this.#random = random
    this.#seed = (random() * 2 ** 32) | 0
  }

  get total(): number {
    return this.#total
  }

  /** `checks`: the number of checks that this sampled one represents; see `CheckSampler`. */
  add(key: string, weight: number, checks = 1): void {
    const count = weight * checks
    const variance = checks === 1 ? 0 : (checks - 1) * checks * weight ** 2
    this.#total += count
    const hash = hashOf(key, this.#seed)
    const hashes = this.#hashes
    const start = (hash & (SETS - 1)) * WAYS
    for (let row = start; row < start + WAYS; row++) {
      if (hashes[row] === hash && this.#keys[row] === key) {
        this.#counts[row] = (this.#counts[row] as number) + count
        if (variance > 0) this.#variances[row] = (this.#variances[row] as number) + variance
        return
      }
    }
    const row = this.#findRow(start, count)
    if (row === undefined) return
    const former = this.#counts[row] as number
    this.#keys[row] = copyOf(key)
    this.#hashes[row] = hash
    this.#counts[row] = former + count
    this.#variances[row] = former ** 2 + variance
  }

  /** Returns the row for a new key, or undefined if it gets none. */
  #findRow(start: number, weight: number): number | undefined {
    const counts = this.#counts
    let lowest = start
    for (let row = start + 1; row < start + WAYS; row++) {
      if ((counts[row] as number) < (counts[lowest] as number)) lowest = row
    }
    const count = counts[lowest] as number
    const isRefused = count > 0 && this.#random() * (count + weight) >= weight
    return isRefused ? undefined : lowest
  }

  /** Returns the `length` highest counts. */
  highest(length: number): KeyCounts {
    const keys: KeyCount[] = []
    let unlisted = 0
    for (let start = 0; start < ROWS; start += WAYS) {
      unlisted = Math.max(unlisted, Math.min(...this.#counts.subarray(start, start + WAYS)))
    }
    for (const [row, key] of this.#keys.entries()) {
      const count = this.#counts[row] as number
      if (count > 0) keys.push({ key, count, variance: this.#variances[row] as number })
    }
    return highestCounts(keys, { total: this.#total, unlisted }, length)
  }

  clear(): void {
    this.#keys.fill('')
    this.#hashes.fill(0)
    this.#counts.fill(0)
    this.#variances.fill(0)
    this.#total = 0
  }
}

/** Hashes two characters in each step. That halves the multiplications, which cannot overlap. */
function hashOf(text: string, seed: number): number {
  const { length } = text
  const last = length - 1
  let hash = seed ^ length
  for (let at = 0; at < last; at += 2) {
    hash = Math.imul(hash ^ text.charCodeAt(at) ^ (text.charCodeAt(at + 1) << 16), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  if (length & 1) hash = Math.imul(hash ^ text.charCodeAt(last), 0x9e3779b1)
  return hash ^ (hash >>> 15)
}

/** Copies a key. It may be a slice of a long URL, and would keep the whole URL in memory. */
function copyOf(key: string): string {
  return ` ${key}`.slice(1)
}
