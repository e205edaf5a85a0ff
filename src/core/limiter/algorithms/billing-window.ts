import type { BillingPeriods, Period } from '../../../../crdt/calendar.ts'
import {
  oldestLive,
  type SlicedCounters,
  type SlicedTokens,
  sliceAt,
} from '../../../../crdt/sliced-counter.ts'
import { newestSlice } from '../../../../crdt/window-fold.ts'
import type { Buckets, KeyRows, Limit, LimitAlgorithm } from './limit-algorithm.ts'

/**
 * Months or years that begin on the billing day of each key. The day is no part of the limit: it comes
 * with each check, so keys with different days share their limits and their table.
 *
 * All tokens of a period are counted in the slice in which the period has begun. So the counts show when
 * the key was last renewed, and no other day can renew it again before a whole period has passed. For
 * example, a key was renewed on 10 March, and its day changes to the 25th. It keeps its use until 25 April.
 *
 * The level comes from the counts. The bucket has the last billing day that this node has seen, and
 * what checks charge in addition to the counts, as for a sliding window.
 */
export const billingWindow: LimitAlgorithm = {
  derivesLevelFromCounts: true,
  opensOnFirstHit: false,
  hasBucketTime: false,
  fold(limit, counters, rows, nowMs, elsewhere, bucketMs = 0) {
    return findPeriod(limit, counters, rows, billingDayIn(bucketMs), nowMs, elsewhere).tokens
  },
  oldestActiveSlice: (limit, buckets, key, index, nowMs) =>
    periodOf(limit, buckets, key, index, nowMs).firstSlice,
  lastUseMs: () => 0,
  level(limit, buckets, key, index, nowMs) {
    const { tokens, slice } = periodOf(limit, buckets, key, index, nowMs)
    return tokens + addedTokens(buckets, key, index, slice)
  },
  setLevel(limit, buckets, key, index, level, nowMs) {
    const { tokens, slice } = periodOf(limit, buckets, key, index, nowMs)
    const added = Math.max(0, Math.ceil(level - tokens)) + markOf(slice)
    buckets.setBucket(key, index, added, Math.min(0, buckets.bucketTimeMs(key, index)))
  },
  initialiseBucket: (_, buckets, key, index) => buckets.setBucket(key, index, 0, 0),
  timeToFreeMs: (limit, buckets, key, index, units, nowMs) =>
    units > 0 ? periodOf(limit, buckets, key, index, nowMs).endMs - nowMs : 0,
}

/** Two periods of 16 slices: a changed day can make one period last almost twice as long. */
export const BILLING_SLICES = 34
/** Periods begin at least 13 slices apart. Nearer counts come from nodes that had different days. */
export const SAME_PERIOD_SLICES = 8
/** How far a change of the time zone moves a billing day, unless it crosses the date line. */
const ZONE_SHIFT_MS_MAX = 23 * 3_600_000

/** A period of a key. */
export interface BillingPeriod {
  /** The slice that counts its tokens. */
  readonly slice: number
  /** Counts in earlier slices belong to periods that have ended. */
  readonly firstSlice: number
  readonly startMs: number
  readonly endMs: number
  readonly tokens: number
}

export function hasBillingDay({ calendar }: Limit): boolean {
  return calendar?.billing !== undefined
}

/** The buckets of a table, with the limits that a key has there. */
type LimitedBuckets = Buckets & { readonly limits: readonly Limit[] }

/** The billing day is stored as a negative time, because other code stores the last use there. */
export function setBillingDay(buckets: LimitedBuckets, key: number, day: number): void {
  for (let index = 0; index < buckets.limits.length; index++) {
    if (hasBillingDay(buckets.limits[index] as Limit))
      buckets.setBucket(key, index, buckets.bucketLevel(key, index), -day)
  }
}

/** Undefined unless this node decides the key by these limits, and a check has had a billing day. */
export function billingDayOf(buckets: LimitedBuckets, key: number): number | undefined {
  const index = buckets.limits.findIndex(hasBillingDay)
  return index < 0 ? undefined : billingDayIn(buckets.bucketTimeMs(key, index))
}

function billingDayIn(bucketMs: number): number | undefined {
  return bucketMs < 0 ? -bucketMs : undefined
}

