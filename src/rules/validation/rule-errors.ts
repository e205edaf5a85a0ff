import { RULE_NAME_BYTES_MAX, RULES_MAX } from '../../../cluster/wire/resource-limits.ts'
import {
  errorAt,
  type Mistake,
  type Path,
  quote,
  type UnlocatedError,
} from '../../base/documents/diagnostic.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import type { LimitSet, RulesDefinition } from '../definition.ts'
import { parseNetwork } from '../matching/ip-network.ts'
import { hasVariables, type KeyTemplate, parseKeyTemplate } from '../matching/key-template.ts'
import { billingDayProblem, isMisread, parseBillingDay } from '../values/billing-day.ts'
import { parseExpiry, parseTimestamp } from '../values/timestamp.ts'
import { isMapping, type Mapping, validateDuration, validateLimit } from './limit-errors.ts'
import { TIER_NAME } from './tier-names.ts'

/**
 * Finds errors in rules beyond the types of their fields. Accepts any value, so that one error does
 * not hide another.
 */
export function validateSemantics(value: unknown): UnlocatedError[] {
  if (!isMapping(value)) return []
  const rules = locateMappings(['rules'], value.rules)
  const tiers = locateTiers(value.tiers)
  const names = rules.flatMap(([, { name }]) => (typeof name === 'string' ? [name] : []))
  const tierNames = tiers.map(([path]) => path.at(-1) ?? '')
  const fallback = isMapping(value.defaults) ? value.defaults.algorithm : undefined
  const algorithm = typeof fallback === 'string' ? fallback : 'token-bucket'
  const overrides = Array.isArray(value.overrides) ? value.overrides.filter(isMapping) : []
  return [
    ...[...rules, ...tiers].flatMap(([path, owner]) => {
      return validateLimitList(path, owner.limits, algorithm)
    }),
    ...rules.flatMap((rule) => [...validateRule(rule), ...validateTierChoice(rule, tierNames)]),
    ...tiers.flatMap(validateTierName),
    ...validateOverrides(value.overrides, names, algorithm),
    ...findDuplicateNames(rules),
    ...validateTableCount(rules, tierNames.length, overrides),
  ]
}

/** Finds errors in the `limits` of `owner`. */
export function validateLimitList(
  owner: Path,
  limits: unknown,
  fallback: string,
): UnlocatedError[] {
  return locateMappings([...owner, 'limits'], limits).flatMap(([path, limit]) =>
    validateLimit(path, limit, fallback),
  )
}

type LocatedMapping = readonly [path: Path, value: Mapping]

function locateMappings(path: Path, list: unknown): LocatedMapping[] {
  if (!Array.isArray(list)) return []
  return list.flatMap((item: unknown, index): LocatedMapping[] =>
    isMapping(item) ? [[[...path, String(index)], item]] : [],
  )
}

function locateTiers(tiers: unknown): LocatedMapping[] {
  if (!isMapping(tiers)) return []
  return Object.entries(tiers).flatMap(([name, tier]): LocatedMapping[] => [
    [['tiers', name], isMapping(tier) ? tier : {}],
  ])
}

function validateRule([path, rule]: LocatedMapping): UnlocatedError[] {
  const when = isMapping(rule.adapt) ? rule.adapt.when : undefined
  const errors = [
    ...validateTemplates(path, rule),
    ...validateDuration([...path, 'block'], rule.block),
    ...validateDuration(
      [...path, 'adapt', 'when', 'latency_p95'],
      isMapping(when) && when.latency_p95,
    ),
    ...validateNetworks([...path, 'match', 'ip'], isMapping(rule.match) ? rule.match.ip : []),
  ]
  if (hasLimitPerRegion(rule)) errors.push(...validateNameLength([path, rule], 0, 'per: region'))
  if (rule.key === undefined) {
    if (rule.match !== undefined) {
      const fix =
        'set who is limited, such as {"key":"{ip}"}, or {"key":"{rule}"} for one limit for all'
      const message = `missing property "key" of a rule with match: ${fix}`
      errors.push(errorAt('missing_property', path, 'value', message))
    }
    if (rule.on_missing_key !== undefined) {
      const message = 'on_missing_key without key: add a key, or remove it'
      errors.push(errorAt('property_alone', [...path, 'on_missing_key'], 'key', message))
    }
  }
  if (rule.limits === undefined && rule.tier === undefined) {
    const message = 'missing property "limits", such as {"limits":[{"rate":"100/s"}]}'
    errors.push(errorAt('missing_property', path, 'value', message))
  }
  return errors
}

