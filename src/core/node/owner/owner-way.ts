import type { ClusterEvent, FallbackReason } from '../../../../cluster/event.ts'
import { NO_TRIED_NODES } from '../../../../cluster/routing/in-flight-check.ts'
import type { Answer, DecidedBy } from '../../limiter/check.ts'
import { asksForUsage, usageAfter, withUsage } from '../account.ts'
import type { AnswerBuilder } from '../answer-builder.ts'
import { type CountedCheck, recordDecider } from '../counted-check.ts'
import { type DecidingNode, decideKey } from '../decide-key.ts'
import { limitShare } from '../limit-share.ts'
import type { PendingAnswer, PendingChecks } from '../pending-checks.ts'
import type { RemoteDecisionCache } from '../remote-decision-cache.ts'
import type { Way } from '../way.ts'

export interface OwnerWayDependencies {
  readonly remoteDecisions: RemoteDecisionCache
  readonly answerBuilder: AnswerBuilder
  readonly pendingChecks: PendingChecks
}

/** The owner of a key decides its checks. If it cannot, the next node does, or this one. */
export class OwnerWay implements Way {
  /** Events for the next `Node.drain`. */
  readonly fallbacks: ClusterEvent[] = []
  readonly #node: DecidingNode
  readonly #remoteDecisions: RemoteDecisionCache
  readonly #answerBuilder: AnswerBuilder
  readonly #pendingChecks: PendingChecks

  constructor(node: DecidingNode, dependencies: OwnerWayDependencies) {
    this.#node = node
    this.#remoteDecisions = dependencies.remoteDecisions
    this.#answerBuilder = dependencies.answerBuilder
    this.#pendingChecks = dependencies.pendingChecks
  }

  answer(check: CountedCheck): Answer | PendingAnswer {
    const { replica } = this.#node
    const { self, placement } = replica.membership
    const isOwner = check.owner === self.id && placement.members.length > 0
    if (isOwner && replica.canDecide(check.askedMs, check.key.hi))
      return this.decideHere(check, 'owner')
    return this.#repeatRefusal(check) ?? this.#forwardOrFallBack(check)
  }

  /** An undo follows its check to a fallback. Undefined for all other adjustments. */
  followReceipt(check: CountedCheck): Answer | PendingAnswer | undefined {
    const { membership } = this.#node.replica
    const fallback = check.action === 'undo' ? check.receipt?.fallback : undefined
    if (fallback === membership.self.id) return this.decideHere(check, 'replica')
    if (fallback === undefined || !membership.isLinked(fallback)) return undefined
    const purpose = check.state.isPerRegion ? 'counter' : undefined
    return this.#pendingChecks.forward(fallback, check, [], purpose)
  }

  decideHere(check: CountedCheck, decidedBy: DecidedBy): Answer {
    const { replica } = this.#node
    const { state, key, owner, askedMs: nowMs } = check
    const share = limitShare(replica, state, owner, nowMs)
    const decision = decideKey(this.#node, state, key, check, share, nowMs)
    if (check.receipt !== undefined) recordDecider(check, replica.membership.self.id)
    const answer = this.#answerBuilder.build(check, decision, decidedBy, nowMs, share)
    if (check.account === undefined) return answer
    return withUsage(answer, state, usageAfter(replica, state, key, check, nowMs))
  }

  decideAsFallback(check: CountedCheck, reason: FallbackReason): Answer {
    this.fallbacks.push({ type: 'fallback', reason })
    return this.decideHere(check, this.#answerBuilder.fallbackDecidedBy())
  }

  /** A check that may wait ignores cached refusals, because the owner may still give it a slot. */
  #repeatRefusal(check: CountedCheck): Answer | undefined {
    const { action, askedMs: nowMs, needsOwner, modifiers, account } = check
    if (action !== 'check' || needsOwner || modifiers?.maxWaitMs) return undefined
    const cached =
      account && asksForUsage(check) ? undefined : this.#remoteDecisions.get(check, nowMs)
    if (cached === undefined) return undefined
    const { decision, isInexact } = cached
    return this.#answerBuilder.build(check, decision, 'cache', nowMs, undefined, isInexact)
  }

  /** Forwards to the owner or the next available node. If there is none, this node decides. */
  #forwardOrFallBack(check: CountedCheck): Answer | PendingAnswer {
    const { replica, heardRefusals } = this.#node
    const { state, key, owner, askedMs: nowMs, deadline } = check
    if (state.isFair) check.atLimitForMs = heardRefusals.atLimitForMs(state, key, nowMs)
    const triedNodes =
      deadline === undefined ? NO_TRIED_NODES : replica.latePeers(owner, deadline.atMs, nowMs)
    const route = replica.route(key.hi, triedNodes, nowMs)
    if (route !== 'self' && !replica.isFull)
      return this.#pendingChecks.forward(route, check, triedNodes)
    if (triedNodes.length > 0) return this.decideAsFallback(check, 'deadline')
    const hasRing = replica.membership.placement.members.length > 0
    return this.decideAsFallback(check, hasRing ? 'owner_unreachable' : 'not_in_ring')
  }
}
