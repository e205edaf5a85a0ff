import type { Rejection } from '../../core/limiter/check.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { applyShadowMode } from '../../rules/evaluation/combined-answer.ts'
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
 * The same as a refusal, for callers in the node's own process. A check passes if none of its rules
 * is enforced. `node`: the name of this node.
 */
export function overloadedAnswer(node: string, book: RuleBook, check: RuledCheck): RuleAnswer {
  const names = ruleNamesOf(book, check)
  const rules = book.definitions.filter(({ name }) => names.includes(name))
  const enforced = rules.find(({ mode }) => mode === 'enforce')
  const waitMs = OVERLOADED_RETRY_AFTER_S * 1_000
  const refusal = Object.assign(
    uncountedAnswer(node, (enforced ?? rules[0])?.name ?? '', 'overloaded'),
    {
      allowed: false,
      limit: 0,
      remaining: 0,
      retryAfterMs: waitMs,
      resetMs: waitMs,
    },
  )
  return enforced === undefined ? applyShadowMode(refusal) : refusal
}
