import { quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import type { RuleDefinition, RulesDefinition } from '../definition.ts'
import { limitSetsOf } from './rule-warnings.ts'
import type { RulesShape } from './schema.ts'

/** Finds settings of valid rules for which many users prefer an alternative. */
export function findSuggestions(
  definition: RulesDefinition,
  shape: RulesShape,
): readonly UnlocatedError[] {
  const { rules } = definition
  return [
    ...rules.flatMap(suggestNetworks),
    ...suggestPartitionPolicy(definition),
    ...suggestLoosePaths(shape),
    ...rules.flatMap((rule, index) => suggestTwoRules(rule, index, definition)),
  ]
}

/** Programs for release 0.3.0 expect that a refund returns the tokens of all limits. */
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
    const hasOneOwner =
      rule.local !== true && rule.regions === undefined && rule.regionLimits === undefined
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
