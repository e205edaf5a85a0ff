import type { UnlocatedError } from '../../base/documents/diagnostic.ts'
import { SHARED_TABLES_MAX } from '../../core/limiter/check-validation.ts'
import { canHaveOtherLimits, SHARED_NAME_LENGTH_MAX } from '../book/counter-name.ts'
import { areTooLongForRule, countSharedTables } from '../book/shared-counter.ts'
import { isTiered, type RuleDefinition, type RulesDefinition } from '../definition.ts'

/** Finds rules whose names are too long for individual limits. */
export function validateNameLengths({ rules, overrides }: RulesDefinition): UnlocatedError[] {
  const overridden = new Set(overrides.map(({ rule }) => rule))
  return rules.flatMap((rule, index): UnlocatedError[] => {
    const { name, limitsFromRequest } = rule
    const isTogether = demandsTogether(rule)
    const hasIndividualLimits =
      isTogether || overridden.has(name) || limitsFromRequest !== undefined
    if (!hasIndividualLimits || canHaveOtherLimits(name)) return []
    const cause = isTogether ? 'tiers_count: together' : 'overrides or limits_from_request'
    const message = `the name of a rule with ${cause} has at most ${SHARED_NAME_LENGTH_MAX} characters: shorten it`
    const path = ['rules', String(index), 'name']
    return [{ path, at: 'value', code: 'rule_name_too_long', message }]
  })
}

/** Finds tiers whose limits a check cannot carry, as it must if the tiers count together. */
export function validateTierLengths({ rules, tiers }: RulesDefinition): UnlocatedError[] {
  const together = rules.filter(demandsTogether)
  return tiers.flatMap(({ name, limits }): UnlocatedError[] => {
    const rule = together.find((one) => areTooLongForRule(one, limits))
    if (rule === undefined) return []
    const message = `tier "${name}" has too many limits for rule "${rule.name}" with tiers_count: together: use fewer`
    return [{ path: ['tiers', name, 'limits'], at: 'key', code: 'malformed_value', message }]
  })
}

/** Finds rules whose overrides and tiers need more shared key tables than a rule can have. */
export function validateSharedTables(definition: RulesDefinition): UnlocatedError[] {
  const overridden = new Set(definition.overrides.map(({ rule }) => rule))
  return definition.rules.flatMap((rule): UnlocatedError[] => {
    const isTogether = demandsTogether(rule)
    if (!isTogether && !overridden.has(rule.name)) return []
    const count = countSharedTables(rule, definition, isTogether)
    if (count <= SHARED_TABLES_MAX) return []
    const message = `the ${isTogether ? 'tiers and ' : ''}overrides of rule "${rule.name}" have ${count} different periods or refill times, and at most ${SHARED_TABLES_MAX} are possible: use fewer`
    const path = [isTogether ? 'tiers' : 'overrides']
    return [{ path, at: 'key', code: 'too_many_tables', message }]
  })
}

function demandsTogether({ limits }: RuleDefinition): boolean {
  return isTiered(limits) && limits.countsTogether === true
}
