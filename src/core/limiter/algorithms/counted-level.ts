import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { newestSlice } from '../../../../crdt/window-fold.ts'
import type { Buckets, Limit } from './limit-algorithm.ts'

/**
 * Units in use by the counts alone. For windows that open on their first use, tokens of the
 * previous window are excluded, unless they were taken in the slice in which this window opened.
 */
export function countedLevel(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  nowMs: number,
): number {
  const { algorithm, tokenUnits } = limit
  if (!algorithm.opensOnFirstHit) return buckets.replicatedLevel(key, index, nowMs)
  const oldest = algorithm.oldestActiveSlice(limit, buckets, key, index, nowMs)
  return countedSince(limit, buckets, key, index, oldest) * tokenUnits
}

/** Tokens in all live slices, also in those that a node whose clock is ahead has counted. */
export function countedTokens(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  nowMs: number,
): number {
  const current = sliceAt(limit, nowMs)
  const oldest = oldestLive(limit, current)
  const counters = buckets.counters[index] as SlicedCounters
  const { debits } = buckets.rows(key)
  if (!isAnyLive(counters, debits, oldest)) return 0
  const until = countedSince(limit, buckets, key, index, oldest)
  const newest = newestSlice(counters, debits, current)
  if (newest === current) return until
  const ahead = Math.max(current + 1, oldestLive(limit, newest))
  return until + countedSince(limit, buckets, key, index, ahead)
}

/** Whether `countedTokens` is above 0. Only a key with credits needs the sum for that. */
export function hasCountedTokens(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  nowMs: number,
): boolean {
  const { debits, credits } = buckets.rows(key)
  if (credits.length > 0) return countedTokens(limit, buckets, key, index, nowMs) > 0
  const oldest = oldestLive(limit, sliceAt(limit, nowMs))
  return isAnyLive(buckets.counters[index] as SlicedCounters, debits, oldest)
}

function isAnyLive(counters: SlicedCounters, rows: readonly number[], oldest: number): boolean {
  for (let at = 0; at < rows.length; at++)
    if (counters.isLive(rows[at] as number, oldest)) return true
  return false
}

/** Tokens in this slice and later ones, also if a node whose clock is ahead has counted them. */
export function countedSince(
  { slices }: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  first: number,
): number {
  let tokens = 0
  for (let slice = first; slice < first + slices; slice++) {
    tokens += buckets.netCount(key, index, slice)
  }
  return tokens
}
