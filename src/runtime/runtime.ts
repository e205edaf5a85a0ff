import type { Logger } from 'pino'
import type { ClusterEvent } from '../../cluster/event.ts'
import type { Action } from '../../cluster/message.ts'
import type { LinkChange } from '../../cluster/replica.ts'
import { InFlightTable } from '../../cluster/routing/in-flight-table.ts'
import type { Discovery, Transport } from '../../cluster/transport.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type {
  Adjustment,
  Answer,
  CheckRequest,
  HashedCheckRequest,
  Rejection,
} from '../core/limiter/check.ts'
import type { Rule } from '../core/limiter/policy.ts'
import type { Node, PendingAnswer } from '../core/node/node.ts'
import type { CheckObserver } from '../rules/evaluation/check-observer.ts'
import type { LimiterBackend } from '../rules/evaluation/multi-rule-check.ts'
import type { RuleAnswer, RuleCheck } from '../rules/evaluation/rule-answer.ts'
import type { RequestFacts } from '../rules/matching/request-facts.ts'
import type { RuleBook } from '../rules/rule-book.ts'
import type { Metrics } from '../telemetry/metrics/metrics.ts'
import { Timeline } from '../telemetry/timeline/timeline.ts'
import { createHashedBackend } from './checks/hashed-backend.ts'
import { KeyResets } from './checks/key-resets.ts'
import { Reservations, type Reserved, type Settled, type Unsettled } from './checks/reservations.ts'
import { RuleEvaluator } from './checks/rule-evaluator.ts'
import { withSlotRetries } from './checks/slot-retries.ts'
import {
  addSeed,
  type Forgotten,
  forgetMember,
  type Joined,
  type RefusedOrder,
} from './cluster/cluster-admin.ts'
import { recordClusterEvent } from './cluster/cluster-event-log.ts'
import { JoinProblems } from './cluster/join-problems.ts'
import { maintainLinks } from './cluster/member-links.ts'
import { PeerMessages } from './cluster/peer-messages.ts'
import type {
  ClusterStatus,
  CountingNode,
  KeyInspection,
  NodeStatus,
  Readiness,
} from './node-api.ts'
import { changeRulesOfNode } from './overridden-keys.ts'
import type { RuntimeDependencies } from './runtime-dependencies.ts'
import { clusterStatus } from './status/cluster-status.ts'
import { createGaugeSource } from './status/gauge-source.ts'
import { inspectKeyOfRule } from './status/key-inspection.ts'
import { nodeStatus } from './status/node-status.ts'
import type { Clock } from './timing/clock.ts'
import { ClockFollower } from './timing/clock-follower.ts'
import { EventLoopLag } from './timing/event-loop-lag.ts'
import { FlushScheduler } from './timing/flush-scheduler.ts'
import { TickTimer } from './timing/tick-timer.ts'

/**
 * Runs one `Node`: it owns the timer, the transport and the clock. It passes checks, frames and
 * ticks to the node, and carries out the effects that the node returns. `FlushScheduler` collects
 * effects, so that all messages for one peer leave in one frame.
 */
export class Runtime implements CountingNode {
  readonly #node: Node
  #book: RuleBook
  #evaluator: RuleEvaluator
  unobserved: RuleEvaluator
  readonly #clock: Clock
  /** The time while several checks are decided at once. */
  #frozenMs: number | undefined
  readonly #clockFollower: ClockFollower
  readonly #metrics: Metrics
  readonly #log: Logger
  readonly #transport: Transport | undefined
  readonly #onTick: RuntimeDependencies['onTick']
  readonly observer: RuntimeDependencies['observer']
  readonly #tracing: RuntimeDependencies['tracing']
  readonly #discovery: Discovery | undefined
  readonly #joinProblems: JoinProblems
  readonly timeline: Timeline
  readonly #entryStore: RuntimeDependencies['entryStore']
  readonly #requiresJoin: boolean
  readonly #pendingAnswers = new InFlightTable<(answer: Answer) => void>()
  readonly #peerMessages: PeerMessages | undefined
  readonly #resets: KeyResets
  readonly #reservations: Reservations
  readonly #eventLoopLag = new EventLoopLag()
  readonly #flushScheduler = new FlushScheduler(() => this.#flushEffects())
  readonly #tickTimer = new TickTimer((dueMs) => this.#tick(dueMs))
  readonly backend: LimiterBackend = {
    check: (request) => {
      const trace = this.#tracing?.checkSpan
      return this.#awaitAnswer(this.#node.check(request, this.timeMs(), trace))
    },
    adjust: (action, request) => this.#adjust(action, request),
  }
  #rulesError: string | null = null
  #isStopped = false
  #evictedKeys = 0

