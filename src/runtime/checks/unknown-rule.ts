import type { Rejection } from '../../core/limiter/check.ts'
import {
  ruleNotLoadedRejection,
  unknownRuleRejection,
} from '../../core/limiter/check-validation.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'

/**
 * The rejection for a rule that this node does not have. While other nodes have other rules, the
 * name may be right, and this node may only be late with its reload.
 */
export function unknownRule(rule: string, book: RuleBook, areRulesDiffering: boolean): Rejection {
  if (areRulesDiffering) return ruleNotLoadedRejection(rule)
  const known = book.definitions.map(({ name }) => name)
  return unknownRuleRejection(rule, known)
}
