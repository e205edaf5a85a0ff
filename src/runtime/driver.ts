import { AsyncLocalStorage } from 'node:async_hooks'
import type { Logger } from 'pino'
import type { ClusterEvent } from '../../cluster/event.ts'
import { maintainLinks } from '../../cluster/membership/member-links.ts'
import type { Action, Message, TraceContext } from '../../cluster/message.ts'
import type { OutboundMessage } from '../../cluster/outbox.ts'
import type { Load } from '../../cluster/scheduler/load.ts'
import { Scheduler } from '../../cluster/scheduler/scheduler.ts'
import { HAND_OVER_MS_MAX, TICK_MS } from '../../cluster/timing.ts'
import type { LinkChange, Transport } from '../../cluster/transport.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type {
  Answer,
  CheckRequest,
  CounterAdjustment,
  HashedCheckRequest,
  Rejection,
} from '../core/limiter/check.ts'
import { validateAdjustment } from '../core/limiter/check-validation.ts'
import type { Node, PendingAnswer } from '../core/node/node.ts'
import type { OwnLimits, RuleBook } from '../rules/book/rule-book.ts'
import type { BackendResult, LimiterBackend } from '../rules/evaluation/backend.ts'
import type { Metrics } from '../telemetry/metrics/metrics.ts'
import type { Tracing } from '../telemetry/tracing/tracing.ts'
import { CarriedUse, type Target } from './carried-use/carried-use.ts'
import { recordClusterEvent } from './cluster/cluster-event-log.ts'
import type { ClusterQueries } from './cluster/cluster-queries.ts'
import { MemberLog } from './cluster/member-log.ts'
import { PeerMessages } from './cluster/peer-messages.ts'
import { type OnDefect, throwUncaught } from './defects.ts'
import { OrderedRequests } from './ordering/ordered-requests.ts'
import { PendingAnswers } from './pending-answers.ts'
import { watchAccepts } from './timing/accepts.ts'
import type { Clock } from './timing/clock.ts'
import { ClockFollower } from './timing/clock-follower.ts'
import { FlushScheduler } from './timing/flush-scheduler.ts'
import { TickTimer } from './timing/tick-timer.ts'

export interface DriverDependencies {
  readonly core: Node
  /** The rules. `core` must have their counters. */
  readonly book: RuleBook
  readonly clock: Clock
  readonly metrics: Metrics
  readonly log: Logger
  /** Absent for a single node without a cluster. */
  readonly transport?: Transport | undefined
  /** Answers questions of other nodes. Default: none are answered. */
  readonly queries?: ClusterQueries | undefined
  /** Default: nothing is traced. */
  readonly tracing?: Tracing | undefined
  /** Default: a defect ends the process. */
  readonly onDefect?: OnDefect
}

export type TickListener = (nowMs: number) => void

/**
 * Gives the core time and sockets. It passes checks, frames and ticks to the state machine, and
 * carries out the effects that it returns. `Scheduler` says when frames and ticks have their turn.
 * `FlushScheduler` collects effects, so that all messages for one peer leave in one frame.
 *
 * What timers and sockets call here never throws: `onDefect` gets the exception, and the other work goes on.
 * Ticks and flushes run in the asynchronous context of the start. A request of the application may have planned
 * one, and each would pass that request's context on to the next.
 */
export class Driver implements LimiterBackend {
  readonly core: Node
  readonly ordered: OrderedRequests
  readonly onDefect: OnDefect
  /** The rules in force. Only `changeRules` replaces them. */
  book: RuleBook
  readonly #carriedUse: CarriedUse
  readonly #clock: Clock
  /** The time while several checks are decided at once. */
  #frozenMs: number | undefined
  readonly #clockFollower: ClockFollower
  readonly #metrics: Metrics
  readonly #log: Logger
  readonly #memberLog: MemberLog
  readonly #transport: Transport | undefined
  readonly #tracing: Tracing | undefined
  readonly #queries: ClusterQueries | undefined
  readonly #peerMessages: PeerMessages | undefined
  readonly #tickListeners: TickListener[] = []
  readonly #upkeepListeners: TickListener[] = []
  readonly #eventListeners: ((event: ClusterEvent) => void)[] = []
  readonly #descriptionListeners: ((peer: NodeId) => void)[] = []
  readonly #rulesListeners: ((book: RuleBook) => void)[] = []
  readonly #endListeners: (() => void)[] = []
  readonly #pendingAnswers: PendingAnswers
  readonly #flushScheduler = new FlushScheduler(
    AsyncLocalStorage.bind(this.#contain(() => this.#flushEffects())),
    () => this.#hasLittleWork(this.timeMs()),
  )
  readonly #scheduler: Scheduler
  readonly #tickTimer: TickTimer
  #stopWatchingAccepts: (() => void) | undefined
  #phase: 'created' | 'started' | 'stopped' = 'created'
  #evictedKeys = 0
  #hasTurnFailed = false

