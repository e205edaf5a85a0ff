import { denialText, retryAfterSeconds } from '../../../rules/evaluation/denial-text.ts'
import type { AnswerReason } from '../../../rules/evaluation/rule-answer.ts'
import { type Problem, problem } from '../../server/problem.ts'

/** The details of a denied check that its client gets. */
export interface DeniedCheck {
  readonly reason: AnswerReason
  readonly retryAfterMs: number
  /** The name of the exceeded limit; see `policyName`. */
  readonly policy: string
}

/** The problem for a rate-limited client: 429, or 503 if no quota was used up. */
export function deniedCheckProblem({ reason, retryAfterMs, policy }: DeniedCheck): Problem {
  const seconds = retryAfterSeconds({ retryAfterMs })
  if (reason === 'overloaded') {
    return problem(
      'overloaded',
      `This node cannot count any more keys at the moment: retry in ${seconds} s.`,
      { retryAfterMs },
    )
  }
  return problem('quota_exceeded', denialText(reason, policy, seconds), {
    'violated-policies': [policy],
    retryAfterMs,
  })
}
