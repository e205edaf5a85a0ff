import type { ForwardedDecision } from '../../../cluster/message.ts'
import type { InFlightCheck } from '../../../cluster/routing/in-flight-check.ts'
import { movedDecision } from '../../../cluster/routing/request-router.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { usageAfter } from './account.ts'
import { type DecidingNode, decideKey } from './decide-key.ts'
import { toForwardedDecision, unknownRuleDecision } from './forwarded-decision.ts'
import { issueLease, type LimitShare, limitShare } from './limit-share.ts'

/**
 * This node has decided a check of its own client that had waited, for example for an owner that
 * did not reply. The ring may change until `drain`, so the decision keeps what it was based on.
 */
interface OwnDecision extends ForwardedDecision {
  readonly owner: NodeId
  readonly share: LimitShare
}

export function isOwnDecision(decision: ForwardedDecision): decision is OwnDecision {
  return (decision as Partial<OwnDecision>).share !== undefined
}

/** Decides a check that a peer has forwarded, or that has waited at this node. */
export function decideInFlight(
  node: DecidingNode,
  check: InFlightCheck,
  nowMs: number,
): ForwardedDecision | OwnDecision {
  const { limiter, replica, allotments } = node
  const { id, action, cost, forwardedBy } = check
  const state = limiter.rule(check.rule)
  if (state === undefined || (action === 'check' && cost > state.costMax)) {
    return unknownRuleDecision(id)
  }
  // A request that contains its limits has a shared table.
  const lacksLimits = state.rule.hasUnknownLimits && !state.store.isShared
  if (lacksLimits && forwardedBy !== undefined) return unknownRuleDecision(id)
  const key = { hi: check.hashHi, lo: check.hashLo }

  // If the region's allotment cannot decide, `moved` makes the peer ask the owner.
  if (check.isForHolder && !state.isPerRegion) {
    const byAllotment =
      allotments.isForRegion(state, check) && allotments.decide(state, key, cost, nowMs)
    return byAllotment ? toForwardedDecision(id, byAllotment) : movedDecision(id)
  }

  const owner = replica.membership.placement.owner(key.hi) ?? replica.membership.self.id
  const share = limitShare(replica, state, owner, nowMs)
  const decision = decideKey(node, state, key, check, share, nowMs)
  const usage = usageAfter(replica, state, key, check, nowMs)
  const isInexact = !share.allMembersReachable || replica.lacksCounts(key.hi)
  if (forwardedBy === undefined || isInexact) {
    const forwarded = toForwardedDecision(id, decision, undefined, usage)
    if (isInexact) Object.assign(forwarded, { isInexact })
    return forwardedBy === undefined ? Object.assign(forwarded, { owner, share }) : forwarded
  }
  const offersLease = check.requestedLeaseTokens !== undefined && mayLease(node, state, key, nowMs)
  const lease = offersLease ? issueLease(replica, state, check, decision, owner, nowMs) : undefined
  return toForwardedDecision(id, decision, lease, usage)
}

/** A lease is sized by the full limit, so it would bypass a lowered limit or an allotment. */
function mayLease(
  { modifiers, allotments }: DecidingNode,
  state: RuleState,
  key: KeyHash,
  nowMs: number,
): boolean {
  const isLowered = modifiers.percentOf(state) < 100
  return !isLowered && allotments.ledger.allotmentsOf(key, nowMs).length === 0
}