  constructor(dependencies: RuntimeDependencies) {
    const { node, book, clock, metrics, log, transport, reservationIds, queries } = dependencies
    this.#onTick = dependencies.onTick
    this.observer = dependencies.observer
    this.#tracing = dependencies.tracing
    this.#node = node
    this.#book = book
    this.#clock = clock
    this.#clockFollower = new ClockFollower(clock, node, log)
    this.#metrics = metrics
    this.#log = log
    this.#transport = transport
    const { membership, peerMetadata } = node.replica
    const sending = { self: membership.self.id, peerMetadata, metrics, log, queries }
    this.#peerMessages = transport && new PeerMessages({ ...sending, transport })
    this.#discovery = dependencies.discovery
    this.#joinProblems = dependencies.joinProblems ?? new JoinProblems(log)
    this.#requiresJoin = dependencies.requiresJoin === true
    this.timeline = dependencies.timeline ?? new Timeline()
    this.#entryStore = dependencies.entryStore
    this.#entryStore?.start(() => this.#flushScheduler.schedule())
    const execute = (action: Action, request: HashedCheckRequest) => this.#execute(action, request)
    const hashedBackend = createHashedBackend(node, execute, () => this.timeMs())
    this.#resets = new KeyResets(hashedBackend)
    this.#evaluator = this.#createEvaluator(book, this.observer)
    this.unobserved = this.#createEvaluator(book)
    this.#reservations = new Reservations(reservationIds, hashedBackend, this.#resets)
    const clockErrorMs = () => this.#clockFollower.errorMs
    metrics.setGaugeSource(createGaugeSource(node, () => this.timeMs(), clockErrorMs))
  }

