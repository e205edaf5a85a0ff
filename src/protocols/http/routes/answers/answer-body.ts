import type { RuleAnswer } from '../../../../rules/evaluation/rule-answer.ts'

/** The fields of `JointAnswerBody`. */
export type AnswerFields = Omit<
  RuleAnswer,
  'type' | 'limitIndex' | 'limitStates' | 'matched' | 'missing' | 'each' | 'shadowed'
> & { readonly steps?: readonly AnswerFields[] }

type Writable<Value> = { -readonly [Name in keyof Value]: Value[Name] }

/**
 * What a caller gets of an answer, without the fields that have no value. It shares no object with the
 * node. `isJoint`: whether the answer of each step is listed.
 */
export function toAnswerBody(answer: RuleAnswer, isJoint = false): AnswerFields {
  const body: Writable<AnswerFields> = {
    allowed: answer.allowed,
    rule: answer.rule,
    limit: answer.limit,
    remaining: answer.remaining,
    retryAfterMs: answer.retryAfterMs,
    resetMs: answer.resetMs,
    reason: answer.reason,
    decidedBy: answer.decidedBy,
    consistency: answer.consistency,
    overshootBound: answer.overshootBound,
    weight: answer.weight,
    owner: answer.owner,
    node: answer.node,
  }
  const { delayMs, adapt, permit, blockedByPlan, used, usage, each } = answer
  if (delayMs !== undefined) body.delayMs = delayMs
  if (adapt !== undefined) body.adapt = { ...adapt }
  if (permit !== undefined) body.permit = permit
  if (blockedByPlan !== undefined) body.blockedByPlan = blockedByPlan
  if (used !== undefined) body.used = used
  if (usage !== undefined) body.usage = usage
  if (isJoint && each !== undefined) body.steps = each.map((step) => toAnswerBody(step))
  return body
}
