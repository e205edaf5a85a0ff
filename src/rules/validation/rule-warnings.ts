import { type Path, quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { smallestBurst } from '../../core/limiter/overshoot/overshoot-limits.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import { isShortFirstHit } from '../../core/limiter/tables/rule-state.ts'
import {
  isTiered,
  type LimitSet,
  type OverrideDefinition,
  overshootOf,
  type RuleDefinition,
  type RulesDefinition,
} from '../definition.ts'
import { renderLimit } from '../render-limit.ts'
import { followsBillingDay } from '../values/billing-calendar.ts'
import { renderOvershoot } from '../values/overshoot.ts'
import { mayChoose } from './tier-names.ts'

/**
 * Finds parts of valid rules that have no effect or a harmful one, and are probably not intended. Reports only
 * certain cases, because after one wrong warning users ignore the next. A rule that is off causes
 * no warning, because that is deliberate.
 */
export function findWarnings(definition: RulesDefinition, nowMs: number): UnlocatedError[] {
  const { rules, tiers, overrides } = definition
  return [
    ...rules.flatMap(({ limits, regionLimits }, index) => {
      const isWholeList = !isTiered(limits) && regionLimits === undefined
      return isWholeList ? warnAboutRedundantLimits(['rules', `${index}`], limits) : []
    }),
    ...rules.flatMap((rule, index) =>
      warnAboutOvershoot(['rules', `${index}`, 'overshoot'], rule, definition),
    ),
    ...tiers.flatMap(({ name, limits }) => warnAboutRedundantLimits(['tiers', name], limits)),
    ...overrides.flatMap(({ limits }, index) =>
      warnAboutRedundantLimits(['overrides', `${index}`], limits),
    ),
    ...warnAboutUnusedBillingDays(definition),
    ...warnAboutUnusedTiers(definition),
    ...warnAboutExpiredOverrides(overrides, nowMs),
  ]
}

/** A typical cause is `1000/30d` in place of `1000/month`. */
function warnAboutUnusedBillingDays({
  rules,
  tiers,
  overrides,
}: RulesDefinition): UnlocatedError[] {
  const hasQuota = ({ limits }: { readonly limits: RuleDefinition['limits'] }) =>
    Array.isArray(limits) && limits.some(followsBillingDay)
  return rules.flatMap((rule, index): UnlocatedError[] => {
    if (rule.billingDay === undefined || rule.limitsFromRequest || rule.mode === 'off') return []
    const ofKeys = overrides.filter((override) => override.rule === rule.name)
    if ((isTiered(rule.limits) ? tiers : [rule]).some(hasQuota) || ofKeys.some(hasQuota)) return []
    const message =
      'billing_day has no effect, because the rule has no limit per month or year: write a rate such as 1000/month, or remove it'
    return [
      {
        path: ['rules', `${index}`, 'billing_day'],
        at: 'key',
        code: 'billing_day_unused',
        message,
      },
    ]
  })
}

/**
 * Every check takes the same cost from all buckets. A bucket with at least the burst and rate of
 * another one never has fewer tokens, so with exact counts it never denies what the other allows.
 * Of two equal buckets, the first counts.
 */
function warnAboutRedundantLimits(owner: Path, limits: LimitSet): UnlocatedError[] {
  if (typeof limits === 'string') return []
  return limits.flatMap((limit, index): UnlocatedError[] => {
    const stricter = limits.findIndex((other, otherIndex) => {
      return (
        otherIndex !== index &&
        isStricter(other, limit) &&
        (otherIndex < index || !isStricter(limit, other))
      )
    })
    const other = limits[stricter]
    if (other === undefined) return []
    const path = [...owner, 'limits', `${index}`]
    const message = `${renderLimit(limit)} has no effect beside limits[${stricter}], ${renderLimit(other)}: remove it, or lower its rate or burst`
    return [{ path, at: 'value', code: 'limit_redundant', message }]
  })
}

/**
 * Whether the bucket `loose` allows everything that `strict` allows. Exact: products of two safe
 * integers as BigInt.
 */
function isStricter(strict: LimitPolicy, loose: LimitPolicy): boolean {
  if (!isTokenBucket(strict) || !isTokenBucket(loose)) return false
  const strictRate = BigInt(strict.rate.count) * BigInt(loose.rate.periodMs)
  const looseRate = BigInt(loose.rate.count) * BigInt(strict.rate.periodMs)
  return strict.burst <= loose.burst && strictRate <= looseRate
}

function isTokenBucket({ algorithm }: LimitPolicy): boolean {
  return algorithm === undefined || algorithm.type === 'token-bucket'
}

/** Judges each tier. An override is an exception, so a small burst of it gets no warning. */
function warnAboutOvershoot(
  path: Path,
  rule: RuleDefinition,
  definition: RulesDefinition,
): UnlocatedError[] {
  const overshoot = overshootOf(rule)
  if (overshoot === undefined || rule.limitsFromRequest || rule.mode === 'off') return []
  const warning = (code: UnlocatedError['code'], message: string): UnlocatedError[] => [
    { path, at: 'value', code, message },
  ]
  const sets = limitSetsOf(rule, definition).filter((limits) => typeof limits === 'object')
  if (sets.some((limits) => limits.some(isShortFirstHit))) {
    const message =
      'overshoot has no effect for keys with a first-hit window below a minute, which can end before its owner learns that it has opened: choose a longer or an aligned window, or remove overshoot'
    return warning('overshoot_unused', message)
  }
  const written = `overshoot ${renderOvershoot(overshoot)}`
  const tokensOf = (burst: number) =>
    'tokens' in overshoot ? overshoot.tokens : (overshoot.percent * burst) / 100
  return usualBursts(rule, definition, sets)
    .flatMap(({ burst, ofTier }) => {
      const tokens = tokensOf(burst)
      if (tokens > burst) {
        const lowered = renderOvershoot({ ...overshoot, tokens: burst })
        const message = `${written} is above the smallest burst${ofTier}, so only ${lowered} applies: write 25%, or raise the burst`
        return warning('overshoot_above_burst', message)
      }
      if (tokens >= rule.cost) return []
      const amount = 'percent' in overshoot ? `${written} of the burst ${burst}${ofTier}` : written
      const cost = rule.cost === 1 ? 'one token' : `the cost ${rule.cost}`
      // Customers can notice more than a quarter of the burst.
      const raised = Math.floor(burst / 4) < rule.cost ? 'the burst' : 'it'
      const message = `${amount} is less than ${cost}, so the owner decides each check: raise ${raised}, or remove the overshoot`
      return warning('overshoot_unused', message)
    })
    .filter((one, index, all) => all.findIndex(({ message }) => message === one.message) === index)
}

/** The smallest burst of the rule, or of each tier. If only overrides have limits, that of the largest. */
function usualBursts(
  rule: RuleDefinition,
  definition: RulesDefinition,
  sets: readonly (readonly LimitPolicy[])[],
): { readonly burst: number; readonly ofTier: string }[] {
  const bursts = usualLimitsOf(rule, definition).map(({ tier, limits }) => ({
    burst: smallestBurst(limits),
    ofTier: tier === undefined ? '' : ` of tier ${quote(tier)}`,
  }))
  if (bursts.length > 0 || sets.length === 0) return bursts
  return [{ burst: largestBurst(sets), ofTier: '' }]
}

/** The counted limits of the rule, or of each of its tiers. */
export function usualLimitsOf(
  { limits: choice }: RuleDefinition,
  { tiers }: RulesDefinition,
): { readonly tier: string | undefined; readonly limits: readonly LimitPolicy[] }[] {
  const owners = isTiered(choice)
    ? tiers.filter(({ name }) => mayChoose(choice, name))
    : [{ name: undefined, limits: choice }]
  return owners.flatMap(({ name, limits }) =>
    typeof limits === 'string' ? [] : { tier: name, limits },
  )
}

/** The most tokens that any key can take at once. */
function largestBurst(sets: readonly (readonly LimitPolicy[])[]): number {
  return sets.reduce((most, one) => Math.max(most, smallestBurst(one)), 0)
}

/** The limits that keys of a rule can have by the file. */
export function limitSetsOf(
  { name, limits }: RuleDefinition,
  { tiers, overrides }: RulesDefinition,
): readonly LimitSet[] {
  const own = isTiered(limits) ? tiers.filter((tier) => mayChoose(limits, tier.name)) : [{ limits }]
  return [...own, ...overrides.filter(({ rule }) => rule === name)].map((owner) => owner.limits)
}

function warnAboutUnusedTiers({ rules, tiers }: RulesDefinition): UnlocatedError[] {
  const choices = rules.flatMap(({ limits }) => (isTiered(limits) ? [limits] : []))
  return tiers.flatMap(({ name }): UnlocatedError[] => {
    if (choices.some((choice) => mayChoose(choice, name))) return []
    const message = `no rule uses tier ${quote(name)}: remove it, or choose it with the tier or tier_default of a rule`
    return [{ path: ['tiers', name], at: 'key', code: 'tier_unused', message }]
  })
}

/** One warning, because programs that only add overrides leave thousands of expired ones. */
function warnAboutExpiredOverrides(
  overrides: readonly OverrideDefinition[],
  nowMs: number,
): UnlocatedError[] {
  const isExpired = ({ expiresMs = Number.POSITIVE_INFINITY }) => expiresMs <= nowMs
  const first = overrides.findIndex(isExpired)
  const atMs = overrides[first]?.expiresMs
  if (atMs === undefined) return []
  const others = overrides.filter(isExpired).length - 1
  const rest = others === 0 ? '' : `; ${others} more ${others === 1 ? 'has' : 'have'} expired`
  const path = ['overrides', `${first}`, 'expires']
  const message = `the override expired at ${new Date(atMs).toISOString()}: remove it, or set a later time${rest}`
  return [{ path, at: 'value', code: 'override_expired', message }]
}
