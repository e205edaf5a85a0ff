import { SMALL_CLUSTER_MEMBERS_MAX } from '../../../cluster/membership/cluster-mode.ts'
import { quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { needsAllCounts } from '../../core/limiter/overshoot/key-level.ts'
import { smallestBurst } from '../../core/limiter/overshoot/overshoot-limits.ts'
import { overshootOf, type RuleDefinition, type RulesDefinition } from '../definition.ts'
import { renderLimit } from '../render-limit.ts'
import { limitSetsOf, usualLimitsOf } from './rule-warnings.ts'
import type { RulesShape } from './schema.ts'

/** Finds settings of valid rules for which many users prefer an alternative. */
export function findSuggestions(
  definition: RulesDefinition,
  shape: RulesShape,
  warnings: readonly UnlocatedError[],
): readonly UnlocatedError[] {
  const { rules } = definition
  const unusedOvershoots = new Set(
    warnings.filter(({ code }) => code === 'overshoot_unused').map(({ path }) => Number(path[1])),
  )
  return [
    ...rules.flatMap(suggestNetworks),
    ...suggestPartitionPolicy(definition),
    ...suggestLoosePaths(shape),
    ...rules.flatMap((rule, index) => suggestTwoRules(rule, index, definition)),
    ...rules.flatMap((rule, index) =>
      unusedOvershoots.has(index) ? [] : suggestShortLimit(rule, index, definition),
    ),
  ]
}

/** No warning, because the rule works in a small cluster, and the file does not say the size. */
function suggestShortLimit(
  rule: RuleDefinition,
  index: number,
  definition: RulesDefinition,
): UnlocatedError[] {
  if (overshootOf(rule) === undefined || rule.headers === 'none') return []
  if (rule.limitsFromRequest || rule.mode === 'off') return []
  return usualLimitsOf(rule, definition).flatMap(({ tier, limits }): UnlocatedError[] => {
    const shown = limits.find(({ burst }) => burst === smallestBurst(limits))
    if (shown === undefined || !needsAllCounts(shown)) return []
    const ofTier = tier === undefined ? '' : ` of tier ${quote(tier)}`
    const message = `above ${SMALL_CLUSTER_MEMBERS_MAX} nodes, the owner decides each check, because only it knows the headers for ${renderLimit(shown)}${ofTier}: add a limit per second or minute with a smaller burst, or write headers: none`
    const path = ['rules', `${index}`, 'overshoot']
    return [{ path, at: 'value', code: 'overshoot_needs_rate', message }]
  })
}

/** Users may expect that a refund returns the tokens of all limits. */
function suggestTwoRules(
  rule: RuleDefinition,
  index: number,
  definition: RulesDefinition,
): UnlocatedError[] {
  const hasBoth = limitSetsOf(rule, definition).some((limits) => {
    if (typeof limits === 'string') return false
    const permits = limits.filter(({ algorithm }) => algorithm?.type === 'concurrency').length
    return permits > 0 && (permits < limits.length || rule.regionLimits !== undefined)
  })
  if (!hasBoth || rule.mode === 'off') return []
  const message =
    'beside concurrency, a refund or a plain settlement returns only permits, and the other limits keep their tokens: to return both, put the limits into two rules'
  return [
    { path: ['rules', `${index}`, 'name'], at: 'value', code: 'refund_keeps_tokens', message },
  ]
}

/**
 * The default is a released one, and not what the manual advises. Only for the first rule that could have
 * `fair`, because one line in `defaults` answers for all.
 */
function suggestPartitionPolicy(definition: RulesDefinition): UnlocatedError[] {
  const index = definition.rules.findIndex((rule) => {
    const hasOneOwner = rule.regions === undefined && rule.regionLimits === undefined
    const isLimited = limitSetsOf(rule, definition).some((limits) => typeof limits !== 'string')
    return rule.onPartition === undefined && hasOneOwner && isLimited && rule.mode !== 'off'
  })
  if (index < 0) return []
  const path = ['rules', `${index}`, 'name']
  const message =
    'without on_partition, a network split can refuse keys that are within their limit: write on_partition: fair for an API, share for logins, or majority to keep the default'
  return [{ path, at: 'value', code: 'partition_policy_unset', message }]
}

/** Only for the first path, because the routers behind Weir are usually the same for all. */
function suggestLoosePaths({ rules, defaults }: RulesShape): UnlocatedError[] {
  if (defaults?.loose_paths !== undefined) return []
  const index = rules.findIndex(({ match, loose_paths: isLoose }) => {
    return isLoose === undefined && /[a-z]/i.test(match?.path ?? '')
  })
  const text = rules[index]?.match?.path
  if (text === undefined) return []
  const path = ['rules', `${index}`, 'match', 'path']
  const message = `path ${quote(text)} is compared with case and with a slash at the end, which many routers ignore: write defaults: { loose_paths: true } if yours does, otherwise false`
  return [{ path, at: 'value', code: 'paths_exact', message }]
}

/** An IPv6 customer has a network, and can use another of its addresses for each request. */
function suggestNetworks({ key, onMissingKey }: RuleDefinition, index: number): UnlocatedError[] {
  const templates = { key, on_missing_key: onMissingKey }
  return Object.entries(templates).flatMap(([field, template]): UnlocatedError[] => {
    const parts = typeof template === 'object' ? template.parts : []
    const isUngrouped = parts.some((part) => {
      return typeof part === 'object' && part.type === 'ip' && part.prefix === undefined
    })
    if (!isUngrouped) return []
    const path = ['rules', `${index}`, field]
    const message =
      '{ip} counts each IPv6 address separately, and a client has many: write {ip/32,64}'
    return [{ path, at: 'value', code: 'ip_not_grouped', message }]
  })
}
