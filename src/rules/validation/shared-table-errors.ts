import { GOSSIP_INTERVAL_MS } from '../../../cluster/resource-limits.ts'
import type { UnlocatedError } from '../../base/documents/diagnostic.ts'
import { SHARED_TABLES_MAX } from '../../core/limiter/check-validation.ts'
import { createLimit } from '../../core/limiter/limit.ts'
import { sharedTableName } from '../../core/limiter/tables/shared-table.ts'
import { canHaveOtherLimits, SHARED_NAME_LENGTH_MAX } from '../counter-name.ts'
import type { LimitSet, RulesDefinition } from '../definition.ts'

/** Finds rules whose names are too long for individual limits. */
export function validateNameLengths({ rules, overrides }: RulesDefinition): UnlocatedError[] {
  const overridden = new Set(overrides.map(({ rule }) => rule))
  return rules.flatMap(({ name, limitsFromRequest }, index): UnlocatedError[] => {
    const hasIndividualLimits = overridden.has(name) || limitsFromRequest !== undefined
    if (!hasIndividualLimits || canHaveOtherLimits(name)) return []
    const message = `the name of a rule with overrides or limits_from_request has at most ${SHARED_NAME_LENGTH_MAX} characters: shorten it`
    const path = ['rules', String(index), 'name']
    return [{ path, at: 'value', code: 'rule_name_too_long', message }]
  })
}

/** Finds rules whose overrides need more shared key tables than a rule can have. */
export function validateSharedTables({ rules, overrides }: RulesDefinition): UnlocatedError[] {
  const limitsByRule = new Map<string, Set<LimitSet>>(rules.map(({ name }) => [name, new Set()]))
  for (const { rule, limits } of overrides) limitsByRule.get(rule)?.add(limits)
  return [...limitsByRule].flatMap(([rule, limits]): UnlocatedError[] => {
    const names = new Set([...limits].map(sharedTableOf))
    if (names.size <= SHARED_TABLES_MAX) return []
    const message = `the overrides of rule "${rule}" have ${names.size} different periods or refill times, and at most ${SHARED_TABLES_MAX} are possible: use fewer`
    return [{ path: ['overrides'], at: 'key', code: 'too_many_tables', message }]
  })
}

/** The name of the key table that keys with these limits share, without the rule. */
export function sharedTableOf(limits: LimitSet): string {
  if (typeof limits === 'string') return ''
  return sharedTableName(
    '',
    limits.map((policy) => createLimit(policy, GOSSIP_INTERVAL_MS, true)),
  )
}
