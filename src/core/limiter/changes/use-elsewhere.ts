import { owedTokens } from '../../../../crdt/fold.ts'
import {
  COUNT_MAX,
  oldestLive,
  type SlicedCounters,
  type SlicedTokens,
  sliceAt,
} from '../../../../crdt/sliced-counter.ts'
import { newestSlice } from '../../../../crdt/window-fold.ts'
import { isHistory } from '../algorithms/history.ts'
import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import { countsPenalties, countsPermits, readableBy } from '../permits.ts'
import { ELSEWHERE, SELF } from '../store/actor-table.ts'
import { netCountHere } from '../store/credit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, NO_ROW } from '../store/key-table.ts'

/**
 * A limit counts everything that a key has used under its rule, whatever limits applied at that
 * time. Each admission is counted once, in the table of the limits that have admitted it. This file
 * reads what is in the other tables of the rule.
 */

/** A key in a table, with the limits that it has there. */
export interface TableRow {
  readonly store: KeyStore
  readonly row: number
}

/** The rows of a key in these tables, without that of `store`. */
export function otherRows(
  tables: readonly KeyStore[],
  store: KeyStore,
  { hi, lo }: KeyHash,
): readonly TableRow[] {
  const rows: TableRow[] = []
  for (const other of tables) {
    const row = other.table === store.table ? NO_ROW : other.table.find(hi, lo)
    if (row !== NO_ROW) rows.push({ store: other.ofKey(row), row })
  }
  return rows
}

/** What a key has used by its counts in other tables, in the slices of `limit`. */
export function usedElsewhere(
  limit: Limit,
  others: readonly TableRow[],
  nowMs: number,
): SlicedTokens {
  const first = oldestLive(limit, sliceAt(limit, nowMs))
  const tokens = new Array<number>(limit.slices).fill(0)
  let owed: number[] | undefined
  for (const other of others) {
    const ring = ringOfKey(limit, other, nowMs)
    forEachSlice(other, ring, nowMs, (used, usedMs) => {
      const at = sliceAt(limit, usedMs) - first
      if (at >= 0) tokens[at] = (tokens[at] as number) + used
    })
    const bucket =
      limit.drainPerMs > 0 && hasDebts(other) ? debtRing(limit, other, ring, nowMs) : undefined
    if (bucket === undefined) continue
    const debts = owed ?? new Array<number>(limit.slices).fill(0)
    owed = debts
    forEachDebt(other, bucket, nowMs, (used, usedMs) => {
      const at = sliceAt(limit, usedMs) - first
      if (at >= 0) debts[at] = (debts[at] as number) + used
    })
  }
  return { first, tokens, owed }
}

/**
 * Former limits that this node has not seen look like endless windows, but may have been buckets. Any
 * of them may be `limit` itself, so the largest debt counts.
 */
function debtRing(
  limit: Limit,
  { store, row }: TableRow,
  ring: number,
  nowMs: number,
): number | undefined {
  const { limits } = store
  const isUnknown = limits.every(({ policy }) => policy.burst === COUNT_MAX)
  if (!isUnknown) return bucketFor(limit, limits)
  const debts = limits.map((_, index) => store.owedCount(row, index, nowMs))
  const largest = Math.max(...debts)
  return debts[ring] === largest ? ring : debts.indexOf(largest)
}

/** Whether the key has counts of debts, which may be paid by now. */
export function hasDebts({ store, row }: TableRow): boolean {
  return store.rows(row).debts !== undefined
}

/** The counted debts of a key in all its tables that the rate of `limit` has not paid by now. */
export function unpaidTokens(limit: Limit, places: readonly TableRow[], nowMs: number): number {
  const debts: { readonly tokens: number; readonly atMs: number }[] = []
  for (const place of places.filter(hasDebts)) {
    const { store, row } = place
    // Limits that come back need the debt of each of their buckets.
    const byLimit = store.limits.map((one, index) => {
      return isWindow(one) || isHistory(one) ? 0 : store.owedCount(row, index, nowMs)
    })
    forEachDebt(place, byLimit.indexOf(Math.max(...byLimit)), nowMs, (tokens, atMs) =>
      debts.push({ tokens, atMs }),
    )
  }
  const perMs = limit.drainPerMs / limit.tokenUnits
  let [owed, lastMs] = [0, 0]
  for (const { tokens, atMs } of [
    ...debts.sort((a, b) => a.atMs - b.atMs),
    { tokens: 0, atMs: nowMs },
  ]) {
    owed = Math.max(0, owed - Math.max(0, atMs - lastMs) * perMs) + tokens
    lastMs = atMs
  }
  return owed
}

