import type { CompletedCheck } from '../../../cluster/outbox.ts'
import type { InFlightCheck } from '../../../cluster/routing/in-flight-check.ts'
import { InFlightTable } from '../../../cluster/routing/in-flight-table.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer } from '../limiter/check.ts'
import type { Decision } from '../limiter/decision.ts'
import { asksForUsage, usageInReply, withUsage } from './account.ts'
import { type AnswerBuilder, inRegionBy } from './answer-builder.ts'
import { type CountedCheck, recordDecider, toInFlightCheck } from './counted-check.ts'
import { isOwnDecision } from './decide-in-flight.ts'
import type { DecidingNode } from './decide-key.ts'
import { fromForwardedDecision } from './forwarded-decision.ts'
import type { RemoteDecisionCache } from './remote-decision-cache.ts'

/** The check was forwarded. A later `drain` returns its answer with this id. */
export interface PendingAnswer {
  readonly type: 'pending'
  readonly id: number
}

/** The answer for the `PendingAnswer` with this id. */
export interface LateAnswer {
  readonly id: number
  readonly answer: Answer
}

/** Forwards checks of this node's clients, and answers them when their decisions come back. */
export class PendingChecks {
  /** No check has an earlier deadline. */
  nextDeadlineMs = Number.POSITIVE_INFINITY
  readonly #node: DecidingNode
  readonly #remoteDecisions: RemoteDecisionCache
  readonly #answerBuilder: AnswerBuilder
  readonly #checks = new InFlightTable<CountedCheck>()
  #lastId = 0

  constructor(
    node: DecidingNode,
    remoteDecisions: RemoteDecisionCache,
    answerBuilder: AnswerBuilder,
  ) {
    this.#node = node
    this.#remoteDecisions = remoteDecisions
    this.#answerBuilder = answerBuilder
  }

  forward(
    route: NodeId | 'wait',
    check: CountedCheck,
    triedNodes: readonly NodeId[],
    inRegion?: InFlightCheck['inRegion'],
  ): PendingAnswer {
    const { replica, overshoot, leases } = this.#node
    const id = ++this.#lastId
    const wantsLease = check.state.allowsLeases && !asksForUsage(check)
    const leaseTokens = wantsLease ? leases.tokensToRequest(check, check.askedMs) : undefined
    const inFlight = toInFlightCheck(id, check, leaseTokens, triedNodes, inRegion)
    const peer = route === 'wait' ? check.owner : route
    if (check.hasOwnLimits || replica.peerMetadata.lacksCounter(peer, inFlight.rule))
      Object.assign(inFlight, { rule: check.state.nameWithLimits() })
    replica.forward(route, inFlight, check.askedMs)
    this.#checks.add(id, check)
    if (check.deadline !== undefined && check.deadline.atMs < this.nextDeadlineMs)
      this.nextDeadlineMs = check.deadline.atMs
    if (check.action !== 'check') overshoot.onAdjustment(check)
    return { type: 'pending', id }
  }

  /** Turns the decisions that have come back into answers. */
  complete(completed: readonly CompletedCheck[], nowMs: number): LateAnswer[] {
    const answers: LateAnswer[] = []
    for (const outcome of completed) {
      const { id } = outcome
      const pending = this.#checks.take(id)
      if (this.#checks.size === 0) this.nextDeadlineMs = Number.POSITIVE_INFINITY
      if (pending === undefined) continue
      if (pending.state.hasOvershoot)
        this.#node.overshoot.onAnswer(pending, outcome.decidedByNode, nowMs)
      const answer = this.#completeCheck(pending, outcome, nowMs)
      const usage =
        pending.account && usageInReply(this.#node.replica, pending, outcome.decision.usage, nowMs)
      answers.push({ id, answer: usage ? withUsage(answer, pending.state, usage) : answer })
    }
    return answers
  }

  #completeCheck(pending: CountedCheck, completed: CompletedCheck, nowMs: number): Answer {
    const { decision: forwarded, decidedByNode, isInRegion } = completed
    const decision = fromForwardedDecision(forwarded, pending)
    // The tokens of an allotment return to the owner.
    if (!isInRegion || pending.state.isPerRegion) recordDecider(pending, decidedByNode)
    // Nothing is cached from a holder: it has to see every check to measure its region's demand.
    if (isInRegion)
      return this.#answerBuilder.build(pending, decision, inRegionBy(decidedByNode, pending), nowMs)

    const check = this.#withActualOwner(pending, completed)
    const decidedBy = forwarded.isDegraded
      ? 'replica'
      : this.#answerBuilder.decidedBy(decidedByNode, check.owner)
    const share = isOwnDecision(forwarded) ? forwarded.share : undefined
    const answer = this.#answerBuilder.build(
      check,
      decision,
      decidedBy,
      nowMs,
      share,
      forwarded.isInexact,
    )
    this.#learnFromDecision(check, decision, answer, nowMs)
    if (forwarded.lease !== undefined && decidedByNode === check.owner)
      this.#node.leases.add(check, forwarded.lease, decision, check.askedMs, nowMs)
    return answer
  }

  /** Corrects the owner that this node assumed when the check arrived. */
  #withActualOwner(check: CountedCheck, { decision, decidedByNode }: CompletedCheck): CountedCheck {
    if (isOwnDecision(decision)) return { ...check, owner: decision.owner }
    // A joining node knows no ring at first, and takes itself for the owner. It holds the check
    // until it knows the ring, and then asks the real owner.
    const { self, placement } = this.#node.replica.membership
    const wasHeld = check.owner === self.id && decidedByNode !== self.id
    const owner = wasHeld ? placement.owner(check.key.hi) : undefined
    return owner === undefined ? check : { ...check, owner }
  }

  /** Keeps what a decision says about the next checks of its key. */
  #learnFromDecision(check: CountedCheck, decision: Decision, answer: Answer, nowMs: number): void {
    const { action, state, key, modifiers, askedMs } = check
    if (action !== 'check') {
      this.#remoteDecisions.onAdjustment(check, nowMs)
      this.#node.leases.onAdjusted(check, decision)
    } else if (modifiers !== undefined) {
      // A refusal is not cached: a check with another priority or waiting time may be allowed.
      this.#node.modifiers.repeatLastSlot(key, nowMs)
    } else if (!state.hasAllotments || !this.#node.allotments.isForRegion(state, check)) {
      this.#remoteDecisions.onReply(check, decision, askedMs, nowMs, answer)
    }
  }

  /** Removes the checks that must be answered now. */
  takeOverdue(nowMs: number): readonly { readonly id: number; readonly check: CountedCheck }[] {
    if (nowMs < this.nextDeadlineMs) return NO_CHECKS
    this.nextDeadlineMs = Number.POSITIVE_INFINITY
    const overdue: { readonly id: number; readonly check: CountedCheck }[] = []
    this.#checks.forEach((check, id) => {
      const { deadline } = check
      if (deadline === undefined) return
      if (nowMs < deadline.atMs) {
        this.nextDeadlineMs = Math.min(this.nextDeadlineMs, deadline.atMs)
        return
      }
      deadline.isAnswered = true
      this.#checks.take(id)
      overdue.push({ id, check })
    })
    return overdue
  }
}

const NO_CHECKS: readonly never[] = []
