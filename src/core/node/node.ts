import type { ClusterEvent, FallbackReason } from '../../../cluster/event.ts'
import { EARLY_FLUSH_BURST_SHARE } from '../../../cluster/gossip/gossip-schedule.ts'
import { CLOCK_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import type { Action, ForwardedDecision, Message, TraceContext } from '../../../cluster/message.ts'
import { type CompletedCheck, type Effects, NO_EFFECTS } from '../../../cluster/outbox.ts'
import { isStrict } from '../../../cluster/partition/partition-policy.ts'
import type { Random } from '../../../cluster/random.ts'
import { Replica } from '../../../cluster/replica.ts'
import type { ReplicaDependencies } from '../../../cluster/replica-options.ts'
import {
  type Deadline,
  type InFlightCheck,
  NO_TRIED_NODES,
} from '../../../cluster/routing/in-flight-check.ts'
import { movedDecision } from '../../../cluster/routing/request-router.ts'
import type { LinkChange } from '../../../cluster/transport.ts'
import {
  COUNT_NUMBERS_MAX,
  FRAME_ACTORS_MAX,
  LEVEL_NUMBERS_MAX,
  MESSAGE_RULES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type {
  Answer,
  BackendCheck,
  CounterAdjustment,
  DecidedBy,
  HashedCheckRequest,
  KeyEstimate,
  Rejection,
} from '../limiter/check.ts'
import { tooManyLimitsRejection, validateAdjustment } from '../limiter/check-validation.ts'
import type { Decision } from '../limiter/decision.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import { Limiter } from '../limiter/limiter.ts'
import type { Rule } from '../limiter/policy.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { asksForUsage, usageAfter, usageInReply, withUsage } from './account.ts'
import { Allotments } from './allotments/allotments.ts'
import { AnswerBuilder, inRegionBy } from './answer-builder.ts'
import { Compactor } from './compactor.ts'
import { decideKey } from './decide-key.ts'
import type { DisciplinedClock } from './disciplined-clock.ts'
import type { HeardRefusals } from './fair/heard-refusals.ts'
import {
  fromForwardedDecision,
  toForwardedDecision,
  unknownRuleDecision,
} from './forwarded-decision.ts'
import { estimateKey } from './key-estimate.ts'
import { issueLease, type LimitShare, limitShare } from './limit-share.ts'
import { ModifierSource } from './modifier-source.ts'
import type { CoreNodeOptions } from './node-options.ts'
import { Overshoot } from './overshoot/overshoot.ts'
import {
  answerDeadline,
  type CountedCheck,
  PendingChecks,
  recordDecider,
  toInFlightCheck,
} from './pending-checks.ts'
import { RemoteDecisionCache } from './remote-decision-cache.ts'
import { Shutdown } from './shutdown.ts'

/** The check was forwarded. A later `drain` returns its answer with this id. */
export interface PendingAnswer {
  readonly type: 'pending'
  readonly id: number
}

export interface NodeEffects extends Effects {
  readonly answers: readonly { readonly id: number; readonly answer: Answer }[]
}

const NO_NODE_EFFECTS: NodeEffects = { ...NO_EFFECTS, answers: [] }

/**
 * This node has decided a check of its own client that had waited, for example for an owner that
 * did not reply. The ring may change until `drain`, so the decision keeps what it was based on.
 */
interface OwnDecision extends ForwardedDecision {
  readonly owner: NodeId
  readonly share: LimitShare
}

/**
 * One node as a state machine: the limiter, which counts, and the replica, which talks to the
 * cluster. It does no I/O and never waits. Time and randomness are arguments, and `drain` returns
 * the effects. The server and the simulator run the same class.
 *
 * The methods are in the order in which a check passes them:
 *
 * 1. `check` finds the rule and hashes the key.
 * 2. `#decideOrForward` selects who decides. Unless that is another node, it returns the answer.
 * 3. `#decideInFlight` runs at the node that receives the forwarded check.
 * 4. `drain` turns the reply into an answer, back at the first node.
 */
export class Node {
  readonly modifiers: ModifierSource
  readonly allotments: Allotments
  readonly overshoot: Overshoot
  readonly heardRefusals: HeardRefusals
  readonly shutdown: Shutdown
  readonly #self: { readonly id: NodeId; readonly name: string }
  readonly #limiter: Limiter
  readonly #replica: Replica
  readonly #remoteDecisions: RemoteDecisionCache
  readonly #answerBuilder: AnswerBuilder
  readonly #compactor: Compactor
  readonly #pendingChecks = new PendingChecks()
  readonly #fallbacks: FallbackReason[] = []
  #lastCheckId = 0

  constructor(options: CoreNodeOptions, random: Random, nowMs: number) {
    const { self, rules } = options
    this.#self = self
    this.#limiter = new Limiter(
      rules,
      { node: self.id, incarnation: self.incarnation },
      {
        ...options,
        region: options.description?.region,
        earlyFlushBurstShare: EARLY_FLUSH_BURST_SHARE,
        aheadMsMax: CLOCK_AHEAD_MS_MAX,
        numbersMax: COUNT_NUMBERS_MAX,
        actorsMax: FRAME_ACTORS_MAX,
        rulesMax: MESSAGE_RULES_MAX,
        levelNumbersMax: LEVEL_NUMBERS_MAX,
        isMember: (actor) => this.#replica.membership.isRunning(actor),
        hasAllCounts: () => !this.#replica.membership.mode.isPartial,
        onUse: (table, hi, lo) => this.overshoot.onCounts(table, hi, lo),
        onCredit: (rule, hi, lo, atMs) => {
          this.#remoteDecisions.removeRefusal(rule, hi, lo, atMs)
          this.allotments.onCredit({ hi, lo })
        },
      },
    )
    this.modifiers = new ModifierSource(this.#limiter)
    const dependencies: ReplicaDependencies = {
      state: this.#limiter,
      decide: (check, atMs) => this.#decideInFlight(check, atMs),
      allotments: {
        receive: (...message) => this.allotments.receive(...message),
        transfer: (...keys) => this.allotments.transfer(...keys),
      },
      random,
      hasStrictRule: () => this.#limiter.rules.some(({ rule }) => isStrict(rule.onPartition)),
      isCongested: options.isCongested,
    }
    this.#replica = new Replica(self, dependencies, options, nowMs)
    this.allotments = new Allotments(this.#limiter, this.#replica, this.modifiers)
    this.#remoteDecisions = new RemoteDecisionCache(
      options.gossipIntervalMs,
      this.modifiers,
      this.#replica.replicaSets,
    )
    this.heardRefusals = this.#remoteDecisions.heard
    this.overshoot = new Overshoot(this, options.gossipIntervalMs)
    this.shutdown = new Shutdown(this.#replica, this.overshoot.sync)
    this.#compactor = new Compactor(this.#limiter, this.#replica, options.compactAfterMs)
    this.#answerBuilder = new AnswerBuilder(self, this.#replica, options.gossipIntervalMs)
  }

  get limiter(): Limiter {
    return this.#limiter
  }

  get replica(): Replica {
    return this.#replica
  }

  // 1. A client asks this node.

  /** Returns the answer, or a `PendingAnswer` if another node has to decide. */
  check(
    request: BackendCheck,
    nowMs: number,
    trace?: TraceContext,
  ): Answer | PendingAnswer | Rejection {
    const state = this.#findRule(request)
    if ('type' in state) return state
    const rejection = this.#validateCheck(state, request)
    if (rejection !== undefined) return rejection
    const { key, timeoutMs } = request
    const deadline =
      timeoutMs === undefined
        ? this.#replica.defaultDeadline(nowMs)
        : answerDeadline(timeoutMs, nowMs)
    return this.#decideOrForward('check', state, state.hash(key), request, nowMs, deadline, trace)
  }

  /** Returns the rejection that `check` would return. Decides and counts nothing. */
  validate(request: BackendCheck): Rejection | undefined {
    const state = this.#findRule(request)
    return 'type' in state ? state : this.#validateCheck(state, request)
  }

  /** Undefined if this node is alone, or would reject the check. */
  estimate(request: BackendCheck, nowMs: number): KeyEstimate | undefined {
    if (this.#replica.membership.placement.members.length < 2) return undefined
    const state = this.#findRule(request)
    if ('type' in state) return undefined
    const [key, percent] = [state.hash(request.key), this.modifiers.percentOf(state)]
    const isPrepaid =
      this.#remoteDecisions.hasLease(state, key, nowMs) ||
      this.overshoot.wouldAdmit(state, key, request, nowMs)
    return estimateKey(this.#replica, isPrepaid, state, key, percent, nowMs)
  }

  /**
   * Changes the tokens of a key; limits do not refuse it, and `cost` may exceed the burst. The
   * answer has the key's new state. If the owner does not answer in time, the next node applies the
   * change, and the owner no longer does. An `undo` with a receipt waits for its node instead.
   */
  adjust(
    action: CounterAdjustment,
    request: BackendCheck,
    nowMs: number,
  ): Answer | PendingAnswer | Rejection {
    const state = this.#findRule(request)
    if ('type' in state) return state
    const rejection = validateAdjustment(request)
    if (rejection !== undefined) return rejection
    return this.#decideOrForward(action, state, state.hash(request.key), request, nowMs)
  }

  /** Checks or adjusts a key that is given by its hash. */
  execute(
    action: Action,
    request: HashedCheckRequest,
    nowMs: number,
  ): Answer | PendingAnswer | Rejection {
    const state = this.#limiter.rule(request.rule)
    if (state === undefined) return this.#limiter.unknownRuleRejection(request.rule)
    return this.#decideOrForward(action, state, request.key, request, nowMs)
  }

  #findRule({ rule, limits }: BackendCheck): RuleState | Rejection {
    const state = this.#limiter.publicRule(rule)
    if (state === undefined) return this.#limiter.unknownRuleRejection(rule)
    if (limits === undefined) return state
    return this.#limiter.ruleWithLimits(rule, limits) ?? tooManyLimitsRejection(rule)
  }

  #validateCheck(state: RuleState, request: BackendCheck): Rejection | undefined {
    return state.validate(request, state.isLocalMode ? this.#replica.localModeSync.deciderCount : 1)
  }

  // 2. This node answers the check or forwards it.

  #decideOrForward(
    action: Action,
    state: RuleState,
    key: KeyHash,
    request: Omit<BackendCheck, 'key'>,
    nowMs: number,
    deadline?: Deadline,
    trace?: TraceContext,
  ): Answer | PendingAnswer {
    const { placement } = state.isPerRegion ? this.#replica.regions : this.#replica.membership
    const owner = placement.owner(key.hi) ?? this.#self.id
    const { cost, ageMs, isSettlement, needsOwner, receipt } = request
    const modifiers = action === 'check' ? this.modifiers.ofRequest(state, request) : undefined
    const check = {
      action,
      state,
      key,
      cost,
      owner,
      ageMs,
      isSettlement,
      receipt,
      hasOwnLimits: request.limits !== undefined || request.rule !== state.rule.name,
      askedMs: nowMs,
      deadline,
      trace,
      modifiers,
      account: request.account,
      atLimitForMs: state.isFair ? this.heardRefusals.atLimitForMs(state, key, nowMs) : undefined,
    }

    // An adjustment may give tokens back, which ends a cached refusal.
    if (action !== 'check' && owner !== this.#self.id)
      this.#remoteDecisions.onAdjustment(check, nowMs)

    // An undo follows its check to a fallback.
    const fallback = action === 'undo' ? receipt?.fallback : undefined
    if (fallback === this.#self.id) return this.#decideHere(check, 'replica')
    if (fallback !== undefined && this.#replica.membership.isLinked(fallback))
      return this.#forward(fallback, check, [], state.isPerRegion ? 'counter' : undefined)

    // A rule with `regions` is decided in the client's region, if possible.
    const inRegion = state.rule.regions && this.#decideInRegion(check)
    if (inRegion !== undefined) return inRegion

    // This node decides its own keys, and in local mode all keys.
    const mayDecideHere = owner === this.#self.id || this.#isDecidedByAll(check, needsOwner)
    if (mayDecideHere && this.#replica.canDecide(nowMs, key.hi) && placement.members.length > 0) {
      return this.#decideHere(check, 'owner')
    }

    if (action === 'check' && !asksForUsage(check)) {
      // A lease or a cached refusal saves the forward. A check that may wait for a slot ignores
      // cached refusals, because the owner may still give it a slot.
      const cached = this.#remoteDecisions.get(check, nowMs, needsOwner || !!modifiers?.maxWaitMs)
      if (cached !== undefined)
        return this.#buildAnswer(check, cached.decision, cached.decidedBy, nowMs)
    }
    const atOnce = state.rule.overshoot && this.overshoot.admit(check, needsOwner)
    if (atOnce !== undefined) return this.#buildAnswer(check, atOnce, 'at_once', nowMs)
    return this.#forwardOrFallBack(check)
  }

  /**
   * One node of each region is the holder of a key. With `regions: each` it decides by the region's
   * own counts, and with `regions: lease` by the region's allotment. Returns undefined if the owner
   * of the key has to decide.
   */
  #decideInRegion(check: CountedCheck): Answer | PendingAnswer | undefined {
    const { state, key, cost, owner, askedMs: nowMs } = check
    const isForAllotment =
      this.allotments.isForRegion(state, check) && this.#replica.regions.isRemote(owner)
    if (!isForAllotment && !state.isPerRegion) return undefined
    const holder = this.#replica.isFull ? 'self' : this.#replica.holder(key.hi, nowMs)
    if (holder !== 'self')
      return this.#forward(holder, check, [], isForAllotment ? 'allotment' : 'counter')
    if (!isForAllotment) return this.#decideHere(check, inRegionBy(this.#self.id, check))
    const decision = this.allotments.decide(state, key, cost, nowMs)
    return decision && this.#buildAnswer(check, decision, 'region', nowMs)
  }

  /**
   * Whether the rule is in local mode, where each node decides. A reset is for the owner alone: a
   * second node would also give back the tokens that were admitted after the first reset.
   */
  #isDecidedByAll({ action, state, askedMs }: CountedCheck, needsOwner = false): boolean {
    if (action === 'reset' || (needsOwner && action !== 'check')) return false
    return state.localModePeers(this.#replica.localModeSync, askedMs) !== undefined
  }

  #decideHere(check: CountedCheck, decidedBy: DecidedBy): Answer {
    const { state, key, owner, askedMs: nowMs } = check
    const share = limitShare(this.#replica, state, owner, nowMs)
    const decision = decideKey(this, state, key, check, share, nowMs)
    recordDecider(check, this.#self.id)
    const answer = this.#buildAnswer(check, decision, decidedBy, nowMs, share)
    return withUsage(answer, state, usageAfter(this.#replica, state, key, check, nowMs))
  }

  /** Forwards to the owner or the next available node. If there is none, this node decides. */
  #forwardOrFallBack(check: CountedCheck): Answer | PendingAnswer {
    const { key, owner, askedMs: nowMs, deadline } = check
    const triedNodes =
      deadline === undefined ? NO_TRIED_NODES : this.#replica.latePeers(owner, deadline.atMs, nowMs)
    const route = this.#replica.route(key.hi, triedNodes, nowMs)
    if (route === 'self' || this.#replica.isFull) {
      this.#fallbacks.push(triedNodes.length > 0 ? 'deadline' : this.#missingOwnerReason())
      return this.#decideHere(check, this.#answerBuilder.fallbackDecidedBy())
    }
    return this.#forward(route, check, triedNodes)
  }

  #forward(
    route: NodeId | 'wait',
    check: CountedCheck,
    triedNodes: readonly NodeId[],
    inRegion?: InFlightCheck['inRegion'],
  ): PendingAnswer {
    const id = ++this.#lastCheckId
    const leaseTokens = asksForUsage(check)
      ? undefined
      : this.#remoteDecisions.leaseTokensToRequest(check, check.askedMs)
    const inFlight = toInFlightCheck(id, check, leaseTokens, triedNodes, inRegion)
    const peer = route === 'wait' ? check.owner : route
    if (check.hasOwnLimits || this.#replica.peerMetadata.lacksCounter(peer, inFlight.rule))
      Object.assign(inFlight, { rule: check.state.nameWithLimits() })
    this.#replica.forward(route, inFlight, check.askedMs)
    this.#pendingChecks.add(id, check)
    this.overshoot.onForward(check)
    return { type: 'pending', id }
  }

  #missingOwnerReason(): FallbackReason {
    const { placement } = this.#replica.membership
    return placement.members.length > 0 ? 'owner_unreachable' : 'not_in_ring'
  }

  // 3. The deciding node takes the tokens.

  /** Decides a check that a peer has forwarded, or that has waited at this node. */
  #decideInFlight(check: InFlightCheck, nowMs: number): ForwardedDecision | OwnDecision {
    const { id, action, cost, forwardedBy } = check
    const state = this.#limiter.rule(check.rule)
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
        this.allotments.isForRegion(state, check) && this.allotments.decide(state, key, cost, nowMs)
      return byAllotment ? toForwardedDecision(id, byAllotment) : movedDecision(id)
    }

    const owner = this.#replica.membership.placement.owner(key.hi) ?? this.#self.id
    const share = limitShare(this.#replica, state, owner, nowMs)
    const decision = decideKey(this, state, key, check, share, nowMs)
    const usage = usageAfter(this.#replica, state, key, check, nowMs)
    if (forwardedBy === undefined)
      return Object.assign(toForwardedDecision(id, decision, undefined, usage), { owner, share })
    const mayLease = check.requestedLeaseTokens !== undefined && this.#mayLease(state, key, nowMs)
    const lease = mayLease
      ? issueLease(this.#replica, state, check, decision, owner, nowMs)
      : undefined
    return toForwardedDecision(id, decision, lease, usage)
  }

  /** A lease is sized by the full limit, so it would bypass a lowered limit or an allotment. */
  #mayLease(state: RuleState, key: KeyHash, nowMs: number): boolean {
    const isLowered = this.modifiers.percentOf(state) < 100
    return !isLowered && this.allotments.ledger.allotmentsOf(key, nowMs).length === 0
  }

  // 4. The decision comes back and becomes an answer.

  /**
   * Takes all effects since the last call: messages, events and answers. Called once per flush, and
   * at the latest at `nextDeadlineMs`.
   */
  drain(nowMs: number): NodeEffects {
    this.allotments.flush(nowMs)
    const effects = this.#replica.takeEffects(nowMs)
    const { completedChecks } = effects
    const withRefusals = this.heardRefusals.gossip.addTo(effects.messages, nowMs)
    const messages = this.overshoot.sync.addMessages(withRefusals, nowMs)
    const answers =
      completedChecks.length === 0 && nowMs < this.#pendingChecks.nextDeadlineMs
        ? NO_NODE_EFFECTS.answers
        : this.#buildAnswers(completedChecks, nowMs)
    if (effects === NO_EFFECTS && messages.length + answers.length + this.#fallbacks.length === 0)
      return NO_NODE_EFFECTS
    const events =
      this.#fallbacks.length === 0 ? effects.events : this.#withFallbackEvents(effects.events)
    return { messages, completedChecks, events, answers }
  }

  #withFallbackEvents(events: readonly ClusterEvent[]): readonly ClusterEvent[] {
    const fallbackEvents = this.#fallbacks
      .splice(0)
      .map((reason) => ({ type: 'fallback', reason }) as const)
    return [...events, ...fallbackEvents]
  }

  #buildAnswers(completed: readonly CompletedCheck[], nowMs: number): NodeEffects['answers'] {
    const answers: { readonly id: number; readonly answer: Answer }[] = []
    for (const outcome of completed) {
      const { id } = outcome
      const pending = this.#pendingChecks.take(id)
      if (pending === undefined) continue
      this.overshoot.onAnswer(pending, outcome.decidedByNode, nowMs)
      const answer = this.#completeCheck(pending, outcome, nowMs)
      const usage =
        pending.account && usageInReply(this.#replica, pending, outcome.decision.usage, nowMs)
      answers.push({ id, answer: withUsage(answer, pending.state, usage) })
    }
    // These clients cannot wait any longer for the other node.
    for (const { id, check } of this.#pendingChecks.takeOverdue(nowMs)) {
      this.#fallbacks.push('deadline')
      const decidedBy = this.#answerBuilder.fallbackDecidedBy()
      const overdue = { ...check, askedMs: nowMs, waitedMs: nowMs - check.askedMs }
      answers.push({ id, answer: this.#decideHere(overdue, decidedBy) })
    }
    return answers
  }

  #completeCheck(pending: CountedCheck, completed: CompletedCheck, nowMs: number): Answer {
    const { decision: forwarded, decidedByNode, isInRegion } = completed
    const decision = fromForwardedDecision(forwarded, pending.state.rule.limits)
    // The tokens of an allotment return to the owner.
    if (!isInRegion || pending.state.isPerRegion) recordDecider(pending, decidedByNode)
    // Nothing is cached from a holder: it has to see every check to measure its region's demand.
    if (isInRegion)
      return this.#buildAnswer(pending, decision, inRegionBy(decidedByNode, pending), nowMs)

    const check = this.#withActualOwner(pending, completed)
    const decidedBy = this.#answerBuilder.decidedBy(decidedByNode, check.owner)
    const share = isOwnDecision(forwarded) ? forwarded.share : undefined
    const answer = this.#buildAnswer(check, decision, decidedBy, nowMs, share)
    this.#learnFromDecision(check, decision, answer.weight, nowMs)
    if (forwarded.lease !== undefined && decidedByNode === check.owner)
      this.#remoteDecisions.addLease(check, forwarded.lease, decision, check.askedMs, nowMs)
    return answer
  }

  /** Corrects the owner that this node assumed when the check arrived. */
  #withActualOwner(check: CountedCheck, { decision, decidedByNode }: CompletedCheck): CountedCheck {
    if (isOwnDecision(decision)) return { ...check, owner: decision.owner }
    // A joining node knows no ring at first, and takes itself for the owner. It holds the check
    // until it knows the ring, and then asks the real owner.
    const wasHeld = check.owner === this.#self.id && decidedByNode !== this.#self.id
    const owner = wasHeld ? this.#replica.membership.placement.owner(check.key.hi) : undefined
    return owner === undefined ? check : { ...check, owner }
  }

  /** Keeps what a decision says about the next checks of its key. */
  #learnFromDecision(check: CountedCheck, decision: Decision, weight: number, nowMs: number): void {
    const { action, state, key, modifiers, askedMs } = check
    if (action !== 'check') {
      this.#remoteDecisions.onAdjusted(check, decision, nowMs)
    } else if (modifiers !== undefined) {
      // A refusal is not cached: a check with another priority or waiting time may be allowed.
      this.modifiers.repeatLastSlot(key, nowMs)
    } else if (!this.allotments.isForRegion(state, check)) {
      this.#remoteDecisions.onReply(check, decision, askedMs, nowMs, weight < 1)
    }
  }

  /** Also counts an admitted check as demand, which may determine this node's partition weight. */
  #buildAnswer(
    { action, state, cost, owner }: CountedCheck,
    decision: Decision,
    decidedBy: DecidedBy,
    nowMs: number,
    share?: LimitShare,
  ): Answer {
    const isDemand = action === 'check' && cost > 0 && decision.type === 'allowed'
    if (isDemand && state.rule.partitionWeights === 'demand')
      this.#replica.weightTables.recordDemand()
    const answer = this.#answerBuilder.build(state, decision, decidedBy, owner, nowMs, share)
    if (isDemand && state.hasPermits) Object.assign(answer, { permit: true })
    const adapt = this.modifiers.adaptationOf(state)
    return adapt === undefined ? answer : Object.assign(answer, { adapt })
  }

  // Besides checks: messages, time and rules.

  receive(from: NodeId, message: Message | LinkChange, nowMs: number): void {
    // The peer may have other limits from now on.
    if (message.type === 'settings') this.#remoteDecisions.clear(nowMs)
    if (message.type === 'gossip') this.heardRefusals.onGossip(message, nowMs)
    this.#replica.receive(from, message, nowMs)
    this.overshoot.sync.receive(from, message, nowMs)
  }

  /**
   * Makes the node's clock follow its wall clock. Call it about once a second, before anything else
   * reads the time. Returns by how much the time jumps.
   */
  followWallClock(clock: Partial<Pick<DisciplinedClock, 'follow'>>): number {
    const { clockOffsets } = this.#replica
    const jumpMs = clock.follow?.((behindMs) => clockOffsets.areAhead(behindMs)) ?? 0
    if (jumpMs > 0) clockOffsets.onClockJump(jumpMs)
    return jumpMs
  }

  /** Call it at `replica.nextTickMs()`, or earlier. */
  tick(nowMs: number): void {
    this.shutdown.advance(nowMs)
    this.#replica.tick(nowMs)
    this.overshoot.sync.tick(nowMs)
    this.#compactor.tick(nowMs)
  }

  /** Transfers all keys to other nodes. From now on this node only forwards checks, until its `shutdown`. */
  leave(nowMs: number): void {
    this.#replica.leave(nowMs)
  }

  /** Decides all checks here that wait for another node. */
  decidePending(nowMs: number): void {
    this.#replica.decideAll(nowMs)
  }

  /**
   * When `drain` must be called to answer a check in time. Infinite if no check has a deadline.
   */
  get nextDeadlineMs(): number {
    return Math.min(this.#pendingChecks.nextDeadlineMs, this.#replica.nextDeadlineMs)
  }

  /**
   * Replaces the rules; see `Limiter.changeRules`. Pending checks are answered by the old rules.
   */
  changeRules(rules: readonly Rule[], nowMs: number): void {
    if (this.#limiter.changeRules(rules, nowMs)) this.#replica.localModeSync.onRulesChanged(nowMs)
    this.#remoteDecisions.clear(nowMs)
    this.allotments.onRulesChanged()
    this.overshoot.onRulesChanged()
  }
}

function isOwnDecision(decision: ForwardedDecision): decision is OwnDecision {
  return 'share' in decision
}
