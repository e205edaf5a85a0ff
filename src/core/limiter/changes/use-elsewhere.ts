import { owedTokens } from '../../../../crdt/fold.ts'
import {
  oldestLive,
  type SlicedCounters,
  type SlicedTokens,
  sliceAt,
} from '../../../../crdt/sliced-counter.ts'
import { newestSlice } from '../../../../crdt/window-fold.ts'
import { countsPenalties, countsPermits } from '../adjustments/permits.ts'
import { hasBillingDay } from '../algorithms/billing-window.ts'
import type { KeyHash } from '../key-hash.ts'
import type { Limit } from '../limit.ts'
import { ELSEWHERE, SELF } from '../store/actor-table.ts'
import { netCountHere } from '../store/credit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, NO_ROW } from '../store/key-table.ts'
import { datedUse, isDated } from './dated-use.ts'
import { isBucket, neededMs, rememberedMs, sourceIndex, sourceIndexAmong } from './source-limit.ts'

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

/**
 * What a key has used by its counts in other tables, in the slices of `limit`. Each token counts at
 * the latest time at which it can have been used, and those of a calendar by their dates. For a bucket,
 * the result also has the debts. A limit with a billing day counts each token at the start of its period.
 */
export function usedElsewhere(
  limit: Limit,
  others: readonly TableRow[],
  nowMs: number,
): SlicedTokens {
  const first = oldestLive(limit, sliceAt(limit, nowMs))
  const emptySlices = () => new Array<number>(limit.slices).fill(0)
  const addTo = (tokens: number[]) => (used: number, usedMs: number) => {
    const at = sliceAt(limit, usedMs) - first
    if (at >= 0) tokens[at] = (tokens[at] as number) + used
  }
  const all = emptySlices()
  let owed: number[] | undefined
  for (const other of others) {
    const source = sourceIndexOfKey(limit, other, nowMs)
    if (source < 0) continue
    if (hasBillingDay(limit)) forEachPeriod(other, source, nowMs, addTo(all))
    else if (other.store.limits[source]?.sliceMs === limit.sliceMs)
      forEachSlice(other, source, nowMs, addTo(all))
    else forEachUse(other, source, nowMs, addTo(all))
    const debtSource = debtSourceIndex(limit, other, source, nowMs)
    if (debtSource === undefined) continue
    owed ??= emptySlices()
    forEachDebt(other, debtSource, nowMs, addTo(owed))
  }
  return { first, tokens: all, owed }
}

/**
 * The index of the limit in `place` whose counts `reader` takes: see `sourceIndex`. If that limit
 * forgets too soon, permits that remember more tokens take its place. Each permit was an admission,
 * and permits also continue the counts of a former window with equal slices.
 */
export function sourceIndexOfKey(reader: Limit, place: TableRow, nowMs: number): number {
  const { limits } = place.store
  const index = sourceIndex(reader, limits)
  if (hasBillingDay(reader)) return index
  const source = limits[index] as Limit
  if (countsPermits(source) || rememberedMs(source) >= neededMs(reader)) return index
  const ofPermits = sourceIndexAmong(reader, limits, (limit) => {
    return countsPermits(limit) && rememberedMs(limit) > rememberedMs(source)
  })
  if (ofPermits === undefined) return index
  return liveTokens(place, ofPermits, nowMs) > liveTokens(place, index, nowMs) ? ofPermits : index
}

function liveTokens(place: TableRow, index: number, nowMs: number): number {
  let sum = 0
  forEachSlice(place, index, nowMs, (tokens) => {
    sum += tokens
  })
  return sum
}

/**
 * The index of the bucket in `place` whose debts `reader` takes, if there is one.
 *
 * A node that got the counts from a peer or a snapshot may not know their limits: see `unknownLimit`.
 * It cannot tell which of them were buckets, so it takes the largest debt. Of equal debts it takes
 * that of `source`.
 */
