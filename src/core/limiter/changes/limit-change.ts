import { type SlicedTokens, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { countsPenalties } from '../adjustments/permits.ts'
import { billingDayOf, hasBillingDay } from '../algorithms/billing-window.ts'
import type { KeyHash } from '../key-hash.ts'
import {
  bucketsOf,
  continueBuckets,
  countsLike,
  endFormerBuckets,
  type FormerBucket,
  type FormerUse,
  haveEqualBursts,
  needsFormerBuckets,
  startUnderOtherLimits,
} from '../level/other-limits.ts'
import { decideFromNowOn, noteLastUse, stopDeciding } from '../level/take-over.ts'
import { type Limit, limitOf } from '../limit.ts'
import { ELSEWHERE, SELF } from '../store/actor-table.ts'
import { inUseSinceMs } from '../store/credit.ts'
import type { KeyShare } from '../store/key-memory.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, NO_ROW } from '../store/key-table.ts'
import { uncountedTokens } from './derived-level.ts'
import {
  lastChargedMs,
  lastUseMs,
  otherRows,
  sourceIndexOfKey,
  type TableRow,
  usedElsewhere,
} from './use-elsewhere.ts'

/**
 * Whether the counts can stay as they are because the slices are equal. Nodes with the old and the
 * new limits can then still merge each other's counts.
 */
export function haveEqualSlicing(before: readonly Limit[], after: readonly Limit[]): boolean {
  return (
    before.length === after.length &&
    before.every(({ sliceMs, slices }, index) => {
      return sliceMs === after[index]?.sliceMs && slices === after[index]?.slices
    })
  )
}

/**
 * Gives a store other limits with equal slices. The counts stay. Of the two maximums of a valid
 * count the higher applies, because other nodes may still admit by the previous limits. If the old
 * levels do not fit the new limits, each key gets its levels from the counts when it is next used.
 * O(rows), about 0.3 µs each.
 *
 * Returns the keys whose levels must not come from the counts alone. The caller passes them to
 * `continueKey`.
 */
export function changeLimits(
  store: KeyStore,
  limits: readonly Limit[],
  nowMs: number,
): FormerKey[] {
  const formerKeys: FormerKey[] = []
  const { limits: previous, table } = store
  const keepsLevels = previous.every((limit, index) => {
    const next = limits[index] as Limit
    return countsLike(limit, next) && (limit.drainPerMs === 0 || haveEqualBursts(limit, next))
  })
  const isSameBurst = previous.every((limit, at) => haveEqualBursts(limit, limits[at] as Limit))
  for (let row = 0; !(keepsLevels && isSameBurst) && row < table.highWaterRow; row++) {
    if (!table.hasFlag(row, ACTING)) continue
    store.refusedKeys?.remove(row)
    // A key keeps its level if only the burst has changed. The exception is a key with use in other
    // tables: that was copied only up to the former burst, and must be read again.
    if (keepsLevels && table.findActorRow(row, ELSEWHERE) === NO_ROW) continue
    const share = store.partitionShare(row)
    const usedMs = lastUseOfBuckets(store, row, nowMs)
    if (share === undefined && needsFormerBuckets({ store, row }, nowMs)) {
      const key = { hi: table.hi(row), lo: table.lo(row) }
      const places = [{ store, row }, ...otherRows(store.ruleTables, store, key)]
      formerKeys.push({ key, buckets: bucketsOf({ store, row }, places, nowMs), usedMs })
    }
    stopDeciding(store, row, nowMs, usedMs)
    if (share !== undefined) store.setPartitionMultiplier(row, share.weight)
  }
  store.changeLimits(
    limits.map((limit, index) => {
      const { sliceCountMax, sinceMs = 0 } = previous[index] as Limit
      return limitOf({
        ...limit,
        sinceMs: keepsLevels ? sinceMs : (limit.sinceMs ?? 0),
        sliceCountMax: Math.max(limit.sliceCountMax, sliceCountMax),
      })
    }),
  )
  return formerKeys
}

/** A key as it was before the limits of its store changed. */
export interface FormerKey {
  readonly key: KeyHash
  readonly buckets: readonly FormerBucket[]
  readonly usedMs: number
}

/** Gives a key its new buckets at once. `store` is the one that has claimed it. */
export function continueKey(
  store: KeyStore,
  { key, buckets, usedMs }: FormerKey,
  nowMs: number,
): void {
  const row = store.table.find(key.hi, key.lo)
  if (row === NO_ROW) return
  decideFromNowOn(store, row, nowMs)
  continueBuckets({ store, row }, buckets, usedMs, nowMs)
}

/** Like `lastUseMs`, but without reading the counts, which would take several times as long. */
function lastUseOfBuckets(store: KeyStore, row: number, nowMs: number): number {
  if (store.issuedLeases.tokens(row) > 0) return nowMs
  let lastMs = nowMs
  for (let index = 0; index < store.limits.length; index++) {
    const limit = store.limits[index] as Limit
    if (!countsPenalties(limit, store.limits)) continue
    const usedMs = limit.algorithm.lastUseMs(limit, store, row, index)
    if (usedMs > 0) lastMs = Math.min(lastMs, usedMs)
  }
  return lastMs
}

/**
 * From now on this node decides the key by the limits of `store`. `others`: the key in the other
 * tables of its rule. Returns the row of the key, or NO_ROW if there is no room for it.
 *
 * The result, which `test/core/limiter/changes/key-change.test.ts` asserts:
 *
 * 1. This node decides the key in this row, and in no other table.
 * 2. No replicated count has changed.
 * 3. A window contains all that the key has used in it, in any table, even above its count.
 * 4. A bucket contains that use up to its burst. Only a debt goes beyond the burst, or the refill of one
 *    slice if the key returns from windows to a bucket that has counts of its own.
 * 5. A limit that the key had until now keeps its exact level.
 * 6. During a partition, the key keeps its share, and its use counts with the weight of the share.
 * 7. The key keeps the last billing day that this node has seen.
 */
export function changeLimitsOfKey(
  store: KeyStore,
  { hi, lo }: KeyHash,
  others: readonly TableRow[],
  nowMs: number,
): number {
  const row = store.ensureKey(hi, lo, SELF, nowMs)
  if (row === NO_ROW) return NO_ROW
  const former = endFormerLimits({ store, row }, others, nowMs)
  store.assignKey(row)
  startUnderOtherLimits({ store, row }, former, nowMs)
  return row
}

/** Reads what the key has used, and stops deciding it in all tables. `store` has the new limits. */
function endFormerLimits(
  { store, row }: TableRow,
  others: readonly TableRow[],
  nowMs: number,
): FormerUse {
  const places = [...others, { store: store.ofKey(row), row }]
  const former = places.find((place) => place.store.table.hasFlag(place.row, ACTING))
  const usedMs = places.map((place) => lastUseMs(place.store, place.row, nowMs))
  const share = smallestShare(places)
  // Levels under a share contain extra charges, so they say nothing exact about the use.
  const isExact = former !== undefined && share === undefined
  const buckets = isExact ? bucketsOf(former, places, nowMs) : []
  const elsewhere = store.limits.map((limit) => usedElsewhere(limit, others, nowMs))
  if (isExact) {
    const formerOthers = places.filter((place) => place !== former)
    addUncounted(former, formerOthers, store.limits, elsewhere, nowMs)
  }
  const billingDay = former && billingDayOf(former.store, former.row)
  endFormerBuckets({ store, row }, former, places, nowMs)
  // Keeps the time of the last use in each table. Without it, old use would look recent each time
  // that the key gets a bucket again.
  for (const [index, other] of others.entries()) {
    noteLastUse(other.store, other.row, usedMs[index] as number)
  }
  return { elsewhere, buckets, lastMs: Math.max(...usedMs), share, billingDay }
}

/** The share with the highest weight that the key has in any of its tables. */
function smallestShare(places: readonly TableRow[]): KeyShare | undefined {
  const shares = places.flatMap(({ store, row }) => store.partitionShare(row) ?? [])
  return shares.filter(({ weight }) => weight !== 1).sort((a, b) => b.weight - a.weight)[0]
}

/**
 * Adds tokens that are only in the former bucket to `elsewhere`. These are penalties that did not
 * fit into the counts, and the new limits must count them like any other use.
 */
function addUncounted(
  { store, row }: TableRow,
  others: readonly TableRow[],
  limits: readonly Limit[],
  elsewhere: readonly SlicedTokens[],
  nowMs: number,
): void {
  const uncounted = store.limits.map((_, index) => {
    return uncountedTokens({ store, row }, index, others, nowMs)
  })
  const usedMs = lastChargedMs(store, row, nowMs)
  for (const [index, used] of elsewhere.entries()) {
    const limit = limits[index] as Limit
    const source = sourceIndexOfKey(limit, { store, row }, nowMs)
    const tokens = uncounted[source] ?? 0
    if (tokens === 0) continue
    const countedMs = hasBillingDay(limit) ? inUseSinceMs(store, row, source, nowMs) : usedMs
    const at = sliceAt(limit, countedMs) - used.first
    if (at >= 0) used.tokens[at] = (used.tokens[at] as number) + tokens
  }
}
