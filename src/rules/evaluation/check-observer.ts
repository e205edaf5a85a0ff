import type { Matched } from '../book/find-limits.ts'
import type { OtherDecision, RuleAnswer } from './rule-answer.ts'

/** A check as the client has sent it, or the facts of a request from which the rules choose. */
export interface ObservedCheck {
  readonly key?: string
  readonly traceparent?: string | undefined
  readonly compare?: OtherDecision | undefined
}

/** The cost under all rules, or one for each answer in `each`. Undefined: that of the rule. */
export type ObservedCosts = number | undefined | readonly (number | undefined)[]

/** Sees every answer together with the text of its key, which the answer may not have. */
export interface CheckObserver {
  /**
   * Called for each check, so it must be very fast. Without a `cost`, the check has that of its
   * rule.
   */
  observe(answer: RuleAnswer, check: ObservedCheck, cost: ObservedCosts): void
  /** Called for tokens that a key takes without a check: by a penalty, or a settlement above its estimate. */
  observeCharge?(matched: Matched, tokens: number): void
}