/** The slice in which a limit counts the tokens that a key takes now. */
export function sliceToCount(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  nowMs: number,
): number {
  return hasBillingDay(limit)
    ? periodOf(limit, buckets, key, index, nowMs).slice
    : sliceAt(limit, nowMs)
}

/** The period of a key, by the billing day in its bucket. */
export function periodOf(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  nowMs: number,
): BillingPeriod {
  const day = billingDayIn(buckets.bucketTimeMs(key, index))
  return findPeriod(limit, buckets.counters[index] as SlicedCounters, buckets.rows(key), day, nowMs)
}

/** `elsewhere`: what the key has used in other tables, unless its rows have a copy of that. */
export function findPeriod(
  limit: Limit,
  counters: SlicedCounters,
  rows: KeyRows,
  billingDay: number | undefined,
  nowMs: number,
  elsewhere?: SlicedTokens,
): BillingPeriod {
  const periods = limit.calendar?.billing as BillingPeriods
  const { unitMs } = periods
  const current = Math.floor(nowMs / unitMs)
  const oldest = oldestLive(limit, current)
  let last = newestSlice(counters, rows.debits, elsewhere === undefined ? oldest : current)
  while (last >= oldest && tokensIn(counters, rows, elsewhere, last) === 0) last -= 1
  const isUsed = last >= oldest
  const day = billingDay ?? (isUsed ? estimateBillingDay(periods, last) : undefined)
  const { startMs, endMs } = periods.periodAt(day, nowMs)
  const slice = Math.floor(startMs / unitMs)
  const isUsedIn = (at: number) => tokensIn(counters, rows, elsewhere, at) > 0
  const lastEndMs = !isUsed
    ? 0
    : last === slice
      ? endMs
      : countedEndMs(periods, day, last, isUsedIn)
  if (lastEndMs <= nowMs) return { slice, firstSlice: slice, startMs, endMs, tokens: 0 }

  const firstSlice = last - SAME_PERIOD_SLICES + 1
  const tokens = tokensOfPeriod(counters, rows, elsewhere, last)
  const lastStartMs = last === slice ? startMs : countedStartMs(periods, day, last, lastEndMs)
  return { slice: last, firstSlice, startMs: lastStartMs, endMs: lastEndMs, tokens }
}

/**
 * The period before the running one, with the arguments of `findPeriod`. Undefined if its counts have
 * expired, which happens only while a changed day lengthens the running period.
 */
export function findEndedPeriod(
  limit: Limit,
  counters: SlicedCounters,
  rows: KeyRows,
  billingDay: number | undefined,
  nowMs: number,
  elsewhere?: SlicedTokens,
): BillingPeriod | undefined {
  const periods = limit.calendar?.billing as BillingPeriods
  const running = findPeriod(limit, counters, rows, billingDay, nowMs, elsewhere)
  const endMs = running.startMs
  // The running period may have begun on another day than the key has now.
  const day = periods.periodAt(billingDay, endMs).startMs === endMs ? billingDay : endMs
  const { startMs } = periods.periodAt(day, endMs - 1)
  const slice = sliceAt(limit, startMs)
  const oldest = oldestLive(limit, sliceAt(limit, nowMs))
  if (slice < Math.max(0, oldest)) return undefined

  const isUsedIn = (at: number) => tokensIn(counters, rows, elsewhere, at) > 0
  let last = running.firstSlice - 1
  while (last >= oldest && !isUsedIn(last)) last -= 1
  if (last < oldest || (last < slice && countedEndMs(periods, day, last, isUsedIn) < endMs))
    return { slice, firstSlice: slice, startMs, endMs, tokens: 0 }

  const firstSlice = last - SAME_PERIOD_SLICES + 1
  const tokens = tokensOfPeriod(counters, rows, elsewhere, last)
  const lastStartMs = last === slice ? startMs : countedStartMs(periods, day, last, endMs)
  return { slice: last, firstSlice, startMs: lastStartMs, endMs, tokens }
}

/** Like `sliceToCount`, for tokens of an earlier time. Undefined if that is before the previous period. */
export function sliceOfEarlierUse(
  limit: Limit,
  buckets: Buckets,
  key: number,
  index: number,
  usedMs: number,
  nowMs: number,
): number | undefined {
  if (!hasBillingDay(limit)) return sliceAt(limit, usedMs)
  const running = periodOf(limit, buckets, key, index, nowMs)
  if (usedMs >= running.startMs) return running.slice
  const day = billingDayIn(buckets.bucketTimeMs(key, index))
  const counters = buckets.counters[index] as SlicedCounters
  const ended = findEndedPeriod(limit, counters, buckets.rows(key), day, nowMs)
  return ended !== undefined && usedMs >= ended.startMs ? ended.slice : undefined
}

