import type { UsedLimit } from '../../../../crdt/account.ts'
import type { BillingPeriods } from '../../../../crdt/calendar.ts'
import { COUNT_MAX } from '../../../../crdt/sliced-counter.ts'
import { quote } from '../../../base/documents/diagnostic.ts'
import { suggestion } from '../../../base/documents/suggestion.ts'
import type { Rejection } from '../../../core/limiter/check.ts'
import { validateAdjustment } from '../../../core/limiter/check-validation.ts'
import type { Calendar, LimitPolicy } from '../../../core/limiter/policy.ts'
import { countZeroQuota, type Matched } from '../../../rules/book/find-limits.ts'
import { calendarUnitOf, canCount, withMoreTokens } from '../../../rules/book/raised-limits.ts'
import { findUnknownRule, type RuleBook } from '../../../rules/book/rule-book.ts'
import { acceptsGrants } from '../../../rules/book/rule-counters.ts'
import { isZero } from '../../../rules/definition.ts'
import { foldSelector } from '../../../rules/matching/selector.ts'
import { DAY_MS } from '../../../rules/values/calendar-unit.ts'
import { accountOf } from '../../../runtime/checks/accounts.ts'
import type { Driver } from '../../../runtime/driver.ts'
import { isOfOneKey } from '../limit-entry.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { type Grant, targetOfGrant } from './grant.ts'

export interface GrantRequest {
  readonly id: string
  readonly rule: string
  readonly key: string
  readonly amount: number
  /** Needed if the key can have calendar limits with different units. */
  readonly per?: string | undefined
  /** These only tell when the quota renews. The grant also applies under other limits. */
  readonly billing_day?: string | undefined
  readonly tier?: string | undefined
  readonly descriptors?: Readonly<Record<string, string>> | undefined
  readonly limits?: unknown
}

export interface RefusedGrant {
  readonly type: 'refused'
  readonly code:
    | Rejection['code']
    | 'invalid_grant'
    | 'grant_exists'
    | 'grant_not_found'
    | 'too_many_entries'
    | 'cluster_not_ready'
  readonly detail: string
}

export type GrantDriver = Pick<Driver, 'book' | 'check' | 'timeMs'>

interface GrantPeriod {
  readonly per: string
  readonly endMs: number
  readonly warnings: readonly string[]
}

interface Renewal extends GrantPeriod {
  /** Present if the checks of the key have the given date. They may add a time to it. */
  readonly endOfChecksMs?: number
}

/** A calendar limit that the key has, or would have in one of the tiers. */
interface Quota {
  readonly matched: Matched
  readonly counter: string
  readonly limits: readonly LimitPolicy[]
  readonly index: number
  readonly calendar: Calendar
  readonly per: string
}

export function refusal(code: RefusedGrant['code'], detail: string): RefusedGrant {
  return { type: 'refused', code, detail }
}

/**
 * Finds the limit that a grant raises, and when it renews. The tier may be unknown, as long as all
 * tiers give the same result.
 */
export async function findGrantPeriod(
  driver: GrantDriver,
  request: GrantRequest,
): Promise<GrantPeriod | RefusedGrant> {
  const plans = findPlans(driver, request)
  if ('code' in plans) return refusal(plans.code, plans.detail)
  const all = plans.flatMap((matched) => quotasOf(driver.book, matched))
  const quotas = all.filter(({ per }) => per === (request.per ?? per))
  const obstacle = findObstacle(plans) ?? findQuotaError(quotas, all, request)
  if (obstacle !== undefined) return refusal('invalid_grant', obstacle)
  const renewals = await Promise.all(quotas.map((quota) => findRenewal(driver, quota, request)))
  const failed = renewals.find((renewal) => 'code' in renewal)
  if (failed !== undefined) return refusal(failed.code, failed.detail)
  const periods = renewals as [Renewal, ...Renewal[]]
  const [{ per, endMs }] = periods
  if (periods.some((period) => period.endMs !== endMs)) {
    const fix = plans.length > 1 ? 'name its tier (--tier)' : 'give them one timezone'
    return refusal(
      'invalid_grant',
      `the limits per ${per} of this key renew at different times: ${fix}`,
    )
  }
  const warnings = new Set(periods.flatMap((period) => period.warnings))
  const { endOfChecksMs } = periods.find((period) => period.endOfChecksMs !== undefined) ?? {}
  const others = plans.filter((plan) => !quotas.some(({ matched }) => matched === plan))
  if (others.length > 0) {
    const tiers = others.map(({ tier }) => tier).join(', ')
    warnings.add(`the grant has no effect in tiers without a limit per ${per}: ${tiers}`)
  }
  return { per, endMs: endOfChecksMs ?? endMs, warnings: [...warnings] }
}

