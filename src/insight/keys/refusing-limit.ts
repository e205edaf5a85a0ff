import type { LimitPolicy } from '../../core/limiter/policy.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { LimitUsage } from '../../rules/evaluation/usage.ts'

/** The limit that refuses the next check of a key. Of several, it is the one with the longest wait. */
export interface RefusingLimit {
  /** Such as `1000/month`. */
  readonly rate: string
  /** A sliding window or a permit may have room earlier. */
  readonly waitMs: number
}

/** `answer`: to a question with `usage`. Undefined if all limits have room for the cost of the rule. */
export function findRefusingLimit(
  book: RuleBook,
  { matched: shown, usage = [] }: RuleAnswer,
  nowMs: number,
): RefusingLimit | undefined {
  const matched = shown?.everywhere ?? shown
  if (matched === undefined) return undefined
  const { rule, counter, limits } = matched
  const counted = limits ?? book.coreRules.find(({ name }) => name === counter)?.limits ?? []
  const policies = [counted, rule.regionLimits].flatMap((set) =>
    typeof set === 'object' ? set : [],
  )
  const refusing = usage.flatMap((one, index) => {
    if (one.remaining >= rule.cost) return []
    return { rate: one.rate, waitMs: waitMsOf(one, policies[index], rule.cost, nowMs) }
  })
  return refusing.toSorted((a, b) => b.waitMs - a.waitMs)[0]
}

function waitMsOf(
  { limit, renews }: LimitUsage,
  policy: LimitPolicy | undefined,
  cost: number,
  nowMs: number,
): number {
  const type = policy && (policy.algorithm?.type ?? 'token-bucket')
  const isBucket = policy && (type === 'token-bucket' || type === 'leaky-bucket')
  // A bucket has room before it is full again.
  const earlierMs = isBucket ? ((limit - cost) * policy.rate.periodMs) / policy.rate.count : 0
  return Math.max(0, Math.ceil(Date.parse(renews) - nowMs - earlierMs))
}