function hasLimitPerRegion({ limits }: Mapping): boolean {
  return [limits].flat().some((limit) => isMapping(limit) && limit.per !== undefined)
}

function validateNetworks(path: Path, networks: unknown): UnlocatedError[] {
  return [networks].flat().flatMap((text, index): UnlocatedError[] => {
    if (typeof text !== 'string' || parseNetwork(text) !== undefined) return []
    const message = `ip ${quote(text)} is not a network: write an address, or an address and a prefix length, as in 10.0.0.0/8`
    const place = Array.isArray(networks) ? [...path, `${index}`] : path
    return [errorAt('malformed_value', place, 'value', message)]
  })
}

const TEMPLATE_FIELDS = ['key', 'on_missing_key', 'tier', 'billing_day'] as const

function validateTemplates(path: Path, rule: Mapping): UnlocatedError[] {
  return TEMPLATE_FIELDS.flatMap((field): UnlocatedError[] => {
    const value = rule[field]
    const isList = field === 'on_missing_key' && Array.isArray(value)
    if (isList && (value.length !== 2 || isKeyAction(value[0]) || value[1] !== 'skip')) {
      const message =
        'on_missing_key: a list must have one template and then skip: write for example ["{cookie.sid}", skip]'
      return [errorAt('malformed_value', [...path, field], 'value', message)]
    }
    const text = isList ? value[0] : value
    if (typeof text !== 'string' || text === '') return []
    if (field === 'on_missing_key' && isKeyAction(text)) return []
    const template = parseKeyTemplate(text)
    const error: Mistake | undefined =
      typeof template === 'string'
        ? { code: 'template_malformed', message: template }
        : missingVariableError(field, template)
    if (error === undefined) return []
    const { code, message } = error
    return [errorAt(code, [...path, field], 'value', `${field}: ${message}`)]
  })
}

function isKeyAction(value: unknown): boolean {
  return value === 'deny' || value === 'skip'
}

function missingVariableError(
  field: (typeof TEMPLATE_FIELDS)[number],
  template: KeyTemplate,
): Mistake | undefined {
  const { text } = template
  if (field === 'tier' || hasVariables(template)) return undefined
  if (field === 'billing_day') {
    if (parseBillingDay(text) !== undefined) return undefined
    const message = /^\d/.test(text)
      ? `${quote(text)} is not a date: ${billingDayProblem(text)}`
      : `${quote(text)} has no variable and is no date: write "{descriptor.since}" for a date in each check, or one for all keys such as 2026-01-31`
    return { code: codeOfDay(text), message }
  }
  if (field === 'on_missing_key') {
    const hint = suggestion(text, ['deny', 'skip'])
    const message = `${quote(text)} is not deny, skip or a template with a variable ${hint}`
    return { code: 'unknown_word', message }
  }
  const message = `${quote(text)} has no variable, so all requests would share one limit: write "{${text}}" if it is a variable, or "{rule}" for a shared limit`
  return { code: 'key_without_variable', message }
}

function codeOfDay(text: string): Mistake['code'] {
  return isMisread(text) ? 'billing_day_misread' : 'time_malformed'
}

function validateTierChoice(
  [path, rule]: LocatedMapping,
  known: readonly string[],
): UnlocatedError[] {
  const errors: UnlocatedError[] = []
  if (rule.tier === undefined) {
    return ['tier_default', 'tiers_count'].flatMap((property) => {
      if (rule[property] === undefined) return []
      const message = `${property} without tier: add a tier such as "{descriptor.plan}", or remove it`
      return errorAt('property_alone', [...path, property], 'key', message)
    })
  }
  if (rule.limits !== undefined) {
    const message = 'a rule cannot have both tier and limits: remove one of them'
    errors.push(errorAt('limits_and_tier', [...path, 'tier'], 'key', message))
  }
  if (rule.tier_default === undefined) {
    const example = JSON.stringify({ tier_default: known[0] ?? 'free' })
    const message = `missing property "tier_default" of a rule with tier, such as ${example}`
    errors.push(errorAt('missing_property', path, 'value', message))
  }
  const constants = [rule.tier, rule.tier_default].map((text, index) => {
    if (typeof text !== 'string') return undefined
    return index === 0 && /[{}]/.test(text) ? undefined : text
  })
  for (const [index, name] of constants.entries()) {
    if (name === undefined || known.includes(name)) continue
    const hint = known.length === 0 ? '("tiers" is missing: add it)' : suggestion(name, known)
    const field = index === 0 ? 'tier' : 'tier_default'
    const message = `tier ${quote(name)} is not defined ${hint}`
    errors.push(errorAt('tier_unknown', [...path, field], 'value', message))
  }
  const longest = Math.max(0, ...known.map((name) => Buffer.byteLength(name)))
  return [...errors, ...validateNameLength([path, rule], longest, 'its tiers')]
}

