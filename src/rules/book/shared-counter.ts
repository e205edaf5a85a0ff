import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { SHARED_TABLES_MAX } from '../../core/limiter/check-validation.ts'
import { createLimit } from '../../core/limiter/limit.ts'
import { sharedTableName } from '../../core/limiter/tables/shared-table.ts'
import {
  countsTiersTogether,
  isTiered,
  type LimitSet,
  type RuleDefinition,
  type RulesDefinition,
} from '../definition.ts'
import { canHaveOtherLimits } from './counter-name.ts'
import { areTooLongForName, countedLimits } from './rule-counters.ts'

/**
 * Tiers share the counter of their rule by default. If they do not fit into it, they count apart.
 * With `tiers_count: together` that is an error: see `shared-table-errors.ts`.
 */
export function withUnfitTiersApart(definition: RulesDefinition): RulesDefinition {
  const rules = definition.rules.map((rule): RuleDefinition => {
    if (!isTiered(rule.limits) || !countsTiersTogether(rule)) return rule
    const fits =
      canHaveOtherLimits(rule.name) &&
      !definition.tiers.some(({ limits }) => areTooLongForRule(rule, limits)) &&
      countSharedTables(rule, definition, true) <= SHARED_TABLES_MAX
    return fits ? rule : { ...rule, limits: { ...rule.limits, countsApart: true } }
  })
  const isChanged = rules.some((rule, index) => rule !== definition.rules[index])
  return isChanged ? { ...definition, rules } : definition
}

/** Whether a check of the rule cannot carry these limits. */
export function areTooLongForRule(rule: RuleDefinition, limits: LimitSet): boolean {
  return areTooLongForName(rule.name, countedLimits(rule, limits))
}

/** The number of shared key tables that the overrides of a rule need, `withTiers` or without. */
export function countSharedTables(
  { name }: RuleDefinition,
  { tiers, overrides }: RulesDefinition,
  withTiers: boolean,
): number {
  const sets = new Set(withTiers ? tiers.map(({ limits }) => limits) : [])
  for (const { rule, limits } of overrides) if (rule === name) sets.add(limits)
  return new Set([...sets].map(sharedTableOf)).size
}

/** Thousands of keys share one object of limits. */
const TABLE_NAMES = new WeakMap<object, string>()

/** The name of the key table that keys with these limits share, without the rule. */
export function sharedTableOf(limits: LimitSet): string {
  if (typeof limits === 'string') return ''
  return TABLE_NAMES.getOrInsertComputed(limits, () => {
    return sharedTableName(
      '',
      limits.map((policy) => createLimit(policy, GOSSIP_INTERVAL_MS, true)),
    )
  })
}
