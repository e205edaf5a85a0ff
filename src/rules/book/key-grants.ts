import type { UsedLimit } from '../../../crdt/account.ts'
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
) => {
  readonly limits: readonly LimitPolicy[] | undefined
  readonly granted: readonly number[] | undefined
}

/** The limits of a key without its grants. */
interface Plan {
  readonly counter: string
  readonly limits: readonly LimitPolicy[]
  /** The same, unless they are those of the counter. */
  readonly ownLimits: readonly LimitPolicy[] | undefined
  readonly billingDay: string | undefined
}

/** A grant that may last until `endMs`. It raises the limit at `index`. */
interface OpenGrant {
  readonly grant: TimedGrant
  readonly index: number
  readonly endMs: number
  readonly sliceMs: number
}

/**
 * The limits of a key with its grants. A grant lasts until its quota renews, and a new billing day can
 * postpone that: a grant until 10 April applies until 20 April if the day moves to the 20th in March. But
 * it stays ended if the day moves after the renewal. Only the counts tell these cases apart. Until this node
 * has asked the owner, the result includes the grant and has `confirmGrants`.
 */
export function limitsWithGrants(
  plan: Plan,
  tokens: GrantedTokens,
  nowMs: number,
): RaisedLimits | { readonly confirmGrants: ConfirmGrants } | undefined {
  const { counter, limits, billingDay } = plan
  if (tokens.expired === undefined) return raiseLimits(counter, limits, tokens)
  const day = billingDay ? parseBillingDay(billingDay) : undefined
  const knownFor = `${counter} ${day}`
  const lasting: TimedGrant[] = []
  const open: OpenGrant[] = []
  for (const grant of tokens.expired) {
    if (day !== undefined && grant.knownFor !== knownFor)
      open.push(...ifOpen(grant, limits, day, nowMs))
    else if (nowMs < grant.endMs) lasting.push(grant)
  }
  const raise = (more: readonly OpenGrant[]) => {
    const added = [...lasting, ...more.map(({ grant }) => grant)]
    return raiseLimits(
      counter,
      limits,
      added.length === 0 ? tokens : sumOfGrants(added, tokens.byUnit),
    )
  }
  if (open.length === 0) return raise([])
  const confirmGrants: ConfirmGrants = (usage, isExact) => {
    const confirmed = open.filter((one) => isRunning(one, usage[one.index]))
    for (const one of isExact ? open : []) {
      one.grant.endMs = confirmed.includes(one) ? one.endMs : one.grant.expiresMs
      one.grant.knownFor = knownFor
    }
    return raise(confirmed) ?? { limits: plan.ownLimits, granted: undefined }
  }
  return { ...raise(open), confirmGrants }
}

/** A grant is open if the billing day has had no renewal since its stored end. */
function ifOpen(
  grant: TimedGrant,
  limits: readonly LimitPolicy[],
  day: number,
  nowMs: number,
): OpenGrant[] {
  const index = limits.findIndex((limit) => calendarUnitOf(limit) === grant.per)
  const { algorithm } = limits[index] ?? {}
  const periods = algorithm?.type === 'calendar-window' && algorithm.calendar.billing
  if (!periods) return []
  const { startMs, endMs } = periods.periodAt(day, nowMs)
  return startMs < grant.expiresMs ? [{ grant, index, endMs, sliceMs: periods.unitMs }] : []
}

/** Whether the period of the grant still runs. A new day can also renew a used quota up to two slices early. */
function isRunning({ grant, endMs, sliceMs }: OpenGrant, quota: UsedLimit | undefined): boolean {
  if (quota?.renewsMs !== endMs) return false
  return !quota.previous?.used || quota.previous.endMs < grant.expiresMs - 2 * sliceMs
}

export function sumOfGrants(
  grants: readonly Pick<TimedGrant, 'per' | 'amount'>[],
  others?: GrantedTokens['byUnit'],
): GrantedTokens {
  const byUnit = new Map(others)
  for (const { per, amount } of grants) byUnit.set(per, (byUnit.get(per) ?? 0) + amount)
  return { name: [...byUnit].join(), byUnit }
}
