import { countedLevel } from '../algorithms/counted-level.ts'
import type { KeyStore } from './key-store.ts'

// A key's partition share usually ends with the first check after the split. These are the other ways.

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
