import { SMALL_CLUSTER_MEMBERS_MAX } from '../../../cluster/membership/cluster-mode.ts'
import { quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { needsAllCounts } from '../../core/limiter/overshoot/key-level.ts'
import { smallestBurst } from '../../core/limiter/overshoot/overshoot-limits.ts'
import { overshootOf, type RuleDefinition, type RulesDefinition } from '../definition.ts'
import { renderLimit } from '../render-limit.ts'
import { limitSetsOf, usualLimitsOf } from './rule-warnings.ts'

/** Finds settings of valid rules for which many users prefer an alternative. */
export function findSuggestions(
  definition: RulesDefinition,
  warnings: readonly UnlocatedError[],
): readonly UnlocatedError[] {
  const { rules } = definition
  const unusedOvershoots = new Set(
    warnings.filter(({ code }) => code === 'overshoot_unused').map(({ path }) => Number(path[1])),
  )
  return [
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
