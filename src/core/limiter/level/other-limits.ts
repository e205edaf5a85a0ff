import type { SlicedTokens } from '../../../../crdt/sliced-counter.ts'
import { tokensSince } from '../../../../crdt/window-fold.ts'
import { RESERVATION_MS_MAX } from '../adjustments/settlement.ts'
import { setBillingDay } from '../algorithms/billing-window.ts'
import { countedTokens } from '../algorithms/counted-level.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import { firstSliceInWindow } from '../algorithms/sliding-window.ts'
import { writeElsewhere } from '../changes/copied-use.ts'
import { isOverfilled } from '../changes/derived-level.ts'
import { isBucket, sourceIndexAmong } from '../changes/source-limit.ts'
import { hasDebts, type TableRow, unpaidTokens } from '../changes/use-elsewhere.ts'
import type { Limit } from '../limit.ts'
import type { KeyShare } from '../store/key-memory.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, ESTIMATED } from '../store/key-table.ts'
import type { Order } from '../tables/limit-roles.ts'
import { isExact, type KeyLimit } from './estimate.ts'
import { applyShare, endShare } from './share.ts'
import { noteLastUse, startBuckets, stopDeciding } from './take-over.ts'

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

/** What new limits take over from the former limits of a key. */
export interface FormerUse {
  /** For each new limit, the use that its own counts lack. */
  readonly elsewhere: readonly SlicedTokens[]
  /** The exact levels, if this node has decided the key by the full limits. */
  readonly buckets: readonly FormerBucket[]
  /** The time of the last use in any table, or 0. */
  readonly lastMs: number
  readonly share: KeyShare | undefined
  readonly billingDay: number | undefined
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

/** The key leaves the limits of `former` for those of `next`. `places`: the key in all its tables. */
export function endFormerBuckets(
  next: TableRow,
  former: TableRow | undefined,
  places: readonly TableRow[],
  nowMs: number,
): void {
  // Other limits alone are no reason to assume the lowest levels.
  if (former && isExact(former.store, former.row)) next.store.table.clearFlag(next.row, ESTIMATED)
  if (former) stopDeciding(former.store, former.row, nowMs)
  // After a change of the rule, a row that this node no longer decides can still have a share.
  for (const { store, row } of places) endShare(store, row, nowMs)
}

/** Gives each limit the level that follows from its own counts and from the former use. */
export function startUnderOtherLimits(place: TableRow, former: FormerUse, nowMs: number): void {
  const { store, row } = place
  const { elsewhere, buckets, lastMs, share, billingDay } = former
  const firstUsesMs = elsewhere.map((used, at) =>
    firstUseMs(store.limits[at] as Limit, used, nowMs),
  )
  const tokensElsewhere = sumOfAll(elsewhere)
  const levelsMax = writeElsewhere(store, row, elsewhere, nowMs)
  noteLastUse(store, row, lastMs)
  startBuckets(store, row, nowMs)
  carryDebts(place, elsewhere, lastMs, nowMs)
  for (const [index, most] of levelsMax.entries()) {
    if (store.level(row, index, nowMs) > most) store.setLevel(row, index, most, nowMs)
  }
  for (const [index, limit] of store.limits.entries()) {
    // A window opens with the key's first use, even if other limits admitted that.
    const openedMs = firstUsesMs[index] as number
    if (!limit.algorithm.opensOnFirstHit || openedMs >= store.bucketTimeMs(row, index)) continue
    const level = Math.floor(store.bucketLevel(row, index))
    setWindow(limit, store, row, index, level, { openedMs, usedMs: lastMs })
  }
  // `writeElsewhere` has removed the tokens that do not fit into a bucket.
  if (sumOfAll(elsewhere) < tokensElsewhere || isOverfilled(store, row, nowMs))
    store.overfilledKeys.set(row, nowMs, RESERVATION_MS_MAX)
  if (billingDay !== undefined) setBillingDay(store, row, billingDay)
  continueBuckets(place, buckets, lastMs, nowMs)
  if (share !== undefined) applyShare(place, share, lastMs || nowMs, nowMs)
}

function sumOfAll(elsewhere: readonly SlicedTokens[]): number {
  return elsewhere.reduce((sum, used) => sum + tokensSince(used, used.first), 0)
}

/** The first use within the length of a window. Infinite if there is none. */
function firstUseMs(limit: Limit, { first, tokens }: SlicedTokens, nowMs: number): number {
  const oldest = firstSliceInWindow(limit, nowMs)
  const at = tokens.findIndex((used, index) => used > 0 && first + index >= oldest)
  return at < 0 ? Number.POSITIVE_INFINITY : (first + at + 1) * limit.sliceMs
}

/**
 * Raises new buckets by the debts in other tables, which have drained since `lastUseMs`. The caller
 * lowers them to the level of the counts.
 */
function carryDebts(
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
    if (limit.drainPerMs > 0) limitDebt({ store, row, index }, buckets, nowMs)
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
function limitDebt(bucket: KeyLimit, buckets: readonly FormerBucket[], nowMs: number): void {
  const { store, row, index } = bucket
  const limit = store.limits[index] as Limit
  const level = store.level(row, index, nowMs)
  if (level <= limit.capacityUnits) return
  const formerLimits = buckets.map((former) => former.limit)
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

/** The limits of a key change their order. */
export function reorderBuckets(store: KeyStore, row: number, order: Order): void {
  if (!store.table.hasFlag(row, ACTING)) return
  const buckets = order.map(
    (from) => [store.bucketLevel(row, from), store.bucketTimeMs(row, from)] as const,
  )
  for (const [index, [level, atMs]] of buckets.entries()) store.setBucket(row, index, level, atMs)
}
