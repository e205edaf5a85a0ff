import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { KeyRows, Limit } from '../algorithms/limit-algorithm.ts'
import { ACTING, HEAD, type KeyTable, NO_ROW } from './key-table.ts'
import type { LostKeys } from './lost-keys.ts'

/** Rows that a search reads before it is content with a key that is used once. */
export const EVICTION_SCAN_ROWS = 32
/**
 * Searches may read this many rows on average, and save up what they do not need. Higher: they find
 * the last cheap keys of a table, but checks of new keys take longer where there are none.
 */
const ROWS_PER_SEARCH = 2 * EVICTION_SCAN_ROWS
const ROWS_PER_MS = 20
const SAVED_ROWS_MAX = 16_384
/** After a search has found no key below some worth, others do not look for one during this time. */
const SEARCH_REST_MS = 100
/**
 * Full tables have different keys, so their digests never agree. They take part in only one periodic
 * comparison in this time. Shorter: nodes send each other whole tables more often.
 */
const FULL_TABLE_COMPARISON_MS = 60_000

/** The worth of a key that has taken one token, like each key of a flood. */
const USED_ONCE = 1
/** The smallest difference between the worth of two keys. */
export const WORTH_STEP = 0.5
/** The worth of a key without a token left. It is never evicted, because it would get its burst again. */
const USED_UP = Number.POSITIVE_INFINITY

/** The keys and their possible usage. */
export interface EvictionStore {
  readonly table: KeyTable
  readonly limits: readonly Limit[]
  readonly counters: readonly SlicedCounters[]
  ofKey(key: number): EvictionStore
  rows(key: number): KeyRows
  conservativeLevel(key: number, limit: number, nowMs: number): number
  timeToFreeMs(key: number, limit: number, units: number, nowMs: number): number
}

/** Chooses the keys that a full table forgets: those with the least worth among the rows that it reads. */
export class Eviction {
  readonly lostKeys: LostKeys
  readonly #hasQuota: boolean
  readonly #stride: number
  #hand = 0
  #savedRows = SAVED_ROWS_MAX
  #searchedMs = 0
  #searchedRows = 0
  /** The least worth that the last search has seen, if it has found no victim. */
  #refusedWorth = 0
  /** When a search has last found no key that is cheaper than one used once. */
  #noneIdleMs = Number.NEGATIVE_INFINITY
  /** Of the used-up keys that searches have seen, the one that gets a token first. */
  #firstFree = NO_ROW
  #evictedCount = 0
  #lostMs = Number.NEGATIVE_INFINITY
  #comparedMs = Number.NEGATIVE_INFINITY

  constructor(lostKeys: LostKeys, hasQuota: boolean, rowsMax: number) {
    this.#stride = strideOf(rowsMax)
    this.lostKeys = lostKeys
    this.#hasQuota = hasQuota
  }

