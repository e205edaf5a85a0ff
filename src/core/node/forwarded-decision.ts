import type { ForwardedDecision, Lease } from '../../../cluster/message.ts'
import { isUndecided } from '../../../cluster/message.ts'
import type { UsedLimit } from '../../../crdt/account.ts'
import type { Decision } from '../limiter/decision.ts'
import type { LimitPolicy } from '../limiter/policy.ts'

/** Converts a decision for the peer that forwarded the check. */
export function toForwardedDecision(
  id: number,
  decision: Decision,
  lease?: Lease,
  usage?: readonly UsedLimit[],
): ForwardedDecision {
  const { limit, remaining, resetMs } = decision
  const isAllowed = decision.type === 'allowed'
  const verdict = isAllowed ? 'allowed' : decision.reason
  const retryAfterMs = isAllowed ? 0 : decision.retryAfterMs
  const delayMs = isAllowed ? decision.delayMs : 0
  return { id, verdict, limit, remaining, retryAfterMs, resetMs, delayMs, lease, usage }
}

/** The reply if this node does not know the rule, or if the cost exceeds the limits of its rule. */
export function unknownRuleDecision(id: number): ForwardedDecision {
  const verdict = 'unknown_rule'
  return { id, verdict, limit: 0, remaining: 0, retryAfterMs: 0, resetMs: 0, delayMs: 0 }
}

/**
 * Converts a decision that a peer has sent. The peer may have other rules, so `remaining` is capped
 * by `limits`, the limits of this node's rule.
 */
export function fromForwardedDecision(
  forwarded: ForwardedDecision,
  limits: readonly LimitPolicy[],
): Decision {
  const { verdict, retryAfterMs, resetMs, delayMs } = forwarded
  const limit = Math.min(forwarded.limit, limits.length - 1)
  const remaining = Math.min(forwarded.remaining, (limits[limit] as LimitPolicy).burst)
  if (verdict === 'allowed') return { type: 'allowed', limit, remaining, resetMs, delayMs }
  const reason = isUndecided(verdict) ? 'over_limit' : verdict
  return { type: 'refused', limit, remaining, resetMs, retryAfterMs, reason }
}