function validateTierName([path]: LocatedMapping): UnlocatedError[] {
  const name = path.at(-1) ?? ''
  if (TIER_NAME.test(name)) return []
  const message = `tier name ${quote(name)} must be lower-case letters, digits, ".", "_" and "-", beginning with a letter or digit`
  return [errorAt('malformed_value', path, 'key', message)]
}

/** Nodes send `rule@tier` and `rule!hash` as names, and names have a maximum length. */
function validateNameLength(
  [path, { name }]: LocatedMapping,
  suffixBytes: number,
  suffixOwner: string,
): UnlocatedError[] {
  if (typeof name !== 'string') return []
  const bytes = Buffer.byteLength(name) + 1 + suffixBytes
  if (bytes <= RULE_NAME_BYTES_MAX || Buffer.byteLength(name) > RULE_NAME_BYTES_MAX) return []
  const message = `name is too long by ${bytes - RULE_NAME_BYTES_MAX} together with ${suffixOwner}: shorten it`
  return [errorAt('rule_name_too_long', [...path, 'name'], 'value', message)]
}

/** There can be hundreds of thousands, so only those with errors are located. */
function validateOverrides(
  overrides: unknown,
  rules: readonly string[],
  algorithm: string,
): UnlocatedError[] {
  if (!Array.isArray(overrides)) return []
  const repeated = new RepeatedOverrides()
  return overrides.flatMap((override: unknown, index): UnlocatedError[] => {
    if (!isMapping(override)) return []
    const path = ['overrides', String(index)]
    return [
      ...validateLimitList(path, override.limits, algorithm),
      ...validateOverride([path, override], rules),
      ...repeated.find(override, index),
    ]
  })
}

function validateOverride(
  [path, override]: LocatedMapping,
  rules: readonly string[],
): UnlocatedError[] {
  const errors: UnlocatedError[] = []
  const { rule, expires, billing_day: billingDay } = override
  if (typeof rule === 'string') {
    const rulePath = [...path, 'rule']
    if (!rules.includes(rule)) {
      const message = `rule ${quote(rule)} is not defined ${suggestion(rule, rules)}`
      errors.push(errorAt('rule_unknown', rulePath, 'value', message))
    }
  }
  if (typeof billingDay === 'string' && parseBillingDay(billingDay) === undefined) {
    const message = `billing_day ${quote(billingDay)} is not a date: ${billingDayProblem(billingDay)}`
    errors.push(errorAt(codeOfDay(billingDay), [...path, 'billing_day'], 'value', message))
  }
  if (typeof expires === 'string' && parseExpiry(expires) === undefined) {
    const message = `expires ${quote(expires)} is not a time: write it like ${similarTime(expires)}`
    errors.push(errorAt('time_malformed', [...path, 'expires'], 'value', message))
  }
  return errors
}

/** Finds the overrides with a billing day that their rule would ignore. */
export function validateBillingDays({ rules, overrides }: RulesDefinition): UnlocatedError[] {
  const accepting = new Set(rules.flatMap(({ name, billingDay }) => (billingDay ? name : [])))
  return overrides.flatMap(({ rule, billingDay }, index) => {
    if (billingDay === undefined || accepting.has(rule)) return []
    const message = `the limits of rule ${quote(rule)} follow the calendar: give the rule billing_day: "{descriptor.since}", or remove this one`
    return errorAt('property_alone', ['overrides', `${index}`, 'billing_day'], 'key', message)
  })
}

