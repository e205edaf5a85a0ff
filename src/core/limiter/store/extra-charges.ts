import {
  oldestLive,
  type SlicedCounters,
  type SlicedTokens,
  sliceAt,
} from '../../../../crdt/sliced-counter.ts'
import { countedLevel } from '../algorithms/counted-level.ts'
import type { Buckets, Limit } from '../algorithms/limit-algorithm.ts'
import { ELSEWHERE } from './actor-table.ts'
import { type KeyTable, NO_ROW } from './key-table.ts'

/** The parts of a `KeyStore` that this file needs. */
interface Levels extends Buckets {
  readonly table: KeyTable
  readonly limits: readonly Limit[]
  level(key: number, index: number, nowMs: number): number
  setLevel(key: number, index: number, level: number, nowMs: number): void
  replicatedLevel(key: number, index: number, nowMs: number, elsewhere?: SlicedTokens): number
}

/** A partition share has charged checks more than their cost. Lowers each level to that of the counts. */
export function removeExtraCharges(store: Levels, key: number, nowMs: number): void {
  for (let index = 0; index < store.limits.length; index++) {
    const counted = countedWithCopies(store, key, index, nowMs)
    store.setLevel(key, index, Math.min(store.level(key, index, nowMs), counted), nowMs)
  }
}

/** A bucket's copy of the use in other tables has only what fits, and debts. So all of it counts. */
export function countedWithCopies(
  store: Levels,
  key: number,
  index: number,
  nowMs: number,
): number {
  const limit = store.limits[index] as Limit
  const row = limit.drainPerMs > 0 ? store.table.findActorRow(key, ELSEWHERE) : NO_ROW
  if (row === NO_ROW) return countedLevel(limit, store, key, index, nowMs)
  const counters = store.counters[index] as SlicedCounters
  const first = oldestLive(limit, sliceAt(limit, nowMs))
  const tokens = Array.from({ length: limit.slices }, (_, at) => counters.count(row, first + at))
  return store.replicatedLevel(key, index, nowMs, { first, tokens, owed: [...tokens] })
}
