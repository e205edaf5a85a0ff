import type { Rejection } from '../../core/limiter/check.ts'
import type { RuledCheck } from '../../rules/evaluation/priority-by-rules.ts'
import type { RuleBook } from '../../rules/rule-book.ts'

/** How long a client waits after an overloaded node has rejected its request. */
export const OVERLOADED_RETRY_AFTER_S = 1

/** Says which checks an overloaded node rejects. */
export interface CheckShedding {
  /** False while the node is in time. Then it rejects nothing. */
  readonly active: boolean
  /** Whether the rules of the check have a priority that is rejected now. Counts the rejection. */
  rejectsByRule(book: RuleBook, check: RuledCheck): boolean
}

export const OVERLOADED_REJECTION: Rejection = {
  type: 'rejected',
  code: 'overloaded',
  detail: `This node receives more requests than it can answer in time: retry in ${OVERLOADED_RETRY_AFTER_S} s.`,
}
