import { KEY_RULE_BYTES_MAX } from '../../../crdt/counts.ts'
import type { LimitPolicy, Rule } from '../../core/limiter/policy.ts'
import { limitsName } from '../../core/limiter/tables/limits-name.ts'
import {
  BLOCKED,
  type Consequence,
  type Counting,
  countsTiersApart,
  countsTiersTogether,
  hasDenyActions,
  isTiered,
  isZero,
  type LimitSet,
  type OverrideDefinition,
  overshootOf,
  type RuleDefinition,
  type RulesDefinition,
  type TierDefinition,
  type ZeroQuota,
} from '../definition.ts'
import { withBillingDays } from '../values/billing-calendar.ts'
import {
  blockCounterName,
  canHaveOtherLimits,
  overrideCounterName,
  regionCounterName,
  ruleNameOf,
  tierCounterName,
} from './counter-name.ts'
import { type OverrideEntry, OverrideTable } from './override-table.ts'
import type { CanaryLimits, KeyGrants, KeyLimits, RunTimeLimits } from './run-time-limits.ts'

/** A rule with all its counters. */
export interface CountedRule {
  readonly rule: RuleDefinition
  /** By tier. A rule without tiers has one entry, for `NO_TIER`. */
  readonly tiers: ReadonlyMap<string, Counting>
  /** Absent if there are none. */
  readonly overrides: OverrideTable | undefined
  /** Limits of single keys that were set at run time. Absent if there are none. */
  readonly runTimeKeys: KeyLimits | undefined
  /** Absent if no key has had one. */
  readonly grants: KeyGrants | undefined
  /** The counters of all rules, by name. */
  readonly counters: ReadonlyMap<string, Rule>
  /** By tier, as in `tiers`. Absent if the limits of all keys are the same. */
  readonly canaries: ReadonlyMap<string, Canaries> | undefined
}

/** How some keys of a rule or tier are counted while its limits change. */
export interface Canaries extends Pick<CanaryLimits, 'groupOf'> {
  readonly counting: Counting
}

export const NO_TIER = ''

type CoreRules = Map<string, Rule>

/**
 * Adds the counters of all rules, and says which of them counts which keys. The keys of overrides
 * are counted by the counter with the name of the rule. An override has a counter of its own only if
 * it has many long limits.
 */
export function createRuleEntries(
  { rules, tiers, overrides }: RulesDefinition,
  runTimeLimits: RunTimeLimits | undefined,
  coreRules: CoreRules,
): CountedRule[] {
  const overridesOf = new Map<string, OverrideDefinition[]>(rules.map(({ name }) => [name, []]))
  for (const override of overrides) overridesOf.get(override.rule)?.push(override)
  return rules.map((rule) => {
    const add = (name: string, limits: LimitSet) => addCoreRule(coreRules, rule, name, limits)
    const countings = isTiered(rule.limits)
      ? tiers.map((tier) => [tier.name, addPlan(coreRules, rule, tier)] as const)
      : [
          [
            NO_TIER,
            addPlan(coreRules, rule, { ...rule, name: NO_TIER, limits: rule.limits }),
          ] as const,
        ]
    const individual = sharedCountings(rule)
    const entries = (overridesOf.get(rule.name) ?? []).map((override): OverrideEntry => {
      const { key, limits, expiresMs } = override
      const isRule = areTooLongForName(rule.name, countedLimits(rule, limits))
      const counting = isRule
        ? add(overrideCounterName(rule.name, key), limits)
        : individual(limits)
      return { override, counting, expiresMs }
    })
    const runTimeKeys = runTimeLimits?.keysOf(rule.name)
    const ofTiers = countings.map(([, one]) => one)
    const acceptsLimits =
      [rule.limitsFromRequest, runTimeKeys].some(isDefined) ||
      ofTiers.some(({ zeroQuota }) => zeroQuota?.counter === rule.name)
    const all = [...ofTiers, ...entries.map(({ counting }) => counting)]
    addIndividualLimits(coreRules, rule, all, tiers, acceptsLimits)
    addTierLimits(coreRules, rule, ofTiers)
    const canaries = createCanaries(
      rule,
      countings.map(([tier]) => tier),
      runTimeLimits,
      coreRules,
    )
    const table = entries.length === 0 ? undefined : new OverrideTable(rule, entries)
    const grants = acceptsGrants(rule) ? runTimeLimits?.grantsOf?.(rule.name) : undefined
    return {
      rule,
      tiers: new Map(countings),
      overrides: table,
      runTimeKeys,
      grants,
      counters: coreRules,
      canaries,
    }
  })
}

