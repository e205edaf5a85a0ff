import { fold, type Meter } from '../../../../crdt/fold.ts'
import type { SlicedCounters } from '../../../../crdt/sliced-counter.ts'
import { countedTokens } from '../algorithms/counted-level.ts'
import { type Limit, limitOf } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import { type TableRow, tokensInUse } from './use-elsewhere.ts'

/** Levels that the counts of a key give under other conditions than those of its limits. */

/**
 * Units in use by the counts. Unlike `replicatedLevel`, it is not capped at the burst for tokens
 * that former limits have admitted. So a level above it can only come from tokens that were not
 * counted.
 */
export function countedUnits(store: KeyStore, row: number, index: number, nowMs: number): number {
  const limit = limitOf({ ...(store.limits[index] as Limit), sinceMs: 0 })
  const counters = store.counters[index] as SlicedCounters
  const bucketMs = store.bucketTimeMs(row, index)
  return limit.algorithm.fold(limit, counters, store.rows(row), nowMs, undefined, bucketMs)
}

/** Tokens of penalties that are in the level, but did not fit into the counts of any table. */
export function uncountedTokens(
  { store, row }: TableRow,
  index: number,
  others: readonly TableRow[],
  nowMs: number,
): number {
  const limit = store.limits[index] as Limit
  const level = store.level(row, index, nowMs)
  const tokens = Math.round((level - countedUnits(store, row, index, nowMs)) / limit.tokenUnits)
  if (tokens <= 0) return 0
  // A limit may continue the level of another one. Then it contains more of other tables than fits.
  const { here, elsewhere } = tokensInUse(store, row, index, others, nowMs)
  if (limit.algorithm.opensOnFirstHit)
    return Math.max(0, Math.min(tokens, Math.round(level - here - elsewhere)))
  if (limit.drainPerMs === 0) return tokens
  const copied = countedTokens(limit, store, row, index, nowMs) - here
  return Math.max(0, tokens - Math.max(0, elsewhere - copied))
}

/**
 * The level of a bucket if `meter` had always applied to it, such as a lowered limit or the share of
 * a partition. It is at most full, and has drained since `lastUseMs`.
 */
export function levelUnder(
  { tokenUnits, drainPerMs, capacityUnits }: Meter,
  { store, row }: TableRow,
  index: number,
  lastUseMs: number,
  nowMs: number,
): number {
  const meter = { tokenUnits, drainPerMs, capacityUnits, sinceMs: Number.POSITIVE_INFINITY }
  const { debits, credits } = store.rows(row)
  const folded = fold(store.counters[index] as SlicedCounters, debits, meter, nowMs, credits)
  const tokens = countedTokens(store.limits[index] as Limit, store, row, index, nowMs)
  const used = Math.min(capacityUnits, tokens * tokenUnits)
  const drained = Math.max(0, nowMs - lastUseMs) * drainPerMs
  return Math.ceil(Math.max(0, Math.min(folded, used - drained)))
}

/** Whether former limits have admitted more tokens than fit into one of the buckets. */
export function isOverfilled(store: KeyStore, row: number, nowMs: number): boolean {
  return store.limits.some(({ drainPerMs, tokenUnits }, index) => {
    if (drainPerMs === 0) return false
    const fitting = store.replicatedLevel(row, index, nowMs)
    return countedUnits(store, row, index, nowMs) >= fitting + tokenUnits
  })
}