/** Like `forEachSlice`, for the debts. */
function forEachDebt(
  other: TableRow,
  index: number,
  nowMs: number,
  visit: (tokens: number, usedMs: number) => void,
): void {
  const { store, row } = other
  const counters = store.counters[index] as SlicedCounters
  forEachSlice(other, index, nowMs, (tokens, usedMs, slice) => {
    visit(owedTokens(counters, store.rows(row).debts, slice, tokens), usedMs)
  })
}

/** Like `ringFor`, among the buckets. Undefined if there is none. */
export function bucketFor(limit: Limit, limits: readonly Limit[]): number | undefined {
  const buckets = limits.filter((one) => !isWindow(one) && !isHistory(one))
  return buckets.length === 0
    ? undefined
    : limits.indexOf(buckets[ringFor(limit, buckets)] as Limit)
}

/** Tokens of a key that may be in use, by where they were counted. */
export function tokensInUse(
  store: KeyStore,
  row: number,
  index: number,
  others: readonly TableRow[],
  nowMs: number,
): { readonly here: number; readonly elsewhere: number } {
  const limit = store.limits[index] as Limit
  const { first, tokens } = usedElsewhere(limit, others, nowMs)
  const oldest = limit.algorithm.oldestActiveSlice(limit, store, row, index, nowMs)
  let [here, elsewhere] = [0, 0]
  for (let at = Math.max(0, oldest - first); at < tokens.length; at++) {
    here += netCountHere(store, row, index, first + at)
    elsewhere += tokens[at] as number
  }
  return { here, elsewhere }
}

/**
 * Calls `visit` with the tokens of each slice and the latest time at which they can have been used,
 * newest first.
 */
function forEachSlice(
  { store, row }: TableRow,
  index: number,
  nowMs: number,
  visit: (tokens: number, usedMs: number, slice: number) => void,
): void {
  const limit = store.limits[index] as Limit
  const { calendar, sliceMs } = limit
  const lastMs = lastUseMs(store, row, nowMs)
  const current = sliceAt(limit, nowMs)
  const { debits } = store.rows(row)
  let slice = newestSlice(store.counters[index] as SlicedCounters, debits, current)
  let endMs = calendar === undefined ? (slice + 1) * sliceMs - 1 : nowMs
  for (const oldest = oldestLive(limit, slice); slice >= Math.max(0, oldest); slice--) {
    const tokens = netCountHere(store, row, index, slice)
    const isBeforeEnd = sliceAt(limit, lastMs) <= slice
    if (tokens > 0) visit(tokens, isBeforeEnd ? lastMs : endMs, slice)
    if (calendar === undefined) endMs -= sliceMs
    else if (slice <= current) endMs = calendar.at(endMs).startMs - 1
  }
}

/**
 * An upper bound of the time at which the key was last used under these limits. Each limit and the
 * counts give such a bound, and the earliest is the best: some limits also record a refund as a
 * use.
 */
export function lastUseMs(store: KeyStore, row: number, nowMs: number): number {
  // Leased tokens may still be used.
  if (store.grantedLeases.tokens(row) > 0) return nowMs
  const { limits } = store
  const knowsAll = (limit: Limit) => countsPenalties(limit, limits)
  const known = store.table.hasFlag(row, ACTING)
    ? limits.map((one, at) => (knowsAll(one) ? one.algorithm.lastUseMs(one, store, row, at) : 0))
    : [store.bucketTimeMs(row, 0)]
  // Permits may continue the counts of a former window, which the other limits lack.
  const countedMs =
    lastCountedMs(store, row, knowsAll, nowMs) || lastCountedMs(store, row, countsPermits, nowMs)
  return earliestMs([...known, countedMs], nowMs)
}

/**
 * Like `lastUseMs`, but by the buckets alone. So it includes penalties that did not fit into the
 * counts.
 */
export function lastChargedMs(store: KeyStore, row: number, nowMs: number): number {
  const known = store.limits.map((limit, index) => {
    if (!countsPenalties(limit, store.limits)) return 0
    const { derivesLevelFromCounts, lastUseMs: lastMs } = limit.algorithm
    return derivesLevelFromCounts
      ? store.bucketTimeMs(row, index)
      : lastMs(limit, store, row, index)
  })
  return earliestMs(known, nowMs)
}

/** The earliest of the times that are known, or 0. */
function earliestMs(timesMs: readonly number[], nowMs: number): number {
  const known = timesMs.filter((atMs) => atMs > 0)
  return known.length === 0 ? 0 : Math.min(nowMs, ...known)
}

/**
 * When the last token can have been counted, by the selected limit with the shortest slices. 0
 * without counts.
 */
