import type { ForwardedDecision, Lease } from '../../../cluster/message.ts'
import { isUndecided } from '../../../cluster/message.ts'
import type { UsedLimit } from '../../../crdt/account.ts'
import type { AskAgain, Decision } from '../limiter/decision.ts'
import { UNSURE_RETRY_MS } from '../limiter/modifiers/slots.ts'
import type { LimitPolicy } from '../limiter/policy.ts'
import { ALLOTTED_RETRY_MS, awaitsAllotted } from './allotments/held-allotment.ts'
import type { CountedCheck } from './counted-check.ts'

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
 * Converts the decision of a check that a peer has sent. The peer may have other rules, so `remaining`
 * is capped by the limits of this node's rule.
 */
export function fromForwardedDecision(forwarded: ForwardedDecision, check: CountedCheck): Decision {
  const { limits } = check.state.rule
  const { verdict, retryAfterMs, resetMs, delayMs } = forwarded
  const limit = Math.min(forwarded.limit, limits.length - 1)
  const remaining = Math.min(forwarded.remaining, (limits[limit] as LimitPolicy).burst)
  if (verdict === 'allowed') return { type: 'allowed', limit, remaining, resetMs, delayMs }
  const reason = isUndecided(verdict) ? 'over_limit' : verdict
  const askAgain = askAgainOf(forwarded, check)
  return { type: 'refused', limit, remaining, resetMs, retryAfterMs, reason, askAgain }
}

/**
 * Frames have no field for `AskAgain`: as in release 0.8.0, each case has a wait of its own. An ordinary
 * refusal can have the same wait by chance. Asking again is then harmless, because a refusal takes nothing.
 */
function askAgainOf(
  { verdict, retryAfterMs, remaining }: ForwardedDecision,
  check: CountedCheck,
): AskAgain | undefined {
  const waitsForSlot = !!check.modifiers?.maxWaitMs
  if (waitsForSlot && verdict === 'partition_share' && retryAfterMs === UNSURE_RETRY_MS)
    return 'slots_unknown'
  const isAllotted = verdict === 'over_limit' && retryAfterMs === ALLOTTED_RETRY_MS
  const hasAllotments = check.action === 'check' && check.state.hasAllotments
  return isAllotted && hasAllotments && awaitsAllotted(check, remaining) ? 'allotted' : undefined
}
