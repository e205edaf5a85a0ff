import type { ClusterEvent, FallbackReason } from '../../../cluster/event.ts'
import type { Action, Message, TraceContext } from '../../../cluster/message.ts'
import { type CompletedCheck, NO_EFFECTS } from '../../../cluster/outbox.ts'
import type { Random } from '../../../cluster/random.ts'
import { type LinkChange, Replica } from '../../../cluster/replica.ts'
import type { ReplicaDependencies } from '../../../cluster/replica-options.ts'
import {
  CLOCK_AHEAD_MS_MAX,
  COUNT_NUMBERS_MAX,
  EARLY_FLUSH_BURST_SHARE,
  FRAME_ACTORS_MAX,
  LEVEL_NUMBERS_MAX,
  MESSAGE_RULES_MAX,
} from '../../../cluster/resource-limits.ts'
import {
  type Deadline,
  type InFlightCheck,
  NO_TRIED_NODES,
} from '../../../cluster/routing/in-flight-check.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type {
  Adjustment,
  Answer,
  BackendCheck,
  DecidedBy,
  HashedCheckRequest,
  Rejection,
} from '../limiter/check.ts'
import { tooManyLimitsRejection, validateAdjustment } from '../limiter/check-validation.ts'
import type { Decision } from '../limiter/decision.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import { Limiter } from '../limiter/limiter.ts'
import type { Rule } from '../limiter/policy.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { Allotments } from './allotments/allotments.ts'
import { AnswerBuilder, inRegionBy } from './answer-builder.ts'
import { Decider } from './decider.ts'
import type { DisciplinedClock } from './disciplined-clock.ts'
import { fromForwardedDecision } from './forwarded-decision.ts'
import { type LimitShare, limitShare } from './limit-share.ts'
import { ModifierSource } from './modifier-source.ts'
import type { CoreNodeOptions, NodeEffects, PendingAnswer } from './node-contract.ts'
import { NO_NODE_EFFECTS } from './node-contract.ts'
import {
  answerDeadline,
  type CountedCheck,
  PendingChecks,
  toInFlightCheck,
} from './pending-checks.ts'
import { RemoteDecisionCache } from './remote-decision-cache.ts'

/**
 * One node as a state machine: the limiter, which counts, and the replica, which talks to the
 * cluster. It does no I/O and never waits. Time and randomness are arguments, and `drain` returns
 * the effects. The server and the simulator run the same class.
 */
