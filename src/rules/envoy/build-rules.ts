import { keyOfValues, PREFIX_AFTER_NAME } from '../matching/key-template.ts'
import type { LimitsShape, OverrideShape, RuleShape, RulesShape } from '../validation/schema.ts'
import { enterSharedRule } from './build-domain-rules.ts'
import type { OpenLimit } from './build-tree.ts'
import {
  type DescriptorOutcome,
  isWildcard,
  listKeyPaths,
  listOutcomes,
} from './descriptor-outcomes.ts'
import {
  type CountedLimit,
  DESCRIPTOR_UNITS,
  type DescriptorLevel,
  type DescriptorUnit,
  listDescriptorLimits,
} from './descriptor-tree.ts'
import { orderByText } from './order-outcomes.ts'
import { RuleNames } from './rule-names.ts'
import { REQUEST_LIMITS_RULE, windowOf } from './windows.ts'

/** Limits that one rule counts: those with the same keys, period and mode. */
interface RuleGroup {
  readonly domain: string
  readonly keys: readonly string[]
  readonly unit: DescriptorUnit
  readonly mode: CountedLimit['mode']
  /** By level, the pattern whose values share their limit. */
  readonly sharedPatterns: readonly (string | undefined)[]
}

/**
 * Converts the limits of all domains to a rules file, and enters the rules into the tree. There is
 * one rule for each sequence of keys, and an override for each value with a limit of its own.
 *
 * Each mode needs its own rule. The rule of the enforced limits has no mode in its name. So it keeps
 * its name and its counts when limits in other modes are added. If no limit is enforced, the first
 * other rule has the name without a mode.
 */
export function buildRules(domains: ReadonlyMap<string, DescriptorLevel>): RulesShape {
  const names = new RuleNames()
  const rules: RuleShape[] = []
  const overrides: OverrideShape[] = []
  for (const [domain, level] of domains) {
    for (const keys of listKeyPaths(level)) {
      const outcomes = orderByText(listOutcomes(level, keys))
      const byPattern = keys.map((_, at) => Map.groupBy(outcomes, ({ patterns }) => patterns[at]))
      const named = new Set<string>()
      for (const group of groupsOf(domain, keys, outcomes)) {
        const id = JSON.stringify({ ...group, mode: undefined })
        const ownParts = named.has(id) ? [group.mode] : []
        named.add(id)
        const name = names.create([...nameParts(group), ...ownParts], [id, ...ownParts].join())
        // Each value with `share_threshold` has a group, so a group must not search all outcomes.
        const at = group.sharedPatterns.findIndex((pattern) => pattern !== undefined)
        const near = byPattern[at]?.get(group.sharedPatterns[at]) ?? outcomes
        const own = near.filter((outcome) => isInRange(outcome, group))
        rules.push(createRule(name, group, own))
        overrides.push(...createOverrides(name, group, own))
      }
    }
    // The limits that still have no rule apply only to descriptors that contain the exact text of a
    // wildcard, such as `a*`.
    for (const { counted } of listDescriptorLimits(level)) {
      if (counted?.rule === '') enterSharedRule(counted, REQUEST_LIMITS_RULE)
    }
  }
  return { version: 1, defaults: { algorithm: 'fixed-window' }, rules, overrides }
}

function groupsOf(
  domain: string,
  keys: readonly string[],
  outcomes: readonly DescriptorOutcome[],
): RuleGroup[] {
  const groups = new Map<string, RuleGroup>()
  for (const { patterns, shared, node } of outcomes) {
    const counted = node?.limit?.counted
    if (counted === undefined) continue
    const { mode, currentLimit } = counted
    const { unit } = currentLimit
    const sharedPatterns = patterns.map((pattern, index) => (shared[index] ? pattern : undefined))
    const group = { domain, keys, unit, mode, sharedPatterns }
    groups.set(JSON.stringify(group), group)
  }
  const priority = ({ mode }: RuleGroup) => (mode === 'enforce' ? 1 : 0)
  return [...groups.values()].sort((a, b) => priority(b) - priority(a))
}

