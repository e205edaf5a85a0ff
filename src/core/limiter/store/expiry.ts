import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { endUnusedShare } from '../level/share.ts'
import { removeNextRow } from './actor-rows.ts'
import type { KeyStore } from './key-store.ts'
import { DIRTY, HEAD, NO_ROW, PARTITION_MULTIPLIED } from './key-table.ts'

/**
 * Checks the next `rowsMax` rows and removes expired data: expired counts, and keys whose buckets
 * are full again. The bound keeps each sweep short. If the node `reachesAll` members, it also ends
 * the shares of former splits.
 */
export function removeExpired(
  store: KeyStore,
  rowsMax: number,
  nowMs: number,
  reachesAll = false,
): void {
  const { table } = store
  store.issuedLeases.expireAll(store, nowMs)
  store.overfilledKeys.sweep(nowMs)
  store.permitRefusals.sweep(nowMs)
  const rows = Math.min(rowsMax, table.highWaterRow)
  const oldest = rows === 0 ? [] : oldestSlices(store, nowMs)
  for (let step = 0; step < rows; step++) {
    const key = store.nextRow()
    if (reachesAll && table.hasFlag(key, PARTITION_MULTIPLIED))
      endUnusedShare(store.ofKey(key), key, nowMs)
    if (!table.hasFlag(key, HEAD) || table.hasFlag(key, DIRTY)) continue
    removeExpiredActors(store, key, oldest, nowMs)
    const hasCounts = table.next(key) !== NO_ROW || hasLiveCounts(store, key, oldest)
    if (!hasCounts && isFull(store, key, nowMs)) store.removeKey(key, nowMs)
  }
}

/** The oldest live slice of each limit. */
function oldestSlices({ limits }: KeyStore, nowMs: number): readonly number[] {
  return limits.map((limit) => oldestLive(limit, sliceAt(limit, nowMs)))
}

/** Whether the key has all its tokens. */
function isFull(store: KeyStore, key: number, nowMs: number): boolean {
  const own = store.ofKey(key)
  if (store.loweredLevels?.isUsed(key, own.limits, nowMs)) return false
  for (let limit = 0; limit < own.limits.length; limit++) {
    if (own.level(key, limit, nowMs) !== 0) return false
  }
  return true
}

function removeExpiredActors(
  store: KeyStore,
  key: number,
  oldest: readonly number[],
  nowMs: number,
): void {
  const { table } = store
  let row = key
  while (table.next(row) !== NO_ROW) {
    if (hasLiveCounts(store, table.next(row), oldest)) row = table.next(row)
    else removeNextRow(store, row, nowMs)
  }
}

function hasLiveCounts({ counters }: KeyStore, row: number, oldest: readonly number[]): boolean {
  for (let limit = 0; limit < oldest.length; limit++) {
    if ((counters[limit] as SlicedCounters).isLive(row, oldest[limit] as number)) return true
  }
  return false
}
