import type { DigestBlock, RequestedBuckets } from '../../../../crdt/counts.ts'
import { ALL_BUCKETS, DIGEST_BUCKETS, type SliceDigest } from '../../../../crdt/slice-digest.ts'
import { oldestChanged, oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Limit } from '../limit.ts'
import type { KeyStore } from '../store/key-store.ts'
import type { RuleState } from '../tables/rule-state.ts'
import { ruleOfSharedTable } from '../tables/shared-table.ts'

/**
 * Digests of all live slices of a table that ended before `untilMs`, except the oldest one, which
 * is about to expire.
 */
export function runningDigests(store: KeyStore, untilMs: number, nowMs: number): DigestBlock[] {
  return store.limits.flatMap((limit, index) => {
    const from = oldestLive(limit, sliceAt(limit, nowMs)) + 1
    // No calendar can convert an infinite time into a slice.
    const isAll = untilMs > nowMs
    const to = isAll ? sliceAt(limit, nowMs) : oldestChanged(limit, untilMs) - 1
    if (from > to) return []
    const buckets = (store.digests[index] as SliceDigest).between(from, to)
    return { rule: store.tableName, limit: index, sliceMs: limit.sliceMs, from, to, buckets }
  })
}

/** `empty`: this node does not have the table yet, but can have it. */
type FindTable = (name: string) => KeyStore | 'empty' | undefined

/**
 * The buckets, by table, in which this node's digests, or the given scanned digests, differ from
 * these blocks. A table that this node lacks differs completely: its counts may be in slices that the
 * blocks leave out.
 *
 * Two nodes may have limits with equal slices in different orders, so the sum of their digests is compared.
 */
export function differingBuckets(
  blocks: readonly DigestBlock[],
  scanned: readonly DigestBlock[] | undefined,
  findTable: FindTable,
): RequestedBuckets[] {
  const differing = new Map<string, Uint8Array>()
  const differences = new Map<string, { readonly rule: string; readonly sums: Uint32Array }>()
  for (const [index, block] of blocks.entries()) {
    const table = findTable(block.rule)
    if (table === 'empty') differing.set(block.rule, ALL_BUCKETS)
    if (table === undefined || table === 'empty' || !hasSlicesOf(table, block)) continue
    if (hasCountsAhead(table, block)) differing.set(block.rule, ALL_BUCKETS)
    const own = scanned?.[index]?.buckets ?? ownDigest(table, block)
    if (own === block.buckets) continue
    const { rule, sliceMs, from, to, buckets } = block
    const slices = `${rule} ${sliceMs} ${from} ${to}`
    const sums = differences.get(slices)?.sums ?? new Uint32Array(DIGEST_BUCKETS)
    differences.set(slices, { rule, sums })
    for (let bucket = 0; bucket < DIGEST_BUCKETS; bucket++) {
      sums[bucket] =
        (sums[bucket] as number) + (own[bucket] as number) - (buckets[bucket] as number)
    }
  }
  for (const { rule, sums } of differences.values()) {
    for (let bucket = 0; bucket < DIGEST_BUCKETS; bucket++) {
      if (sums[bucket] === 0) continue
      if (differing.get(rule) === ALL_BUCKETS) break
      const bits = differing.get(rule) ?? new Uint8Array(DIGEST_BUCKETS / 8)
      bits[bucket >> 3] = (bits[bucket >> 3] as number) | (1 << (bucket & 7))
      differing.set(rule, bits)
    }
  }
  return [...new Set(blocks.map(({ rule }) => rule))].flatMap((rule) => {
    const bits = differing.get(rule)
    return bits === undefined ? [] : { rule, bits }
  })
}

/**
 * The tables in use that another node lacks: its blocks contain the table of their rule, but not
 * these. They may also be in a further message. Then it gets some digests too many.
 */
export function missingTables(
  tables: readonly RuleState[],
  blocks: readonly DigestBlock[],
): readonly RuleState[] {
  const names = new Set(blocks.map(({ rule }) => rule))
  return tables.filter(({ rule: { name }, store }) => {
    const rule = ruleOfSharedTable(name)
    const isMissing = rule !== undefined && names.has(rule) && !names.has(name)
    return isMissing && store.table.keyCount > 0
  })
}

/** Whether this node and the one with these blocks have a table with this name and equal slices. */
export function hasEqualTable(
  blocks: readonly DigestBlock[],
  name: string,
  findTable: (name: string) => KeyStore | undefined,
): boolean {
  const table = findTable(name)
  const ofTable = blocks.filter(({ rule }) => rule === name)
  return (
    table?.limits.length === ofTable.length && ofTable.every((block) => hasSlicesOf(table, block))
  )
}

function hasSlicesOf({ limits }: KeyStore, { limit, sliceMs }: DigestBlock): boolean {
  return limits[limit]?.sliceMs === sliceMs
}

/** A block begins after the oldest live slice of its sender, which shows the sender's present slice. */
function hasCountsAhead({ limits, digests }: KeyStore, { limit, from }: DigestBlock): boolean {
  const present = from - 2 + (limits[limit] as Limit).slices
  return (digests[limit] as SliceDigest).aheadUntilSlice > present
}

function ownDigest({ digests }: KeyStore, { limit, from, to }: DigestBlock): Uint32Array {
  return (digests[limit] as SliceDigest).between(from, to)
}
