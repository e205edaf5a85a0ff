import { BLOCK_LIMITS_MAX } from '../../../../crdt/counts.ts'
import { countsPermits, readableBy } from '../adjustments/permits.ts'
import { historyOf, isHistory } from '../algorithms/history.ts'
import { neededMs, rememberedMs, sliceLengthMs } from '../changes/source-limit.ts'
import { createLimit, type Limit, SLICES_PER_REFILL } from '../limit.ts'
import type { LimitPolicy } from '../policy.ts'
import { limitsName } from './limits-name.ts'
import { unknownLimit } from './shared-table.ts'

/** Shared tables have up to twice as long slices: see `createLimit`. */
const SHARED_SLICES_PER_REFILL_MIN = SLICES_PER_REFILL / 2
/** A limit that recovers within this time may start too strict after a change of the plan. */
const QUICK_RECOVERY_MS = 60_000
/** Months and years are quotas. Days and weeks are rates here. */
const QUOTA_PERIOD_MS_MIN = 28 * 86_400_000

/**
 * The limits of a key with individual limits. If the rule's own limits remember use for longer, the
 * key also gets a history, so that they know all its use when they apply again.
 */
export function limitsOfKey(
  policies: readonly LimitPolicy[],
  limitsOfRule: readonly Limit[],
  gossipIntervalMs: number,
): readonly Limit[] {
  const limits = policies.map((policy) => createLimit(policy, gossipIntervalMs, true))
  const longest = longestOf(limitsOfRule)
  if (longest === undefined || !forgetTooSoon(limits, longest)) return limits
  return limitsWithHistories(limits, [longest], gossipIntervalMs)
}

/**
 * Returns `limits` for a shared table, plus a history for each of `others` that they do not cover:
 * see `knowUseFor`. A message has room for only `BLOCK_LIMITS_MAX` limits, so the histories that
 * must remember longest are added first.
 */
export function limitsWithHistories(
  limits: readonly Limit[],
  others: readonly Limit[],
  gossipIntervalMs: number,
): readonly Limit[] {
  const shared = limits.map((limit) => {
    return isHistory(limit) ? limit : createLimit(limit.policy, gossipIntervalMs, true)
  })
  for (const other of others.toSorted((a, b) => neededMs(b) - neededMs(a))) {
    if (shared.length >= BLOCK_LIMITS_MAX) break
    if (knowUseFor(shared, other)) continue
    shared.push(historyOf(unknownLimit(other.policy, gossipIntervalMs)))
  }
  return shared
}

/**
 * The limits of these plans for which all keys keep a history, one of each slicing. The counts of a
 * month do not show when they were used. So after an upgrade to 500 a day, all use of the month would
 * count as that of today.
 */
export function slowRatesOfPlans(
  plans: readonly (readonly LimitPolicy[])[],
  gossipIntervalMs: number,
): readonly Limit[] {
  const isQuota = ({ algorithm, rate }: LimitPolicy) =>
    algorithm?.type === 'calendar-window' && rate.periodMs >= QUOTA_PERIOD_MS_MIN
  if (!plans.some((plan) => plan.some(isQuota))) return []
  const rates = plans
    .flatMap((plan) => plan.filter((policy) => !isQuota(policy)))
    .map((policy) => createLimit(policy, gossipIntervalMs, true))
    .filter((limit) => !countsPermits(limit) && neededMs(limit) > QUICK_RECOVERY_MS)
    .sort((a, b) => neededMs(a) - neededMs(b))
  return [...new Map(rates.map((limit) => [limit.sliceMs, limit])).values()]
}

/** Whether `variant` consists of `limits` and further histories. */
export function addsHistories(variant: readonly Limit[], limits: readonly Limit[]): boolean {
  if (variant.length <= limits.length) return false
  return variant.every((one, index) => {
    const limit = limits[index]
    if (limit === undefined) return isHistory(one)
    const isSame = limitsName('', [one.policy]) === limitsName('', [limit.policy])
    return isHistory(one) ? isHistory(limit) && one.sliceMs === limit.sliceMs : isSame
  })
}

/** Whether any limit remembers use as long as `other` needs it, in short enough slices. */
export function knowUseFor(limits: readonly Limit[], other: Limit): boolean {
  const sliceMsMax = Math.max(sliceLengthMs(other), neededMs(other) / SHARED_SLICES_PER_REFILL_MIN)
  return readableBy(other, limits).some((limit) => {
    return rememberedMs(limit) >= neededMs(other) && sliceLengthMs(limit) <= sliceMsMax
  })
}

/** Whether all of these limits forget use that still matters for `other`. */
export function forgetTooSoon(limits: readonly Limit[], other: Limit): boolean {
  return readableBy(other, limits).every((limit) => rememberedMs(limit) < neededMs(other))
}

/** The limit for which use matters for the longest time. */
export function longestOf(limits: readonly Limit[]): Limit | undefined {
  return limits.toSorted((a, b) => neededMs(b) - neededMs(a))[0]
}