export class Node {
  readonly modifiers: ModifierSource
  readonly allotments: Allotments
  readonly #self: { readonly id: NodeId; readonly name: string }
  readonly #limiter: Limiter
  readonly #replica: Replica
  readonly #remoteDecisions: RemoteDecisionCache
  readonly #answerBuilder: AnswerBuilder
  readonly #pendingChecks = new PendingChecks()
  readonly #fallbacks: FallbackReason[] = []
  readonly #decider: Decider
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
        onCredit: (...credit) => this.#remoteDecisions.removeRefusal(...credit),
      },
    )
    this.modifiers = new ModifierSource(this.#limiter)
    const dependencies: ReplicaDependencies = {
      state: this.#limiter,
      decide: (check, atMs) => this.#decider.decideInFlight(check, atMs),
      parts: {
        receive: (...message) => this.allotments.receive(...message),
        transfer: (...keys) => this.allotments.transfer(...keys),
      },
      random,
      isCongested: options.isCongested,
    }
    this.#replica = new Replica(self, dependencies, options, nowMs)
    this.allotments = new Allotments(this.#limiter, this.#replica)
    this.#decider = new Decider(this.#limiter, this.#replica, this.modifiers, this.allotments)
    this.#remoteDecisions = new RemoteDecisionCache(options.gossipIntervalMs)
    this.#answerBuilder = new AnswerBuilder(self, this.#replica, options.gossipIntervalMs)
  }

  get limiter(): Limiter {
    return this.#limiter
  }

  get replica(): Replica {
    return this.#replica
  }

  /**
   * Replaces the rules; see `Limiter.changeRules`. Pending checks are answered by the old rules.
   */
  changeRules(rules: readonly Rule[], nowMs: number): void {
    if (this.#limiter.changeRules(rules, nowMs)) this.#replica.localModeSync.onRulesChanged(nowMs)
    this.#remoteDecisions.clear()
  }

  /** Forwards the check, unless this node owns the key, has a lease or has cached a refusal. */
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
    const deadline = timeoutMs === undefined ? undefined : answerDeadline(timeoutMs, nowMs)
    return this.#decideOrForward('check', state, state.hash(key), request, nowMs, deadline, trace)
  }

  /** Returns the rejection that `check` would return. Decides and counts nothing. */
  validate(request: BackendCheck): Rejection | undefined {
    const state = this.#findRule(request)
    return 'type' in state ? state : this.#validateCheck(state, request)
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

  /**
   * Changes the tokens of a key; limits do not refuse it, and `cost` may exceed the burst. The
   * answer has the key's new state. If the owner does not answer in time, the next node applies the
   * change. If the owner has applied it as well, it counts twice.
   */
  adjust(
    action: Adjustment,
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

  #decideOrForward(
    action: Action,
    state: RuleState,
    key: KeyHash,
    request: Omit<BackendCheck, 'rule' | 'key'>,
    nowMs: number,
    deadline?: Deadline,
    trace?: TraceContext,
  ): Answer | PendingAnswer {
    const { placement } = state.isPerRegion ? this.#replica.regions : this.#replica.membership
    const owner = placement.owner(key.hi) ?? this.#self.id
    const { cost, ageMs, needsOwner } = request
    const modifiers = action === 'check' ? this.modifiers.ofRequest(state, request) : undefined
    const check = {
      action,
      state,
      key,
      cost,
      owner,
      ageMs,
      askedMs: nowMs,
      deadline,
      trace,
      modifiers,
    }
    const inRegion = state.rule.regions && this.#decideInRegion(check)
    if (inRegion !== undefined) return inRegion
    const mayDecideHere = owner === this.#self.id || this.#isDecidedByAll(check)
    if (mayDecideHere && this.#replica.canDecide(nowMs) && placement.members.length > 0) {
      return this.#decideHere(check, 'owner')
    }
    if (action !== 'check') {
      this.#remoteDecisions.removeRefusal(state.rule.name, key.hi, key.lo, nowMs)
      return this.#forwardOrFallBack(check)
    }
    const cached = this.#remoteDecisions.get(check, nowMs, needsOwner || !!modifiers?.maxWaitMs)
    if (cached === undefined) return this.#forwardOrFallBack(check)
    return this.#buildAnswer(check, cached.decision, cached.decidedBy, nowMs)
  }

  /** Lets the holder in this node's region decide. Undefined if the owner of the key decides. */
  #decideInRegion(check: CountedCheck): Answer | PendingAnswer | undefined {
    const { state, key, cost, owner, askedMs: nowMs } = check
    const isForAllotment =
      this.#decider.isForAllotment(state, check) && this.#replica.regions.isRemote(owner)
    if (!isForAllotment && !state.isPerRegion) return undefined
    const holder = this.#replica.isFull ? 'self' : this.#replica.holder(key.hi, nowMs)
    if (holder !== 'self')
      return this.#forward(holder, check, [], isForAllotment ? 'part' : 'counter')
    if (!isForAllotment) return this.#decideHere(check, inRegionBy(this.#self.id, check))
    const decision = this.allotments.decide(state, key, cost, nowMs)
    return decision && this.#buildAnswer(check, decision, 'region', nowMs)
  }

  /**
   * Whether the rule is in local mode, where each node decides. A reset is for the owner alone: a
   * second node would also give back the tokens that were admitted after the first reset.
   */
  #isDecidedByAll({ action, state, askedMs }: CountedCheck): boolean {
    const { localModeSync } = this.#replica
    return action !== 'reset' && state.localModePeers(localModeSync, askedMs) !== undefined
  }

  #decideHere(check: CountedCheck, decidedBy: DecidedBy): Answer {
    const { state, key, owner, askedMs: nowMs } = check
    const share = limitShare(this.#replica, state, owner, nowMs)
    const decision = this.#decider.decide(state, key, check, share, nowMs)
    return this.#buildAnswer(check, decision, decidedBy, nowMs, share)
  }

  receive(from: NodeId, message: Message | LinkChange, nowMs: number): void {
    this.#replica.receive(from, message, nowMs)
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
    this.#replica.tick(nowMs)
  }

  /** Transfers all keys to other nodes. From now on this node only forwards checks. */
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
    return Math.min(this.#pendingChecks.nextDeadlineMs, this.#replica.nextHedgeMs)
  }

  /**
   * Takes all effects since the last call: messages, events and answers. Called once per flush, and
   * at the latest at `nextDeadlineMs`.
   */
  drain(nowMs: number): NodeEffects {
    this.allotments.flush(nowMs)
    const effects = this.#replica.takeEffects(nowMs)
    const { messages, completedChecks } = effects
    const answers =
      completedChecks.length === 0 && nowMs < this.#pendingChecks.nextDeadlineMs
        ? NO_NODE_EFFECTS.answers
        : this.#buildAnswers(completedChecks, nowMs)
    if (effects === NO_EFFECTS && answers.length + this.#fallbacks.length === 0)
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
      answers.push({ id, answer: this.#completeCheck(pending, outcome, nowMs) })
    }
    for (const { id, check } of this.#pendingChecks.takeOverdue(nowMs)) {
      this.#fallbacks.push('deadline')
      const decidedBy = this.#answerBuilder.fallbackDecidedBy()
      answers.push({ id, answer: this.#decideHere({ ...check, askedMs: nowMs }, decidedBy) })
    }
    return answers
  }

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
    const leaseTokens = this.#remoteDecisions.leaseTokensToRequest(check, check.askedMs)
    const inFlight = toInFlightCheck(id, check, leaseTokens, triedNodes, inRegion)
    this.#replica.forward(route, inFlight, check.askedMs)
    this.#pendingChecks.add(id, check)
    return { type: 'pending', id }
  }

  #missingOwnerReason(): FallbackReason {
    const { placement } = this.#replica.membership
    return placement.members.length > 0 ? 'owner_unreachable' : 'not_in_ring'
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
    const adapt = this.modifiers.adaptationOf(state)
    return adapt === undefined ? answer : Object.assign(answer, { adapt })
  }

  #completeCheck(
    check: CountedCheck,
    { decision: forwarded, decidedByNode, isInRegion }: CompletedCheck,
    nowMs: number,
  ): Answer {
    const decision = fromForwardedDecision(forwarded, check.state.rule.limits)
    // A holder measures the demand of its region, so its refusals are not cached.
    if (isInRegion)
      return this.#buildAnswer(check, decision, inRegionBy(decidedByNode, check), nowMs)
    // A joining node knows no owner at first. It holds the check until it does, and asks the owner.
    const wasHeld = check.owner === this.#self.id && decidedByNode !== this.#self.id
    const present = wasHeld ? this.#replica.membership.placement.owner(check.key.hi) : undefined
    const ownDecision = this.#decider.ownDecisions.get(forwarded)
    const known = ownDecision?.owner ?? present
    const pending = known === undefined ? check : { ...check, owner: known }
    const { action, state, key, owner, askedMs } = pending
    const decidedBy = this.#answerBuilder.decidedBy(decidedByNode, owner)
    if (action !== 'check')
      this.#remoteDecisions.removeRefusal(state.rule.name, key.hi, key.lo, nowMs)
    // A refusal on special modifiers says nothing about other checks.
    else if (check.modifiers) this.modifiers.onDecided(key, nowMs)
    else if (!this.#decider.isForAllotment(state, check))
      this.#remoteDecisions.addRefusal(pending, decision, askedMs, nowMs)
    // Ignores a lease that is not from the owner, or that was requested before the rules changed.
    const isValidLease = decidedByNode === owner && state === this.#limiter.rule(state.rule.name)
    if (forwarded.lease !== undefined && isValidLease) {
      this.#remoteDecisions.addLease(pending, forwarded.lease, decision, askedMs, nowMs)
    }
    return this.#buildAnswer(pending, decision, decidedBy, nowMs, ownDecision?.share)
  }
}
