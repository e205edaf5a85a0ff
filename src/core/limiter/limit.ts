import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import { alignedWindow } from './algorithms/aligned-window.ts'
import { BILLING_SLICES, billingWindow } from './algorithms/billing-window.ts'
import { firstHitWindow } from './algorithms/first-hit-window.ts'
import type { Limit } from './algorithms/limit-algorithm.ts'
import { slidingWindow } from './algorithms/sliding-window.ts'
import { tokenBucket } from './algorithms/token-bucket.ts'
import type { Calendar, LimitPolicy, Rule } from './policy.ts'

export type { Limit } from './algorithms/limit-algorithm.ts'

/** Minimum slice length, so that a fast limit does not use memory for empty slices. */
export const SLICE_MS_MIN = 50
/** Slices per refill time of the full burst: the resolution of a fold. */
export const SLICES_PER_REFILL = 8
/**
 * Minimum number of slices: 2·SLICES_PER_REFILL for the two refill times that a fold needs, and the
 * slices in progress.
 */
export const SLICES_MIN = 2 * SLICES_PER_REFILL + 2
/**
 * Slices of a window that may begin at any time. It refuses too early by at most the tokens of one
 * slice.
 */
export const SLICES_PER_WINDOW = 32
/** Gossip intervals for which a count must be kept, so that a late frame still finds its slice. */
export const GOSSIP_INTERVALS_RETAINED = 4
/**
 * How far the clock of a count's writer may be ahead. A ring that has moved on to such a count has
 * dropped slices for the same duration.
 */
const CLOCK_SKEW_MS_MAX = 1_000
/**
 * Calendar slices are numbered from 1970. On the wire, the calendar's id takes the place of the
 * slice length, so it must be greater than any slice length.
 */
export const CALENDAR_ID_MIN = 2 ** 48

/**
 * Integer arithmetic for a policy, and the slicing of its counts. With `isShared`, one key table
 * holds keys with many different limits, so few slicings must serve all of them: the slices of a
 * bucket are powers of two, and the number of slices depends only on their length.
 */
export function createLimit(
  policy: LimitPolicy,
  gossipIntervalMs: number,
  isShared = false,
): Limit {
  const { type } = policy.algorithm ?? DEFAULT_ALGORITHM
  switch (type) {
    case 'token-bucket':
    case 'leaky-bucket':
      return bucketLimit(policy, gossipIntervalMs, isShared)
    case 'fixed-window':
    case 'calendar-window':
    case 'sliding-window':
    case 'concurrency':
      return windowLimit(policy, gossipIntervalMs, isShared)
    default:
      return type satisfies never
  }
}

/** The limits of a rule, for its own key table. `sinceMs`: other limits may have applied before this time. */
export function limitsOfRule(
  { limits }: Rule,
  gossipIntervalMs: number,
  sinceMs: number,
): readonly Limit[] {
  return limits.map((policy) => limitOf({ ...createLimit(policy, gossipIntervalMs), sinceMs }))
}

const DEFAULT_ALGORITHM = { type: 'token-bucket' } as const

/**
 * With the rate c/p reduced to lowest terms, a token is p units, and c units drain per millisecond.
 *
 *     sliceMs = max(50 ms, (B/R)/8)        slices = max(18, ⌈4·gossipInterval/sliceMs⌉ + 1)
 *
 * This keeps counts for at least twice the refill time and four gossip intervals. In one slice, a
 * deciding node admits at most the burst and the tokens that drain meanwhile.
 */
function bucketLimit(policy: LimitPolicy, gossipIntervalMs: number, isShared: boolean): Limit {
  const { rate, burst } = policy
  const divisor = greatestCommonDivisor(rate.count, rate.periodMs)
  const tokenUnits = rate.periodMs / divisor
  const drainPerMs = rate.count / divisor
  const capacityUnits = burst * tokenUnits
  const exactMs = Math.max(SLICE_MS_MIN, Math.ceil(capacityUnits / drainPerMs / SLICES_PER_REFILL))
  const sliceMs = isShared ? nextPowerOfTwo(exactMs) : exactMs
  const slices = Math.max(SLICES_MIN, Math.ceil(retentionMs(gossipIntervalMs) / sliceMs) + 1)
  return limitOf({
    policy,
    tokenUnits,
    drainPerMs,
    capacityUnits,
    sliceMs,
    slices,
    algorithm: tokenBucket,
    isShaping: policy.algorithm?.type === 'leaky-bucket',
    // The counts of a shared table do not say by which limits they were admitted.
    sinceMs: isShared ? Number.POSITIVE_INFINITY : 0,
    debtUnitsMax: capacityUnits + drainPerMs * slices * sliceMs,
    sliceCountMax: isShared
      ? COUNT_MAX
      : Math.ceil((capacityUnits + drainPerMs * sliceMs) / tokenUnits),
  })
}

