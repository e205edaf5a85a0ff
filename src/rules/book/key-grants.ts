import type { UsedLimit } from '../../../crdt/account.ts'
import type { BillingPeriods } from '../../../crdt/calendar.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import { parseBillingDay } from '../values/billing-day.ts'
import { calendarUnitOf, type RaisedLimits, raiseLimits } from './raised-limits.ts'
import type { GrantedTokens, TimedGrant } from './run-time-limits.ts'

/**
 * Takes the usage that the owner reports for each limit, and returns the limits with the grants that still
 * apply. Unless the usage is exact, the next check asks again.
 */
export type ConfirmGrants = (
  usage: readonly UsedLimit[],
  isExact: boolean,
) => RaisedLimits | undefined

/** The limits of a key without its grants. */
interface Plan {
  readonly counter: string
  readonly limits: readonly LimitPolicy[]
  readonly billingDay: string | undefined
}

/**
 * The limits of a key with its grants. A grant lasts until its quota renews, and a new billing day can
 * postpone that: a grant until 10 April applies until 20 April if the day moves to the 20th in March. But
 * it stays ended if the day moves after the renewal. Only the counts tell these cases apart, so the result
 * has `confirmGrants` until this node has asked the owner.
 */
export function limitsWithGrants(
  plan: Plan,
  tokens: GrantedTokens,
  nowMs: number,
): RaisedLimits | { readonly confirmGrants: ConfirmGrants } | undefined {
  const { counter, limits, billingDay } = plan
  if (tokens.expired === undefined) return raiseLimits(counter, limits, tokens)
  const raise = () => raiseLimits(counter, limits, withLengthened(tokens, nowMs))
  const day = billingDay ? parseBillingDay(billingDay) : undefined
  if (day === undefined) return raise()
  const knownFor = `${counter} ${day}`
  const open: { grant: TimedGrant; index: number; periods: BillingPeriods }[] = []
  for (const grant of tokens.expired) {
    if (grant.knownFor === knownFor) continue
    const index = limits.findIndex((limit) => calendarUnitOf(limit) === grant.per)
    const { algorithm } = limits[index] ?? {}
    const periods = algorithm?.type === 'calendar-window' && algorithm.calendar.billing
    grant.endMs = grant.expiresMs
    grant.knownFor = undefined
    if (!periods) continue
    if (periods.periodAt(day, nowMs).startMs < grant.expiresMs) open.push({ grant, index, periods })
    else grant.knownFor = knownFor
  }
  if (open.length === 0) return raise()
  const confirmGrants: ConfirmGrants = (usage, isExact) => {
    for (const { grant, index, periods } of open) {
      const { endMs } = periods.periodAt(day, nowMs)
      const quota = usage[index]
      const lasts = quota?.renewsMs === endMs && isPeriodOf(grant, quota, periods)
      grant.endMs = lasts ? endMs : grant.expiresMs
      grant.knownFor = isExact ? knownFor : undefined
    }
    return raise()
  }
  return { ...raise(), confirmGrants }
}

/**
 * A new day can also renew a quota up to two slices early, and that period is the next one. `previous` is
 * absent if the running period is so long that the counts before it have expired.
 */
function isPeriodOf(grant: TimedGrant, { previous }: UsedLimit, { unitMs }: BillingPeriods) {
  return previous === undefined || previous.endMs < grant.expiresMs - 2 * unitMs
}

function withLengthened(tokens: GrantedTokens, nowMs: number): GrantedTokens {
  const lengthened = tokens.expired?.filter(({ endMs }) => nowMs < endMs) ?? []
  return lengthened.length === 0 ? tokens : sumOfGrants(lengthened, tokens.byUnit)
}

export function sumOfGrants(
  grants: readonly Pick<TimedGrant, 'per' | 'amount'>[],
  others?: GrantedTokens['byUnit'],
): GrantedTokens {
  const byUnit = new Map(others)
  for (const { per, amount } of grants) byUnit.set(per, (byUnit.get(per) ?? 0) + amount)
  return { name: [...byUnit].join(), byUnit }
}