/** Adds the counter of a tier, or of a rule without tiers. Tiers that count together have none. */
function addPlan(
  coreRules: CoreRules,
  rule: RuleDefinition,
  { name, limits, zeroQuota }: TierDefinition,
): Counting {
  const counter = counterOfTier(rule, name)
  const add = (counted: LimitSet) =>
    countsTiersTogether(rule)
      ? individualCounting(rule, counted)
      : addCoreRule(coreRules, rule, counter, counted)
  if (zeroQuota === undefined || !acceptsGrants(rule)) return add(limits)
  add(withOneToken(zeroQuota))
  return zeroQuotaCounting(rule, zeroQuota, counter)
}

export function zeroQuotaCounting(
  rule: RuleDefinition,
  limits: ZeroQuota,
  counter: string,
): Counting {
  if (rule.mode === 'off') return {}
  return { isBlocked: true, zeroQuota: { counter, limits: countedLimits(rule, limits) } }
}

/** A counter cannot have a limit of 0. These limits never admit a check: each brings its granted ones. */
export function withOneToken(limits: ZeroQuota): readonly LimitPolicy[] {
  return limits.map((limit) =>
    isZero(limit) ? { ...limit, rate: { ...limit.rate, count: 1 }, burst: 1 } : limit,
  )
}

/** Per region, a grant would be multiplied. */
export function acceptsGrants({ regions }: RuleDefinition): boolean {
  return regions !== 'each'
}

/** The counter of the keys that have the limits of this tier, or of a rule without tiers. */
export function counterOfTier(rule: RuleDefinition, tier: string): string {
  return countsTiersApart(rule) ? tierCounterName(rule.name, tier) : rule.name
}

function isDefined(value: unknown): boolean {
  return value !== undefined
}

/** Canaries have other limits in the counter of all other keys, so they keep what they have used. */
function createCanaries(
  rule: RuleDefinition,
  tiers: readonly string[],
  runTimeLimits: RunTimeLimits | undefined,
  coreRules: CoreRules,
): CountedRule['canaries'] {
  if (runTimeLimits === undefined) return undefined
  const canaries = new Map<string, Canaries>()
  for (const tier of tiers) {
    const changed = runTimeLimits.canaryLimitsOf(
      rule.name,
      isTiered(rule.limits) ? tier : undefined,
    )
    if (changed === undefined) continue
    const { limits, ignoresTiers } = changed
    const name = ignoresTiers ? rule.name : counterOfTier(rule, tier)
    if (!canHaveOtherLimits(name) || areTooLongForName(name, limits)) continue
    const counting = individualCounting(rule, limits, name)
    if (counting.counter !== undefined) {
      // A rule or tier that is unlimited has no counter yet.
      if (!coreRules.has(name)) addCoreRule(coreRules, rule, name, limits)
      coreRules.set(name, { ...(coreRules.get(name) as Rule), acceptsLimits: true })
    }
    canaries.set(tier, { counting, groupOf: (key) => changed.groupOf(key) })
  }
  return canaries.size === 0 ? undefined : canaries
}

/** Nodes send a key with the name of its rule and its limits, and this text has a maximum length. */
export function areTooLongForName(rule: string, limits: LimitSet): boolean {
  if (typeof limits === 'string' || limits.length === 1) return false
  return limitsName(rule, limits).length > KEY_RULE_BYTES_MAX
}

function addCoreRule(
  coreRules: CoreRules,
  rule: RuleDefinition,
  name: string,
  limits: LimitSet,
): Counting {
  if (typeof limits === 'string' || rule.mode === 'off') return individualCounting(rule, limits)
  const counted = { name, limits: countedLimits(rule, limits) }
  coreRules.set(name, { ...counted, ...partitionFields(rule), ...decisionFields(rule) })
  return { counter: name }
}

/** The limits as the rule counts them: with `billing_day`, its months and years begin on that day. */
export function countedLimits<Limits extends LimitSet>(
  { billingDay }: RuleDefinition,
  limits: Limits,
): Limits | readonly LimitPolicy[] {
  return billingDay === undefined || typeof limits === 'string' ? limits : withBillingDays(limits)
}

/** For a key with other limits than most keys of the rule. */
export function individualCounting(
  rule: RuleDefinition,
  limits: LimitSet,
  counter = rule.name,
): Counting {
  if (rule.mode === 'off') return {}
  if (typeof limits !== 'string') return { counter, limits: countedLimits(rule, limits) }
  return limits === BLOCKED ? { isBlocked: true } : {}
}

/** Overrides with equal limits share one object, which then stays in the cache of the processor. */
function sharedCountings(rule: RuleDefinition): (limits: LimitSet) => Counting {
  const countings = new Map<LimitSet, Counting>()
  return (limits) => {
    const counting = countings.get(limits) ?? individualCounting(rule, limits)
    countings.set(limits, counting)
    return counting
  }
}

