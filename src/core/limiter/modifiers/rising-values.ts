import { COUNT_MAX, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { KeyHash } from '../key-hash.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW } from '../store/key-table.ts'

/**
 * Numbers that are replicated as counts. Counts merge by their maximum, so they can only rise. To
 * lower a number, its writer begins a new generation:
 *
 *     count = generation · VALUES + value
 *
 * Generations start at 0 in each slice. Generation 0 continues the earlier slices, so the highest
 * value wins. Any other generation replaces them.
 */
const VALUES = 2 ** 18
export const VALUE_MAX = VALUES - 1
const GENERATION_MAX = Math.floor(COUNT_MAX / VALUES)

/** One replicated number in a table with a single limit. */
export class RisingValue {
  readonly #store: KeyStore
  readonly #key: KeyHash
  readonly #nowMs: number
  readonly #originOf: (slice: number) => number
  /** The slice to write to. It is the next one if the clock of the last writer is ahead. */
  #slice: number
  #generation = 0
  /** 0 if there is none. */
  value = 0

  /** Reads the number. In each slice it is stored as 1 to `VALUE_MAX` above `originOf(slice)`. */
  constructor(store: KeyStore, key: KeyHash, nowMs: number, originOf = (_slice: number) => 0) {
    this.#store = store
    this.#key = key
    this.#nowMs = nowMs
    this.#originOf = originOf
    this.#slice = sliceAt((store.counters[0] as SlicedCounters).slicing, nowMs)
    const current = this.#slice
    for (const [slice, count] of highestCounts(store, key, nowMs)) {
      const generation = Math.floor(count / VALUES)
      this.value = Math.max(generation === 0 ? this.value : 0, this.#valueOf(slice, count))
      if (slice < current) continue
      this.#slice = slice
      this.#generation = generation
    }
  }

  /** False if the generations of this slice are used up. */
  get canFall(): boolean {
    return this.#generation < GENERATION_MAX
  }

  /** What an actor has written last. 0 if nothing. */
  writtenBy(actor: number): number {
    const last = highestCounts(this.#store, this.#key, this.#nowMs, (one) => one === actor).at(-1)
    return last === undefined ? 0 : this.#valueOf(...last)
  }

  write(actor: number, value: number): void {
    const origin = this.#originOf(this.#slice)
    const stored = Math.max(1, Math.min(VALUE_MAX, value - origin))
    if (origin + stored < this.value && this.canFall) this.#generation++
    const count = this.#generation * VALUES + stored
    raiseOwnCount(this.#store, this.#key, actor, this.#slice, count, this.#nowMs)
    this.value = origin + stored
  }

  #valueOf(slice: number, count: number): number {
    return this.#originOf(slice) + (count % VALUES)
  }
}

/**
 * The highest count of a key in the previous, the current and the next slice, of those that have
 * one. The clock of a writer may be ahead.
 */
export function highestCounts(
  store: KeyStore,
  { hi, lo }: KeyHash,
  nowMs: number,
  isIncluded?: (actor: number) => boolean,
): readonly (readonly [slice: number, count: number])[] {
  const { table } = store
  const counters = store.counters[0] as SlicedCounters
  const current = sliceAt(counters.slicing, nowMs)
  const first = table.find(hi, lo)
  const counts: [number, number][] = []
  for (let slice = current - 1; slice <= current + 1; slice++) {
    let count = 0
    for (let row = first; row !== NO_ROW; row = table.next(row)) {
      if (isIncluded?.(table.actor(row)) ?? true)
        count = Math.max(count, counters.count(row, slice))
    }
    if (count > 0) counts.push([slice, count])
  }
  return counts
}

/** Raises a count of one of this node's actors, and has it sent at once. */
export function raiseOwnCount(
  store: KeyStore,
  key: KeyHash,
  actor: number,
  slice: number,
  count: number,
  nowMs: number,
): void {
  const row = ownRow(store, key, actor, nowMs)
  const isHigher = row !== NO_ROW && store.raiseCount(row, 0, slice, count) > 0
  if (isHigher) store.markDirty(store.table.find(key.hi, key.lo))
}

export function ownRow(store: KeyStore, { hi, lo }: KeyHash, actor: number, nowMs: number): number {
  const key = store.ensureKey(hi, lo, actor, nowMs)
  return key === NO_ROW ? NO_ROW : store.ensureActorRow(key, actor, nowMs)
}
