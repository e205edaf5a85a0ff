import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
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
  store.grantedLeases.expireAll(store, nowMs)
  store.overfilledKeys.sweep(nowMs)
  const rows = Math.min(rowsMax, table.highWaterRow)
  for (let step = 0; step < rows; step++) {
    const key = store.nextRow()
    if (reachesAll && table.hasFlag(key, PARTITION_MULTIPLIED))
      store.ofKey(key).endUnusedShare(key, nowMs)
    if (!table.hasFlag(key, HEAD) || table.hasFlag(key, DIRTY)) continue
    removeExpiredActors(store, key, nowMs)
    if (isExpired(store, key, nowMs)) store.removeKey(key, nowMs)
  }
}

function isExpired(store: KeyStore, key: number, nowMs: number): boolean {
  if (store.table.next(key) !== NO_ROW || hasLiveCounts(store, key, nowMs)) return false
  const own = store.ofKey(key)
  if (store.loweredLevels?.isUsed(key, own.limits, nowMs)) return false
  return own.limits.every((_, limit) => own.level(key, limit, nowMs) === 0)
}

function removeExpiredActors(store: KeyStore, key: number, nowMs: number): void {
  const { table } = store
  let row = key
  while (table.next(row) !== NO_ROW) {
    if (hasLiveCounts(store, table.next(row), nowMs)) row = table.next(row)
    else store.removeNextRow(row, nowMs)
  }
}

function hasLiveCounts({ limits, counters }: KeyStore, row: number, nowMs: number): boolean {
  return limits.some((limit, index) =>
    (counters[index] as SlicedCounters).isLive(row, oldestLive(limit, sliceAt(limit, nowMs))),
  )
}
