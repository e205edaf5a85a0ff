import type { DigestBlock } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { digestBucketOf, mix } from '../../../../crdt/slice-digest.ts'
import type { SlicedCounters } from '../../../../crdt/sliced-counter.ts'
import { leaveToPeer } from '../level/take-over.ts'
import { type ActorTable, ELSEWHERE } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, HEAD, NO_ROW } from '../store/key-table.ts'

/** Returns the digests that include an entry, by its key and the node that wrote it. */
export type FindDigests = (hashHi: number, writer: NodeId) => readonly DigestBlock[]

/** Rows `[fromRow, endRow)` of a rule. */
export interface RowRange {
  readonly rule: string
  readonly store: KeyStore
  readonly actors: ActorTable
  readonly fromRow: number
  readonly endRow: number
}

/**
 * Computes digests of some of the keys, for which there are no running digests: adds each entry to
 * those that include it. With `isHeld`, the node also stops deciding the keys that it does not
 * hold.
 */
export function scanRows(
  { rule, store, actors, fromRow, endRow }: RowRange,
  digestsOf: FindDigests,
  isHeld: ((hashHi: number) => boolean) | undefined,
  nowMs: number,
): void {
  const { table } = store
  for (let key = fromRow; key < endRow; key++) {
    if (!table.hasFlag(key, HEAD)) continue
    if (table.hasFlag(key, ACTING) && isHeld?.(table.hi(key)) === false)
      leaveToPeer(store.ofKey(key), key, nowMs)
    for (let row = key; row !== NO_ROW; row = table.next(row)) {
      const actor = table.actor(row)
      if (actor === ELSEWHERE) continue
      const blocks = digestsOf(table.hi(row), actors.get(actor).node)
      for (let at = 0; at < blocks.length; at++) {
        const block = blocks[at] as DigestBlock
        if (block.rule === rule) addToDigest(store, row, actors.tag(actor), block)
      }
    }
  }
}

/** Adds what `SliceDigest` would contain for this row alone. */
function addToDigest(
  { table, limits, counters }: KeyStore,
  row: number,
  tag: number,
  { limit, sliceMs, from, to, buckets }: DigestBlock,
): void {
  if (limits[limit]?.sliceMs !== sliceMs) return
  const rings = counters[limit] as SlicedCounters
  const hi = table.hi(row)
  const lo = table.lo(row)
  const newest = rings.newest(row, to)
  const oldest = rings.nextCounted(row, Math.max(from, newest - rings.slicing.slices + 1))
  let sum = 0
  for (let slice = Math.min(to, newest); slice >= oldest; slice--) {
    const count = rings.count(row, slice)
    if (count !== 0) sum += Math.imul(mix(hi, lo, tag, slice), count)
  }
  const bucket = digestBucketOf(hi)
  buckets[bucket] = (buckets[bucket] as number) + sum
}
