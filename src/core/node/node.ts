import type { ClusterEvent, FallbackReason } from '../../../cluster/event.ts'
import { EARLY_FLUSH_BURST_SHARE } from '../../../cluster/gossip/gossip-schedule.ts'
import { CLOCK_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import type { Action, Message, TraceContext } from '../../../cluster/message.ts'
import { type CompletedCheck, type Effects, NO_EFFECTS } from '../../../cluster/outbox.ts'
import type { Random } from '../../../cluster/random.ts'
import { Replica } from '../../../cluster/replica.ts'
import type { ReplicaDependencies } from '../../../cluster/replica-options.ts'
import { type Deadline, NO_TRIED_NODES } from '../../../cluster/routing/in-flight-check.ts'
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
  Recollection,
  Rejection,
} from '../limiter/check.ts'
import {
  tooManyLimitsRejection,
  validateAdjustment,
  validateCheck,
} from '../limiter/check-validation.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import { Limiter } from '../limiter/limiter.ts'
import type { Rule } from '../limiter/policy.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { asksForUsage, usageAfter, withUsage } from './account.ts'
import { Allotments } from './allotments/allotments.ts'
import { AnswerBuilder, inRegionBy } from './answer-builder.ts'
import { ClusterTime } from './cluster-time.ts'
import { Compactor } from './compactor.ts'
import { answerDeadline, type CountedCheck, recordDecider } from './counted-check.ts'
import { decideInFlight } from './decide-in-flight.ts'
import { decideKey } from './decide-key.ts'
import type { HeardRefusals } from './fair/heard-refusals.ts'
import { estimateKey } from './key-estimate.ts'
import { limitShare } from './limit-share.ts'
import { ModifierSource } from './modifier-source.ts'
import type { CoreNodeOptions } from './node-options.ts'
import { Overshoot } from './overshoot/overshoot.ts'
import { type LateAnswer, type PendingAnswer, PendingChecks } from './pending-checks.ts'
import { recall } from './recall.ts'
import { RemoteDecisionCache } from './remote-decision-cache.ts'
import { Shutdown } from './shutdown.ts'

export type { PendingAnswer }

export interface NodeEffects extends Effects {
  readonly answers: readonly LateAnswer[]
}

const NO_NODE_EFFECTS: NodeEffects = { ...NO_EFFECTS, answers: [] }

/**
 * One node as a state machine: the limiter, which counts, and the replica, which talks to the
 * cluster. It does no I/O and never waits. Time and randomness are arguments, and `drain` returns
 * the effects. The server and the simulator run the same class.
 *
 * The methods are in the order in which a check passes them:
 *
 * 1. `check` finds the rule and hashes the key.
 * 2. `#decideOrForward` selects who decides. Unless that is another node, it returns the answer.
 * 3. `drain` returns the answer to a forwarded check, after the other node has run `decideInFlight`.
 */
export class Node {
  readonly limiter: Limiter
  readonly replica: Replica
  readonly modifiers: ModifierSource
  readonly allotments: Allotments
  readonly overshoot: Overshoot
  readonly heardRefusals: HeardRefusals
  readonly shutdown: Shutdown
  readonly #id: NodeId
  readonly #remoteDecisions: RemoteDecisionCache
  readonly #answerBuilder: AnswerBuilder
  readonly #compactor: Compactor
  readonly #clusterTime: ClusterTime
  readonly #pendingChecks: PendingChecks
  /** Events for the next `drain`. */
  readonly #fallbacks: ClusterEvent[] = []

