import { type SlicedCounters, type SlicedTokens, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import { firstSliceInWindow } from '../algorithms/sliding-window.ts'
import type { KeyHash } from '../key-hash.ts'
import { type Limit, limitOf } from '../limit.ts'
import { ELSEWHERE, SELF } from './actor-table.ts'
import { netCountHere } from './credit.ts'
import type { KeyStore } from './key-store.ts'
import { ACTING, NO_ROW } from './key-table.ts'
import {
  lastChargedMs,
  lastUseMs,
  ringFor,
  type TableRow,
  tokensInUse,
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
 * Gives a store other limits with equal slices. The counts stay, and the higher maximum of a valid
 * count applies, because other nodes may still admit by the previous limits. If the limits count
 * otherwise, each key gets its levels from the counts when it is next used. O(rows), about 0.3 µs each.
 */
export function changeLimits(store: KeyStore, limits: readonly Limit[], nowMs: number): void {
  const { limits: previous, table } = store
  const isEqual = previous.every((limit, index) => {
    const next = limits[index] as Limit
    return countsLike(limit, next) && (limit.drainPerMs === 0 || haveEqualBursts(limit, next))
  })
  const isSameBurst = previous.every((limit, at) => haveEqualBursts(limit, limits[at] as Limit))
  for (let row = 0; !(isEqual && isSameBurst) && row < table.highWaterRow; row++) {
    if (!table.hasFlag(row, ACTING)) continue
    // What was used under other limits is only known up to the former burst.
    if (isEqual && table.findActorRow(row, ELSEWHERE) === NO_ROW) continue
    const weight = store.partitionMultiplier(row)
    store.deactivateBucket(row, nowMs, lastUseOfBuckets(store, row, nowMs))
    if (weight !== 1) store.setPartitionMultiplier(row, weight)
  }
  store.changeLimits(
    limits.map((limit, index) => {
      const { sliceCountMax, sinceMs = 0 } = previous[index] as Limit
      return limitOf({
        ...limit,
        sinceMs: isEqual ? sinceMs : (limit.sinceMs ?? 0),
        sliceCountMax: Math.max(limit.sliceCountMax, sliceCountMax),
      })
    }),
  )
}

/** Like `lastUseMs`, but without reading the counts, which would take several times as long. */
function lastUseOfBuckets(store: KeyStore, row: number, nowMs: number): number {
  if (store.grantedLeases.tokens(row) > 0) return nowMs
  let lastMs = nowMs
  for (let index = 0; index < store.limits.length; index++) {
    const limit = store.limits[index] as Limit
    const usedMs = limit.algorithm.lastUseMs(limit, store, row, index)
    if (usedMs > 0) lastMs = Math.min(lastMs, usedMs)
  }
  return lastMs
}

/** A limit by which this node has decided a key until now. */
interface FormerBucket {
  readonly limit: Limit
  /** Units in use now. */
  readonly level: number
  readonly bucketMs: number
}

/**
 * From now on this node decides the key by the limits of `store`. Their buckets start with what the
 * key has used, also by its counts in `others`. Returns the row of the key, or NO_ROW if there is no
 * room for it.
 */
export function changeLimitsOfKey(
  store: KeyStore,
  { hi, lo }: KeyHash,
  others: readonly TableRow[],
  nowMs: number,
): number {
  const row = store.ensureKey(hi, lo, SELF, nowMs)
  if (row === NO_ROW) return NO_ROW
  const places = [...others, { store: store.ofKey(row), row }]
  const former = places.find((place) => place.store.table.hasFlag(place.row, ACTING))
  const usedMs = places.map((place) => lastUseMs(place.store, place.row, nowMs))
  const weight = Math.max(...places.map((place) => place.store.partitionMultiplier(place.row)))
  const buckets = former === undefined || weight !== 1 ? [] : bucketsOf(former, nowMs)
  const elsewhere = store.limits.map((limit) => usedElsewhere(limit, others, nowMs))
  if (former !== undefined && weight === 1) {
    const formerOthers = places.filter((place) => place !== former)
    addUncounted(former, formerOthers, store.limits, elsewhere, nowMs)
  }
  former?.store.deactivateBucket(former.row, nowMs)
  // After a change of the rule, a row keeps its partition share without being decided.
  for (const place of places) place.store.clearPartitionMultiplier(place.row, nowMs)
  // Without these times, the same use could be assumed to be new after each pause.
  for (const [index, other] of others.entries()) {
    other.store.setLastUse(other.row, usedMs[index] as number)
  }
  store.assignKey(row)
  const firstUsesMs = elsewhere.map((used, index) => {
    return firstUseMs(store.limits[index] as Limit, used, nowMs)
  })
  const owed = store.limits.map((limit) => formerDebt(limit, buckets))
  const levelsMax = writeElsewhere(store, row, elsewhere, nowMs, owed)
  store.setLastUse(row, Math.max(...usedMs))
  store.activateBucket(row, nowMs)
  for (const [index, levelMax] of levelsMax.entries()) {
    if (store.level(row, index, nowMs) > levelMax) store.setLevel(row, index, levelMax, nowMs)
  }
  openEarlier(store, row, firstUsesMs, Math.max(...usedMs))
  continueBuckets(store, row, buckets, Math.max(...usedMs), nowMs)
  if (weight !== 1) chargeAgain(store, row, weight, nowMs)
  return row
}

/** The first use within the length of a window. Infinite if there is none. */
function firstUseMs(limit: Limit, { first, tokens }: SlicedTokens, nowMs: number): number {
  const oldest = firstSliceInWindow(limit, nowMs)
  const at = tokens.findIndex((used, index) => used > 0 && first + index >= oldest)
  return at < 0 ? Number.POSITIVE_INFINITY : (first + at + 1) * limit.sliceMs
}

/** A window has opened with the first use, whatever limits have admitted it. */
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

function bucketsOf({ store, row }: TableRow, nowMs: number): readonly FormerBucket[] {
  store.grantedLeases.expireNow(store, row, nowMs)
  return store.limits.map((limit, index) => {
    const level = store.level(row, index, nowMs)
    return { limit, level, bucketMs: store.bucketTimeMs(row, index) }
  })
}

/** A debt stays if a former limit is equal to this one. Returns its level, or 0. */
function formerDebt(limit: Limit, buckets: readonly FormerBucket[]): number {
  const former = buckets.find((bucket) => countsLike(bucket.limit, limit))
  return former !== undefined && haveEqualBursts(former.limit, limit) ? former.level : 0
}

/**
 * Units in use by the counts, with everything that other limits have admitted above the burst, and that
 * is no debt.
 */
export function countedUnits(store: KeyStore, row: number, index: number, nowMs: number): number {
  const limit = limitOf({ ...(store.limits[index] as Limit), sinceMs: 0 })
  const counters = store.counters[index] as SlicedCounters
  return limit.algorithm.fold(limit, counters, store.rows(row), nowMs)
}

/** A penalty can be larger than the counts of a rule may contain. It counts like any use, too. */
function addUncounted(
  { store, row }: TableRow,
  others: readonly TableRow[],
  limits: readonly Limit[],
  elsewhere: readonly SlicedTokens[],
  nowMs: number,
): void {
  const uncounted = store.limits.map(({ tokenUnits, algorithm }, index) => {
    const counted = countedUnits(store, row, index, nowMs)
    // A window may continue one with a larger burst. Then it contains more than fits.
    const inUse = algorithm.opensOnFirstHit && tokensInUse(store, row, index, others, nowMs)
    const known = inUse ? Math.max(counted, inUse.here + inUse.elsewhere) : counted
    return Math.round((store.level(row, index, nowMs) - known) / tokenUnits)
  })
  const usedMs = lastChargedMs(store, row, nowMs)
  for (const [index, used] of elsewhere.entries()) {
    const limit = limits[index] as Limit
    const tokens = uncounted[ringFor(limit, store.limits)] as number
    const at = sliceAt(limit, usedMs) - used.first
    if (at >= 0 && tokens > 0) used.tokens[at] = (used.tokens[at] as number) + tokens
  }
}

/**
 * Adds the use elsewhere to the counts of the key. A full bucket has no room for all tokens. Returns the
 * maximum level of each limit: the last token that fits may fit only partly. `owed`: the levels that a
 * debt has left.
 */
function writeElsewhere(
  store: KeyStore,
  key: number,
  elsewhere: readonly SlicedTokens[],
  nowMs: number,
  owed: readonly number[] = [],
): readonly number[] {
  const isUsed = elsewhere.some(({ tokens }) => tokens.some((used) => used > 0))
  const row = isUsed ? store.ensureActorRow(key, ELSEWHERE, nowMs) : NO_ROW
  if (row === NO_ROW) return []
  return elsewhere.map((used, index) => {
    const isDraining = (store.limits[index] as Limit).drainPerMs > 0
    const levelMax = isDraining
      ? store.replicatedLevel(key, index, nowMs, used)
      : Number.POSITIVE_INFINITY
    if (!isDraining) fitIntoWindow(store, key, index, used, owed[index] ?? 0, nowMs)
    const counters = store.counters[index] as SlicedCounters
    for (const [at, tokens] of used.tokens.entries()) counters.raise(row, used.first + at, tokens)
    return levelMax
  })
}

/**
 * Reads the other tables again, after tokens were given back there. Buckets know their level. `owed`:
 * the levels that remain, which may be above the burst.
 */
export function updateElsewhere(
  store: KeyStore,
  row: number,
  others: readonly TableRow[],
  owed: readonly number[],
  nowMs: number,
): void {
  store.clearElsewhere(row)
  const elsewhere = store.limits.map((limit) => usedElsewhere(limit, others, nowMs))
  writeElsewhere(store, row, elsewhere, nowMs, owed)
}

/**
 * Keeps the newest tokens, up to the burst. Older ones never decide when a check is admitted. They would
 * only look like a debt. Only if more is owed, more of them are kept.
 */
function fitIntoWindow(
  store: KeyStore,
  key: number,
  index: number,
  { first, tokens }: SlicedTokens,
  owed: number,
  nowMs: number,
): void {
  const limit = store.limits[index] as Limit
  const counted = tokens.map((_, at) => netCountHere(store, key, index, first + at))
  const fitting = newestTokens(tokens, counted, limit.capacityUnits)
  const oldest = limit.algorithm.oldestActiveSlice(limit, store, key, index, nowMs) - first
  const level = sumFrom(oldest, counted) + sumFrom(oldest, fitting)
  const kept =
    owed > level ? newestTokens(tokens, counted, limit.capacityUnits + owed - level) : fitting
  for (const [at, left] of kept.entries()) tokens[at] = left
}

/** The newest tokens that fit besides the counted ones. */
function newestTokens(
  tokens: readonly number[],
  counted: readonly number[],
  tokensMax: number,
): readonly number[] {
  const kept = [...tokens]
  let room = tokensMax
  for (let at = tokens.length - 1; at >= 0; at--) {
    room = Math.max(0, room - (counted[at] as number))
    kept[at] = Math.min(room, tokens[at] as number)
    room -= kept[at] as number
  }
  return kept
}

function sumFrom(first: number, tokens: readonly number[]): number {
  return tokens.reduce((sum, used, at) => (at < first ? sum : sum + used), 0)
}

/**
 * A bucket that counts like a former one continues it exactly. If the former burst was smaller, its
 * level may say too little, but a window stays open. If it was larger, an open window may contain more
 * than its burst. Refunds return the excess first. If it was equal, a debt stays.
 */
function continueBuckets(
  store: KeyStore,
  row: number,
  buckets: readonly FormerBucket[],
  usedMs: number,
  nowMs: number,
): void {
  for (const [index, limit] of store.limits.entries()) {
    const former = buckets.find((bucket) => countsLike(bucket.limit, limit))
    if (former === undefined || limit.algorithm.derivesLevelFromCounts) continue
    const isComplete = former.limit.capacityUnits >= limit.capacityUnits
    const counted = store.level(row, index, nowMs)
    const level = isComplete ? former.level : counted
    if (limit.algorithm.opensOnFirstHit) {
      setWindow(limit, store, row, index, level, { openedMs: former.bucketMs, usedMs })
    } else if (level < counted || haveEqualBursts(former.limit, limit)) {
      store.setLevel(row, index, level, nowMs)
    }
  }
}

/** Whether a level of `former` is one of `limit`, if it did not exceed the burst of either. */
function countsLike(former: Limit, limit: Limit): boolean {
  if (former.algorithm !== limit.algorithm) return false
  if (limit.drainPerMs === 0) {
    return (
      former.policy.rate.periodMs === limit.policy.rate.periodMs &&
      former.calendar?.name === limit.calendar?.name
    )
  }
  return former.drainPerMs === limit.drainPerMs && former.tokenUnits === limit.tokenUnits
}

function haveEqualBursts(one: Limit, other: Limit): boolean {
  return one.capacityUnits === other.capacityUnits
}

/** From now on this node decides the key. A partition share stays, even if the limits have changed. */
export function decideFromNowOn(store: KeyStore, row: number, nowMs: number): void {
  if (store.table.hasFlag(row, ACTING)) return
  const weight = store.partitionMultiplier(row)
  store.activateBucket(row, nowMs)
  if (weight !== 1) chargeAgain(store, row, weight, nowMs)
}

/** During a partition, tokens count with this weight: see `decide`. */
function chargeAgain(store: KeyStore, row: number, weight: number, nowMs: number): void {
  store.setPartitionMultiplier(row, weight)
  for (const [index, { capacityUnits }] of store.limits.entries()) {
    const level = store.level(row, index, nowMs)
    const charged = Math.max(level, Math.min(capacityUnits, Math.ceil(level * weight)))
    store.setLevel(row, index, charged, nowMs)
  }
}
