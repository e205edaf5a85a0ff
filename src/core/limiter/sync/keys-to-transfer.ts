import type { NodeId } from '../../../../crdt/node-id.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, HEAD } from '../store/key-table.ts'

/** For further keys of a table, the next owner estimates the levels. */
const FILLED_BUCKETS_MAX = 16_384

/**
 * The keys whose levels go to their next owner, each with that owner. These are the keys in recent use, and under
 * `on_partition: fair` all with tokens in a bucket, because their next owner would assume the lowest levels.
 */
export function keysToTransfer(
  store: KeyStore,
  ownerOf: (hashHi: number) => NodeId | undefined,
  withLevels: boolean,
  nowMs: number,
): ReadonlyMap<number, NodeId> {
  const { table } = store
  const owners = new Map<number, NodeId>()
  const addIfMoved = (key: number) => {
    const owner = table.hasFlag(key, HEAD) ? ownerOf(table.hi(key)) : undefined
    if (owner !== undefined) owners.set(key, owner)
  }
  for (const key of store.dirtyKeys.recentKeys()) addIfMoved(key)
  if (!withLevels || store.refusedKeys === undefined) return owners
  const keysMax = owners.size + FILLED_BUCKETS_MAX
  for (let row = 0; row < table.highWaterRow && owners.size < keysMax; row++)
    if (table.hasFlag(row, ACTING) && hasFilledBucket(store.ofKey(row), row, nowMs)) addIfMoved(row)
  return owners
}

function hasFilledBucket(store: KeyStore, key: number, nowMs: number): boolean {
  return store.limits.some(
    ({ drainPerMs }, at) => drainPerMs > 0 && store.level(key, at, nowMs) > 0,
  )
}