  constructor(options: CoreNodeOptions, random: Random, nowMs: number) {
    const { self, rules, gossipIntervalMs } = options
    this.#id = self.id
    this.limiter = new Limiter(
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
        isMember: (actor) => this.replica.membership.isRunning(actor),
        hasAllCounts: () => !this.replica.membership.mode.isPartial,
        onUse: (table, hi, lo) => this.overshoot.onCounts(table, hi, lo),
        onCredit: (rule, hi, lo, atMs) => {
          this.#remoteDecisions.removeRefusal(rule, hi, lo, atMs)
          this.allotments.onCredit({ hi, lo })
        },
      },
    )
    this.modifiers = new ModifierSource(this.limiter)
    const dependencies: ReplicaDependencies = {
      state: this.limiter,
      decide: (check, atMs) => decideInFlight(this, check, atMs),
      allotments: {
        receive: (...message) => this.allotments.receive(...message),
        transfer: (...keys) => this.allotments.transfer(...keys),
      },
      random,
      isCongested: options.isCongested,
    }
    this.replica = new Replica(self, dependencies, options, nowMs)
    this.allotments = new Allotments(this.limiter, this.replica, this.modifiers)
    this.#remoteDecisions = new RemoteDecisionCache(
      gossipIntervalMs,
      this.modifiers,
      this.replica.replicaSets,
    )
    this.heardRefusals = this.#remoteDecisions.heard
    this.overshoot = new Overshoot(this, gossipIntervalMs)
    this.shutdown = new Shutdown(this.replica, this.overshoot.sync)
    this.#clusterTime = new ClusterTime(this.replica)
    this.#compactor = new Compactor(this.limiter, this.replica, options.compactAfterMs)
    this.#answerBuilder = new AnswerBuilder(self, this.replica, this.modifiers, gossipIntervalMs)
    this.#pendingChecks = new PendingChecks(this, this.#remoteDecisions, this.#answerBuilder)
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
    const rejection = validateCheck(request, state.costMax)
    if (rejection !== undefined) return rejection
    const { key, timeoutMs } = request
    const deadline =
      timeoutMs === undefined
        ? this.replica.defaultDeadline(nowMs)
        : answerDeadline(timeoutMs, nowMs)
    return this.#decideOrForward('check', state, state.hash(key), request, nowMs, deadline, trace)
  }

  /** Returns the rejection that `check` would return. Decides and counts nothing. */
  validate(request: BackendCheck): Rejection | undefined {
    const state = this.#findRule(request)
    return 'type' in state ? state : validateCheck(request, state.costMax)
  }

  /** Undefined if this node is alone, or would reject the check. */
  estimate(request: BackendCheck, nowMs: number): KeyEstimate | undefined {
    if (this.replica.membership.placement.members.length < 2) return undefined
    const state = this.#findRule(request)
    if ('type' in state) return undefined
    const [key, percent] = [state.hash(request.key), this.modifiers.percentOf(state)]
    const isPrepaid =
      this.#remoteDecisions.hasLease(state, key, nowMs) ||
      this.overshoot.wouldAdmit(state, key, request, nowMs)
    return estimateKey(this.replica, isPrepaid, state, key, percent, nowMs)
  }

  recall(request: BackendCheck, nowMs: number): Recollection {
    const state = this.#findRule(request)
    if ('type' in state) return undefined
    return recall(this, this.#remoteDecisions, this.#answerBuilder, state, request, nowMs)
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
    const state = this.limiter.rule(request.rule)
    if (state === undefined) return this.limiter.unknownRuleRejection(request.rule)
    return this.#decideOrForward(action, state, request.key, request, nowMs)
  }

  #findRule({ rule, limits }: BackendCheck): RuleState | Rejection {
    const state = this.limiter.publicRule(rule)
    if (state === undefined) return this.limiter.unknownRuleRejection(rule)
    if (limits === undefined) return state
    return this.limiter.ruleWithLimits(rule, limits) ?? tooManyLimitsRejection(rule)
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
    const { placement } = state.isPerRegion ? this.replica.regions : this.replica.membership
    const owner = placement.owner(key.hi) ?? this.#id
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
    if (action !== 'check' && owner !== this.#id) this.#remoteDecisions.onAdjustment(check, nowMs)

    // An undo follows its check to a fallback.
    const fallback = action === 'undo' ? receipt?.fallback : undefined
    if (fallback === this.#id) return this.#decideHere(check, 'replica')
    if (fallback !== undefined && this.replica.membership.isLinked(fallback)) {
      const purpose = state.isPerRegion ? 'counter' : undefined
      return this.#pendingChecks.forward(fallback, check, [], purpose)
    }

    // A rule with `regions` is decided in the client's region, if possible.
    const inRegion = state.rule.regions && this.#decideInRegion(check)
    if (inRegion !== undefined) return inRegion

    const mayDecideHere = owner === this.#id && this.replica.canDecide(nowMs, key.hi)
    if (mayDecideHere && placement.members.length > 0) {
      return this.#decideHere(check, 'owner')
    }

    if (action === 'check' && !asksForUsage(check)) {
      // A lease or a cached refusal saves the forward. A check that may wait for a slot ignores
      // cached refusals, because the owner may still give it a slot.
      const cached = this.#remoteDecisions.get(check, nowMs, needsOwner || !!modifiers?.maxWaitMs)
      if (cached !== undefined) {
        const { decision, decidedBy, isInexact } = cached
        return this.#answerBuilder.build(check, decision, decidedBy, nowMs, undefined, isInexact)
      }
    }
    const atOnce = state.rule.overshoot && this.overshoot.admit(check, needsOwner)
    if (atOnce !== undefined) return this.#answerBuilder.build(check, atOnce, 'at_once', nowMs)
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
      this.allotments.isForRegion(state, check) && this.replica.regions.isRemote(owner)
    if (!isForAllotment && !state.isPerRegion) return undefined
    const holder = this.replica.isFull ? 'self' : this.replica.holder(key.hi, nowMs)
    const purpose = isForAllotment ? 'allotment' : 'counter'
    if (holder !== 'self') return this.#pendingChecks.forward(holder, check, [], purpose)
    if (!isForAllotment) return this.#decideHere(check, inRegionBy(this.#id, check))
    const decision = this.allotments.decide(state, key, cost, nowMs)
    return decision && this.#answerBuilder.build(check, decision, 'region', nowMs)
  }

  #decideHere(check: CountedCheck, decidedBy: DecidedBy): Answer {
    const { state, key, owner, askedMs: nowMs } = check
    const share = limitShare(this.replica, state, owner, nowMs)
    const decision = decideKey(this, state, key, check, share, nowMs)
    recordDecider(check, this.#id)
    const answer = this.#answerBuilder.build(check, decision, decidedBy, nowMs, share)
    return withUsage(answer, state, usageAfter(this.replica, state, key, check, nowMs))
  }

  /** Forwards to the owner or the next available node. If there is none, this node decides. */
  #forwardOrFallBack(check: CountedCheck): Answer | PendingAnswer {
    const { key, owner, askedMs: nowMs, deadline } = check
    const triedNodes =
      deadline === undefined ? NO_TRIED_NODES : this.replica.latePeers(owner, deadline.atMs, nowMs)
    const route = this.replica.route(key.hi, triedNodes, nowMs)
    if (route !== 'self' && !this.replica.isFull)
      return this.#pendingChecks.forward(route, check, triedNodes)
    if (triedNodes.length > 0) return this.#decideAsFallback(check, 'deadline')
    const hasRing = this.replica.membership.placement.members.length > 0
    return this.#decideAsFallback(check, hasRing ? 'owner_unreachable' : 'not_in_ring')
  }

  #decideAsFallback(check: CountedCheck, reason: FallbackReason): Answer {
    this.#fallbacks.push({ type: 'fallback', reason })
    return this.#decideHere(check, this.#answerBuilder.fallbackDecidedBy())
  }

  // 3. The decision comes back and becomes an answer.

  /**
   * Takes all effects since the last call: messages, events and answers. Called once per flush, and
   * at the latest at `nextDeadlineMs`.
   */
  drain(nowMs: number): NodeEffects {
    this.allotments.flush(nowMs)
    const effects = this.replica.takeEffects(nowMs)
    const { completedChecks } = effects
    const withRefusals = this.heardRefusals.gossip.addTo(effects.messages, nowMs)
    const messages = this.overshoot.sync.addMessages(withRefusals, nowMs)
    const answers =
      completedChecks.length === 0 && nowMs < this.#pendingChecks.nextDeadlineMs
        ? NO_NODE_EFFECTS.answers
        : this.#takeAnswers(completedChecks, nowMs)
    if (effects === NO_EFFECTS && messages.length + answers.length + this.#fallbacks.length === 0)
      return NO_NODE_EFFECTS
    const events =
      this.#fallbacks.length === 0
        ? effects.events
        : [...effects.events, ...this.#fallbacks.splice(0)]
    return { messages, completedChecks, events, answers }
  }

  /** Answers the checks that another node has decided, and those that cannot wait for it any longer. */
  #takeAnswers(completed: readonly CompletedCheck[], nowMs: number): readonly LateAnswer[] {
    const answers = this.#pendingChecks.complete(completed, nowMs)
    for (const { id, check } of this.#pendingChecks.takeOverdue(nowMs)) {
      const overdue = { ...check, askedMs: nowMs, waitedMs: nowMs - check.askedMs }
      answers.push({ id, answer: this.#decideAsFallback(overdue, 'deadline') })
    }
    return answers
  }

  // Besides checks: messages, time and rules.

  receive(from: NodeId, message: Message | LinkChange, nowMs: number): void {
    // The peer may have other limits from now on.
    if (message.type === 'settings') this.#remoteDecisions.clear(nowMs)
    if (message.type === 'gossip') this.heardRefusals.onGossip(message, nowMs)
    this.replica.receive(from, message, nowMs)
    this.overshoot.sync.receive(from, message, nowMs)
  }

  /** See `ClusterTime.follow`. */
  followWallClock(clock: Parameters<ClusterTime['follow']>[0]): number {
    return this.#clusterTime.follow(clock)
  }

  /** Whether `followWallClock` has to be called before the next tick. */
  get mustFollowClock(): boolean {
    return this.#clusterTime.isUrgent
  }

  /** Call it at `replica.nextTickMs()`, or earlier. */
  tick(nowMs: number): void {
    this.shutdown.advance(nowMs)
    this.replica.tick(nowMs)
    this.overshoot.sync.tick(nowMs)
    this.#compactor.tick(nowMs)
  }

  /** Transfers all keys to other nodes. From now on this node only forwards checks, until its `shutdown`. */
  leave(nowMs: number): void {
    this.replica.leave(nowMs)
  }

  /** Decides all checks here that wait for another node. */
  decidePending(nowMs: number): void {
    this.replica.decideAll(nowMs)
  }

  /**
   * When `drain` must be called to answer a check in time. Infinite if no check has a deadline.
   */
  get nextDeadlineMs(): number {
    return Math.min(this.#pendingChecks.nextDeadlineMs, this.replica.nextDeadlineMs)
  }

  /**
   * Replaces the rules; see `Limiter.changeRules`. Pending checks are answered by the old rules.
   */
  changeRules(rules: readonly Rule[], nowMs: number): void {
    this.limiter.changeRules(rules, nowMs)
    this.#remoteDecisions.clear(nowMs)
    this.allotments.onRulesChanged()
    this.overshoot.onRulesChanged()
  }
}