function nameParts({ domain, keys, unit, sharedPatterns }: RuleGroup): string[] {
  const parts = keys.flatMap((key, index) => [key, sharedPatterns[index] ?? []].flat())
  return [domain, ...parts, unit]
}

/** Whether the rule can see descriptors with this outcome. */
function isInRange({ patterns }: DescriptorOutcome, { sharedPatterns }: RuleGroup): boolean {
  return sharedPatterns.every((shared, index) => {
    return shared === undefined || shared === patterns[index]
  })
}

function limitIn({ node, shared }: DescriptorOutcome, group: RuleGroup): OpenLimit | undefined {
  const counted = node?.limit?.counted
  const isOwn =
    counted?.mode === group.mode &&
    counted.currentLimit.unit === group.unit &&
    shared.every((isShared, index) => isShared === (group.sharedPatterns[index] !== undefined))
  return isOwn ? counted : undefined
}

function createRule(
  name: string,
  group: RuleGroup,
  outcomes: readonly DescriptorOutcome[],
): RuleShape {
  const { domain, keys, mode, sharedPatterns } = group
  const general = outcomes.at(-1)
  const limit = general && limitIn(general, group)
  for (const outcome of outcomes) enterRule(name, limitIn(outcome, group), limit)
  const descriptor = Object.fromEntries(
    keys.map((key, index) => [key, sharedPatterns[index] ?? '*']),
  )
  return {
    name,
    ...(canSelect(keys) && { match: { domain, descriptor }, key: keyTemplate(group) }),
    ...(mode !== 'enforce' && { mode: 'shadow' }),
    limits: limitsText(limit),
    limits_from_request: true,
  }
}

/** Completes the limit in the tree. */
function enterRule(name: string, limit: OpenLimit | undefined, general: OpenLimit | undefined) {
  if (limit === undefined) return
  const { requestsPerUnit, unit } = limit.currentLimit
  limit.rule = name
  const isGeneral = requestsPerUnit === general?.currentLimit.requestsPerUnit
  if (!isGeneral && requestsPerUnit > 0) limit.limits = windowOf(requestsPerUnit, unit)
}

function limitsText(limit: OpenLimit | undefined): LimitsShape {
  if (limit === undefined) return 'unlimited'
  const { requestsPerUnit, unit } = limit.currentLimit
  return [{ rate: `${requestsPerUnit}/${DESCRIPTOR_UNITS[unit].rate}` }]
}

/** Whether a rule can select descriptors with these keys: each is a name, and there is no `*`. */
function canSelect(keys: readonly string[]): boolean {
  const isName = (key: string) => !/[{}]|\*$/.test(key) && !PREFIX_AFTER_NAME.test(key)
  return new Set(keys).size === keys.length && keys.every(isName)
}

function keyTemplate({ keys, sharedPatterns }: RuleGroup): string {
  const variables = keys.filter((_, index) => sharedPatterns[index] === undefined)
  if (variables.length === 0) return '{rule}'
  return variables.map((key) => `{descriptor.${key}}`).join(':')
}

function createOverrides(
  rule: string,
  group: RuleGroup,
  outcomes: readonly DescriptorOutcome[],
): OverrideShape[] {
  const isCounted = (_: string, level: number) => group.sharedPatterns[level] === undefined
  if (!group.keys.some(isCounted)) return []
  const others = outcomes.slice(0, -1)
  // Without a limit for many values, an exemption from it would have no effect.
  const needsExemptions = outcomes.some((outcome) => {
    return outcome.patterns.some(isWildcard) && limitIn(outcome, group) !== undefined
  })
  return others.flatMap((outcome): OverrideShape[] => {
    const limit = limitIn(outcome, group)
    if (limit === undefined && !needsExemptions) return []
    const key = keyOfValues(outcome.patterns.filter(isCounted))
    const name = limit?.currentLimit.name
    return [{ rule, key, limits: limitsText(limit), ...(name && { reason: name }) }]
  })
}
