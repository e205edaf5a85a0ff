import { hasBillingDay } from '../algorithms/billing-window.ts'
import { isHistory } from '../algorithms/history.ts'
import type { Limit } from '../algorithms/limit-algorithm.ts'
import type { CounterAdjustment } from '../check.ts'
import type { LimitPolicy } from '../policy.ts'

/**
 * A job holds a permit of a `concurrency` limit while it runs, and uses up the tokens of other
 * limits. If a key has both kinds, each adjustment must say which of them it changes:
 *
 * | adjustment                     | permits  | tokens of other limits |
 * | ------------------------------ | -------- | ---------------------- |
 * | refund, undo of a settlement   | returned | stay                   |
 * | penalty                        | stay     | taken                  |
 * | undo of a refused check, reset | returned | returned               |
 *
 * Each limit has counts of its own, so replicas derive the same levels.
 */

export function isPermit({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type === 'concurrency'
}

export function countsPermits({ policy }: Limit): boolean {
  return isPermit(policy)
}

/** Whether an admission takes a permit. A history is no limit: it only records. */
export function hasPermits(limits: readonly Limit[]): boolean {
  return limits.some((limit) => countsPermits(limit) && !isHistory(limit))
}

/** Whether there are limits of both kinds. */
export function hasPermitsAndTokens(limits: readonly Limit[]): boolean {
  return hasPermits(limits) && limits.some((limit) => !countsPermits(limit) && !isHistory(limit))
}

/** Whether this one of the `limits` counts all use. If not, it does not know when the last use was. */
export function countsPenalties(limit: Limit, limits: readonly Limit[]): boolean {
  return !countsPermits(limit) || !hasPermitsAndTokens(limits)
}

export function returnsOnlyPermits(
  limits: readonly Limit[],
  action: CounterAdjustment,
  isSettlement = false,
): boolean {
  return (action === 'refund' || (action === 'undo' && isSettlement)) && hasPermitsAndTokens(limits)
}

/**
 * Those of `limits` whose counts say what `reader` has to count. Returned permits are missing in
 * the counts of one kind and present in those of the other, so a limit reads only its own kind.
 *
 * A limit with a billing day needs to know when each period has begun. So a month reads only months,
 * and a year only years. There may be none.
 */
export function readableBy(reader: Limit, limits: readonly Limit[]): readonly Limit[] {
  if (hasBillingDay(reader)) return limits.filter((limit) => hasSameUnit(limit, reader))
  if (!hasPermitsAndTokens(limits)) return limits
  return limits.filter((limit) => countsPermits(limit) === countsPermits(reader))
}

/** The lengths of months or of years differ a little between time zones. */
export function hasSameUnit({ calendar, policy }: Limit, other: Limit): boolean {
  const ratio = policy.rate.periodMs / other.policy.rate.periodMs
  return calendar !== undefined && ratio > 1 / 2 && ratio < 2
}

const MONTH_MS_MIN = 28 * 86_400_000

/** Resets and refunds leave the ended periods of such a limit alone, because they are invoiced. */
export function isMonthOrYear({ calendar, policy }: Limit): boolean {
  return calendar !== undefined && policy.rate.periodMs >= MONTH_MS_MIN
}
