import type { SlicedTokens } from '../../../../crdt/sliced-counter.ts'
import { countedTokens } from '../algorithms/counted-level.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import type { Limit } from '../limit.ts'
import { isBucket, sourceIndexAmong } from './source-limit.ts'
import { hasDebts, type TableRow, unpaidTokens } from './use-elsewhere.ts'

/**
 * When the limits of a key change, its new buckets come from the counts. The counts know times only by
 * slices, so the node that has decided the key corrects the new buckets by the exact former ones.
 *
 * A debt is what penalties have taken beyond the burst of a bucket. The counts mark these tokens, so
 * a debt stays under any limits: a level of 22 with a burst of 10 is 17 with a burst of 5.
 */

/** A limit by which this node has decided a key until now. */
export interface FormerBucket {
  readonly limit: Limit
  /** Units in use now. */
  readonly level: number
  readonly bucketMs: number
  /** Tokens of debts that are not paid. A higher burst has room for them, but does not pay them. */
  readonly owed: number
}

/** Whether the counts alone could give a key much higher levels than it has. */
export function needsFormerBuckets(place: TableRow, nowMs: number): boolean {
  const { store, row } = place
  const hasEarlierWindow = ({ algorithm }: Limit, index: number) => {
    if (!algorithm.opensOnFirstHit) return false
    return store.replicatedLevel(row, index, nowMs) > store.level(row, index, nowMs)
  }
  return hasDebts(place) || store.limits.some(hasEarlierWindow)
}

/** `places`: the key in all its tables. */
export function bucketsOf(
  { store, row }: TableRow,
  places: readonly TableRow[],
  nowMs: number,
): readonly FormerBucket[] {
  store.issuedLeases.expireNow(store, row, nowMs)
  return store.limits.map((limit, index) => {
    const level = store.level(row, index, nowMs)
    const excess = Math.max(0, level - limit.capacityUnits) / limit.tokenUnits
    const owed = Math.max(excess, limit.drainPerMs > 0 ? unpaidTokens(limit, places, nowMs) : 0)
    return { limit, level, bucketMs: store.bucketTimeMs(row, index), owed }
  })
}

/**
 * Raises new buckets by the debts in other tables, which have drained since `lastUseMs`. The caller
 * lowers them to the level of the counts.
 */
export function carryDebts(
  { store, row }: TableRow,
  elsewhere: readonly SlicedTokens[],
  lastUseMs: number,
  nowMs: number,
): void {
  for (const [index, { tokens, owed }] of elsewhere.entries()) {
    // Without tokens, the counts give no level to which the caller could lower the bucket.
    if (owed === undefined || tokens.every((used) => used === 0)) continue
    const { capacityUnits, tokenUnits, drainPerMs, debtUnitsMax } = store.limits[index] as Limit
    const debt = owed.reduce((sum, one) => sum + one, store.owedCount(row, index, nowMs))
    const used = countedTokens(store.limits[index] as Limit, store, row, index, nowMs) * tokenUnits
    const drained = Math.max(0, nowMs - (lastUseMs || nowMs)) * drainPerMs
    const level = Math.min(used, capacityUnits + debt * tokenUnits, debtUnitsMax) - drained
    if (level > store.level(row, index, nowMs)) store.setLevel(row, index, level, nowMs)
  }
}

/**
 * If a new limit counts like a former one, it takes over the exact level. An open window stays open,
 * and does not count the tokens of the window before it. The bursts of buckets may differ:
 *
 * - Equal: the level stays, including a debt.
 * - The former was smaller: its level may be too low, so the level by the counts applies.
 * - The former was larger: the lower of both levels applies.
 */
export function continueBuckets(
  { store, row }: TableRow,
  buckets: readonly FormerBucket[],
  usedMs: number,
  nowMs: number,
): void {
  for (const [index, limit] of store.limits.entries()) {
    if (limit.drainPerMs > 0) limitDebt({ store, row }, index, buckets, nowMs)
    const former = buckets.find((bucket) => countsLike(bucket.limit, limit))
    if (former === undefined || limit.algorithm.derivesLevelFromCounts) continue
    const isComplete = former.limit.capacityUnits >= limit.capacityUnits
    const counted = store.level(row, index, nowMs)
    if (limit.algorithm.opensOnFirstHit) {
      setWindow(limit, store, row, index, former.level, { openedMs: former.bucketMs, usedMs })
    } else if (isComplete && (former.level < counted || haveEqualBursts(former.limit, limit))) {
      store.setLevel(row, index, former.level, nowMs)
    }
  }
}

/**
 * A bucket owes no more tokens than the former one. The counts still contain debts that are paid, and
 * these would return under a slower limit.
 */
function limitDebt(
  place: TableRow,
  index: number,
  buckets: readonly FormerBucket[],
  nowMs: number,
): void {
  const { store, row } = place
  const limit = store.limits[index] as Limit
  const level = store.level(row, index, nowMs)
  if (level <= limit.capacityUnits) return
  const formerLimits = buckets.map((bucket) => bucket.limit)
  const at = sourceIndexAmong(limit, formerLimits, isBucket)
  if (at === undefined) return
  const { owed } = buckets[at] as FormerBucket
  const levelMax = limit.capacityUnits + Math.ceil(owed * limit.tokenUnits)
  if (level > levelMax) store.setLevel(row, index, levelMax, nowMs)
}

/**
 * Whether a level means the same for both limits, apart from their bursts: they have the same
 * algorithm, and the same rate or window.
 */
export function countsLike(former: Limit, limit: Limit): boolean {
  if (former.algorithm !== limit.algorithm) return false
  if (limit.drainPerMs === 0) {
    return (
      former.policy.rate.periodMs === limit.policy.rate.periodMs &&
      former.calendar?.name === limit.calendar?.name
    )
  }
  return former.drainPerMs === limit.drainPerMs && former.tokenUnits === limit.tokenUnits
}

export function haveEqualBursts(one: Limit, other: Limit): boolean {
  return one.capacityUnits === other.capacityUnits
}
