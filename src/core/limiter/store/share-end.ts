import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { countedLevel } from '../algorithms/counted-level.ts'
import type { Limit } from '../algorithms/limit-algorithm.ts'
import { ELSEWHERE } from './actor-table.ts'
import type { KeyStore } from './key-store.ts'
import { NO_ROW } from './key-table.ts'

// The ways in which the partition share of a key ends. Usually, the first check after the split ends it.

/** Lowers each level to that of the counts. */
export function removeExtraCharges(store: KeyStore, key: number, nowMs: number): void {
  for (let index = 0; index < store.limits.length; index++) {
    const counted = countedWithCopies(store, key, index, nowMs)
    store.setLevel(key, index, Math.min(store.level(key, index, nowMs), counted), nowMs)
  }
}

/** A bucket's copy of the use in other tables has only what fits, and debts. So all of it counts. */
function countedWithCopies(store: KeyStore, key: number, index: number, nowMs: number): number {
  const limit = store.limits[index] as Limit
  const row = limit.drainPerMs > 0 ? store.table.findActorRow(key, ELSEWHERE) : NO_ROW
  if (row === NO_ROW) return countedLevel(limit, store, key, index, nowMs)
  const counters = store.counters[index] as SlicedCounters
  const first = oldestLive(limit, sliceAt(limit, nowMs))
  const tokens = Array.from({ length: limit.slices }, (_, at) => counters.count(row, first + at))
  return store.replicatedLevel(key, index, nowMs, { first, tokens, owed: [...tokens] })
}

/**
 * This side has got the whole limit: removes the extra charges of windows, which would last until the
 * window ends. Those of buckets drain, and removing them would add a burst to the overshoot.
 */
export function liftShare(store: KeyStore, key: number, nowMs: number): void {
  const share = store.partitionShare(key)
  if (share === undefined || share.isExclusive || share.isLifted) return
  store.updatePartitionShare(key, { ...share, isLifted: true })
  for (const [index, limit] of store.limits.entries()) {
    if (limit.drainPerMs > 0) continue
    const counted = countedLevel(limit, store, key, index, nowMs)
    if (counted < store.level(key, index, nowMs)) store.setLevel(key, index, counted, nowMs)
  }
}

/**
 * Call it while all members are reachable. A former fallback gets no check that ends its share. It
 * would go on charging all use of the owner extra, and refuse too early when it decides again.
 */
export function endUnusedShare(store: KeyStore, key: number, nowMs: number): void {
  const share = store.partitionShare(key)
  if (share === undefined || share.isExclusive) return
  if (share.unusedSinceMs === undefined)
    store.updatePartitionShare(key, { ...share, unusedSinceMs: nowMs })
  else if (nowMs >= share.unusedSinceMs + SHARE_KEPT_MS) store.clearPartitionMultiplier(key, nowMs)
}

/** By then, gossip has brought the counts of all nodes that have decided the key. */
const SHARE_KEPT_MS = 2_000