function lastCountedMs(
  store: KeyStore,
  key: number,
  isSelected: (limit: Limit) => boolean,
  nowMs: number,
): number {
  const { counters, limits, table } = store
  const { debits } = store.rows(key)
  const selected = limits.filter(isSelected)
  const isUnknown = selected.length > 0 && selected.every(({ calendar }) => calendar !== undefined)
  let lastMs = isUnknown ? nowMs : 0
  for (const [index, limit] of limits.entries()) {
    const { sliceMs, calendar } = limit
    if (calendar !== undefined || !isSelected(limit)) continue
    const rings = counters[index] as SlicedCounters
    const current = sliceAt(rings.slicing, nowMs)
    // Counts of other nodes may have come after their slices had expired.
    let newest = 0
    for (const row of debits) {
      if (table.actor(row) === ELSEWHERE) continue
      const head = rings.newest(row, current)
      if (rings.count(row, head) > 0) newest = Math.max(newest, head)
      if (table.actor(row) !== SELF)
        newest = Math.max(newest, oldestLive(rings.slicing, current) - 1)
    }
    const endMs = (newest + 1) * sliceMs - 1
    if (newest > 0) lastMs = lastMs === 0 ? endMs : Math.min(lastMs, endMs)
  }
  return lastMs
}

/**
 * Like `ringFor`, for one key. If the limits beside its permits forget too soon for `limit`, the permits
 * may know more: each was an admission. They also continue the counts of a former window with equal slices.
 */
export function ringOfKey(limit: Limit, place: TableRow, nowMs: number): number {
  const { limits } = place.store
  const ring = ringFor(limit, limits)
  const readable = limits[ring] as Limit
  if (countsPermits(readable) || rememberedMs(readable) >= neededMs(limit)) return ring
  const longer = limits.filter((one) => {
    return countsPermits(one) && rememberedMs(one) > rememberedMs(readable)
  })
  if (longer.length === 0) return ring
  const ofPermits = limits.indexOf(longer[ringFor(limit, longer)] as Limit)
  const tokensIn = (index: number) => {
    let sum = 0
    forEachSlice(place, index, nowMs, (tokens) => {
      sum += tokens
    })
    return sum
  }
  return tokensIn(ofPermits) > tokensIn(ring) ? ofPermits : ring
}

/**
 * Selects which of another table's `limits` to read counts from, on behalf of `limit`. Returns its
 * index.
 *
 * It must remember as long as `limit` needs, or else as long as possible. Shorter slices are
 * better, because they give more exact times. A limit of the same kind is preferred unless its
 * slices are over 8 times as long, because refunds cancel the newest tokens of a bucket but the
 * oldest of a window. Among equal ones it is the bucket with the same rate: buckets have different
 * debts, and the node that has decided the key continues that one.
 */
function ringFor(limit: Limit, limits: readonly Limit[]): number {
  const penaltyOf = (one: Limit) => {
    const lengthMs = sliceLengthMs(one)
    return isWindow(one) === isWindow(limit) ? lengthMs : lengthMs * 8
  }
  const isSame = ({ drainPerMs, tokenUnits }: Limit) =>
    drainPerMs > 0 && drainPerMs === limit.drainPerMs && tokenUnits === limit.tokenUnits
  const order = readableBy(limit, limits).map((readable) => limits.indexOf(readable))
  order.sort((at, other) => {
    const [a, b] = [limits[at] as Limit, limits[other] as Limit]
    const isShort = Math.min(rememberedMs(a), rememberedMs(b)) < neededMs(limit)
    const byTime = isShort ? rememberedMs(b) - rememberedMs(a) : penaltyOf(a) - penaltyOf(b)
    return byTime || Number(isSame(b)) - Number(isSame(a))
  })
  return order[0] as number
}

/** Whether tokens of this limit are free at the end of a window. */
export function isWindow({ policy }: Limit): boolean {
  return policy.algorithm?.type.endsWith('bucket') === false
}

/** How long an admission affects a limit: its refill time or its window. */
export function neededMs(limit: Limit): number {
  return limit.drainPerMs > 0 ? limit.capacityUnits / limit.drainPerMs : periodMs(limit)
}

/** How long the counts of a limit are kept at least: the newest slice has just begun. */
export function rememberedMs(limit: Limit): number {
  return (limit.slices - 1) * sliceLengthMs(limit)
}

export function sliceLengthMs(limit: Limit): number {
  return limit.calendar === undefined ? limit.sliceMs : periodMs(limit)
}

function periodMs({ policy }: Limit): number {
  return policy.rate.periodMs
}
