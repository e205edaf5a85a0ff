import type { UsedLimit, UsedPeriod } from '../../../crdt/account.ts'
import type { SlicedCounters } from '../../../crdt/sliced-counter.ts'
import { hasSameUnit } from './adjustments/permits.ts'
import { alignedWindow, windowEndMs } from './algorithms/aligned-window.ts'
import {
  addedTokens,
  billingDayOf,
  findEndedPeriod,
  findPeriod,
  hasBillingDay,
} from './algorithms/billing-window.ts'
import { neededMs } from './changes/source-limit.ts'
import { type TableRow, usedElsewhere } from './changes/use-elsewhere.ts'
import type { KeyHash } from './key-hash.ts'
import { levelWithoutShare } from './level/share.ts'
import type { Limit } from './limit.ts'
import { netCountHere } from './store/credit.ts'
import type { KeyStore } from './store/key-store.ts'
import { NO_ROW, PARTITION_MULTIPLIED } from './store/key-table.ts'
import type { RuleState } from './tables/rule-state.ts'

/**
 * What a key has used of each limit, for customers and operators. It is the state of the whole key, also
 * while this node may admit only a share of it. Reading it changes nothing.
 */
export function usageOf(
  state: RuleState,
  key: KeyHash,
  nowMs: number,
  billingDay?: number,
): UsedLimit[] {
  const present = state.presentStore(key)
  const store = present ?? state.store
  const row = store.table.find(key.hi, key.lo)
  const byCounts = present === undefined ? state.exactUseOf(key, nowMs) : undefined
  const others = state.tables?.otherRows(store, key) ?? []
  const usage = state.rule.limits.map((_, index): UsedLimit => {
    const limit = store.limits[index] as Limit
    if (hasBillingDay(limit))
      return billingUsage({ store, row }, index, others, present !== undefined, billingDay, nowMs)
    const tokens = byCounts?.[index] ?? unitsInUse(store, row, index, nowMs) / limit.tokenUnits
    const renewsMs = renewalMs({ store, row }, index, tokens * limit.tokenUnits, nowMs)
    const previous = previousUnit(limit, [{ store, row }, ...others], nowMs)
    return { used: Math.min(Number.MAX_SAFE_INTEGER, Math.ceil(tokens)), renewsMs, previous }
  })
  for (const { previous } of usage) {
    if (previous && store.eviction.lostKeys.hasSince(key.hi, key.lo, previous.startMs))
      Object.assign(previous, { tableWasFull: true })
  }
  return usage
}

/**
 * Units in use of a key that this node decides. In a split its level is higher: with a share of a third,
 * each token is charged three times.
 */
export function unitsInUse(store: KeyStore, row: number, index: number, nowMs: number): number {
  if (!store.table.hasFlag(row, PARTITION_MULTIPLIED)) return store.level(row, index, nowMs)
  return levelWithoutShare({ store, row, index }, nowMs)
}

/**
 * `others` are the rows of the key in the other tables of its rule. While this node decides the key, its own
 * row has a copy of their counts.
 */
function billingUsage(
  { store, row }: TableRow,
  index: number,
  others: readonly TableRow[],
  isDeciding: boolean,
  billingDay: number | undefined,
  nowMs: number,
): UsedLimit {
  const limit = store.limits[index] as Limit
  const elsewhere = others.length === 0 ? undefined : usedElsewhere(limit, others, nowMs)
  const day = billingDay ?? lastBillingDay([{ store, row }, ...others])
  const counters = store.counters[index] as SlicedCounters
  const { tokens, slice, endMs } = isDeciding
    ? findPeriod(limit, counters, store.rows(row), day, nowMs)
    : findPeriod(limit, counters, store.ownRows(row), day, nowMs, elsewhere)
  // Outside a split, the level exceeds the counts only by penalties that did not fit into them.
  const isExact = isDeciding && !store.table.hasFlag(row, PARTITION_MULTIPLIED)
  const uncounted = isExact ? addedTokens(store, row, index, slice) : 0
  const ended = findEndedPeriod(limit, counters, store.ownRows(row), day, nowMs, elsewhere)
  return {
    used: Math.min(Number.MAX_SAFE_INTEGER, tokens + uncounted),
    renewsMs: endMs,
    previous: ended && { used: ended.tokens, startMs: ended.startMs, endMs: ended.endMs },
  }
}

/**
 * The last whole unit of a calendar. Only counts in the same unit belong to it for certain, and a unit has
 * the same number in all time zones.
 */
function previousUnit(
  limit: Limit,
  places: readonly TableRow[],
  nowMs: number,
): UsedPeriod | undefined {
  const { calendar } = limit
  if (calendar === undefined) return undefined
  const { index: slice, startMs, endMs } = calendar.at(calendar.at(nowMs).startMs - 1)
  if (startMs < 0) return undefined
  let used = 0
  for (const { store, row } of places) {
    const equal = store.limits.findIndex(({ sliceMs }) => sliceMs === limit.sliceMs)
    const index =
      equal >= 0
        ? equal
        : store.limits.findIndex((one) => hasSameUnit(one, limit) && !hasBillingDay(one))
    if (row !== NO_ROW && index >= 0) used += netCountHere(store, row, index, slice)
  }
  return { used, startMs, endMs }
}

/** The billing day of the last check that this node has decided, under any limits. */
function lastBillingDay(places: readonly TableRow[]): number | undefined {
  for (const { store, row } of places) {
    const day = row === NO_ROW ? undefined : billingDayOf(store.ofKey(row), row)
    if (day !== undefined) return day
  }
  return undefined
}

/** When the period of a limit ends. Other limits have no period: then when all `units` are free again. */
function renewalMs({ store, row }: TableRow, index: number, units: number, nowMs: number): number {
  const limit = store.limits[index] as Limit
  if (limit.algorithm === alignedWindow) return windowEndMs(limit, nowMs)
  if (limit.drainPerMs > 0) return nowMs + Math.ceil(units / limit.drainPerMs)
  if (units === 0) return nowMs
  const inTableMs = row === NO_ROW ? 0 : store.timeToFreeMs(row, index, units, nowMs)
  return nowMs + Math.ceil(inTableMs > 0 ? inTableMs : neededMs(limit))
}