/** Lets the counter with the name of the rule count keys with individual limits. */
function addIndividualLimits(
  coreRules: CoreRules,
  rule: RuleDefinition,
  countings: readonly Counting[],
  tiers: RulesDefinition['tiers'],
  acceptsLimits: boolean,
): void {
  const { name } = rule
  const sets = new Set(countings.flatMap(({ limits }) => (limits ? [limits] : [])))
  if (rule.mode === 'off' || (sets.size === 0 && !acceptsLimits)) return
  if (!coreRules.has(name)) {
    // A rule with tiers has no counter with its own name yet. The new counter needs some limits,
    // but they never apply: each of its checks brings individual ones.
    const fallback = tiers.find((tier) => {
      return isTiered(rule.limits) && tier.name === rule.limits.fallback
    })?.limits
    const [first = UNUSED_LIMITS] = sets
    addCoreRule(coreRules, rule, name, typeof fallback === 'object' ? fallback : first)
  }
  coreRules.set(name, {
    ...(coreRules.get(name) as Rule),
    ...(sets.size > 0 && { individualLimits: [...sets] }),
    ...(acceptsLimits && { acceptsLimits }),
    ...((rule.billingDay !== undefined || countsTiersTogether(rule)) && { hasPlans: true }),
  })
}

/** Any key may have the limits of a tier, so a node can admit by them without knowing the key. */
function addTierLimits(
  coreRules: CoreRules,
  { name }: RuleDefinition,
  ofTiers: readonly Counting[],
): void {
  const counter = coreRules.get(name)
  const sets = new Set(ofTiers.flatMap(({ limits }) => (limits ? [limits] : [])))
  if (counter?.overshoot !== undefined && sets.size > 0)
    coreRules.set(name, { ...counter, tierLimits: [...sets] })
}

const UNUSED_LIMITS = [{ rate: { count: 1, periodMs: 1_000 }, burst: 1 }]

/** The policy of a rule for network splits, for all its counters. */
function partitionFields({ onPartition }: RuleDefinition): Pick<Rule, 'onPartition'> {
  return onPartition === undefined ? {} : { onPartition }
}

/** The settings of who decides keys, for all its counters. */
function decisionFields(
  rule: RuleDefinition,
): Pick<Rule, 'leases' | 'overshoot' | 'hasNoHeaders' | 'regions'> {
  const { regions } = rule
  const isDivided = regions === 'lease' && !hasDenyActions(rule)
  // Rules with deny actions get no automatic leases, because a blocked or drained key could
  // continue to use one.
  const leases = rule.leases ?? (hasDenyActions(rule) ? false : undefined)
  const overshoot = overshootOf(rule)
  return {
    ...(overshoot !== undefined && { overshoot }),
    ...(overshoot !== undefined && rule.headers === 'none' && { hasNoHeaders: true }),
    ...(leases !== undefined && { leases }),
    ...((isDivided || regions === 'each') && { regions }),
  }
}

/**
 * Adds a counter for the limits per region of each rule that also has other limits. The result maps
 * each counter of such a rule to the new one.
 */
export function createRegionCounters(
  rules: readonly RuleDefinition[],
  coreRules: CoreRules,
): Map<string, string> {
  const regionCounters = new Map<string, string>()
  for (const { name: rule, regionLimits: limits } of rules) {
    if (typeof limits !== 'object') continue
    const name = regionCounterName(rule)
    const counters = [...coreRules.keys()].filter((counter) => ruleNameOf(counter) === rule)
    for (const counter of counters) regionCounters.set(counter, name)
    if (counters.length > 0) coreRules.set(name, { name, limits, regions: 'each' })
  }
  return regionCounters
}

/**
 * Adds a counter for each rule with a block. It has one token, which is back when the block ends.
 */
export function createDenyActions(
  rules: readonly RuleDefinition[],
  coreRules: CoreRules,
): Map<string, Consequence> {
  const consequences = new Map<string, Consequence>()
  const counters = [...coreRules.keys()]
  for (const rule of rules) {
    const { name, drainOnDeny: drains, blockMs } = rule
    if (!drains && blockMs === undefined) continue
    const block = blockMs === undefined ? undefined : blockCounterName(name)
    const own = counters.filter((counter) => ruleNameOf(counter) === name)
    if (own.length === 0) continue
    for (const counter of own) consequences.set(counter, { drains, ...(block && { block }) })
    if (block === undefined || blockMs === undefined) continue
    const limits = [
      { rate: { count: 1, periodMs: blockMs }, burst: 1, algorithm: FIRST_HIT_WINDOW },
    ]
    const reach = rule.regions === 'each' && { regions: rule.regions }
    coreRules.set(block, { name: block, limits, ...partitionFields(rule), ...reach })
  }
  return consequences
}

const FIRST_HIT_WINDOW = { type: 'fixed-window', opens: 'first-hit' } as const