  /** Records that the table has no room for counts of this key. */
  recordLoss(hi: number, lo: number, nowMs: number): void {
    this.#lostMs = nowMs
    if (this.#hasQuota) this.lostKeys.add(hi, lo, nowMs)
  }

  /** Number of keys evicted so far that had tokens in use, or the usage of an ended period. */
  get evictedCount(): number {
    return this.#evictedCount
  }

  /** Whether the table takes part in a periodic comparison that begins now. */
  takeComparison(nowMs: number): boolean {
    if (nowMs - Math.min(this.#lostMs, this.#comparedMs) < FULL_TABLE_COMPARISON_MS) return false
    this.#comparedMs = nowMs
    return true
  }

  /** For a full table: a key whose worth is less than `below`, except `excluded`; NO_ROW if the search finds none. */
  selectVictim(store: EvictionStore, excluded: number, nowMs: number, below?: number): number {
    const elapsedMs = Math.max(0, nowMs - this.#searchedMs)
    const refusedWorth = elapsedMs < SEARCH_REST_MS ? this.#refusedWorth : 0
    if (below !== undefined && below <= refusedWorth) return NO_ROW
    const { table } = store
    const saved = this.#savedRows + ROWS_PER_SEARCH + elapsedMs * ROWS_PER_MS
    const allowedRows = Math.min(SAVED_ROWS_MAX, saved)
    const rowsMin = nowMs - this.#noneIdleMs < SEARCH_REST_MS ? 0 : EVICTION_SCAN_ROWS
    let victim = NO_ROW
    let least = USED_UP
    let rows = 0
    for (let row = this.#firstFree; ; rows++) {
      if (row !== NO_ROW && row !== excluded && table.hasFlag(row, HEAD)) {
        const worth = this.worthOf(store, row, nowMs, least)
        if (worth < least) [victim, least] = [row, worth]
      }
      if (least === 0 || (least <= USED_ONCE && rows >= rowsMin)) break
      if (rows >= Math.min(allowedRows, table.rowsMax)) break
      this.#hand = (this.#hand + this.#stride) % table.rowsMax
      row = this.#hand
    }
    if (least >= USED_ONCE && rows >= EVICTION_SCAN_ROWS) this.#noneIdleMs = nowMs
    this.#savedRows = allowedRows - rows
    this.#searchedMs = nowMs
    this.#searchedRows = rows
    const isFound = least < (below ?? USED_UP)
    this.#refusedWorth = isFound ? 0 : least
    if (!isFound) return NO_ROW
    if (victim === this.#firstFree) this.#firstFree = NO_ROW
    if (least > 0) {
      this.#evictedCount += 1
      this.recordLoss(table.hi(victim), table.lo(victim), nowMs)
    }
    return victim
  }

  /** The worth of a stored key. It may stop at `enough`. */
  worthOf(store: EvictionStore, key: number, nowMs: number, enough = USED_UP): number {
    const own = store.ofKey(key)
    const { limits, counters } = own
    let worth = this.#hasQuota ? reportedWorth(limits, counters, own.rows(key).debits, nowMs) : 0
    for (let index = 0; index < limits.length && worth < enough; index++) {
      const level = own.conservativeLevel(key, index, nowMs)
      worth = Math.max(worth, levelWorth(limits[index] as Limit, level))
    }
    return worth
  }

  /**
   * Call it after a search has found only used-up keys. Returns when the first of them gets a token, so
   * that it can be evicted. Later searches begin with that key.
   */
  timeToRoomMs(store: EvictionStore, nowMs: number): number {
    const { table } = store
    const rows = table.rowsMax
    let leastMs = WAIT_MS_MAX
    let row = this.#firstFree
    for (let step = 0; step <= this.#searchedRows; step++) {
      const isKey = row !== NO_ROW && table.hasFlag(row, HEAD)
      const waitMs = isKey ? timeToTokenMs(store.ofKey(row), row, leastMs, nowMs) : leastMs
      if (waitMs < leastMs) [this.#firstFree, leastMs] = [row, waitMs]
      row = (this.#hand + step * (rows - this.#stride)) % rows
    }
    return Math.max(1, leastMs)
  }
}

/**
 * The worth of a key is the number of tokens that it would get again, by the limit with the most in use.
 * A share of the limit would not do: one check of `100/m` would outweigh 900 of `100000/month`.
 */
export function levelWorth({ capacityUnits, tokenUnits }: Limit, level: number): number {
  return level + tokenUnits > capacityUnits ? USED_UP : Math.ceil(level / tokenUnits)
}

/**
 * The least worth of a key whose rings have usage of a quota, also of the ended period that invoices need.
 * Two tokens or more outlast a key that is used once, but never one that is used twice in this period.
 */
export function reportedWorth(
  limits: readonly Limit[],
  counters: readonly SlicedCounters[],
  rings: readonly number[],
  nowMs: number,
): number {
  let most = 0
  for (let index = 0; index < limits.length; index++) {
    const limit = limits[index] as Limit
    if (limit.calendar === undefined) continue
    const current = sliceAt(limit, nowMs)
    // With billing days, any slice can count the ended period.
    const oldest = limit.calendar.billing === undefined ? current - 1 : oldestLive(limit, current)
    let tokens = 0
    for (let slice = current; slice >= oldest && tokens < 2; slice--)
      tokens += (counters[index] as SlicedCounters).sum(rings, slice)
    most = Math.max(most, tokens)
  }
  return most === 0 ? 0 : Math.min(2, most) - WORTH_STEP
}

/**
 * Neighbouring rows often have keys of one kind, such as the customers from before a flood. Steps of the golden
 * ratio spread each search evenly over the table. Without a common divisor, they reach every row.
 */
function strideOf(rows: number): number {
  let stride = Math.max(1, Math.round(rows * 0.618_034))
  while (greatestCommonDivisor(rows, stride) > 1) stride += 1
  return stride
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b)
}

/** Longer than any period. */
const WAIT_MS_MAX = 2 ** 39

/** When each limit of a key has a token again. `enoughMs` if that is no earlier. */
function timeToTokenMs(store: EvictionStore, key: number, enoughMs: number, nowMs: number): number {
  const { limits } = store
  const missingUnits = (index: number, atMs: number) => {
    const { tokenUnits, capacityUnits } = limits[index] as Limit
    return store.conservativeLevel(key, index, atMs) + tokenUnits - capacityUnits
  }
  if (store.table.hasFlag(key, ACTING)) {
    return limits.reduce((mostMs, _, index) => {
      const units = missingUnits(index, nowMs)
      return units > 0 ? Math.max(mostMs, store.timeToFreeMs(key, index, units, nowMs)) : mostMs
    }, 0)
  }
  // Only a decider has buckets that know the time. The counts tell the level at any time, so bisect.
  const hasToken = (afterMs: number) =>
    limits.every((_, index) => missingUnits(index, nowMs + afterMs) <= 0)
  let [earlyMs, lateMs] = [0, 1]
  if (enoughMs < WAIT_MS_MAX && !hasToken(enoughMs - 1)) return enoughMs
  while (lateMs < enoughMs && !hasToken(lateMs)) [earlyMs, lateMs] = [lateMs, lateMs * 2]
  while (lateMs - earlyMs > 1) {
    const middleMs = Math.floor((earlyMs + lateMs) / 2)
    if (hasToken(middleMs)) lateMs = middleMs
    else earlyMs = middleMs
  }
  return lateMs
}