/** False if no check of the key can have a limit with the period of the grant at present. */
export function canRaise(managed: ManagedLimits, grant: Grant): boolean {
  const { book, nowMs } = managed
  const plans = findPlans(
    { book, timeMs: nowMs },
    { ...grant, key: grant.key ?? grant.key_hash ?? '' },
  )
  if ('code' in plans) return false
  const { rule, override } = plans[0] as Matched
  if (rule.mode === 'off' || !acceptsGrants(rule)) return false
  if (grant.key === undefined) {
    const own = managed.presentEntry(managed.store.get(managed.idOf(targetOfGrant(grant)))?.value)
    if (own !== undefined && isOfOneKey(own) && !managed.isExpired(own)) {
      const limits = managed.compile(own.limits)
      return typeof limits === 'object' && limits.map(calendarUnitOf).includes(grant.per)
    }
    // A hash does not show whether an override of the file applies.
    if (book.definition.overrides.length > 0) return true
  }
  if (rule.limitsFromRequest && override === undefined) return true
  return plans.some((plan) => quotasOf(book, plan).some(({ per }) => per === grant.per))
}

/** The limits of the key, in each tier that it may have. */
function findPlans(
  driver: Pick<GrantDriver, 'book' | 'timeMs'>,
  request: GrantRequest,
): Matched[] | RefusedGrant | Rejection {
  const { book } = driver
  const { rule, key, descriptors = {} } = request
  const tier = request.tier && foldSelector(request.tier)
  const mistake = findUnknownRule(book, rule) ?? validateAdjustment({ rule, key, cost: 0 })
  if (mistake !== undefined) return mistake
  const limits = book.readLimits(rule, request.limits)
  if (typeof limits === 'object' && 'code' in limits) return limits
  const known = book.definition.tiers.map(({ name }) => name)
  if (tier !== undefined && !known.includes(tier))
    return refusal('invalid_grant', `tier ${quote(tier)} is not defined ${suggestion(tier, known)}`)
  const descriptor = (name: string) =>
    Object.hasOwn(descriptors, name) ? descriptors[name] : undefined
  const inTier = (name: string | undefined) =>
    countZeroQuota(
      book.named(rule, key, descriptor, driver.timeMs(), limits, { tier: name }) as Matched,
    )
  const matched = inTier(tier)
  const isKnown = tier !== undefined || matched.tier === undefined
  const tiers = isKnown ? [] : book.possibleTiers(rule, descriptor)
  return tiers.length === 0 ? [matched] : tiers.map(inTier)
}

function quotasOf(book: RuleBook, matched: Matched): Quota[] {
  const { counter } = matched
  if (counter === undefined) return []
  const limits = matched.limits ?? book.coreRules.find(({ name }) => name === counter)?.limits ?? []
  const zeroAt = matched.zeroQuota?.limits.findIndex(isZero) ?? -1
  return limits.flatMap((limit, index) => {
    if (limit.algorithm?.type !== 'calendar-window') return []
    // Beside a quota of 0, more tokens of another one let nothing pass.
    if (matched.granted === undefined && zeroAt >= 0 && index !== zeroAt) return []
    const { calendar } = limit.algorithm
    return { matched, counter, limits, index, calendar, per: calendarUnitOf(limit) as string }
  })
}

function findObstacle(plans: readonly Matched[]): string | undefined {
  const { rule, key } = plans[0] as Matched
  const instead = 'use "weir limits set" with --until'
  if (key.includes('*')) return `a grant is for one key, and ${quote(key)} is a pattern: ${instead}`
  if (rule.mode === 'off') return `rule "${rule.name}" is off, so it needs no grant`
  if (rule.regions === 'each')
    return `rule "${rule.name}" counts per region, so each region would get the amount: ${instead}`
  if (plans.every(({ isBlocked }) => isBlocked))
    return `key ${quote(key)} is blocked, and a grant lifts no block: end the block first`
  const isUnlimited = plans.every(({ counter }) => counter === undefined)
  return isUnlimited ? `key ${quote(key)} is unlimited, so it needs no grant` : undefined
}

