import type { Rejection } from '../../core/limiter/check.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { type RuledCheck, ruleNamesOf } from '../../rules/evaluation/priority-by-rules.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { Priority } from '../../rules/priority.ts'
import { uncountedAnswer } from './rule-evaluator.ts'

/** How long a client waits after an overloaded node has rejected its request. */
export const OVERLOADED_RETRY_AFTER_S = 1

/** Says which checks an overloaded node rejects. */
export interface CheckShedding {
  /** False while the node is in time. Then it rejects nothing. */
  readonly active: boolean
  /** Whether checks of this priority are rejected now. Counts the rejection. */
  rejects(priority: Priority): boolean
}

export const OVERLOADED_REJECTION: Rejection = {
  type: 'rejected',
  code: 'overloaded',
  detail: `This node receives more requests than it can answer in time: retry in ${OVERLOADED_RETRY_AFTER_S} s.`,
}

/**
 * For callers in the node's own process: an admission in place of `OVERLOADED_REJECTION`, if none of the rules
 * of the check is enforced. `node`: the name of this node.
 */
export function shedShadowAnswer(
  node: string,
  book: RuleBook,
  check: RuledCheck,
): RuleAnswer | undefined {
  const names = ruleNamesOf(book, check)
  const rules = book.definitions.filter(({ name }) => names.includes(name))
  if (rules[0] === undefined || rules.some(({ mode }) => mode === 'enforce')) return undefined
  return uncountedAnswer(node, rules[0].name, 'shadow')
}
