import { fold, type Meter } from '../../../../crdt/fold.ts'
import type { SlicedCounters } from '../../../../crdt/sliced-counter.ts'
import { countedTokens } from '../algorithms/counted-level.ts'
import { type Limit, limitOf } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import type { TableRow } from './use-elsewhere.ts'

/** Levels that the counts of a key give under other conditions than those of its limits. */

/**
 * Units in use by the counts. Unlike `replicatedLevel`, it is not capped at the burst for tokens
 * that former limits have admitted. So a level above it can only come from tokens that were not
 * counted.
 */
export function countedUnits(store: KeyStore, row: number, index: number, nowMs: number): number {
  const limit = limitOf({ ...(store.limits[index] as Limit), sinceMs: 0 })
  const counters = store.counters[index] as SlicedCounters
  return limit.algorithm.fold(limit, counters, store.rows(row), nowMs)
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