  constructor(dependencies: DriverDependencies) {
    const { core, book, clock, metrics, log, transport, queries, tracing } = dependencies
    this.core = core
    this.book = book
    this.#clock = clock
    this.#pendingAnswers = new PendingAnswers(this.name)
    const { onDefect = throwUncaught } = dependencies
    this.onDefect = (error) => {
      this.#pendingAnswers.onDefect()
      onDefect(error)
    }
    this.#carriedUse = new CarriedUse(this, queries)
    this.ordered = new OrderedRequests(this, this.#carriedUse)
    this.#clockFollower = new ClockFollower(clock, core, log)
    this.#metrics = metrics
    this.#log = log
    this.#transport = transport
    this.#tracing = tracing
    this.#queries = queries
    const { membership, peerMetadata, load } = core.replica
    this.#scheduler = new Scheduler(core.replica, {
      nowMs: () => this.timeMs(),
      deliver: (from, frame) => {
        try {
          this.#deliver(from, frame)
        } catch (error) {
          this.onDefect(error)
        }
      },
      tick: () => this.#tickTimer.run((dueMs) => this.#tick(dueMs)),
      awaitEndOfTurn: () => void setImmediate(this.#endTurn),
    })
    this.#tickTimer = new TickTimer(() => this.#scheduler.onTickDue(), load)
    this.#memberLog = new MemberLog(log, membership)
    this.onUpkeep((nowMs) => {
      this.#memberLog.tick(nowMs)
      this.#carriedUse.tick(nowMs)
    })
    const self = membership.self.id
    const onBlocked = (peer: NodeId) => this.#scheduler.discard(peer)
    this.#peerMessages =
      transport &&
      new PeerMessages({ self, peerMetadata, metrics, log, queries, transport, onBlocked })
  }

  /** Calls the listener at each tick, before the core gets it. */
  onTick(listener: TickListener): void {
    this.#tickListeners.push(this.#contain(listener))
  }

  /** Like `onTick`, for work that only follows changes. It runs after the core, and a calm node leaves it out of most ticks. */
  onUpkeep(listener: TickListener): void {
    this.#upkeepListeners.push(this.#contain(listener))
  }

  get load(): Load {
    return this.core.replica.load
  }

  /** How long the next tick has been due. Negative before that. */
  get overdueMs(): number {
    return this.timeMs() - this.#tickTimer.dueMs
  }

  onClusterEvent(listener: (event: ClusterEvent) => void): void {
    this.#eventListeners.push(this.#contain(listener))
  }

  /** Calls the listener when a peer has described itself, before its next message. */
  onPeerDescribed(listener: (peer: NodeId) => void): void {
    this.#descriptionListeners.push(listener)
  }

  /** Calls the listener when `book` is replaced. */
  onRules(listener: (book: RuleBook) => void): void {
    this.#rulesListeners.push(listener)
  }

