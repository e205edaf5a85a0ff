import { type SlicedCounters, type SlicedTokens, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { tokensSince } from '../../../../crdt/window-fold.ts'
import { countsPenalties } from '../adjustments/permits.ts'
import { billingDayOf, hasBillingDay, setBillingDay } from '../algorithms/billing-window.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import { firstSliceInWindow } from '../algorithms/sliding-window.ts'
import { estimateNewBuckets } from '../fair/fair-levels.ts'
import type { KeyHash } from '../key-hash.ts'
import { hasExtendedHorizon, type Limit, limitOf } from '../limit.ts'
import { ELSEWHERE, SELF } from '../store/actor-table.ts'
import { inUseSinceMs } from '../store/credit.ts'
import type { KeyShare } from '../store/key-memory.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, ESTIMATED, NO_ROW } from '../store/key-table.ts'
import { countedUnits, levelUnder, uncountedTokens } from './derived-level.ts'
import {
  bucketsOf,
  carryDebts,
  continueBuckets,
  countsLike,
  type FormerBucket,
  haveEqualBursts,
  needsFormerBuckets,
} from './former-buckets.ts'
import { dropReturnedPermits, type HeldPermits } from './returned-permits.ts'
import { rememberedMs } from './source-limit.ts'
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
    // In local mode all nodes start from the counts, also the former owner.
    if (hasExtendedHorizon(next) && !hasExtendedHorizon(limit)) return false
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
    store.deactivateBucket(row, nowMs, usedMs)
    if (share !== undefined) store.setPartitionMultiplier(row, share.weight, share.isExclusive)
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
 * 4. A bucket contains that use up to its burst. Only a debt goes beyond the burst.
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
  const { elsewhere, buckets, lastMs, share, billingDay } = former
  store.assignKey(row)
  startFromCounts({ store, row }, elsewhere, lastMs, nowMs)
  if (billingDay !== undefined) setBillingDay(store, row, billingDay)
  continueBuckets({ store, row }, buckets, lastMs, nowMs)
  markOverfilledInLocalMode({ store, row }, nowMs)
  if (share !== undefined) applyShare({ store, row }, share, lastMs || nowMs, nowMs)
  return row
}

/** What new limits take over from the former limits of a key. */
interface FormerUse {
  /** For each new limit, the use that its own counts lack. */
  readonly elsewhere: readonly SlicedTokens[]
  /** The exact levels, if this node has decided the key by the full limits. */
  readonly buckets: readonly FormerBucket[]
  /** The time of the last use in any table, or 0. */
  readonly lastMs: number
  readonly share: KeyShare | undefined
  readonly billingDay: number | undefined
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
  // Other limits alone are no reason to assume the lowest levels.
  if (former && !former.store.table.hasFlag(former.row, ESTIMATED))
    store.table.clearFlag(row, ESTIMATED)
  former?.store.deactivateBucket(former.row, nowMs)
  // Clears all rows, not only the deciding one: after a change of the rule, a row that this node no
  // longer decides can still have a partition multiplier.
  for (const place of places) place.store.clearPartitionMultiplier(place.row, nowMs)
  // Keeps the time of the last use in each table. Without it, old use would look recent each time
  // that the key gets a bucket again.
  for (const [index, other] of others.entries()) {
    other.store.setLastUse(other.row, usedMs[index] as number)
  }
  return { elsewhere, buckets, lastMs: Math.max(...usedMs), share, billingDay }
}

/** Gives each limit the level that follows from its own counts and from `elsewhere`. */
function startFromCounts(
  { store, row }: TableRow,
  elsewhere: readonly SlicedTokens[],
  lastMs: number,
  nowMs: number,
): void {
  const firstUsesMs = elsewhere.map((used, index) => {
    return firstUseMs(store.limits[index] as Limit, used, nowMs)
  })
  const tokensElsewhere = sumOfAll(elsewhere)
  const levelsMax = writeElsewhere(store, row, elsewhere, nowMs)
  store.setLastUse(row, lastMs)
  store.activateBucket(row, nowMs)
  estimateNewBuckets(store, row, nowMs)
  carryDebts({ store, row }, elsewhere, lastMs, nowMs)
  for (const [index, levelMax] of levelsMax.entries()) {
    if (store.level(row, index, nowMs) > levelMax) store.setLevel(row, index, levelMax, nowMs)
  }
  openEarlier(store, row, firstUsesMs, lastMs)
  // `writeElsewhere` has removed the tokens that do not fit into a bucket.
  if (sumOfAll(elsewhere) < tokensElsewhere || isOverfilled(store, row, nowMs)) {
    store.overfilledKeys.add(row, nowMs)
  }
}

/** The share with the highest weight that the key has in any of its tables. */
function smallestShare(places: readonly TableRow[]): KeyShare | undefined {
  const shares = places.flatMap(({ store, row }) => store.partitionShare(row) ?? [])
  return shares.filter(({ weight }) => weight !== 1).sort((a, b) => b.weight - a.weight)[0]
}

function sumOfAll(elsewhere: readonly SlicedTokens[]): number {
  return elsewhere.reduce((sum, used) => sum + tokensSince(used, used.first), 0)
}

