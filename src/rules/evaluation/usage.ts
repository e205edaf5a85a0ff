import type { UsedPeriod } from '../../../crdt/account.ts'
import type { BillingPeriods } from '../../../crdt/calendar.ts'
import type { Consistency, LimitState } from '../../core/limiter/check.ts'
import type { Matched } from '../book/find-limits.ts'
import { withMoreTokens } from '../book/raised-limits.ts'
import type { LimitsInput } from '../limits-input.ts'
import { renderRateOf } from '../render-limit.ts'
import { parseBillingDay } from '../values/billing-day.ts'

/** What a key has used of one limit. It describes the whole key, also in a split. */
export interface LimitUsage {
  readonly rule: string
  /** As in the rules file, such as `5/s` or `1000/month`. For `concurrency`: `10 at once`. */
  readonly rate: string
  /** The burst of a bucket, or the count of another limit. */
  readonly limit: number
  /** Includes an admitted check. It exceeds `limit` after a penalty or a downgrade. */
  readonly used: number
  readonly remaining: number
  /** When the period ends, or else when all used tokens are back. In UTC. */
  readonly renews: string
  /** Present if the limit follows a billing day, and the request had none. `renews` may then be wrong. */
  readonly assumed?: true
  /** The extra tokens of grants for the running period. `limit` includes them. */
  readonly granted?: number
  /** Only for a limit of a calendar, such as `1000/month`. Absent if it is not known. */
  readonly previous?: EndedPeriod
  /** Present if `previous` began or ended on another billing day. Its use may have been shown with another `end`. */
  readonly billingDayChanged?: true
  /** Present if `previous.used` may be too low, because a full table has dropped counts of the key. */
  readonly tableWasFull?: true
}

/** The period before the running one. */
export interface EndedPeriod {
  readonly used: number
  /** In UTC. The period includes its start, but not its end. */
  readonly start: string
  readonly end: string
}

/** The maximum number of keys in one `UsageRequest`. */
export const USAGE_KEYS_MAX = 1_000

/** What selects the limits of a key, as in a check. */
export interface UsageSubject {
  readonly descriptor?: ((name: string) => string | undefined) | undefined
  readonly limits?: LimitsInput | undefined
}

/** A question about keys of one rule. A key's own values have precedence over those for all keys. */
export interface UsageRequest extends UsageSubject {
  readonly rule: string
  readonly keys: readonly (string | (UsageSubject & { readonly key: string }))[]
  /** Also shows what blocked keys have used, under the limits that they have without the block. */
  readonly includeBlocked?: boolean | undefined
}

export interface KeyUsage {
  readonly key: string
  /** The tier whose limits are shown. Absent if the key has none. */
  readonly tier?: string | undefined
  /** Present if the request names a tier that does not exist. `tier` is then the default. */
  readonly unknownTier?: { readonly name: string; readonly similar?: string | undefined }
  /**
   * Empty if the key is unlimited, or blocked and read without `includeBlocked`. Absent if no node with its
   * counts has answered.
   */
  readonly usage?: readonly LimitUsage[] | undefined
  readonly consistency: Consistency
}

export function toUsage(states: readonly LimitState[], matched: Matched): LimitUsage[] {
  return states.map(({ policy: counted, used, renewsMs, previous }, index) => {
    const granted = matched.granted?.[index] ?? 0
    const policy = (matched.granted ? undefined : matched.zeroQuota?.limits[index]) ?? counted
    const usage: LimitUsage = {
      rule: matched.rule.name,
      rate: renderRateOf(withMoreTokens(policy, -granted)),
      limit: policy.burst,
      used,
      remaining: matched.isBlocked ? 0 : Math.max(0, policy.burst - used),
      renews: new Date(renewsMs).toISOString(),
    }
    if (granted > 0) Object.assign(usage, { granted })
    if (previous !== undefined) Object.assign(usage, { previous: toEndedPeriod(previous) })
    if (previous?.tableWasFull) Object.assign(usage, { tableWasFull: true })
    const { algorithm } = policy
    const periods = algorithm?.type === 'calendar-window' && algorithm.calendar.billing
    if (!periods) return usage
    if (!matched.billingDay) return Object.assign(usage, { assumed: true })
    if (previous !== undefined && !isPeriodOfDay(previous, matched.billingDay, periods))
      Object.assign(usage, { billingDayChanged: true })
    return usage
  })
}

function isPeriodOfDay(period: UsedPeriod, day: string, periods: BillingPeriods): boolean {
  const { startMs, endMs } = periods.periodAt(parseBillingDay(day), period.endMs - 1)
  return startMs === period.startMs && endMs === period.endMs
}

function toEndedPeriod({ used, startMs, endMs }: UsedPeriod): EndedPeriod {
  return { used, start: new Date(startMs).toISOString(), end: new Date(endMs).toISOString() }
}
