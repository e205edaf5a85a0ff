import {
  BLOCKED,
  type Counting,
  isTiered,
  isZero,
  type LimitSet,
  type OverrideDefinition,
  type RuleDefinition,
} from '../definition.ts'
import { addressInKey, expandText } from '../matching/key-template.ts'
import type { RequestFacts } from '../matching/request-facts.ts'
import { foldSelector } from '../matching/selector.ts'
import { type ConfirmGrants, limitsWithGrants } from './key-grants.ts'
import {
  type CountedRule,
  individualCounting,
  NO_TIER,
  withOneToken,
  zeroQuotaCounting,
} from './rule-counters.ts'
import { isInForce, type KeyGroup } from './run-time-limits.ts'

/** A rule that applies to a request. */
export interface Matched extends Counting {
  readonly rule: RuleDefinition
  readonly key: string
  /** The request's own address or spelling of the path, if `key` stands for several. */
  readonly exactKey?: string
  readonly tier?: string | undefined
  readonly override?: OverrideDefinition | undefined
  /** Only if the rule has `billing_day`: the text of the key's day, or empty if it has none. */
  readonly billingDay?: string
  /** If the key has grants: for each of `limits`, the tokens that it includes of them. */
  readonly granted?: readonly number[]
  /** Present until the owner has shown whether all these grants still apply. */
  readonly confirmGrants?: ConfirmGrants | undefined
  /** Present if the limits that apply to the key are being changed for some keys first. */
  readonly group?: KeyGroup
  /** In an answer that describes a limit per region: how all regions together count the key. */
  readonly everywhere?: Matched
}

/** What is known about the limits of a key before they are searched. */
export interface KnownLimits {
  /** See `ConfiguredCheck`. */
  readonly configured?: LimitSet | null | undefined
  /** The tier, if it is known from an earlier check. */
  readonly tier?: string | undefined
  /** See `ConfiguredCheck`. */
  readonly exactKey?: string | undefined
  /** Whether the limits of the request are those of an earlier check, with its grants. */
  readonly includesGrants?: boolean | undefined
  /** Finds the limits that the key would have without its block. A blocked tier gives way to the default. */
  readonly skipsBlocks?: boolean
}

const NOTHING_KNOWN: KnownLimits = {}

/**
 * Finds the limits of a key, and where they come from. The first source that has some applies:
 *
 * 1. limits of the key that were set at run time
 * 2. a configuration of envoyproxy/ratelimit, or Envoy's call
 * 3. an override in the rules file
 * 4. the request (`ofRequest`)
 * 5. the tier, or the rule. During a rollout, some keys have the new limits already.
 *
 * Grants raise the limits of any source. They lift no block, but they raise a `ZeroQuota`.
 */
export function findLimits(
  entry: CountedRule,
  key: string,
  facts: RequestFacts,
  nowMs: number,
  ofRequest?: LimitSet,
  known: KnownLimits = NOTHING_KNOWN,
  exactKey = known.exactKey,
): Matched {
  const matched = limitsOfKey(entry, key, facts, nowMs, ofRequest, known, exactKey)
  if (exactKey !== undefined) Object.assign(matched, { exactKey })
  const { name, billingDay: template } = entry.rule
  if (template !== undefined) {
    const given = expandText(template, name, facts)
    const billingDay = matched.override?.billingDay ?? (given.type === 'key' ? given.key : '')
    Object.assign(matched, { billingDay })
  }
  if (entry.grants !== undefined && (!known.includesGrants || matched.override !== undefined))
    addGrants(entry, matched, nowMs)
  return known.skipsBlocks && hasHadGrants(entry, matched) ? countZeroQuota(matched) : matched
}

/** Gives a key that a quota of 0 blocks the counter of its grants, to read its usage and period. */
export function countZeroQuota(matched: Matched): Matched {
  const { zeroQuota, isBlocked } = matched
  if (zeroQuota === undefined || !isBlocked) return matched
  const { counter, limits } = zeroQuota
  return { ...matched, counter, limits: withOneToken(limits), isBlocked: undefined }
}

/** Whether the key can have usage under a quota of 0. */
function hasHadGrants({ grants }: CountedRule, { key, exactKey, zeroQuota }: Matched): boolean {
  return zeroQuota !== undefined && grants !== undefined && grants.list(key, exactKey).length > 0
}

function addGrants({ grants, counters }: CountedRule, matched: Matched, nowMs: number): void {
  const { key, exactKey, counter, billingDay, limits: ownLimits, zeroQuota } = matched
  const tokens = grants?.find(key, nowMs, exactKey)
  if (tokens !== undefined && zeroQuota !== undefined) {
    // No billing day, so no grant needs a confirmation: if that failed, the check would have a limit of 0.
    const plan = { ...zeroQuota, ownLimits: undefined, billingDay: undefined }
    const raised = limitsWithGrants(plan, tokens, nowMs)
    if (raised !== undefined && 'limits' in raised && !raised.limits.some(isZero))
      Object.assign(matched, raised, { counter: zeroQuota.counter, isBlocked: undefined })
  }
  if (tokens === undefined || counter === undefined) return
  const limits = ownLimits ?? counters.get(counter)?.limits
  Object.assign(
    matched,
    limits && limitsWithGrants({ counter, limits, ownLimits, billingDay }, tokens, nowMs),
  )
}

