import { EARLY_FLUSH_BURST_SHARE } from '../../../cluster/gossip/gossip-schedule.ts'
import { CLOCK_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import type { Action, Message, TraceContext } from '../../../cluster/message.ts'
import { type CompletedCheck, type Effects, NO_EFFECTS } from '../../../cluster/outbox.ts'
import type { Random } from '../../../cluster/random.ts'
import { Replica } from '../../../cluster/replica.ts'
import type { ReplicaDependencies } from '../../../cluster/replica-options.ts'
import type { Deadline } from '../../../cluster/routing/in-flight-check.ts'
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
import { Allotments } from './allotments/allotments.ts'
import { RegionWay } from './allotments/region-way.ts'
import { AnswerBuilder } from './answer-builder.ts'
import { ClusterTime } from './cluster-time.ts'
import { Compactor } from './compactor.ts'
import { answerDeadline, type CountedCheck } from './counted-check.ts'
import { decideInFlight } from './decide-in-flight.ts'
import type { HeardRefusals } from './fair/heard-refusals.ts'
import { estimateKey } from './key-estimate.ts'
import { HeldLeases } from './leases/held-leases.ts'
import { LeaseWay } from './leases/lease-way.ts'
import { ModifierSource } from './modifier-source.ts'
import type { CoreNodeOptions } from './node-options.ts'
import { Overshoot } from './overshoot/overshoot.ts'
import { OvershootWay } from './overshoot/overshoot-way.ts'
import { OwnerWay } from './owner/owner-way.ts'
import { type LateAnswer, type PendingAnswer, PendingChecks } from './pending-checks.ts'
import { recall } from './recall.ts'
import { RemoteDecisionCache } from './remote-decision-cache.ts'
import { Shutdown } from './shutdown.ts'
import type { Way } from './way.ts'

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
 * 2. `#answer` passes it to the `Way` of its rule. Unless another node decides, that returns the answer.
 * 3. `drain` returns the answer to a forwarded check, after the other node has run `decideInFlight`.
 */
export class Node {
  readonly limiter: Limiter
  readonly replica: Replica
  readonly modifiers: ModifierSource
  readonly allotments: Allotments
  readonly overshoot: Overshoot
  readonly leases: HeldLeases
  readonly heardRefusals: HeardRefusals
  readonly shutdown: Shutdown
  readonly #id: NodeId
  readonly #remoteDecisions: RemoteDecisionCache
  readonly #answerBuilder: AnswerBuilder
  readonly #compactor: Compactor
  readonly #clusterTime: ClusterTime
  readonly #pendingChecks: PendingChecks
  readonly #ownerWay: OwnerWay
  #ways = new WeakMap<RuleState, Way>()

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
      overshoot: {
        receive: (from, message, atMs) => this.overshoot.sync.receive(from, message, atMs),
        onOtherMessage: (from, message, atMs) =>
          this.overshoot.sync.peer(from)?.onOtherMessage(message, atMs),
        onLinkUp: (peer) => this.overshoot.sync.onLinkChange(peer),
        onLinkDown: (peer) => this.overshoot.sync.onLinkChange(peer),
      },
      refusedKeys: {
        receive: (keys, atMs) => this.heardRefusals.onGossip(keys, atMs),
        take: (atMs) => this.heardRefusals.gossip.take(atMs),
      },
      onSettings: (atMs) => this.#forgetDecisions(atMs),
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
    this.leases = new HeldLeases(this.modifiers)
    this.heardRefusals = this.#remoteDecisions.heard
    this.overshoot = new Overshoot(this, gossipIntervalMs)
    this.shutdown = new Shutdown(this.replica, this.overshoot.sync)
    this.#clusterTime = new ClusterTime(this.replica)
    this.#compactor = new Compactor(this.limiter, this.replica, options.compactAfterMs)
    this.#answerBuilder = new AnswerBuilder(self, this.replica, this.modifiers, gossipIntervalMs)
    this.#pendingChecks = new PendingChecks(this, this.#remoteDecisions, this.#answerBuilder)
    this.#ownerWay = new OwnerWay(this, {
      remoteDecisions: this.#remoteDecisions,
      answerBuilder: this.#answerBuilder,
      pendingChecks: this.#pendingChecks,
    })
  }

  // 1. A client asks this node.

  /** Returns the answer, or a `PendingAnswer` if another node has to decide. */
  check(
    request: BackendCheck,
    nowMs: number,
    trace?: TraceContext,
  ): Answer | PendingAnswer | Rejection {
    const state = this.#findRule(request)
    if (state === undefined) return this.#ruleRejection(request)
    const rejection = validateCheck(request, state.costMax)
    if (rejection !== undefined) return rejection
    const { key, timeoutMs } = request
    const deadline =
      timeoutMs === undefined
        ? this.replica.defaultDeadline(nowMs)
        : answerDeadline(timeoutMs, nowMs)
    return this.#answer('check', state, state.hash(key), request, nowMs, deadline, trace)
  }

  /** Returns the rejection that `check` would return. Decides and counts nothing. */
  validate(request: BackendCheck): Rejection | undefined {
    const state = this.#findRule(request)
    return state === undefined
      ? this.#ruleRejection(request)
      : validateCheck(request, state.costMax)
  }

  /** Undefined if this node is alone, or would reject the check. */
  estimate(request: BackendCheck, nowMs: number): KeyEstimate | undefined {
    if (this.replica.membership.placement.members.length < 2) return undefined
    const state = this.#findRule(request)
    if (state === undefined) return undefined
    const [key, percent] = [state.hash(request.key), this.modifiers.percentOf(state)]
    const isPrepaid =
      this.leases.has(state, key, nowMs) || this.admitsAtOnce(state, key, request, nowMs)
    return estimateKey(this.replica, isPrepaid, state, key, percent, nowMs)
  }

  recall(request: BackendCheck, nowMs: number): Recollection {
    const state = this.#findRule(request)
    if (state === undefined) return undefined
    return recall(this, this.#remoteDecisions, this.#answerBuilder, state, request, nowMs)
  }

  /** Whether `check` would admit this request by the `overshoot` of its rule. */
  admitsAtOnce(state: RuleState, key: KeyHash, request: BackendCheck, askedMs: number): boolean {
    const { cost, needsOwner, maxWaitMs, account, limits } = request
    const owner = this.replica.membership.placement.owner(key.hi)
    if (!state.hasOvershoot || needsOwner || maxWaitMs !== undefined || !owner) return false
    const check = { state, key, cost, owner, hasOwnLimits: limits !== undefined, account, askedMs }
    return new OvershootWay(this.#wayParts, state, this.#ownerWay).wouldAdmit(check)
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
    if (state === undefined) return this.#ruleRejection(request)
    const rejection = validateAdjustment(request)
    if (rejection !== undefined) return rejection
    return this.#answer(action, state, state.hash(request.key), request, nowMs)
  }

  /** Checks or adjusts a key that is given by its hash. */
  execute(
    action: Action,
    request: HashedCheckRequest,
    nowMs: number,
  ): Answer | PendingAnswer | Rejection {
    const state = this.limiter.rule(request.rule)
    if (state === undefined) return this.limiter.unknownRuleRejection(request.rule)
    return this.#answer(action, state, request.key, request, nowMs)
  }

  #findRule({ rule, limits }: BackendCheck): RuleState | undefined {
    const state = this.limiter.publicRule(rule)
    return limits === undefined ? state : state && this.limiter.ruleWithLimits(rule, limits)
  }

  #ruleRejection({ rule }: BackendCheck): Rejection {
    const isKnown = this.limiter.publicRule(rule) !== undefined
    return isKnown ? tooManyLimitsRejection(rule) : this.limiter.unknownRuleRejection(rule)
  }

  // 2. The way of the rule answers the check or forwards it.

  #answer(
    action: Action,
    state: RuleState,
    key: KeyHash,
    request: Omit<BackendCheck, 'key'>,
    nowMs: number,
    deadline?: Deadline,
    trace?: TraceContext,
  ): Answer | PendingAnswer {
    const { membership, regions } = this.replica
    const placement = state.isPerRegion ? regions.placement : membership.ring.placement
    const isPlain = action !== 'check' || (request.maxWaitMs ?? request.priority) === undefined
    const check: CountedCheck = {
      action,
      state,
      key,
      cost: request.cost,
      owner: placement.owner(key.hi) ?? this.#id,
      ageMs: request.ageMs,
      isSettlement: request.isSettlement,
      receipt: request.receipt,
      hasOwnLimits: request.limits !== undefined || request.rule !== state.rule.name,
      askedMs: nowMs,
      deadline,
      trace,
      modifiers: isPlain ? undefined : this.modifiers.ofRequest(state, request),
      account: request.account,
      needsOwner: request.needsOwner,
      atLimitForMs: undefined,
    }
    const way = this.#ways.get(state) ?? this.#chooseWay(state)
    if (action === 'check') return way.answer(check)
    // An adjustment may give tokens back, which ends a cached refusal.
    if (check.owner !== this.#id) this.#remoteDecisions.onAdjustment(check, nowMs)
    return this.#ownerWay.followReceipt(check) ?? way.answer(check)
  }

  /** The last way that is added gets the check first. */
  #chooseWay(state: RuleState): Way {
    const parts = this.#wayParts
    let way: Way = this.#ownerWay
    if (state.rule.overshoot) way = new OvershootWay(parts, state, way)
    if (state.allowsLeases) way = new LeaseWay(this.leases, this.#answerBuilder, way)
    if (state.rule.regions) way = new RegionWay(parts, way)
    this.#ways.set(state, way)
    return way
  }

  get #wayParts() {
    const { replica, allotments, overshoot, heardRefusals } = this
    const ofAnswers = { answerBuilder: this.#answerBuilder, pendingChecks: this.#pendingChecks }
    return { replica, allotments, overshoot, heardRefusals, ownerWay: this.#ownerWay, ...ofAnswers }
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
    const messages = this.overshoot.sync.addMessages(effects.messages, nowMs)
    const answers =
      completedChecks.length === 0 && nowMs < this.#pendingChecks.nextDeadlineMs
        ? NO_NODE_EFFECTS.answers
        : this.#takeAnswers(completedChecks, nowMs)
    const { fallbacks } = this.#ownerWay
    if (effects === NO_EFFECTS && messages.length + answers.length + fallbacks.length === 0)
      return NO_NODE_EFFECTS
    const events =
      fallbacks.length === 0 ? effects.events : [...effects.events, ...fallbacks.splice(0)]
    return { messages, completedChecks, events, answers }
  }

  /** Answers the checks that another node has decided, and those that cannot wait for it any longer. */
  #takeAnswers(completed: readonly CompletedCheck[], nowMs: number): readonly LateAnswer[] {
    const answers = this.#pendingChecks.complete(completed, nowMs)
    for (const { id, check } of this.#pendingChecks.takeOverdue(nowMs)) {
      const overdue = { ...check, askedMs: nowMs, waitedMs: nowMs - check.askedMs }
      answers.push({ id, answer: this.#ownerWay.decideAsFallback(overdue, 'deadline') })
    }
    return answers
  }

  // Besides checks: messages, time and rules.

  receive(from: NodeId, message: Message | LinkChange, nowMs: number): void {
    this.replica.receive(from, message, nowMs)
  }

  /** Call it when this node or a peer may have other limits from now on. */
  #forgetDecisions(nowMs: number): void {
    this.#remoteDecisions.clear(nowMs)
    this.leases.clear(nowMs)
  }

  /** See `ClusterTime.follow`. */
  followWallClock(clock: Parameters<ClusterTime['follow']>[0]): number {
    return this.#clusterTime.follow(clock)
  }

  /** Whether `followWallClock` has to be called before the next tick. */
  get mustFollowClock(): boolean {
    return this.#clusterTime.isUrgent
  }

  /** Call it at `replica.nextTickMs()`, or earlier. Returns whether it has done the upkeep: see `TickSchedule`. */
  tick(nowMs: number): boolean {
    this.overshoot.sync.bookReports(nowMs)
    this.shutdown.advance(nowMs)
    const isUpkeep = this.replica.tick(nowMs)
    this.overshoot.sync.tick(nowMs, isUpkeep)
    if (isUpkeep) this.#compactor.tick(nowMs)
    return isUpkeep
  }

  /** Transfers all keys to other nodes. From now on this node only forwards checks, until its `shutdown`. */
  leave(nowMs: number): void {
    this.overshoot.sync.bookReports(nowMs)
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
    this.overshoot.sync.bookReports(nowMs)
    this.limiter.changeRules(rules, nowMs)
    this.replica.tickSchedule.onChange(nowMs)
    this.#ways = new WeakMap()
    this.#forgetDecisions(nowMs)
    this.allotments.onRulesChanged()
    this.overshoot.onRulesChanged()
  }
}
