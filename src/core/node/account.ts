import type { ForwardedCheck } from '../../../cluster/message.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { Account, UsedLimit } from '../../../crdt/account.ts'
import { unusedKeyDecision } from '../limiter/admission.ts'
import type { Answer } from '../limiter/check.ts'
import type { Decision } from '../limiter/decision.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import { usageOf } from '../limiter/key-usage.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import type { CountedCheck } from './counted-check.ts'

/** Handles the `Account` of a check: its billing day, and its question about the usage. */

type Check = Pick<ForwardedCheck, 'account'>

/** Only the decider of a key knows its usage. So no lease, allotment or cached refusal answers such a check. */
export function asksForUsage({ account }: Check): boolean {
  return account !== undefined && account.usage !== 'no'
}

/** Call it before a check is decided. Returns the decision if the check only reads. */
export function openAccount(
  state: RuleState,
  key: KeyHash,
  { action, cost }: Pick<ForwardedCheck, 'action' | 'cost'>,
  { billingDay, usage }: Account,
  nowMs: number,
): Decision | undefined {
  if (usage === 'only') return unusedKeyDecision(state.store.limits)
  const takesTokens = cost > 0 && (action === 'check' || action === 'penalise')
  if (billingDay !== undefined) state.setBillingDay(key, billingDay, takesTokens, nowMs)
  return undefined
}

/**
 * Call it directly after a check is decided. Undefined if the check does not ask for it, or if this node
 * lacks the counts of the key.
 */
export function usageAfter(
  { replicaSets }: Replica,
  state: RuleState,
  key: KeyHash,
  check: Check,
  nowMs: number,
): readonly UsedLimit[] | undefined {
  if (!asksForUsage(check)) return undefined
  const hasCounts = state.isPerRegion || replicaSets.hasCounts(key.hi, nowMs)
  return hasCounts ? usageOf(state, key, nowMs, check.account?.billingDay) : undefined
}

/**
 * The usage in the reply to a check. An owner with other limits sends none that
 * fits. Then the counts of this node answer.
 */
export function usageInReply(
  replica: Replica,
  check: CountedCheck,
  received: readonly UsedLimit[] | undefined,
  nowMs: number,
): readonly UsedLimit[] | undefined {
  const { state, key } = check
  if (received?.length === state.rule.limits.length) return received
  return usageAfter(replica, state, key, check, nowMs)
}

/** Adds the usage to an answer, which has no other reader yet. */
export function withUsage(
  answer: Answer,
  { rule }: RuleState,
  usage: readonly UsedLimit[] | undefined,
): Answer {
  if (usage === undefined) return answer
  const limitStates = rule.limits.map((policy, index) => {
    const { used, renewsMs, previous } = usage[index] as UsedLimit
    return { policy, used, renewsMs, previous }
  })
  return Object.assign(answer, { used: usage[answer.limitIndex]?.used, limitStates })
}
