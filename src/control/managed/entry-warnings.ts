import { isTiered } from '../../rules/definition.ts'
import { findLimitWarnings, findPairWarnings } from '../../rules/validation/pair-errors.ts'
import { shapeOf } from './effective-rules.ts'
import type { LimitEntry } from './limit-entry.ts'
import type { ManagedLimits } from './managed-limits.ts'
import { mergeRules } from './merged-rules.ts'

/** The warnings that a rules file with this valid entry would get for its pairs of features. */
export function findEntryWarnings(limits: ManagedLimits, entry: LimitEntry): readonly string[] {
  const { book } = limits
  if ('name' in entry) {
    const merged = mergeRules({ ...shapeOf(book), rules: [] }, [{ id: entry.name, entry }])
    if (merged.type === 'invalid') return []
    return findPairWarnings(merged.definition, merged.shape).map(({ message }) => message)
  }
  const rules = book.definitions.filter((rule) => {
    return 'rule' in entry ? rule.name === entry.rule : isTiered(rule.limits)
  })
  const compile = () => limits.compile(entry.limits) ?? 'unlimited'
  return rules.flatMap((rule) => {
    // The limits of a tier apply in several rules.
    const prefix = 'rule' in entry ? '' : `rule ${rule.name}: `
    return [...new Set(findLimitWarnings(rule, compile))].map((warning) => prefix + warning)
  })
}
