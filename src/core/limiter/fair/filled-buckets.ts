import type { KeyStore } from '../store/key-store.ts'
import { ACTING } from '../store/key-table.ts'

/** For further keys of a table, the next owner estimates the levels. */
const KEYS_MAX = 16_384

/** A node that leaves asks once for each peer, so the result is kept for the same millisecond. */
const lastScans = new WeakMap<KeyStore, { readonly atMs: number; readonly rows: number[] }>()

/**
 * The keys whose levels go to their next owner. These are the keys in recent use, and under
 * `on_partition: fair` all with tokens in a bucket, because their next owner would assume the lowest levels.
 */
export function keysToTransfer(store: KeyStore, nowMs: number): ReadonlySet<number> {
  const keys = store.dirtyKeys.recentKeys()
  if (store.refusedKeys === undefined) return keys
  const last = lastScans.get(store)
  const rows = last?.atMs === nowMs ? last.rows : filledBuckets(store, nowMs)
  lastScans.set(store, { atMs: nowMs, rows })
  for (const row of rows) keys.add(row)
  return keys
}

function filledBuckets(store: KeyStore, nowMs: number): number[] {
  const { table } = store
  const rows: number[] = []
  for (let row = 0; row < table.highWaterRow && rows.length < KEYS_MAX; row++) {
    if (!table.hasFlag(row, ACTING)) continue
    const own = store.ofKey(row)
    if (own.limits.some(({ drainPerMs }, at) => drainPerMs > 0 && own.level(row, at, nowMs) > 0))
      rows.push(row)
  }
  return rows
}
