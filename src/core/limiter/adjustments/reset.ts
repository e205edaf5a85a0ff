import type { BillingPeriods } from '../../../../crdt/calendar.ts'
import { type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { newestSlice } from '../../../../crdt/window-fold.ts'
import {
  billingDayOf,
  findPeriod,
  hasBillingDay,
  SAME_PERIOD_SLICES,
} from '../algorithms/billing-window.ts'
import { isHistory } from '../algorithms/history.ts'
import { sourceIndexOfKey, type TableRow } from '../changes/use-elsewhere.ts'
import { clearLevels } from '../level/refund.ts'
import type { Limit } from '../limit.ts'
import { creditAll, inUseSinceMs } from '../store/credit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { hasSameUnit, isMonthOrYear } from './permits.ts'

/** Gives back all tokens in use. Months and years that have ended keep their counts, for invoices. */
export function reset(
  store: KeyStore,
  row: number,
  others: readonly TableRow[],
  nowMs: number,
): void {
  const present = { store, row }
  const places = [present, ...others]
  const day = billingDayOf(store, row)
  for (const place of places) {
    for (const [index, limit] of place.store.limits.entries()) {
      const creditFrom = (slice: number) => creditAll(place.store, place.row, index, slice, nowMs)
      const sinceMs = isMonthOrYear(limit) ? readSinceMs(present, place, index, nowMs) : 0
      if (!hasBillingDay(limit)) creditFrom(sliceAt(limit, sinceMs))
      else if (sinceMs < runningPeriod(place, index, day, nowMs).startMs) creditFrom(0)
      else if (day === undefined) creditFrom(firstSliceWithoutDay(limit, places, nowMs))
      else {
        creditFrom(runningPeriod(place, index, day, nowMs).firstSlice)
        // If the day has changed, the period before may now seem to be running.
        creditFrom(runningPeriod(place, index, day, nowMs).firstSlice)
      }
    }
  }
  store.clearElsewhere(row)
  clearLevels(store, row, nowMs)
  // Sends the credits at once. Until they arrive, other nodes may repeat cached refusals.
  store.markDirty(row)
}

/**
 * Since when the present limits count the use in `place`. An ended month is still in use if it counts
 * for a limit per year, for example.
 */
function readSinceMs(
  { store, row }: TableRow,
  place: TableRow,
  index: number,
  nowMs: number,
): number {
  const limit = place.store.limits[index] as Limit
  const sinceMs = store.limits.map((reader, at) => {
    if (place.store === store || isHistory(reader)) return nowMs
    if (sourceIndexOfKey(reader, place, nowMs) !== index) return nowMs
    return hasSameUnit(reader, limit) && hasBillingDay(reader) === hasBillingDay(limit)
      ? nowMs
      : inUseSinceMs(store, row, at, nowMs)
  })
  return Math.max(0, Math.min(...sinceMs))
}

function runningPeriod(
  { store, row }: TableRow,
  index: number,
  day: number | undefined,
  nowMs: number,
) {
  const counters = store.counters[index] as SlicedCounters
  return findPeriod(store.limits[index] as Limit, counters, store.ownRows(row), day, nowMs)
}

/** The last period with admissions in any table counts as running for as long as it can be. */
function firstSliceWithoutDay(limit: Limit, places: readonly TableRow[], nowMs: number): number {
  const periods = limit.calendar?.billing as BillingPeriods
  let last = 0
  for (const { store, row } of places) {
    const index = store.limits.findIndex((one) => hasBillingDay(one) && hasSameUnit(one, limit))
    const counters = store.counters[index]
    if (counters !== undefined) last = newestSlice(counters, store.ownRows(row).debits, last)
  }
  const startMs = (last + 1) * periods.unitMs
  const mayBeRunning = nowMs < startMs + periods.periodMs
  return mayBeRunning ? last - SAME_PERIOD_SLICES + 1 : last + 1
}
