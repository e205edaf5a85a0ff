import type { Answer, CheckRequest, Reason, Rejection } from '../../core/limiter/check.ts'
import type { Matched } from '../book/find-limits.ts'
import type { LimitSet } from '../definition.ts'
import type { LimitsInput } from '../limits-input.ts'
import type { LimitUsage } from './usage.ts'

export type { LimitsInput } from '../limits-input.ts'

/**
 * Why a check was allowed or refused. This is a closed set. The rules add these to the reasons of
 * the limiter:
 *
 * - `shadow`: allowed, because the rule that refused it is in shadow mode.
 * - `override`: allowed, because an override exempts this key from the limits.
 * - `no_rule`: allowed without counting, because no rule matches or the rule is off.
 * - `key_missing`: refused, because the request has no value for the rule's key.
 * - `blocked`: refused, because a limit of the key is 0.
 */
export type AnswerReason = Reason | 'shadow' | 'override' | 'no_rule' | 'key_missing' | 'blocked'

/**
 * The answer to a check. `rule` is the name in the rules file, or empty if no rule matches. If no
 * limit applies, `limit` and `remaining` are the largest possible cost.
 */
export interface RuleAnswer extends Omit<Answer, 'reason'> {
  readonly reason: AnswerReason
  /** The rule, tier and override that applied. Absent for a plain rule: `rule` identifies it. */
  readonly matched?: Matched
  /** Why a rule in shadow mode would refuse the check. Only with the reason `shadow`. */
  readonly shadowed?: AnswerReason
  /**
   * With the reason `blocked`: the limit of 0 is that of the caller's plan, such as a tier. Absent if the key
   * or its network is blocked, or if the rule has `0/s` and no key can have other limits.
   */
  readonly blockedByPlan?: boolean | undefined
  /** The variable that has no value in the request, such as `header.x-api-key`. */
  readonly missing?: string
  /**
   * The answer of each rule, in the order of the rules file or of `all`. Absent if the check names one
   * rule, or only one rule matches.
   */
  readonly each?: readonly RuleAnswer[]
  /**
   * Each limit of each rule, if the check has asked for it. Absent if no node with the counts of a key has
   * answered.
   */
  readonly usage?: readonly LimitUsage[] | undefined
}

/** A check whose limits are known: from a configuration of envoyproxy/ratelimit, Envoy's call, or a tier. */
export interface ConfiguredCheck extends RuleCheck {
  /**
   * These limits replace overrides of the rules file. Null: the limits that the rule has for other
   * keys.
   */
  readonly configured?: LimitSet | null | undefined
  /** For operators: the tier of the key, whatever its descriptors say. */
  readonly tier?: string | undefined
  /** If `key` is that of a `Matched`: its `exactKey`. */
  readonly exactKey?: string | undefined
}

export type RuleCheckResult = RuleAnswer | Rejection

/** What another limiter decided about a request, to compare it with the decision of Weir. */
export const OTHER_DECISIONS = ['allowed', 'denied'] as const
export type OtherDecision = (typeof OTHER_DECISIONS)[number]

/** A check of one rule and one key. */
export interface RuleCheck extends Omit<CheckRequest, 'cost' | 'ageMs' | 'limits' | 'account'> {
  /** Default: the `cost` of the rule, which is 1 unless it is set. */
  readonly cost?: number | undefined
  /** Only for a refund: the milliseconds since the answer of its check. It says which permit returns. */
  readonly ageMs?: number | undefined
  /** More values of the request. A rule may select its tier by them. */
  readonly descriptor?: ((name: string) => string | undefined) | undefined
  /**
   * The limits of this key, as in a rules file. The rule must allow it with `limits_from_request`.
   * Default: the limits of the rule.
   */
  readonly limits?: LimitsInput | undefined
  /** The header of the request that is checked, as in the W3C's "Trace Context", for the log. */
  readonly traceparent?: string | undefined
  /** What another limiter decided. Weir counts how often both decide equally. */
  readonly compare?: OtherDecision | undefined
  /**
   * If true, the node holds the check until it is allowed, or cannot be allowed within `maxWaitMs`. Held
   * checks pass in order. Default: the answer comes at once.
   */
  readonly wait?: boolean | undefined
  /** If true, the answer has `used` and `usage`. */
  readonly usage?: boolean | undefined
  /** Ends the wait of a held check. It is then refused, and frees its place. */
  readonly signal?: AbortSignal | undefined
}

/** One rule of a check that has several, with its own key and cost. */
export type CheckStep = Pick<RuleCheck, 'rule' | 'key' | 'cost' | 'descriptor' | 'limits'>

/** The maximum number of rules in `all`. */
export const STEPS_MAX = 8

/** A check of several named rules. It takes the tokens of all of them, or of none. */
export interface JointCheck extends Omit<RuleCheck, keyof CheckStep> {
  readonly all: readonly CheckStep[]
}

/** Programs may pass `all: undefined` with a check of one rule. */
export function isJoint<Other extends object>(check: JointCheck | Other): check is JointCheck {
  return (check as Partial<JointCheck>).all !== undefined
}
