import type { EntryChange, EntryWrite } from '../../../cluster/entries/entry.ts'
import type { ClusterEvent } from '../../../cluster/event.ts'
import type { Message } from '../../../cluster/message.ts'
import type { OutboundMessage } from '../../../cluster/outbox.ts'
import type { Random } from '../../../cluster/random.ts'
import { Scheduler } from '../../../cluster/scheduler/scheduler.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { LinkChange, Transport } from '../../../cluster/transport.ts'
import { MessageEncoder } from '../../../cluster/wire/message-encoder.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Adaptation, Answer, Rejection } from '../../../src/core/limiter/check.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import type { DisciplinedClock } from '../../../src/core/node/disciplined-clock.ts'
import type { Node, PendingAnswer } from '../../../src/core/node/node.ts'
import type { Admission } from '../../../src/core/node/overshoot/report-channel.ts'
import { type ByzantineBehaviour, encodeByzantine } from '../faults/byzantine.ts'
import type { FrameDecoder } from '../network/frame-decoder.ts'
import type { ClientRequest } from '../observer.ts'
import { withChangedRules } from '../workload/operator-changes.ts'
import { ClientConnections } from './client-connections.ts'
import type { Disk } from './disk.ts'
import { EntryWriter } from './entry-writer.ts'
import { type Processor, WORK_MS } from './processor.ts'
import { RolloutRunner, type RolloutStart } from './rollout-runner.ts'
import { type SnapshotReadResult, Snapshots } from './snapshots.ts'

/** What a host reports about its node. */
export interface HostObserver {
  /** The node sends a message now, in a frame of this size. */
  onSend(from: NodeId, outbound: OutboundMessage, frameBytes: number): void
  /** A check that a client sent to this node is answered. `decider` is the node that decided. */
  onAnswer(check: ClientRequest, answer: Answer | Rejection, decider: NodeId): void
  /** The node counts a check that was admitted at once. */
  onBooked(node: NodeId, report: Admission, keepsOtherLimits: boolean): void
  onEvent(node: NodeId, event: ClusterEvent): void
  onRuleChange(node: NodeId, rule: Rule): void
  onPercentChange(node: NodeId, rule: string, percent: number): void
  /** A frame was decoded. The node handles it next. */
  onReceive(node: NodeId, from: NodeId, message: Message): void
  /** A frame could not be decoded and was dropped. */
  onMalformedFrame(node: NodeId, from: NodeId): void
  /** The node started and tried to restore the snapshot of an earlier process. */
  onSnapshotRead(node: NodeId, outcome: SnapshotReadResult): void
}

/**
 * Runs one process of a node in virtual time, as `src/runtime/driver.ts` does in production. In each turn, it
 * passes all input to the node, lets the `Scheduler` end the turn, and flushes the effects.
 *
 * A host can be paused, like a process that is stopped or collects garbage, and it can be slow. With a
 * `Processor`, all its work takes time. Input that arrives meanwhile is deferred until the next turn.
 */