/**
 * When the period has begun that is counted in `slice` and ends at `endMs`. If that was on another billing
 * day, only the slice is known.
 */
function countedStartMs(
  periods: BillingPeriods,
  day: number | undefined,
  slice: number,
  endMs: number,
): number {
  const { startMs } = periods.periodAt(day, endMs - 1)
  const isOfDay = startMs - ZONE_SHIFT_MS_MAX < (slice + 1) * periods.unitMs
  return isOfDay ? startMs : slice * periods.unitMs
}

/**
 * When the period ends that is counted in `slice`: with the first period of the day that begins in this
 * slice or later, in any time zone. So a limit that gains a zone in the east renews some hours earlier, and
 * not a period later.
 *
 * The exception is a period that a check without a day has begun. Its estimate can be one slice late: 30
 * April shares a slice with 1 May, so the key seems to follow the calendar, and is renewed on 1 June. The
 * use in the period before shows that the day has not changed, and the key is renewed again on 30 June.
 */
function countedEndMs(
  periods: BillingPeriods,
  day: number | undefined,
  slice: number,
  isUsedIn: (slice: number) => boolean,
): number {
  const sliceOf = ({ startMs }: Period) => Math.floor(startMs / periods.unitMs)
  const earlier = periods.periodAt(day, slice * periods.unitMs - 1)
  const isLate =
    sliceOf(earlier) === slice - 1 && isUsedIn(sliceOf(periods.periodAt(day, earlier.startMs - 1)))
  const isEarlier = isLate || latestStartMs(periods, day, earlier) >= slice * periods.unitMs
  return isEarlier ? earlier.endMs : periods.periodAt(day, earlier.endMs).endMs
}

/**
 * The latest start of a period in any time zone. It can be days later: a subscription of 1 March 00:00 UTC
 * renews on the 28th in New York.
 */
function latestStartMs(
  periods: BillingPeriods,
  day: number | undefined,
  { startMs, endMs }: Period,
): number {
  const later = periods.periodAt(day && day + ZONE_SHIFT_MS_MAX, endMs - 1)
  return Math.max(startMs + ZONE_SHIFT_MS_MAX, later.startMs)
}

/** The tokens of the period whose newest counts are in the slice `last`. */
function tokensOfPeriod(
  counters: SlicedCounters,
  rows: KeyRows,
  elsewhere: SlicedTokens | undefined,
  last: number,
): number {
  let tokens = 0
  for (let at = last - SAME_PERIOD_SLICES + 1; at <= last; at++)
    tokens += tokensIn(counters, rows, elsewhere, at)
  return tokens
}

function tokensIn(
  counters: SlicedCounters,
  { debits, credits }: KeyRows,
  elsewhere: SlicedTokens | undefined,
  slice: number,
): number {
  const admitted = counters.sum(debits, slice)
  const here = admitted === 0 ? 0 : Math.max(0, admitted - counters.sum(credits, slice))
  return here + (elsewhere?.tokens[slice - elsewhere.first] ?? 0)
}

/**
 * The billing day of a key whose last period began in this slice: none if a month or year of the
 * calendar begins in it. Otherwise the earliest one, because a later one would postpone the true renewal.
 */
function estimateBillingDay(periods: BillingPeriods, slice: number): number | undefined {
  const startMs = slice * periods.unitMs
  const ofCalendar = periods.periodAt(undefined, startMs + periods.unitMs - 1)
  return ofCalendar.startMs >= startMs ? undefined : startMs
}

/** What the level of the period in `slice` has in addition to the counts. */
export function addedTokens(buckets: Buckets, key: number, index: number, slice: number): number {
  const added = buckets.bucketLevel(key, index)
  return added % 1 === markOf(slice) ? Math.floor(added) : 0
}

/** The fraction of the bucket's level says to which period the additional charge belongs. */
function markOf(slice: number): number {
  return (slice % MARKS) / MARKS
}
const MARKS = 256