/** `quotas`: those of `all` that the request selects. */
function findQuotaError(
  quotas: readonly Quota[],
  all: readonly Quota[],
  { key, amount, per }: GrantRequest,
): string | undefined {
  const units = [...new Set(all.map((quota) => quota.per))]
  const choice = `set per (--per) to ${units.join(' or ')}`
  if (all.length === 0)
    return `key ${quote(key)} has no calendar limit, such as 1000/month or 100/day: raise other limits with "weir limits set" and --until`
  if (quotas.length === 0) return `key ${quote(key)} has no limit per ${per}: ${choice}`
  if (per === undefined && units.length > 1) return `a grant raises one limit: ${choice}`
  for (const { counter, limits, index } of quotas) {
    const raised = withMoreTokens(limits[index] as LimitPolicy, amount)
    if (raised.burst > COUNT_MAX)
      return `the limit would be ${raised.burst}, and at most ${COUNT_MAX} is possible: grant less`
    if (!canCount(counter, limits.with(index, raised)))
      return `the name "${counter}" and its limits are too long for a grant: use shorter names or fewer limits`
  }
  return undefined
}

/** With billing days, only the counts show when a period ends, because a changed day prolongs it. */
async function findRenewal(
  driver: GrantDriver,
  { matched, counter, index, calendar, per }: Quota,
  request: GrantRequest,
): Promise<Renewal | RefusedGrant | Rejection> {
  if (calendar.billing === undefined)
    return { per, endMs: calendar.at(driver.timeMs()).endMs, warnings: [] }
  const { key, limits, rule } = matched
  const day = matched.billingDay || (request.billing_day ?? '')
  const account = accountOf({ ...matched, billingDay: day }, 'only')
  if (account !== undefined && 'code' in account) return account
  if (account?.billingDay === undefined) {
    const detail = `the grant ends on the billing day of the key: set billing_day (--billing-day) to the date that its checks have in ${rule.billingDay?.text}, or to 2026-01-01 if they have none`
    return refusal('invalid_grant', detail)
  }
  const read = async (billingDay: number | undefined) => {
    const check = { rule: counter, key, limits, cost: 0, account: { ...account, billingDay } }
    const answer = await driver.check(check)
    return answer.type === 'answer' ? answer.limitStates?.[index] : undefined
  }
  const [state, counted] = await Promise.all([read(account.billingDay), read(undefined)])
  if (state === undefined || counted === undefined)
    return refusal(
      'cluster_not_ready',
      'no node with the counts of this key has answered: try again',
    )
  const endMs = state.renewsMs
  const isStored = day === (matched.override?.billingDay ?? rule.billingDay?.text)
  const lacksTime = !isStored && DATE_ONLY.test(day)
  if (counted.used === 0) return { per, endMs, warnings: [] }
  const { billing } = calendar
  const isExact = !mayBeEstimated(counted, billing)
  const isSameDate = lacksTime && isExact && isWithinDay(counted, account.billingDay, billing)
  if (isSameDate || counted.renewsMs === endMs)
    return { per, endMs, endOfChecksMs: counted.renewsMs, warnings: [] }
  const isOtherDay = isExact || Math.abs(counted.renewsMs - endMs) > billing.unitMs
  return { per, endMs, warnings: isOtherDay ? [OTHER_DAY] : [] }
}

/**
 * The owner of a key knows the billing day of its last check. A new owner has only the counts, and assumes
 * the start of their slice, or the calendar.
 */
function mayBeEstimated({ previous, renewsMs }: UsedLimit, billing: BillingPeriods): boolean {
  if (previous === undefined || previous.endMs % billing.unitMs === 0) return true
  return billing.periodAt(undefined, renewsMs).startMs === renewsMs
}

/** Whether a renewal is less than a day from one of `day`. It can be earlier, if the date is of another zone. */
function isWithinDay({ renewsMs }: UsedLimit, day: number, billing: BillingPeriods): boolean {
  const { startMs, endMs } = billing.periodAt(day, renewsMs)
  return Math.min(renewsMs - startMs, endMs - renewsMs) < DAY_MS
}

const DATE_ONLY = /^\s*\d{4}-\d\d-\d\d\s*$/
const OTHER_DAY =
  'the checks of this key had another billing day or time: if this one is wrong, revoke the grant and give one with another id'