function limitsOfKey(
  entry: CountedRule,
  key: string,
  facts: RequestFacts,
  nowMs: number,
  ofRequest: LimitSet | undefined,
  { configured, tier, skipsBlocks }: KnownLimits,
  exactKey: string | undefined,
): Matched {
  const { rule, runTimeKeys, overrides } = entry
  const changed =
    runTimeKeys &&
    (runTimeOverride(entry, exactKey, nowMs, skipsBlocks) ??
      runTimeOverride(entry, key, nowMs, skipsBlocks) ??
      runTimeOverride(entry, addressInKey(key), nowMs, skipsBlocks))
  if (changed !== undefined) {
    return createMatched(rule, key, individualCounting(rule, changed.limits), changed)
  }
  if (configured) return createMatched(rule, key, individualCounting(rule, configured))
  const match = configured === null ? undefined : overrides?.find(key, nowMs, exactKey)
  if (match !== undefined && !(skipsBlocks && match.counting.isBlocked))
    return createMatched(rule, key, match.counting, match.override)
  if (ofRequest !== undefined) {
    const counting =
      typeof ofRequest === 'object' && ofRequest.some(isZero)
        ? zeroQuotaCounting(rule, ofRequest, rule.name)
        : individualCounting(rule, ofRequest)
    return createMatched(rule, key, counting)
  }
  const ofTier = limitsOfTier(entry, key, facts, tier)
  if (!(skipsBlocks && ofTier.isBlocked && isTiered(rule.limits))) return ofTier
  if (hasHadGrants(entry, ofTier)) return ofTier
  return limitsOfTier(entry, key, facts, rule.limits.fallback)
}

function runTimeOverride(
  { rule, runTimeKeys }: CountedRule,
  key: string | undefined,
  nowMs: number,
  skipsBlocks = false,
): OverrideDefinition | undefined {
  if (key === undefined) return undefined
  let changed = runTimeKeys?.find(key)
  while (
    changed !== undefined &&
    (!isInForce(changed, nowMs) || (skipsBlocks && changed.limits === BLOCKED))
  )
    changed = changed.afterwards
  if (changed === undefined) return undefined
  const { limits, expiresMs, billingDay } = changed
  return { rule: rule.name, key, limits, expiresMs, billingDay }
}

function limitsOfTier(
  entry: CountedRule,
  key: string,
  facts: RequestFacts,
  knownTier: string | undefined,
): Matched {
  const tier = findTier(entry, knownTier) ?? tierOf(entry, facts)
  const tierName = tier === NO_TIER ? undefined : tier
  const canaries = entry.canaries?.get(tier)
  const group = canaries?.groupOf(key)
  const counting = (group?.isCanary ? canaries?.counting : entry.tiers.get(tier)) ?? {}
  const matched = createMatched(entry.rule, key, counting, undefined, tierName)
  return group === undefined ? matched : Object.assign(matched, { group })
}

/** Whether the key has other limits than its rule or tier gives it, also in a rollout. */
export function hasOwnLimits({ override, limits, tier, group }: Matched): boolean {
  return override !== undefined || (limits !== undefined && (tier ?? group) === undefined)
}

export function tierOf(entry: CountedRule, facts: RequestFacts): string {
  const { rule } = entry
  if (!isTiered(rule.limits)) return NO_TIER
  return findTier(entry, givenTier(rule, facts)) ?? rule.limits.fallback
}

/** The tier with this name in any spelling. The names of tiers are folded already. */
export function findTier({ rule, tiers }: CountedRule, name?: string): string | undefined {
  if (name === undefined || tiers.has(name)) return name
  if (!isTiered(rule.limits) || rule.limits.isExact) return undefined
  const folded = foldSelector(name)
  return tiers.has(folded) ? folded : undefined
}

/** The tier that a request names, whether it exists or not. */
export function givenTier(rule: RuleDefinition, facts: RequestFacts): string | undefined {
  if (!isTiered(rule.limits)) return undefined
  const expansion = expandText(rule.limits.template, rule.name, facts)
  return expansion.type === 'key' ? expansion.key : undefined
}

/** No spread: V8 needs some microseconds for an object literal with one. */
function createMatched(
  rule: RuleDefinition,
  key: string,
  { counter, limits, isBlocked, zeroQuota }: Counting,
  override?: OverrideDefinition,
  tier?: string,
): Matched {
  return { rule, key, counter, limits, isBlocked, zeroQuota, override, tier }
}