  start(): void {
    this.#transport?.attach({
      onFrame: (from, frame) => this.#onFrame(from, frame),
      onOversizedFrame: (from) => this.#peerMessages?.onMalformedFrame(from, 'oversize'),
      onLinkUp: (peer, protocolVersion) =>
        this.#onLinkChange(peer, { type: 'link-up', protocolVersion }),
      onLinkDown: (peer) => this.#onLinkChange(peer, { type: 'link-down' }),
      onConnectionRefused: (peer) => this.#onLinkChange(peer, { type: 'connection-refused' }),
    })
    this.#tickTimer.start(this.timeMs())
  }

  /** Transfers all keys to other nodes. This node still answers checks, and forwards them. */
  leave(): void {
    this.#node.leave(this.timeMs())
    this.#flushEffects()
  }

  /** Decides all waiting checks here and stops. */
  stop(): void {
    this.#tickTimer.stop()
    this.#isStopped = true
    this.#decidePending()
  }

  get name(): string {
    return this.#node.replica.membership.self.name
  }

  get rules(): readonly Rule[] {
    const states = [...this.#node.limiter.rules]
    return states.map((state) => state.rule).filter((rule) => rule.isInternal !== true)
  }

  get book(): RuleBook {
    return this.#book
  }

  /** Replaces the rules and keeps the counts; see `Node.changeRules`. */
  changeRules(book: RuleBook): void {
    changeRulesOfNode(this.#node, this.#book, book, this.timeMs())
    this.#book = book
    this.#evaluator = this.#createEvaluator(book, this.observer)
    this.unobserved = this.#createEvaluator(book)
    this.#metrics.setRules(book)
    this.#node.replica.peerMetadata.setRulesVersion(book.version)
    this.#flushScheduler.schedule()
  }

  /** Result of the last reload: why the rules cannot be used, or null. */
  setRulesError(error: string | null): void {
    this.#rulesError = error
  }

  #createEvaluator(book: RuleBook, observer?: CheckObserver): RuleEvaluator {
    return new RuleEvaluator({
      book,
      nodeName: this.name,
      nowMs: () => this.timeMs(),
      backend: withSlotRetries(this.backend),
      resets: this.#resets,
      validate: (request) => this.#node.validate(request),
      areRulesDiffering: () => this.#node.replica.peerMetadata.areRulesDiffering,
      observer,
    })
  }

  rule(name: string): Rule | undefined {
    return this.#node.limiter.rule(name)?.rule
  }

  check(check: RuleCheck): RuleAnswer | Rejection | Promise<RuleAnswer> {
    return this.#evaluator.check(check)
  }

  atOnce<Result>(ask: () => Result): Result {
    const outerMs = this.#frozenMs
    this.#frozenMs = this.timeMs()
    try {
      return ask()
    } finally {
      this.#frozenMs = outerMs
    }
  }

  mistake(check: RuleCheck): Rejection | undefined {
    return this.#evaluator.validate(check)
  }

  checkRequest(facts: RequestFacts, cost?: number): ReturnType<RuleEvaluator['checkRequest']> {
    return this.#evaluator.checkRequest(facts, cost)
  }

  adjust(action: Adjustment, check: RuleCheck): RuleAnswer | Rejection | Promise<RuleAnswer> {
    return this.#evaluator.adjust(action, check)
  }

  flushSoon(): void {
    this.#flushScheduler.schedule()
  }

  #adjust(action: Adjustment, request: CheckRequest): Answer | Rejection | Promise<Answer> {
    const answer = this.#awaitAnswer(this.#node.adjust(action, request, this.timeMs()))
    // Peers may need the new counts immediately, as after an admission.
    this.#flushScheduler.schedule()
    return answer
  }

  reserve(check: RuleCheck, forMs?: number): Promise<Reserved<RuleAnswer> | Rejection> {
    return this.#evaluator.reserve(check, (request, counting, source) =>
      this.#reservations.reserve(request, forMs, counting, source),
    )
  }

  async settle(id: string, cost: number): Promise<Settled<RuleAnswer> | Unsettled | Rejection> {
    const outcome = await this.#reservations.settle(id, cost, (...reserved) => {
      return this.#evaluator.presentLimits(...reserved)
    })
    return outcome.type === 'settled' ? this.#evaluator.describeSettled(outcome) : outcome
  }

  #execute(action: Action, request: HashedCheckRequest): Answer | Rejection | Promise<Answer> {
    const outcome = this.#awaitAnswer(this.#node.execute(action, request, this.timeMs()))
    this.#flushScheduler.schedule()
    return outcome
  }

  #awaitAnswer(outcome: Answer | Rejection | PendingAnswer): Answer | Rejection | Promise<Answer> {
    if (outcome.type !== 'pending') {
      const timer = this.#tickTimer
      if (timer.isAsleep && (timer.isResting || this.#node.limiter.flushRequested)) this.#planTick()
      return outcome
    }
    this.#flushScheduler.schedule()
    const answer = new Promise<Answer>((resolve) => {
      this.#pendingAnswers.add(outcome.id, resolve)
    })
    if (this.#isStopped) this.#decidePending()
    return answer
  }

  readiness(): Readiness {
    const { state } = this.#node.replica.membership.self
    if (state === 'left') return { ready: false, state: 'leaving' }
    const isAlone = this.#requiresJoin && !this.#joinProblems.hasFoundMember
    if (state === 'joining' || isAlone) return { ready: false, state: 'joining' }
    return { ready: true, state: 'active' }
  }

  cluster(): ClusterStatus {
    return clusterStatus(this.#node.replica, this.timeMs())
  }

  status(): NodeStatus {
    const rules = { version: this.#book.version, refused: this.#rulesError }
    const lagMs = this.#eventLoopLag.maxMs
    const clockErrorMs = this.#clockFollower.errorMs
    const joinProblems = this.#joinProblems.current
    const overloaded = this.#metrics.checks.recentAnswers.overloaded
    const missing = this.timeline.missing
    const own = { rules, lagMs, clockErrorMs, joinProblems, overloaded, missing }
    return nodeStatus(this.#node, { ...this.readiness(), ...own }, this.timeMs())
  }

  forget(member: string): Forgotten | RefusedOrder {
    const outcome = forgetMember(this.#node.replica.membership, member, this.timeMs())
    if (outcome.type === 'forgotten') {
      this.#log.warn({ event: 'member_dismissed', id: outcome.id, name: outcome.name })
      this.#flushScheduler.schedule()
    }
    return outcome
  }

  join(address: string): Joined | RefusedOrder {
    const outcome = addSeed(this.#discovery, address)
    if (outcome.type === 'joined') this.#log.info({ event: 'seed_added', address })
    return outcome
  }

  inspect(
    rule: string,
    key: string,
    descriptor: (name: string) => string | undefined = () => undefined,
  ): KeyInspection | Rejection {
    const inspected = { rule, key, descriptor }
    const inspection = inspectKeyOfRule(this.#node, this.#book, inspected, this.timeMs())
    return inspection ?? this.#evaluator.unknownRuleRejection(rule)
  }

  #decidePending(): void {
    this.#node.decidePending(this.timeMs())
    this.#flushEffects()
  }

  timeMs(): number {
    return this.#frozenMs ?? Math.floor(this.#clock.nowMs())
  }

  #onFrame(from: NodeId, frame: Uint8Array): void {
    const message = this.#peerMessages?.decode(from, frame)
    if (message === undefined) return
    this.#node.receive(from, message, this.timeMs())
    this.#flushScheduler.schedule()
  }

  #onLinkChange(peer: NodeId, change: LinkChange): void {
    this.#node.receive(peer, change, this.timeMs())
    this.#flushScheduler.schedule()
  }

  #tick(dueMs: number): void {
    const jumpMs = this.#clockFollower.tick()
    const nowMs = this.timeMs()
    const lateMs = this.#tickTimer.lateMs(dueMs, nowMs - jumpMs)
    this.#eventLoopLag.record(lateMs, nowMs)
    this.#metrics.observeTick(lateMs / 1_000, nowMs)
    this.#onTick?.(lateMs, nowMs)
    this.#node.tick(nowMs)
    this.#flushEffects()
    this.#joinProblems.tick(this.#node.replica.membership, nowMs)
    this.#countEvictions()
  }

  /** Carries out all effects since the last flush. */
  #flushEffects(): void {
    const nowMs = this.timeMs()
    const effects = this.#node.drain(nowMs)
    for (const outbound of effects.messages) this.#peerMessages?.send(outbound)
    for (const event of effects.events) this.#onClusterEvent(event)
    for (const { id, answer } of effects.answers) this.#pendingAnswers.take(id)?.(answer)
    this.#flushScheduler.scheduleWithin(Math.max(1, Math.ceil(this.#node.nextDeadlineMs - nowMs)))
    if (this.#tickTimer.isAsleep) this.#planTick()
  }

  #planTick(): void {
    const nowMs = this.timeMs()
    this.#tickTimer.plan(this.#node.replica.nextTickMs(nowMs), nowMs)
  }

  #onClusterEvent(event: ClusterEvent): void {
    recordClusterEvent(event, this.#metrics, this.#log, this.#tracing)
    this.#entryStore?.onClusterEvent(event)
    this.timeline.onClusterEvent(event, this.timeMs())
    if (this.#transport) maintainLinks(this.#transport, this.#node.replica.membership, event)
    if (event.type === 'member_forgotten') this.#peerMessages?.forget(event.id)
  }

  #countEvictions(): void {
    let evicted = 0
    for (const { store } of this.#node.limiter.rules) evicted += store.evicted
    if (evicted > this.#evictedKeys) this.#metrics.countEvictedKeys(evicted - this.#evictedKeys)
    this.#evictedKeys = evicted
  }
}
