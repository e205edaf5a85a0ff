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
  if (store.issuedLeases.isInUse) store.issuedLeases.expireAll(store, nowMs)
  store.overfilledKeys.sweep(nowMs)
  store.permitRefusals.sweep(nowMs)
  const rows = Math.min(rowsMax, table.highWaterRow)
  const oldest = rows === 0 ? [] : oldestSlices(store, nowMs)
  for (let step = 0; step < rows; step++) {
    const key = store.nextRow()
    if (reachesAll && table.hasFlag(key, PARTITION_MULTIPLIED))
      endUnusedShare(store.ofKey(key), key, nowMs)
    if (!table.hasFlag(key, HEAD) || table.hasFlag(key, DIRTY)) continue
    const hasCounts =
      removeExpiredActors(store, key, oldest, nowMs) || hasLiveCounts(store, key, oldest)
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

/** Returns whether the key still has more than one row. */
function removeExpiredActors(
  store: KeyStore,
  key: number,
  oldest: readonly number[],
  nowMs: number,
): boolean {
  const { table } = store
  let row = key
  for (let next = table.next(row); next !== NO_ROW; next = table.next(row)) {
    if (hasLiveCounts(store, next, oldest)) row = next
    else removeNextRow(store, row, nowMs)
  }
  return row !== key
}

function hasLiveCounts({ counters }: KeyStore, row: number, oldest: readonly number[]): boolean {
  for (let limit = 0; limit < oldest.length; limit++) {
    if ((counters[limit] as SlicedCounters).isLive(row, oldest[limit] as number)) return true
  }
  return false
}