function debtSourceIndex(
  reader: Limit,
  place: TableRow,
  source: number,
  nowMs: number,
): number | undefined {
  if (reader.drainPerMs === 0 || !hasDebts(place)) return undefined
  const { store, row } = place
  if (!store.hasUnknownLimits) return sourceIndexAmong(reader, store.limits, isBucket)
  const debts = store.limits.map((_, index) => store.owedCount(row, index, nowMs))
  const largest = Math.max(...debts)
  return debts[source] === largest ? source : debts.indexOf(largest)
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
    // Any bucket of this table may apply again, so the largest debt counts.
    const byLimit = store.limits.map((one, index) => {
      return isBucket(one) ? store.owedCount(row, index, nowMs) : 0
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

/** Calls `visit` with all tokens of a limit, and the times at which limits with other slices count them. */
export function forEachUse(
  place: TableRow,
  index: number,
  nowMs: number,
  visit: (tokens: number, usedMs: number) => void,
): void {
  const { store, row } = place
  if (isDated(store, index)) {
    const lastMs = lastUseMs(store, row, nowMs) || nowMs
    for (const { tokens, usedMs } of datedUse(store, row, index, lastMs, nowMs))
      visit(tokens, usedMs)
  } else forEachSlice(place, index, nowMs, visit)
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
    const hasLastUse = sliceAt(limit, lastMs) <= slice
    if (tokens > 0) visit(tokens, hasLastUse ? lastMs : endMs, slice)
    if (calendar === undefined) endMs -= sliceMs
    else if (slice <= current) endMs = calendar.at(endMs).startMs - 1
  }
}

/** Calls `visit` with the tokens in each unit of a calendar, and the start of that unit. */
function forEachPeriod(
  { store, row }: TableRow,
  index: number,
  nowMs: number,
  visit: (tokens: number, startMs: number) => void,
): void {
  const { calendar, slices } = store.limits[index] as Limit
  let unit = calendar?.at(nowMs)
  for (let age = 0; unit !== undefined && age < slices; age++) {
    const tokens = netCountHere(store, row, index, unit.index)
    if (tokens > 0) visit(tokens, unit.startMs)
    unit = calendar?.at(unit.startMs - 1)
  }
}

/**
 * An upper bound of the time at which the key was last used under these limits. Each limit and the
 * counts give such a bound, and the earliest is the best: some limits also record a refund as a
 * use.
 */
export function lastUseMs(store: KeyStore, row: number, nowMs: number): number {
  // Leased tokens may still be used.
  if (store.issuedLeases.tokens(row) > 0) return nowMs
  const { limits } = store
  const countsAllUse = (limit: Limit) => countsPenalties(limit, limits)
  const known = store.table.hasFlag(row, ACTING)
    ? limits.map((one, at) =>
        countsAllUse(one) ? one.algorithm.lastUseMs(one, store, row, at) : 0,
      )
    : [store.bucketTimeMs(row, 0)]
  // Permits may continue the counts of a former window, which the other limits lack.
  const countedMs =
    lastCountedMs(store, row, countsAllUse, nowMs) ||
    lastCountedMs(store, row, countsPermits, nowMs)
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
  row: number,
  isSelected: (limit: Limit) => boolean,
  nowMs: number,
): number {
  const { counters, limits, table } = store
  const { debits } = store.rows(row)
  const selected = limits.filter(isSelected)
  // The slice of a calendar is too long to say when its tokens were used.
  const hasOnlyCalendars =
    selected.length > 0 && selected.every(({ calendar }) => calendar !== undefined)
  let lastMs = hasOnlyCalendars ? nowMs : 0
  for (const [index, limit] of limits.entries()) {
    const { sliceMs, calendar } = limit
    if (calendar !== undefined || !isSelected(limit)) continue
    const rings = counters[index] as SlicedCounters
    const current = sliceAt(rings.slicing, nowMs)
    let newest = 0
    for (const actorRow of debits) {
      if (table.actor(actorRow) === ELSEWHERE) continue
      const head = rings.newest(actorRow, current)
      if (rings.count(actorRow, head) > 0) newest = Math.max(newest, head)
      // Counts of another node may have arrived after their slices had expired.
      if (table.actor(actorRow) !== SELF)
        newest = Math.max(newest, oldestLive(rings.slicing, current) - 1)
    }
    const endMs = (newest + 1) * sliceMs - 1
    if (newest > 0) lastMs = lastMs === 0 ? endMs : Math.min(lastMs, endMs)
  }
  return lastMs
}