/**
 * A window does not drain, so a token is one unit. An aligned window is one slice. A window that
 * may begin at any time has 32 slices of at least 50 ms. Debt in a window ends with the window.
 */
function windowLimit(policy: LimitPolicy, gossipIntervalMs: number, isShared: boolean): Limit {
  const { rate, algorithm, burst } = policy
  const common = {
    policy,
    tokenUnits: 1,
    drainPerMs: 0,
    capacityUnits: burst,
    algorithm: alignedWindow,
    isShaping: false,
    debtUnitsMax: Number.MAX_SAFE_INTEGER,
    sliceCountMax: isShared ? COUNT_MAX : burst,
  }
  if (algorithm?.type === 'calendar-window') {
    const { calendar } = algorithm
    const slices = slicesPerWindow(rate.periodMs, rate.periodMs, gossipIntervalMs)
    const billing = calendar.billing && { slices: BILLING_SLICES, algorithm: billingWindow }
    return limitOf({ ...common, sliceMs: calendarId(calendar), slices, calendar, ...billing })
  }
  if (algorithm?.type === 'fixed-window' && algorithm.opens === 'aligned') {
    const slices = slicesPerWindow(rate.periodMs, rate.periodMs, gossipIntervalMs)
    return limitOf({ ...common, sliceMs: rate.periodMs, slices })
  }
  const sliceMs = Math.max(SLICE_MS_MIN, Math.ceil(rate.periodMs / SLICES_PER_WINDOW))
  const windowMs = isShared ? sliceMs * SLICES_PER_WINDOW : rate.periodMs
  const slices = slicesPerWindow(windowMs, sliceMs, gossipIntervalMs)
  if (algorithm?.type !== 'fixed-window') {
    return limitOf({ ...common, sliceMs, slices, algorithm: slidingWindow })
  }
  // A slice may contain the end of one window, the beginning of another, and short windows between
  // them.
  const sliceCountMax = isShared ? COUNT_MAX : burst * (1 + Math.ceil(sliceMs / rate.periodMs))
  return limitOf({ ...common, sliceMs, slices, algorithm: firstHitWindow, sliceCountMax })
}

/**
 * Creates every limit with the same properties in the same order. V8 compiles the functions that
 * read them again for each other set.
 */
export function limitOf(limit: Limit): Limit {
  return {
    policy: limit.policy,
    tokenUnits: limit.tokenUnits,
    drainPerMs: limit.drainPerMs,
    capacityUnits: limit.capacityUnits,
    sinceMs: limit.sinceMs ?? 0,
    sliceMs: limit.sliceMs,
    slices: limit.slices,
    calendar: limit.calendar,
    algorithm: limit.algorithm,
    isShaping: limit.isShaping,
    debtUnitsMax: limit.debtUnitsMax,
    sliceCountMax: limit.sliceCountMax,
    receivedRole: limit.receivedRole,
  } as Limit
}

export function policiesOf(limits: readonly Limit[]): readonly LimitPolicy[] {
  return limits.map(({ policy }) => policy)
}

/** Slices for the window, for the partial slices at its ends, and for the clock skew. */
function slicesPerWindow(windowMs: number, sliceMs: number, gossipIntervalMs: number): number {
  const longestMs = Math.max(windowMs, retentionMs(gossipIntervalMs))
  return Math.ceil((longestMs + CLOCK_SKEW_MS_MAX) / sliceMs) + 1
}

function retentionMs(gossipIntervalMs: number): number {
  return GOSSIP_INTERVALS_RETAINED * gossipIntervalMs
}

/**
 * FNV-1a of the calendar's name, so that nodes with different calendars do not mix their counts.
 */
export function calendarId({ name }: Pick<Calendar, 'name'>): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193)
  return CALENDAR_ID_MIN + (hash >>> 0)
}

/** Without `%`, which is slow for large numbers: see `positionOf`. */
function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a - Math.floor(a / b) * b)
}

/**
 * Several times faster than logarithms. The speed matters, because checks with individual limits
 * often create a new `Limit`.
 */
function nextPowerOfTwo(least: number): number {
  let power = 1
  while (power < least) power *= 2
  return power
}