/** The time in UTC if only parts are missing, otherwise an example. */
function similarTime(text: string): string {
  const [, day, time = '00:00', seconds = ':00'] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d)?)?$/.exec(text) ?? []
  const completed = `${day}T${time}${seconds}Z`
  return parseTimestamp(completed) === undefined ? '2026-12-31T00:00:00Z' : completed
}

function findDuplicateNames(rules: readonly LocatedMapping[]): UnlocatedError[] {
  const firstIndexes = new Map<string, number>()
  return rules.flatMap(([path, { name }]): UnlocatedError[] => {
    if (typeof name !== 'string') return []
    const index = Number(path.at(-1))
    const firstIndex = firstIndexes.get(name)
    if (firstIndex === undefined) {
      firstIndexes.set(name, index)
      return []
    }
    const message = `rule ${quote(name)} is already rules[${firstIndex}]: rename one, or put both limits into one rule`
    return [errorAt('rule_repeated', [...path, 'name'], 'value', message)]
  })
}

/** Finds overrides for the same key. */
class RepeatedOverrides {
  readonly #firstIndexes = new Map<string, Map<string, number>>()

  /** Call it for each override in order. */
  find({ rule, key }: Mapping, index: number): UnlocatedError[] {
    if (typeof rule !== 'string' || typeof key !== 'string') return []
    const ofRule = this.#firstIndexes.get(rule) ?? new Map<string, number>()
    this.#firstIndexes.set(rule, ofRule)
    const firstIndex = ofRule.get(key)
    if (firstIndex === undefined) {
      ofRule.set(key, index)
      return []
    }
    const message = `key ${quote(key)} of rule ${quote(rule)} is already overrides[${firstIndex}]: keep one`
    return [errorAt('override_repeated', ['overrides', `${index}`, 'key'], 'value', message)]
  }
}

function validateTableCount(
  rules: readonly LocatedMapping[],
  tiers: number,
  overrides: readonly Mapping[],
): UnlocatedError[] {
  const overridden = new Set(overrides.map(({ rule }) => rule))
  const tables = rules.reduce((sum, [, rule]) => {
    if (rule.tier === undefined) return sum + (hasLimitPerRegion(rule) ? 2 : 1)
    if (rule.tiers_count === 'together') return sum + 1
    const hasIndividualLimits = overridden.has(rule.name) || rule.limits_from_request === true
    return sum + tiers + (hasIndividualLimits ? 1 : 0)
  }, 0)
  // The schema already rejects too many rules.
  if (tables <= RULES_MAX || rules.length > RULES_MAX) return []
  const message = `rules and tiers need ${tables} key tables, and at most ${RULES_MAX} are possible: remove some`
  return [errorAt('too_many_tables', ['rules'], 'key', message)]
}

/** Finds costs above the smallest burst, which would never be allowed. */
export function validateCosts({ rules, tiers, overrides }: RulesDefinition): UnlocatedError[] {
  const tierBursts = tiers.map(({ limits }) => smallestBurst(limits))
  return rules.flatMap((rule, index) => {
    const smallestRuleBurst =
      typeof rule.limits === 'object' && 'template' in rule.limits
        ? Math.min(...tierBursts)
        : Math.min(smallestBurst(rule.limits), smallestBurst(rule.regionLimits ?? 'unlimited'))
    const errors: UnlocatedError[] = []
    const reason = (burst: number) =>
      `of ${rule.cost} is above the burst of ${burst} and would never be allowed: lower the cost, or raise the limit`
    if (rule.cost > smallestRuleBurst) {
      const path = ['rules', String(index), 'cost']
      errors.push(errorAt('cost_above_burst', path, 'value', `cost ${reason(smallestRuleBurst)}`))
    }
    for (const [overrideIndex, override] of overrides.entries()) {
      const burst = smallestBurst(override.limits)
      if (override.rule !== rule.name || rule.cost <= burst) continue
      const path = ['overrides', String(overrideIndex), 'limits']
      const message = `the cost of rule ${quote(rule.name)} ${reason(burst)}`
      errors.push(errorAt('cost_above_burst', path, 'value', message))
    }
    return errors
  })
}

function smallestBurst(limits: LimitSet): number {
  if (typeof limits === 'string') return Number.POSITIVE_INFINITY
  return Math.min(...limits.map(({ burst }) => burst))
}