export class Host {
  readonly node: Node
  readonly #id: NodeId
  readonly #transport: Transport
  readonly #scheduleAfter: (afterMs: number, callback: () => void) => void
  readonly #worldMs: () => number
  readonly #clock: DisciplinedClock
  #nextClockCheckMs = 0
  #nextInvariantsMs = 0
  readonly #decoder: FrameDecoder
  readonly #disk: Disk
  readonly #snapshots: Snapshots
  readonly #entryWriter: EntryWriter
  /** Undefined if the simulation has none. */
  readonly rollouts: RolloutRunner | undefined
  readonly #encoder: MessageEncoder
  readonly #observer: HostObserver
  readonly #scheduler: Scheduler
  readonly #connections = new ClientConnections<ClientRequest>()
  readonly #pendingRequests = new Map<number, ClientRequest>()
  /** Peers whose link has changed while the process was busy. It does not know of this yet. */
  readonly #peersWithDeferredChange = new Set<NodeId>()
  /** The rules by which the node decides. */
  rules: readonly Rule[]
  #adaptations: ReadonlyMap<string, Adaptation> = new Map()
  isAlive = true
  /** Undefined until the process closes its listeners. */
  #onEnded: (() => void) | undefined
  /** The wrong behaviour of this node, if it is byzantine. */
  byzantineBehaviour: ByzantineBehaviour | undefined
  /** Processor time that one frame, check or tick takes, in milliseconds. */
  inputMs = 0
  /** Undefined: work takes no time, unless the process is slow. */
  processor: Processor | undefined
  /** Whether a check may have to wait for a connection. Later checks can then overtake it. */
  hasClientConnections = false
  #busyUntilMs = 0
  #deferredInputs: (() => void)[] = []
  #awaitsEndOfTurn = false
  /** Since when a tick is due that has not run yet. */
  #tickDueMs: number | undefined
  /** By peer: the bytes of its frames that are deferred. */
  readonly #unreadBytes = new Map<NodeId, number>()
  /** Decided checks whose answers a slow process has not sent yet. */
  readonly #delayedAnswers: {
    readonly check: ClientRequest
    readonly outcome: Answer | Rejection
  }[] = []
  #isFlushScheduled = false
  /** When the next tick is due, in world time. */
  #tickAtMs = Number.POSITIVE_INFINITY
  #tickPlans = 0
  /** The earliest deadline for which a timer runs. */
  #deadlineMs = Number.POSITIVE_INFINITY
  readonly #onDeadlineTimer = () => {
    this.#deadlineMs = Number.POSITIVE_INFINITY
    this.#runOrDefer(() => undefined)
  }
  readonly #onFlushTimer = () => {
    this.#isFlushScheduled = false
    if (!this.isAlive || this.isPaused) return
    this.#endTurn()
    this.#flush()
  }

  constructor(dependencies: {
    readonly id: NodeId
    readonly node: Node
    readonly rules: readonly Rule[]
    readonly transport: Transport
    readonly random: Random
    readonly scheduleAfter: (afterMs: number, callback: () => void) => void
    readonly worldMs: () => number
    readonly clock: DisciplinedClock
    readonly decoder: FrameDecoder
    readonly disk: Disk
    readonly observer: HostObserver
    readonly hasRollouts: boolean
  }) {
    this.#id = dependencies.id
    this.#encoder = new MessageEncoder(dependencies.id)
    this.node = dependencies.node
    this.rules = dependencies.rules
    this.#transport = dependencies.transport
    this.#scheduleAfter = dependencies.scheduleAfter
    this.#worldMs = dependencies.worldMs
    this.#clock = dependencies.clock
    this.#decoder = dependencies.decoder
    this.#observer = dependencies.observer
    this.node.overshoot.owner.onBooked = (...booked) => this.#observer.onBooked(this.#id, ...booked)
    this.#disk = dependencies.disk
    this.#snapshots = new Snapshots(this.node.limiter, this.#disk, this.nowMs)
    const restored = this.#snapshots.restore(this.nowMs)
    if (restored !== undefined) this.#observer.onSnapshotRead(this.#id, restored)
    this.#entryWriter = new EntryWriter({
      entries: this.node.replica.entries,
      disk: this.#disk,
      nowMs: () => this.nowMs,
      afterDiskWrite: (callback) => {
        const durationMs = this.#disk.writeDurationMs(this.#worldMs())
        this.#scheduleAfter(durationMs, () => this.#runOrDefer(callback))
      },
    })
    if (dependencies.hasRollouts) {
      this.rollouts = new RolloutRunner({
        replica: this.node.replica,
        nowMs: () => this.nowMs,
        write: (changes) => this.#entryWriter.write(changes, () => undefined),
      })
    }
    this.#scheduler = new Scheduler(this.node.replica, {
      nowMs: () => this.nowMs + Math.floor(this.processor?.chargedDurationMs(this.#worldMs()) ?? 0),
      deliver: (from, frame) => this.#deliver(from, frame),
      tick: () => this.#tick(),
      awaitEndOfTurn: () => {
        this.#awaitsEndOfTurn = true
      },
    })
    this.#transport.attach({
      onFrame: (from, frame) => this.#receive(from, frame),
      onLinkUp: (peer, protocolVersion) =>
        this.#onLinkChange(peer, { type: 'link-up', protocolVersion }),
      onLinkDown: (peer, isClosedByPeer) =>
        this.#onLinkChange(peer, { type: 'link-down', isClosedByPeer }),
      onConnectionRefused: (peer) => this.#onLinkChange(peer, REFUSED),
    })
    this.#scheduleTick(dependencies.random.nextInt(TICK_MS))
  }

  get nowMs(): number {
    return this.#clock.nowMs()
  }

  /** Whether clients can send checks to this process. */
  get isListening(): boolean {
    return this.isAlive && this.#onEnded === undefined
  }

  /** Whether the process is stopped or busy. Input is deferred meanwhile. */
  get isPaused(): boolean {
    return this.#busyUntilMs > 0 && this.#worldMs() < this.#busyUntilMs
  }

  /** Whether work takes time, so that its results are sent later. */
  get #isSlow(): boolean {
    return this.inputMs > 0 || this.processor !== undefined
  }

  /** The bytes that this peer has sent, and the process has not read. */
  unreadBytes(peer: NodeId): number {
    return this.#unreadBytes.get(peer) ?? 0
  }

  /** Handles a request that a client sends to this node. */
  handleRequest(check: ClientRequest): void {
    const isConnected = !this.hasClientConnections || this.#connections.send(check, this.#worldMs())
    this.#runOrDefer(isConnected ? () => this.#read(check) : () => undefined)
  }

  #read(check: ClientRequest): void {
    this.processor?.charge(WORK_MS.check)
    const outcome = this.#submit(check)
    // Cached refusals and immediate admissions are decided by this node.
    if (outcome.type === 'pending') this.#pendingRequests.set(outcome.id, check)
    else if (!this.#isSlow) this.#answer(check, outcome, this.#id)
    else this.#delayedAnswers.push({ check, outcome })
  }

  #submit({
    request,
    action = 'check',
    keyHash,
  }: ClientRequest): Answer | PendingAnswer | Rejection {
    if (keyHash !== undefined)
      return this.node.execute(action, { ...request, key: keyHash }, this.nowMs)
    if (action === 'check') return this.node.check(request, this.nowMs)
    return this.node.adjust(action, request, this.nowMs)
  }

  /** The node gets another file. Decisions by the former rule are reported first. */
  changeRule(rule: Rule): void {
    this.#runOrDefer(() => {
      if (this.rules.includes(rule)) return
      this.#flush()
      this.rules = withChangedRules(this.rules, [{ rule }])
      this.node.changeRules(this.rules, this.nowMs)
      this.#observer.onRuleChange(this.#id, rule)
    })
  }

  /** How much of the limits of a rule the node applies, from 1 to 100. */
  percentOf(rule: string): number {
    return this.#adaptations.get(rule)?.percent ?? 100
  }

  /** Decisions by the former percent are reported first. */
  changePercent(rule: string, percent: number): void {
    this.#runOrDefer(() => {
      if (percent === this.percentOf(rule)) return
      this.#flush()
      this.#adaptations = new Map(this.#adaptations).set(rule, { percent })
      this.node.modifiers.adapt(this.#adaptations)
      this.#observer.onPercentChange(this.#id, rule, percent)
    })
  }

  /** Runs something in the process, as soon as it is free. */
  runInput(input: () => void): void {
    this.#runOrDefer(input)
  }

  /** An operator changes an entry. */
  changeEntry(change: EntryChange, onConfirmed: (write: EntryWrite) => void): void {
    this.#runOrDefer(() => this.#entryWriter.write([change], onConfirmed))
  }

  startRollout(start: RolloutStart, seed: string): void {
    this.#runOrDefer(() => this.rollouts?.start(start, seed))
  }

  /** Stops the process for a while. Input is deferred. */
  pause(forMs: number): void {
    this.#keepBusy(forMs)
  }

  /** Ends a pause or slowness. The process handles the deferred input immediately. */
  resume(): void {
    this.inputMs = 0
    this.#busyUntilMs = 0
    this.#runDeferredInputs()
  }

  leave(): void {
    this.#runOrDefer(() => {
      this.#scheduler.flushAll()
      this.node.leave(this.nowMs)
    })
  }

  /** Closes the listeners, and begins the node's `Shutdown`. */
  shutDown(onEnded: () => void): void {
    this.#onEnded = onEnded
    this.#runOrDefer(() => this.node.shutdown.begin(this.nowMs))
  }

  #saveFinalSnapshot(): void {
    const file = this.#snapshots.takeFinal(this.nowMs)
    if (file !== undefined && this.#disk.isResponsive(this.#worldMs())) this.#disk.replace(file)
  }

  /** Ends the process. Its pending effects are dropped. */
  stop(): void {
    this.isAlive = false
    this.#pendingRequests.clear()
    this.#delayedAnswers.length = 0
    this.#deferredInputs = []
  }

  #receive(from: NodeId, frame: Uint8Array): void {
    if (this.isPaused) this.#unreadBytes.set(from, this.unreadBytes(from) + frame.length)
    this.#runOrDefer(() => {
      this.processor?.charge(WORK_MS.frameReceived)
      this.#scheduler.onFrame(from, frame)
    })
  }

  #deliver(from: NodeId, frame: Uint8Array): void {
    this.processor?.charge(WORK_MS.byteReceived * frame.length)
    const decoded = this.#decoder.decodeFrame(frame, from)
    if (decoded.type !== 'message') this.#observer.onMalformedFrame(this.#id, from)
    else {
      this.#observer.onReceive(this.#id, from, decoded.message)
      this.node.receive(from, decoded.message, this.nowMs)
    }
  }

  #onLinkChange(peer: NodeId, change: LinkChange): void {
    if (this.isPaused) this.#peersWithDeferredChange.add(peer)
    this.#runOrDefer(() => {
      this.#peersWithDeferredChange.delete(peer)
      this.#scheduler.flush(peer)
      this.node.receive(peer, change, this.nowMs)
    })
  }

  #onTickTimer(): void {
    if (!this.isAlive) return
    this.#tickAtMs = Number.POSITIVE_INFINITY
    this.#tickDueMs ??= this.#worldMs()
    if (this.isPaused) {
      this.#scheduleTick(TICK_MS)
      return
    }
    this.#scheduler.onTickDue()
    this.#endTurn()
    if (this.#isSlow) this.#work(1)
    else this.#flush()
  }

  #tick(): void {
    const { load, budget } = this.node.replica
    this.#followWallClock()
    load.onTick(this.#worldMs() - (this.#tickDueMs ?? this.#worldMs()), this.nowMs)
    this.#tickDueMs = undefined
    this.node.tick(this.nowMs)
    this.#checkInvariants()
    this.rollouts?.tick()
    this.#writeSnapshot()
    const rows = Math.min(budget.stepRows, this.node.limiter.rowCount)
    this.processor?.charge(WORK_MS.tick + rows * WORK_MS.row)
  }

  #endTurn(): void {
    const check = this.#connections.accept()
    if (check !== undefined) {
      this.processor?.charge(WORK_MS.accept)
      this.#scheduler.onAccepted()
      this.#read(check)
    }
    if (!this.#awaitsEndOfTurn) return
    this.#awaitsEndOfTurn = false
    this.#scheduler.endTurn()
  }

  #scheduleTick(afterMs: number): void {
    const atMs = this.#worldMs() + Math.max(1, afterMs)
    if (atMs >= this.#tickAtMs) return
    this.#tickAtMs = atMs
    this.#tickPlans += 1
    const plan = this.#tickPlans
    this.#scheduleAfter(atMs - this.#worldMs(), () => {
      // A later plan replaces this one.
      if (plan === this.#tickPlans) this.#onTickTimer()
    })
  }

  /** Once a second, because it reads all members. */
  #checkInvariants(): void {
    if (this.#worldMs() < this.#nextInvariantsMs) return
    this.#nextInvariantsMs = this.#worldMs() + 1_000
    this.node.replica.membership.checkInvariants(this.nowMs)
    this.node.overshoot.sync.checkInvariants()
  }

  #followWallClock(): void {
    if (this.#worldMs() < this.#nextClockCheckMs && !this.node.mustFollowClock) return
    this.#nextClockCheckMs = this.#worldMs() + CLOCK_CHECK_MS
    this.node.followWallClock(this.#clock)
  }

  #writeSnapshot(): void {
    const file = this.#snapshots.tick(this.nowMs)
    if (file === undefined) return
    this.#scheduleAfter(this.#disk.writeDurationMs(this.#worldMs()), () => {
      if (!this.isAlive) return
      this.#disk.replace(file)
      this.#snapshots.onWritten()
    })
  }

  #runOrDefer(input: () => void): void {
    if (!this.isAlive) return
    if (this.isPaused) {
      this.#deferredInputs.push(input)
      return
    }
    input()
    this.#scheduleFlush()
  }

  /** A slow process handles its input and sends the results only when its work is done. */
  #scheduleFlush(): void {
    if (this.#isSlow) {
      this.#endTurn()
      this.#work(1)
    } else if (!this.#isFlushScheduled) {
      this.#isFlushScheduled = true
      this.#scheduleAfter(0, this.#onFlushTimer)
    }
  }

  #runDeferredInputs(): void {
    if (!this.isAlive || this.isPaused) return
    if (this.processor?.isUnfinished) {
      this.#keepBusy(this.processor.run(this.#worldMs()))
      return
    }
    const deferred = this.#deferredInputs.splice(0)
    this.#unreadBytes.clear()
    const isSlow = this.#isSlow
    if (isSlow) this.#flush()
    if (!this.isAlive) return
    for (const input of deferred) input()
    // Late timers fire once. A slow process runs its missed tick; one that was stopped waits for
    // the next.
    const ticks = isSlow && this.#tickDueMs !== undefined ? 1 : 0
    if (ticks > 0) this.#scheduler.onTickDue()
    const hasWork = deferred.length > 0 || this.#awaitsEndOfTurn || this.#connections.hasUnaccepted
    this.#endTurn()
    if (!isSlow) this.#flush()
    else if (hasWork) this.#work(deferred.length + ticks)
  }

  /** Keeps the process busy with this many inputs, and with what it has sent since its last work. */
  #work(inputs: number): void {
    this.processor?.wakeUp(this.#worldMs())
    this.#keepBusy(inputs * this.inputMs + (this.processor?.run(this.#worldMs()) ?? 0))
  }

  /** Defers all input until this time has passed. */
  #keepBusy(forMs: number): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#worldMs() + forMs)
    this.#scheduleAfter(this.#busyUntilMs - this.#worldMs(), () => this.#runDeferredInputs())
  }

  #flush(): void {
    const hasEnded = this.node.shutdown.stage === 'ended'
    if (hasEnded) this.node.decidePending(this.nowMs)
    this.#carryOutEffects()
    if (!hasEnded) return
    this.#saveFinalSnapshot()
    this.#onEnded?.()
  }

  #carryOutEffects(): void {
    if (this.#delayedAnswers.length > 0) this.#sendDelayedAnswers()
    const { messages, events, completedChecks, answers } = this.node.drain(this.nowMs)
    for (const event of events) {
      this.#observer.onEvent(this.#id, event)
      this.#entryWriter.onEvent(event)
    }
    for (const outbound of messages) this.#send(outbound)
    // Answers have the order in which their checks were completed. Checks that this node decided
    // because of their deadline come last.
    let at = 0
    for (const { id, answer } of answers) {
      while (at < completedChecks.length && completedChecks[at]?.id !== id) at += 1
      const check = this.#pendingRequests.get(id)
      this.#pendingRequests.delete(id)
      if (check !== undefined)
        this.#answer(check, answer, completedChecks[at]?.decidedByNode ?? this.#id)
    }
    this.#scheduleDeadline()
    // As `TickTimer.postpone`. It matters only if ticks take time.
    const mayPostpone = this.processor !== undefined && this.#tickAtMs > this.#worldMs()
    if (mayPostpone && answers.length > 0) this.#tickAtMs = Number.POSITIVE_INFINITY
    this.#scheduleTick(this.node.replica.nextTickMs(this.nowMs) - this.nowMs)
  }

  #scheduleDeadline(): void {
    const { nextDeadlineMs } = this.node
    if (nextDeadlineMs >= this.#deadlineMs) return
    this.#deadlineMs = nextDeadlineMs
    this.#scheduleAfter(Math.max(1, nextDeadlineMs - this.nowMs), this.#onDeadlineTimer)
  }

  #sendDelayedAnswers(): void {
    for (const { check, outcome } of this.#delayedAnswers.splice(0)) {
      this.#answer(check, outcome, this.#id)
    }
  }

  #answer(check: ClientRequest, answer: Answer | Rejection, decider: NodeId): void {
    const { request, requestedMs, action = 'check' } = check
    if (this.hasClientConnections) this.#connections.onAnswered(this.#worldMs())
    if (action === 'check') this.rollouts?.observe(request, answer, this.#worldMs() - requestedMs)
    this.#observer.onAnswer(check, answer, decider)
  }

  #send(outbound: OutboundMessage): void {
    const { message } = outbound
    const frame =
      this.byzantineBehaviour === undefined
        ? this.#encoder.encode(message, PROTOCOL_VERSION)
        : encodeByzantine(message, this.byzantineBehaviour)
    this.#observer.onSend(this.#id, outbound, frame.length)
    this.processor?.charge(WORK_MS.frameSent + WORK_MS.byteSent * frame.length)
    if (outbound.type === 'broadcast') this.#transport.broadcast(frame)
    // The process still writes to its previous link, which is closed.
    else if (!this.#peersWithDeferredChange.has(outbound.to)) {
      this.#transport.send(outbound.to, frame)
    }
  }
}

/** As in `ClockFollower`. */
const CLOCK_CHECK_MS = 1_000
const REFUSED: LinkChange = { type: 'connection-refused' }
