import { oldestLive, type SlicedCounters, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { countedLevel } from '../algorithms/counted-level.ts'
import { levelUnder } from '../changes/derived-level.ts'
import type { TableRow } from '../changes/use-elsewhere.ts'
import type { Limit } from '../limit.ts'
import { ELSEWHERE } from '../store/actor-table.ts'
import type { KeyShare } from '../store/key-memory.ts'
import type { KeyStore } from '../store/key-store.ts'
import { NO_ROW, PARTITION_MULTIPLIED } from '../store/key-table.ts'
import type { KeyLimit } from './estimate.ts'

/**
 * During a partition, tokens count with the weight of the share: see `decide`. So a bucket that is
 * used at a third of its rate is full on a side with a third of the limit.
 */
export function applyShare(place: TableRow, share: KeyShare, lastMs: number, nowMs: number): void {
  const { store, row } = place
  const { weight } = share
  store.setPartitionMultiplier(row, weight)
  for (const [index, { tokenUnits, drainPerMs, capacityUnits }] of store.limits.entries()) {
    const level = store.level(row, index, nowMs)
    const meter = { tokenUnits: tokenUnits * weight, drainPerMs, capacityUnits }
    const charged =
      drainPerMs > 0
        ? levelUnder(meter, place, index, lastMs, nowMs)
        : Math.min(capacityUnits, Math.ceil(level * weight))
    store.setLevel(row, index, Math.max(level, charged), nowMs)
  }
}

/** The partition has ended: removes the extra charges, so that only the counts remain. */
export function endShare(store: KeyStore, row: number, nowMs: number): void {
  if (!store.table.hasFlag(row, PARTITION_MULTIPLIED)) return
  store.loweredLevels?.endShare(row, store.limits, store.chargedMultiplier(row))
  store.removePartitionShare(row)
  for (let index = 0; index < store.limits.length; index++)
    store.setLevel(row, index, levelWithoutShare({ store, row, index }, nowMs), nowMs)
}

/**
 * This side has got the whole limit: removes the extra charges of windows, which would last until the
 * window ends. Those of buckets drain, and removing them would add a burst to the overshoot.
 */
export function liftShare(store: KeyStore, row: number, nowMs: number): void {
  const share = store.partitionShare(row)
  if (share === undefined || share.isLifted) return
  store.updatePartitionShare(row, { ...share, isLifted: true })
  for (const [index, limit] of store.limits.entries()) {
    if (limit.drainPerMs > 0) continue
    const counted = countedLevel(limit, store, row, index, nowMs)
    if (counted < store.level(row, index, nowMs)) store.setLevel(row, index, counted, nowMs)
  }
}

/**
 * Call it while all members are reachable. A former fallback gets no check that ends its share. It
 * would go on charging all use of the owner extra, and refuse too early when it decides again.
 */
export function endUnusedShare(store: KeyStore, row: number, nowMs: number): void {
  const share = store.partitionShare(row)
  if (share === undefined) return
  if (share.unusedSinceMs === undefined)
    store.updatePartitionShare(row, { ...share, unusedSinceMs: nowMs })
  else if (nowMs >= share.unusedSinceMs + SHARE_KEPT_MS) endShare(store, row, nowMs)
}

/** By then, gossip has brought the counts of all nodes that have decided the key. */
const SHARE_KEPT_MS = 2_000

/** The level without the extra charges of a share: at most that of the counts. */
export function levelWithoutShare({ store, row, index }: KeyLimit, nowMs: number): number {
  const limit = store.limits[index] as Limit
  const level = store.level(row, index, nowMs)
  const copy = limit.drainPerMs > 0 ? store.table.findActorRow(row, ELSEWHERE) : NO_ROW
  if (copy === NO_ROW) return Math.min(level, countedLevel(limit, store, row, index, nowMs))
  // A bucket's copy of the use in other tables has only what fits, and debts. So all of it counts.
  const counters = store.counters[index] as SlicedCounters
  const first = oldestLive(limit, sliceAt(limit, nowMs))
  const tokens = Array.from({ length: limit.slices }, (_, at) => counters.count(copy, first + at))
  const copied = { first, tokens, owed: [...tokens] }
  return Math.min(level, store.replicatedLevel(row, index, nowMs, copied))
}
