import type { UsedLimit } from '../../../crdt/account.ts'
import type { SlicedCounters } from '../../../crdt/sliced-counter.ts'
import { alignedWindow, windowEndMs } from './algorithms/aligned-window.ts'
import {
  addedTokens,
  billingDayOf,
  findPeriod,
  hasBillingDay,
} from './algorithms/billing-window.ts'
import { countedLevel } from './algorithms/counted-level.ts'
import { neededMs } from './changes/source-limit.ts'
import { type TableRow, usedElsewhere } from './changes/use-elsewhere.ts'
import type { KeyHash } from './key-hash.ts'
import type { Limit } from './limit.ts'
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
  return state.rule.limits.map((_, index): UsedLimit => {
    const limit = store.limits[index] as Limit
    if (hasBillingDay(limit)) {
      const others = present === undefined ? (state.tables?.otherRows(store, key) ?? []) : undefined
      return billingUsage({ store, row }, index, others, billingDay, nowMs)
    }
    const tokens = byCounts?.[index] ?? unitsInUse(store, row, index, nowMs) / limit.tokenUnits
    const renewsMs = renewalMs({ store, row }, index, tokens * limit.tokenUnits, nowMs)
    return { used: Math.min(Number.MAX_SAFE_INTEGER, Math.ceil(tokens)), renewsMs }
  })
}

/**
 * Units in use of a key that this node decides. In a split its level is higher: with a share of a third,
 * each token is charged three times.
 */
export function unitsInUse(store: KeyStore, row: number, index: number, nowMs: number): number {
  const level = store.level(row, index, nowMs)
  if (!store.table.hasFlag(row, PARTITION_MULTIPLIED)) return level
  return Math.min(level, countedLevel(store.limits[index] as Limit, store, row, index, nowMs))
}

/** `others`: the key in the other tables of its rule, unless this row has a copy of their counts. */
function billingUsage(
  { store, row }: TableRow,
  index: number,
  others: readonly TableRow[] | undefined,
  billingDay: number | undefined,
  nowMs: number,
): UsedLimit {
  const limit = store.limits[index] as Limit
  const elsewhere = others && usedElsewhere(limit, others, nowMs)
  const day = billingDay ?? lastBillingDay([{ store, row }, ...(others ?? [])])
  const counters = store.counters[index] as SlicedCounters
  const rows = others === undefined ? store.rows(row) : store.ownRows(row)
  const { tokens, slice, endMs } = findPeriod(limit, counters, rows, day, nowMs, elsewhere)
  // Outside a split, the level exceeds the counts only by penalties that did not fit into them.
  const isExact = others === undefined && !store.table.hasFlag(row, PARTITION_MULTIPLIED)
  const uncounted = isExact ? addedTokens(store, row, index, slice) : 0
  return { used: Math.min(Number.MAX_SAFE_INTEGER, tokens + uncounted), renewsMs: endMs }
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