/** Whether former limits have admitted more tokens than fit into one of the buckets. */
export function isOverfilled(store: KeyStore, row: number, nowMs: number): boolean {
  return store.limits.some(({ drainPerMs, tokenUnits }, index) => {
    if (drainPerMs === 0) return false
    const fitting = store.replicatedLevel(row, index, nowMs)
    return countedUnits(store, row, index, nowMs) >= fitting + tokenUnits
  })
}

/**
 * In local mode the counts keep up to two bursts, so `isOverfilled` misses a smaller excess. It shows
 * when a full bucket is below the counts, and matters for as long as the counts are kept.
 */
function markOverfilledInLocalMode({ store, row }: TableRow, nowMs: number): void {
  for (let index = 0; index < store.limits.length; index++) {
    const limit = store.limits[index] as Limit
    if (!hasExtendedHorizon(limit)) continue
    const fitting = Math.max(limit.capacityUnits, store.level(row, index, nowMs))
    // The counts have whole tokens, and a part of one may have drained.
    if (store.replicatedLevel(row, index, nowMs) > fitting + limit.tokenUnits / 2)
      store.overfilledKeys.add(row, nowMs, rememberedMs(limit))
  }
}

/** The first use within the length of a window. Infinite if there is none. */
function firstUseMs(limit: Limit, { first, tokens }: SlicedTokens, nowMs: number): number {
  const oldest = firstSliceInWindow(limit, nowMs)
  const at = tokens.findIndex((used, index) => used > 0 && first + index >= oldest)
  return at < 0 ? Number.POSITIVE_INFINITY : (first + at + 1) * limit.sliceMs
}

/**
 * A window opens with the key's first use, even if other limits admitted that. Moves the start of
 * each such window back to this time.
 */
function openEarlier(
  store: KeyStore,
  row: number,
  firstUsesMs: readonly number[],
  usedMs: number,
): void {
  for (const [index, limit] of store.limits.entries()) {
    const openedMs = firstUsesMs[index] as number
    if (!limit.algorithm.opensOnFirstHit || openedMs >= store.bucketTimeMs(row, index)) continue
    const level = Math.floor(store.bucketLevel(row, index))
    setWindow(limit, store, row, index, level, { openedMs, usedMs })
  }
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

/**
 * Writes what the key has used in other tables into its row of the actor `ELSEWHERE`.
 *
 * A window keeps all tokens: 50 that were used of 100 are 10 above a count of 40. A bucket keeps the
 * tokens that fit, and the others are removed from `elsewhere`.
 *
 * Returns the highest level with which each limit may start. The counts have whole tokens, but the
 * last one may fit only partly.
 */
function writeElsewhere(
  store: KeyStore,
  row: number,
  elsewhere: readonly SlicedTokens[],
  nowMs: number,
): readonly number[] {
  const isUsed = elsewhere.some(({ tokens }) => tokens.some((used) => used > 0))
  const copyRow = isUsed ? store.ensureActorRow(row, ELSEWHERE, nowMs) : NO_ROW
  if (copyRow === NO_ROW) return []
  return elsewhere.map((used, index) => {
    const isDraining = (store.limits[index] as Limit).drainPerMs > 0
    const levelMax = isDraining
      ? store.replicatedLevel(row, index, nowMs, used)
      : Number.POSITIVE_INFINITY
    const counters = store.counters[index] as SlicedCounters
    for (const [at, tokens] of used.tokens.entries())
      counters.raise(copyRow, used.first + at, tokens)
    return levelMax
  })
}

/**
 * Rewrites the `ELSEWHERE` row after tokens were given back in other tables. It does not change the
 * levels, and returns what `writeElsewhere` does. `permits`: by the index of their limit.
 */
export function updateElsewhere(
  store: KeyStore,
  row: number,
  others: readonly TableRow[],
  nowMs: number,
  permits: readonly (HeldPermits | undefined)[] = [],
): readonly number[] {
  const elsewhere = store.limits.map((limit, index) => {
    const used = usedElsewhere(limit, others, nowMs)
    const held = permits[index]
    if (held !== undefined) dropReturnedPermits({ store, row }, index, used, held, nowMs)
    return used
  })
  store.clearElsewhere(row)
  return writeElsewhere(store, row, elsewhere, nowMs)
}

/** From now on this node decides the key. A partition share stays, even if the limits have changed. */
export function decideFromNowOn(store: KeyStore, row: number, nowMs: number): void {
  if (store.table.hasFlag(row, ACTING)) return
  const share = store.partitionShare(row)
  const lastMs = store.bucketTimeMs(row, 0) || nowMs
  store.activateBucket(row, nowMs)
  estimateNewBuckets(store, row, nowMs)
  markOverfilledInLocalMode({ store, row }, nowMs)
  if (share !== undefined && share.weight !== 1) applyShare({ store, row }, share, lastMs, nowMs)
}

/**
 * During a partition, tokens count with the weight of the share: see `decide`. So a bucket that is
 * used at a third of its rate is full on a side with a third of the limit.
 */
function applyShare(place: TableRow, share: KeyShare, lastMs: number, nowMs: number): void {
  const { store, row } = place
  const { weight, isExclusive } = share
  store.setPartitionMultiplier(row, weight, isExclusive)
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