  /** Starts the ticks, and lets the transport look for other nodes. */
  start(): void {
    this.#phase = 'started'
    this.#stopWatchingAccepts = watchAccepts(this.#contain(() => this.#scheduler.onAccepted()))
    const { replica } = this.core
    const onLinkChange = this.#contain((peer: NodeId, change: LinkChange) => {
      this.#scheduler.flush(peer)
      this.core.receive(peer, change, this.timeMs())
      this.flushSoon()
    })
    this.#transport?.attach({
      onFrame: (from, frame) => {
        try {
          this.#scheduler.onFrame(from, frame)
        } catch (error) {
          this.onDefect(error)
        }
      },
      onOversizedFrame: this.#contain((from) =>
        this.#peerMessages?.onMalformedFrame(from, 'oversize'),
      ),
      onLinkUp: (peer, protocolVersion) => onLinkChange(peer, { type: 'link-up', protocolVersion }),
      onLinkDown: (peer, isClosedByPeer) =>
        onLinkChange(peer, { type: 'link-down', isClosedByPeer }),
      onSeedListing: (listing) =>
        this.#attempt(() => replica.evidenceSources.onListing(listing, this.timeMs())) ?? false,
      onConnectionRefused: (peer) => onLinkChange(peer, { type: 'connection-refused' }),
      needsBroadcasts: () => this.#attempt(() => replica.replicaSets.needsBroadcasts) ?? true,
      isLate: () => this.#attempt(() => this.load.isLate(this.timeMs())) ?? false,
      isSilent: this.#contain((peer) => {
        const { membership } = replica
        return membership.mode.isLarge
          ? membership.hasMissedHeartbeat(peer, this.timeMs())
          : undefined
      }),
    })
    this.#tickTimer.start(this.timeMs())
  }

  /** Transfers all keys to other nodes. This node still answers checks, and forwards them. */
  leave(): void {
    this.#scheduler.flushAll()
    this.#attempt(() => {
      this.core.leave(this.timeMs())
      this.#flushEffects()
    })
  }

  /** Call it after the last check. Resolves to whether the nodes that stay have the counts of this one. */
  async waitForHandOver(): Promise<boolean> {
    const { shutdown } = this.core
    this.#attempt(() => shutdown.begin(this.timeMs()))
    // It is still `serving` after a defect.
    if (shutdown.stage !== 'serving' && shutdown.stage !== 'ended' && this.#phase === 'started') {
      let timer: NodeJS.Timeout | undefined
      await new Promise<void>((resolve) => {
        this.#endListeners.push(resolve)
        // The deadlines of the stages follow the node's clock, which a program can hold still.
        timer = setTimeout(resolve, HAND_OVER_MS_MAX)
      })
      clearTimeout(timer)
    }
    return shutdown.isHandedOver
  }

  /** Decides all waiting checks here and stops. */
  stop(): void {
    this.#tickTimer.stop()
    this.#stopWatchingAccepts?.()
    this.#scheduler.flushAll()
    this.#phase = 'stopped'
    this.#attempt(() => this.#decidePending())
    this.#queries?.endWaiting()
    this.#memberLog.flush()
  }

  get isStopped(): boolean {
    return this.#phase === 'stopped'
  }

  get name(): string {
    return this.core.replica.membership.self.name
  }

  /** Replaces the rules and keeps the counts; see `Node.changeRules`. */
  changeRules(book: RuleBook): void {
    this.#metrics.checks.catchUp()
    const previous = this.book
    this.book = book
    for (const listener of this.#rulesListeners) listener(book)
    this.#carriedUse.changeRules(previous)
    this.#metrics.setRules(book)
    // Stored limits change the rules while the node is put together. Its first events have to wait
    // until all listeners are there.
    if (this.#phase !== 'created') this.flushSoon()
  }

  /** Call it when keys have got or lost limits of their own, without a change of the rules. */
  changeKeys(keys: Iterable<OwnLimits>): void {
    this.#carriedUse.changeKeys(keys)
  }

  /** Call it when the cluster has merged a backup: keys may have further use in former counters. */
  onCountsRestored(): void {
    this.#carriedUse.forgetAll()
    this.core.overshoot.lister.discardList()
  }

  /** The time by which the node decides, in milliseconds since 1970. */
  timeMs(): number {
    return this.#frozenMs ?? Math.floor(this.#clock.nowMs())
  }

  /** Runs `ask` with the clock frozen: all its checks have the same time. `ask` is synchronous. */
  atOnce<Result>(ask: () => Result): Result {
    const outerMs = this.#frozenMs
    this.#frozenMs = this.timeMs()
    try {
      return ask()
    } finally {
      this.#frozenMs = outerMs
    }
  }

  /** How far the time of this node is behind its wall clock. */
  get clockErrorMs(): number {
    return this.#clockFollower.errorMs
  }

  /** The time with which the next run begins. */
  get rightTimeMs(): number {
    return this.timeMs() + this.#clockFollower.behindMs
  }

  /** See `ClockFollower.needsRestart`. */
  get needsRestart(): boolean {
    return this.#clockFollower.needsRestart
  }

  check(request: CheckRequest): BackendResult {
    const span = this.#tracing?.checkSpan
    if (!this.ordered.mustWait(request)) return this.checkNow(request, span)
    return this.core.validate(request) ?? this.ordered.check(request, span)
  }

  adjust(
    action: CounterAdjustment,
    request: CheckRequest,
    after?: Promise<unknown>,
  ): BackendResult {
    // These two complete a check that has had its turn.
    if (action === 'undo' || action === 'drain') return this.adjustNow(action, request)
    return validateAdjustment(request) ?? this.ordered.adjust(action, request, after)
  }

  /** For a check that has its turn. */
  checkNow(request: CheckRequest, span: TraceContext | undefined): BackendResult {
    const nowMs = this.timeMs()
    return this.#awaitAnswer(this.core.check(request, nowMs, span), request, nowMs)
  }

  /** For an adjustment that has its turn. */
  adjustNow(action: CounterAdjustment, request: CheckRequest): BackendResult {
    const nowMs = this.timeMs()
    const answer = this.#awaitAnswer(this.core.adjust(action, request, nowMs), request, nowMs)
    // Peers may need the new counts immediately, as after an admission.
    this.flushSoon()
    return answer
  }

  /** Call it for a key that gets tokens without a check: see `CarriedUse.carry`. */
  carryUse(target: Target): void | Promise<void> {
    return this.ordered.carry(target)
  }

  /** Whether the key has use from former limits, which waits until a check names its tier. */
  awaitsTier(target: Target): boolean {
    return this.#carriedUse.checkWithoutTier(target) !== undefined
  }

  /** Checks or adjusts a key that is given by its hash. */
  execute(action: Action, request: HashedCheckRequest): Answer | Rejection | Promise<Answer> {
    const nowMs = this.timeMs()
    const answer = this.#awaitAnswer(this.core.execute(action, request, nowMs), request, nowMs)
    this.flushSoon()
    return answer
  }

  /** Call it after a change of the core that other nodes should learn about. */
  flushSoon(): void {
    this.#flushScheduler.schedule()
  }

  /** Not after a deadline: the flush must then wait until all sockets are read, which may have the answer. */
  #hasLittleWork(nowMs: number): boolean {
    return !this.core.replica.isBusy(nowMs) && nowMs < this.core.nextDeadlineMs
  }

  #awaitAnswer(
    outcome: Answer | Rejection | PendingAnswer,
    request: { readonly rule: string },
    nowMs: number,
  ): Answer | Rejection | Promise<Answer> {
    if (outcome.type !== 'pending') {
      const { replica, limiter, allotments } = this.core
      const timer = this.#tickTimer
      if (timer.isResting && nowMs < replica.tickSchedule.busyUntilMs) this.#planTick()
      // Such an admission changes no count at this node.
      if (outcome.type === 'answer' && outcome.decidedBy === 'at_once') return outcome
      if (timer.isAsleep && limiter.flushRequested) this.#planTick()
      if (allotments.hasUrgentMessages) this.flushSoon()
      return outcome
    }
    this.flushSoon()
    const answer = this.#pendingAnswers.add(outcome.id, request.rule)
    if (this.#phase === 'stopped') this.#decidePending()
    return answer
  }

  #decidePending(): void {
    this.core.decidePending(this.timeMs())
    this.#flushEffects()
  }

  #deliver(from: NodeId, frame: Uint8Array): void {
    const message = this.#peerMessages?.decode(from, frame)
    if (message === undefined) return
    const { type } = message
    const nowMs = this.timeMs()
    if (type === 'settings') this.#receiveSettings(from, message, nowMs)
    else this.core.receive(from, message, nowMs)
    const isAwaited = type === 'forward' || type === 'reply'
    if (isAwaited && this.#hasLittleWork(nowMs)) this.#flushEffects(nowMs)
    else if (!this.core.replica.canWait(message)) this.flushSoon()
  }

  #receiveSettings(from: NodeId, message: Message, nowMs: number): void {
    const { peerMetadata } = this.core.replica
    const hadOtherRules = peerMetadata.hasOtherRules(from)
    this.core.receive(from, message, nowMs)
    for (const listener of this.#descriptionListeners) listener(from)
    this.#carriedUse.onPeerDescribed(hadOtherRules || peerMetadata.hasOtherRules(from))
  }

  /** Returns undefined if `work` throws. */
  #attempt<Result>(work: () => Result): Result | undefined {
    return this.#contain(work)()
  }

  /**
   * The same function, but it returns undefined in place of an exception. Frames have a `try` of their own,
   * because V8 cannot optimise the calls of a wrapper that all functions share.
   */
  #contain<Inputs extends unknown[], Result>(
    work: (...inputs: Inputs) => Result,
  ): (...inputs: Inputs) => Result | undefined {
    return (...inputs) => {
      try {
        return work(...inputs)
      } catch (error) {
        this.onDefect(error)
        return undefined
      }
    }
  }

  /** The work of a turn that fails stays due. Without a pause, it would take the whole processor. */
  readonly #endTurn: () => void = AsyncLocalStorage.bind(() => {
    if (this.#hasTurnFailed) {
      this.#hasTurnFailed = false
      if (!this.isStopped) setTimeout(this.#endTurn, TICK_MS).unref()
      return
    }
    try {
      this.#scheduler.endTurn()
    } catch (error) {
      this.#hasTurnFailed = true
      this.onDefect(error)
    }
  })

  #tick(dueMs: number): void {
    const jumpMs = this.#clockFollower.tick()
    const nowMs = this.timeMs()
    const lagMs = Math.max(0, nowMs - jumpMs - dueMs)
    this.load.onTick(lagMs, nowMs)
    this.#metrics.observeTick(lagMs / 1_000, nowMs)
    for (const listener of this.#tickListeners) listener(nowMs)
    if (this.#tickCore(nowMs) !== false) {
      for (const listener of this.#upkeepListeners) listener(nowMs)
      this.#countEvictions()
    }
    this.#flushEffects()
    if (this.core.shutdown.stage === 'ended')
      for (const listener of this.#endListeners.splice(0)) listener()
  }

  readonly #tickCore = this.#contain((nowMs: number) => this.core.tick(nowMs))

  /** Carries out all effects since the last flush. */
  #flushEffects(nowMs = this.timeMs()): void {
    const effects = this.core.drain(nowMs)
    for (const outbound of effects.messages) this.#send(outbound, effects.messages.length === 1)
    for (const event of effects.events) this.#onClusterEvent(event)
    for (const { id, answer } of effects.answers) this.#pendingAnswers.resolve(id, answer)
    const timer = this.#tickTimer
    const hasAnsweredAll = effects.answers.length > 0 && this.#pendingAnswers.size === 0
    if (hasAnsweredAll || timer.isAsleep) {
      const nextMs = this.core.replica.nextTickMs(nowMs)
      if (hasAnsweredAll) timer.postpone(nextMs, nowMs)
      if (timer.isAsleep) timer.plan(nextMs, this.timeMs())
    }
    // Each tick ends with a flush, so a later deadline needs no timer of its own yet.
    const { nextDeadlineMs } = this.core
    const hasEarlierTick = nextDeadlineMs > Math.max(nowMs, this.#tickTimer.dueMs) + TICK_MS
    const withinMs = Math.max(1, Math.ceil(nextDeadlineMs - nowMs))
    this.#flushScheduler.scheduleWithin(hasEarlierTick ? Number.POSITIVE_INFINITY : withinMs)
  }

  #planTick(): void {
    const nowMs = this.timeMs()
    this.#tickTimer.plan(this.core.replica.nextTickMs(nowMs), nowMs)
  }

  #send(outbound: OutboundMessage, isOnly: boolean): void {
    try {
      this.#peerMessages?.send(outbound, isOnly)
    } catch (error) {
      this.onDefect(error)
    }
  }

  readonly #onClusterEvent = this.#contain((event: ClusterEvent) => {
    recordClusterEvent(event, this.#metrics, this.#log, this.#memberLog, this.#tracing)
    // These come with most frames, and concern only metrics and traces.
    if (event.type === 'forward_result' || event.type === 'counts_merged') return
    for (const listener of this.#eventListeners) listener(event)
    if (this.#transport) maintainLinks(this.#transport, this.core.replica.membership, event)
    if (event.type === 'member_forgotten') this.#peerMessages?.forget(event.id)
  })

  #countEvictions(): void {
    let evicted = 0
    for (const { store } of this.core.limiter.rules) evicted += store.evicted
    if (evicted > this.#evictedKeys) this.#metrics.countEvictedKeys(evicted - this.#evictedKeys)
    this.#evictedKeys = evicted
  }
}
