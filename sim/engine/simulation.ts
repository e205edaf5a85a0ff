import type { EntryWrite } from '../../cluster/entries/entry.ts'
import type { ClusterEvent } from '../../cluster/event.ts'
import type { CopiesWanted } from '../../cluster/membership/cluster-mode.ts'
import type { Message } from '../../cluster/message.ts'
import type { OutboundMessage } from '../../cluster/outbox.ts'
import type { Random } from '../../cluster/random.ts'
import { CONGESTED_BYTES } from '../../cluster/transport.ts'
import { INCARNATION_RANDOM_BITS, incarnationAt, type NodeId } from '../../crdt/node-id.ts'
import type { Answer, CheckRequest, Rejection } from '../../src/core/limiter/check.ts'
import { createRuleHasher, type KeyHash, type KeyHasher } from '../../src/core/limiter/key-hash.ts'
import type { Rule } from '../../src/core/limiter/policy.ts'
import { Node } from '../../src/core/node/node.ts'
import type { Admission as Report } from '../../src/core/node/overshoot/report-channel.ts'
import {
  type Admission,
  AdmissionLedger,
  entryCost,
  isAdmittedCheck,
  keyHashHex,
} from './admission-ledger.ts'
import { Envoys } from './envoys/envoys.ts'
import type { Fault } from './faults/fault.ts'
import { type FaultTarget, injectFault } from './faults/inject-fault.ts'
import { Disk } from './host/disk.ts'
import { Host, type HostObserver } from './host/host.ts'
import type { Processor } from './host/processor.ts'
import type { RolloutStart } from './host/rollout-runner.ts'
import type { SnapshotReadResult } from './host/snapshots.ts'
import { WallClock } from './host/wall-clock.ts'
import { getOrCreate } from './maps.ts'
import { FrameDecoder } from './network/frame-decoder.ts'
import { memoryAddress, Network, type NetworkOptions } from './network/network.ts'
import {
  type ClientAction,
  type ClientAnswer,
  type ClientRequest,
  OBSERVER_INTERVAL_MS,
  type Observer,
  withAnswer,
} from './observer.ts'
import { ObserverList } from './observer-list.ts'
import {
  delayBetweenRegions,
  descriptionOf,
  hasherNameOf,
  keyInRegion,
  keyWithoutRegion,
  type RegionLayout,
} from './regions.ts'
import { hashKeyOf, nodeName, randomStream } from './seeded-values.ts'
import { hashText, TraceHash } from './trace-hash.ts'
import { NUMBERS } from './trace-numbers.ts'
import { IndividualLimits } from './workload/individual-limits.ts'
import {
  calendarOptionsOf,
  type PercentChange,
  type RuleChange,
  withChangedRules,
} from './workload/operator-changes.ts'

export interface SimulationOptions {
  readonly seed: number
  readonly nodes: number
  readonly rules: readonly Rule[]
  readonly network?: Partial<Omit<NetworkOptions, 'random'>>
  readonly keysMax?: number
  /** Default: as in production. */
  readonly compactAfterMs?: number | undefined
  readonly forwardTimeoutMs?: number | undefined
  /** Whether `answers` collects the answers to clients. Default: true. */
  readonly recordsAnswers?: boolean
  readonly gossipIntervalMs?: number
  /** How many nodes hold each key. Default: as in production. */
  readonly copies?: CopiesWanted
  /** Default: all nodes are in one place. */
  readonly regions?: RegionLayout
  /** The nodes are in this many zones, in turn. Default: they name none. */
  readonly zones?: number | undefined
  /** For each node, how many keys it owns, as a multiple of the usual number. Default: 1. */
  readonly capacities?: readonly number[]
  /** Changes of the rules themselves, in order of time. Default: none. */
  readonly ruleChanges?: readonly RuleChange[]
  /** Rollouts that operators start, in order of time. Default: none. */
  readonly rollouts?: readonly RolloutStart[]
  /** By node: its clock minus the simulation's time, in milliseconds. Default: 0. */
  readonly clockOffsetsMs?: readonly number[]
  /** By node: how much too fast its clock is, in parts per million. */
  readonly clockDriftsPpm?: readonly number[]
}

const PLAIN_CHECK: ClientAction = {}

/** The start time of every simulation, in 2023. */
export const START_MS = 1_700_000_000_000

/**
 * A whole cluster on one thread, in virtual time. It runs production nodes with a simulated network
 * and injected faults. Everything is drawn from one seed. Equal options give equal runs, which the
 * trace hash shows.
 */
export class Simulation implements HostObserver, FaultTarget {
  readonly network: Network
  readonly ledger: AdmissionLedger
  readonly answers: ClientAnswer[] = []
  readonly individualLimits = new IndividualLimits()
  readonly envoys: Envoys = new Envoys(this)
  /** The changes of entries that operators may rely on. */
  readonly confirmedEntryWrites: EntryWrite[] = []
  readonly #options: SimulationOptions
  readonly #nodeIds: NodeId[]
  readonly #hashKey: KeyHash
  readonly #rulesPerRegion: ReadonlySet<string>
  readonly #hashers = new Map<string, KeyHasher>()
  readonly #hosts = new Map<NodeId, Host>()
  readonly #clocks = new Map<NodeId, WallClock>()
  readonly #disks = new Map<NodeId, Disk>()
  readonly #addresses = new Map<NodeId, readonly string[]>()
  readonly #decoder = new FrameDecoder()
  /** By node: the rules that have changed in its file, and the percents that it applies. */
  readonly #ruleChanges = new Map<NodeId, RuleChange[]>()
  readonly #percents = new Map<NodeId, Map<string, number>>()
  readonly #startCounts = new Map<NodeId, number>()
  readonly #departedNodes = new Set<NodeId>()
  readonly #observers = new ObserverList()
  readonly #trace = new TraceHash()
  #requestCount = 0

  constructor(options: SimulationOptions) {
    this.#options = options
    const perRegion = options.rules.filter(({ regions }) => regions === 'each')
    this.#rulesPerRegion = new Set(perRegion.map(({ name }) => name))
    this.#hashKey = hashKeyOf(options.seed)
    this.ledger = new AdmissionLedger(this.individualLimits, (deed) => this.#onLedgerEntry(deed))
    this.network = new Network({
      delay: { minMs: 0.2, maxMs: 2 },
      ...options.network,
      random: this.randomStream('network'),
    })
    delayBetweenRegions(this.network, options.regions)
    this.network.runUntil(START_MS)
    this.#nodeIds = Array.from({ length: options.nodes }, (_, index) => nodeName(index))
    for (const id of this.nodeIds) this.#startNode(id)
    this.#scheduleInterval()
  }

  /** All nodes that have ever run. */
  get nodeIds(): readonly NodeId[] {
    return this.#nodeIds
  }

  /** The simulation's time. */
  get nowMs(): number {
    return this.network.nowMs
  }

  /** The number of events so far: packets, ticks, turns and checks. */
  get events(): number {
    return this.network.events + this.#requestCount
  }

  /** Equal for equal runs, different for different ones. */
  get traceHash(): string {
    return this.#trace.hash
  }

  /** The number of checks that were sent to live nodes. */
  get requestCount(): number {
    return this.#requestCount
  }

  /** A random stream for one purpose, so that changes in one do not affect others. */
  randomStream(concern: string): Random {
    return randomStream(this.#options.seed, concern)
  }

  addObserver(observer: Observer): void {
    this.#observers.add(observer)
  }

  host(id: NodeId): Host {
    const host = this.#hosts.get(id)
    if (host === undefined) throw new Error(`there is no node ${id}`)
    return host
  }

  get liveNodes(): readonly NodeId[] {
    return this.nodeIds.filter((id) => this.host(id).isAlive)
  }

  /** The live nodes that take checks. */
  get listeningNodes(): readonly NodeId[] {
    return this.nodeIds.filter((id) => this.host(id).isListening)
  }

  /** Starts a node with a new identity, which knows only its seeds. It has the rules of the first one. */
  addNode(seeds: readonly NodeId[]): NodeId {
    const id = nodeName(this.#nodeIds.length)
    this.#nodeIds.push(id)
    const changes = seeds[0] && this.#ruleChanges.get(seeds[0])
    if (changes !== undefined) this.#ruleChanges.set(id, [...changes])
    this.#startNode(id, undefined, seeds)
    return id
  }

  /** From now on, the work of the node's present process takes time, or no longer does. */
  useProcessor(id: NodeId, processor: Processor | undefined): void {
    this.host(id).processor = processor
    const endpoint = this.network.host(id)
    if (endpoint !== undefined) endpoint.processor = processor
  }

  /** How often a node has started, including its current process. */
  startCount(id: NodeId): number {
    return this.#startCounts.get(id) ?? 0
  }

  /** Schedules a callback. A time in the past means immediately. */
  scheduleAt(atMs: number, happen: () => void): void {
    this.network.scheduleAfter(Math.max(0, atMs - this.nowMs), happen)
  }

  /** Schedules faults. Times count from `sinceMs` after the start of the simulation. */
  scheduleFaults(faults: readonly Fault[], sinceMs = 0): void {
    for (const fault of faults) {
      this.scheduleAt(START_MS + sinceMs + fault.atMs, () => this.#injectFault(fault))
    }
  }

  /** Returns the id of the request, or undefined if the node is down or the key is blocked. */
  sendRequest(
    id: NodeId,
    request: CheckRequest,
    errand: ClientAction = PLAIN_CHECK,
  ): number | undefined {
    const host = this.host(id)
    const { action, keyHash, correctedAnswer } = errand
    const isPerRegion = this.#rulesPerRegion.has(request.rule)
    const plain = isPerRegion ? { ...request, key: keyWithoutRegion(request.key) } : request
    const limited =
      correctedAnswer === undefined
        ? this.individualLimits.addTo(plain, host.rollouts)
        : this.individualLimits.addToCorrection(plain, host.rollouts)
    if (!host.isListening || limited === undefined) return undefined
    this.#requestCount += 1
    // All requests have the same properties: V8 compiles their readers again for each other set.
    const check: ClientRequest = {
      id: this.#requestCount,
      node: id,
      request: isPerRegion
        ? { ...limited, key: keyInRegion(limited.key, host.node.replica.regions.own) }
        : limited,
      requestedMs: this.nowMs,
      action,
      keyHash,
      correctedAnswer,
    }
    for (const notify of this.#observers.onRequest) notify(check)
    host.handleRequest(check)
    return check.id
  }

  changeRule(change: RuleChange): void {
    for (const id of change.node === undefined ? this.nodeIds : [change.node]) {
      getOrCreate(this.#ruleChanges, id, () => []).push(change)
      this.host(id).changeRule(change.rule)
    }
  }

  changePercent({ node, rule, percent }: Omit<PercentChange, 'atMs'>): void {
    for (const id of node === undefined ? this.nodeIds : [node]) {
      getOrCreate(this.#percents, id, () => new Map()).set(rule, percent)
      this.host(id).changePercent(rule, percent)
    }
  }

  /** Runs until a time, counted from the start of the simulation. */
  runUntil(untilMs: number): void {
    this.network.runUntil(START_MS + untilMs)
  }

  runFor(ms: number): void {
    this.network.runUntil(this.nowMs + ms)
  }

  onSend(from: NodeId, outbound: OutboundMessage, frameBytes: number): void {
    this.#trace.addEvent(this.nowMs - START_MS, from, NUMBERS.message[outbound.message.type])
    this.#trace.addWord(frameBytes)
    if (outbound.type === 'send') this.#trace.addName(outbound.to)
    for (const notify of this.#observers.onSend) notify(from, outbound, frameBytes)
    this.ledger.onSend(from, outbound, this.nowMs)
  }

  onAnswer(check: ClientRequest, answer: Answer | Rejection, decider: NodeId): void {
    const { node, request, action = 'check', keyHash } = check
    const seen = withAnswer(check, answer, decider, this.nowMs)
    if (this.#options.recordsAnswers !== false) this.answers.push(seen)
    this.#trace.addEvent(
      this.nowMs - START_MS,
      node,
      NUMBERS.answer[answer.type === 'answer' ? answer.reason : answer.code],
    )
    this.#trace.addWord(check.id)
    const mayChangeKey = action !== 'check' || this.individualLimits.areUsed
    if (answer.type === 'answer' && (answer.allowed || mayChangeKey)) {
      const { rule, cost } = request
      // A key with the limits of its rule is decided like one without limits of its own.
      const limits = this.individualLimits.named(answer.rule)
      const { hi, lo } = keyHash ?? this.keyHash(rule, request.key)
      const decision: Admission = {
        atMs: this.nowMs,
        node,
        rule,
        key: keyHashHex(hi, lo),
        cost: entryCost(action, cost),
        action,
        isUndo: false,
        limits,
        ruleLimits: this.individualLimits.ofRule(node, rule),
        delayMs: request.maxWaitMs === undefined ? undefined : (answer.delayMs ?? 0),
        isLowPriority: request.priority === 'low',
        lease: undefined,
        isAtOnce: answer.decidedBy === 'at_once',
      }
      this.ledger.onAnswer(decision, answer, decider)
    }
    for (const notify of this.#observers.onAnswer) notify(seen)
  }

  onBooked(node: NodeId, report: Report, keepsOtherLimits: boolean): void {
    const booking = this.ledger.bookingOf(node, report, this.nowMs)
    if (!keepsOtherLimits) this.ledger.recordClaim(booking)
    for (const notify of this.#observers.onBooking) notify(booking)
  }

  onRuleChange(node: NodeId, rule: Rule): void {
    const host = this.host(node)
    host.node.replica.peerMetadata.setRulesVersion(`${hashText(JSON.stringify(host.rules))}`)
    this.individualLimits.changeRule(node, rule)
    for (const notify of this.#observers.onRuleChange) notify(node, rule)
  }

  onPercentChange(node: NodeId, rule: string, percent: number): void {
    for (const notify of this.#observers.onPercentChange) notify(node, rule, percent)
  }

  onMalformedFrame(node: NodeId, from: NodeId): void {
    this.#trace.addEvent(this.nowMs - START_MS, node, NUMBERS.malformedFrame)
    for (const notify of this.#observers.onMalformedFrame) notify(node, from)
  }

  onSnapshotRead(node: NodeId, outcome: SnapshotReadResult): void {
    this.#trace.addEvent(this.nowMs - START_MS, node, NUMBERS.snapshot[outcome])
    for (const notify of this.#observers.onSnapshotRead) notify(node, outcome)
  }

  onReceive(node: NodeId, from: NodeId, message: Message): void {
    this.ledger.onReceive(node, from, message)
    for (const notify of this.#observers.onReceive) notify(node, from, message)
  }

  onEvent(node: NodeId, event: ClusterEvent): void {
    this.ledger.onEvent(node, event, this.nowMs)
    for (const notify of this.#observers.onEvent) notify(node, event)
  }

  /** The owner of a key by the ring of the first live node. */
  ownerOf(rule: string, key: string): NodeId {
    const [judge] = this.liveNodes
    const { replica } = this.host(judge as NodeId).node
    const owner = replica.membership.placement.owner(this.keyHash(rule, key).hi)
    if (owner === undefined) throw new Error(`no node owns ${key} of ${rule}`)
    return owner
  }

  keyHash(rule: string, key: string): KeyHash {
    const name = hasherNameOf(rule, key)
    return getOrCreate(this.#hashers, name, () => createRuleHasher(this.#hashKey, name)).hash(key)
  }

  /** The hash by which nodes identify a key, in hex. */
  keyHashHex(rule: string, key: string): string {
    const { hi, lo } = this.keyHash(rule, key)
    return keyHashHex(hi, lo)
  }

  /** Reports that a client did not settle its reservation in time. */
  expireReservation(reserved: ClientAnswer): void {
    for (const notify of this.#observers.onReservationExpiry) notify(reserved)
  }

  #onLedgerEntry(deed: Admission): void {
    if (deed.lease?.type === 'issued') {
      for (const notify of this.#observers.onLeaseIssued) notify(deed)
    } else if (deed.action === 'claim') {
      for (const notify of this.#observers.onClaim) notify(deed)
    } else if (isAdmittedCheck(deed)) for (const notify of this.#observers.onAdmission) notify(deed)
    else for (const notify of this.#observers.onAdjustment) notify(deed)
  }

  #scheduleInterval(): void {
    this.network.scheduleAfter(OBSERVER_INTERVAL_MS, () => {
      for (const notify of this.#observers.onInterval) notify()
      this.#scheduleInterval()
    })
  }

  #startNode(id: NodeId, otherRules?: readonly Rule[], seeds = this.nodeIds): void {
    const options = this.#options
    const rules = otherRules ?? this.#rulesInFile(id)
    const life = this.startCount(id) + 1
    this.#startCounts.set(id, life)
    this.ledger.onNodeStart(id)
    const random = this.randomStream(`node ${id} life ${life}`)
    const transport = this.network.startEndpoint(id)
    const clock = this.#clockOf(id).processClock(this.nowMs, () => this.nowMs)
    const nowMs = clock.nowMs()
    const node = new Node(
      {
        self: {
          id,
          name: id,
          incarnation: incarnationAt(nowMs, random.nextInt(2 ** INCARNATION_RANDOM_BITS)),
          refutation: 0,
          state: 'joining',
          addresses: this.#addressesOf(id),
        },
        rules,
        hashKey: this.#hashKey,
        keysMax: options.keysMax ?? 1_024,
        gossipIntervalMs: options.gossipIntervalMs ?? 500,
        forwardTimeoutMs: options.forwardTimeoutMs ?? 150,
        joinsCluster: options.nodes > 1,
        copies: options.copies,
        // As in the Helm chart.
        seedsListAllNodes: true,
        isCongested: (peer) => (this.#hosts.get(peer)?.unreadBytes(id) ?? 0) > CONGESTED_BYTES,
        compactAfterMs: options.compactAfterMs,
        ...calendarOptionsOf(options.rules),
        ...descriptionOf(options, this.nodeIds.indexOf(id)),
      },
      random,
      nowMs,
    )
    const host = new Host({
      id,
      node,
      rules,
      transport,
      random,
      scheduleAfter: (afterMs, callback) => this.network.scheduleAfter(afterMs, callback),
      worldMs: () => this.nowMs,
      clock,
      decoder: this.#decoder,
      disk: this.disk(id),
      observer: this,
      hasRollouts: options.rollouts !== undefined,
    })
    this.#hosts.set(id, host)
    for (const other of seeds) if (other !== id) transport.addPeer(other, this.#addressesOf(other))
    for (const notify of this.#observers.onNodeStart) notify(id, life)
    for (const rule of rules) {
      if (otherRules === undefined && !options.rules.includes(rule)) this.onRuleChange(id, rule)
    }
    for (const [rule, percent] of this.#percents.get(id) ?? []) host.changePercent(rule, percent)
  }

  #rulesInFile(id: NodeId): readonly Rule[] {
    return withChangedRules(this.#options.rules, this.#ruleChanges.get(id))
  }

  #injectFault(fault: Fault): void {
    this.#trace.addTime(this.nowMs)
    this.#trace.addWord(NUMBERS.fault[fault.type])
    for (const notify of this.#observers.onFault) notify(fault)
    injectFault(this, fault)
  }

  /** Ends the process. Links are reset, and new connections are refused. */
  kill(id: NodeId): void {
    this.host(id).stop()
    this.network.kill(id)
  }

  /**
   * Ends all faults: cuts heal, byzantine, paused and slow nodes recover, and stopped nodes start
   * again. Nodes that left in order stay away.
   */
  recoverAll(): void {
    this.network.healAll()
    for (const id of this.nodeIds) {
      const host = this.host(id)
      host.byzantineBehaviour = undefined
      this.useProcessor(id, undefined)
      host.resume()
      if (!host.isAlive && !this.#departedNodes.has(id)) this.restart(id)
    }
  }

  /**
   * Starts a node that is down, without the memory of its last process. If that process is still shutting
   * down, its grace period is over, and it is killed.
   */
  restart(id: NodeId, rules?: readonly Rule[]): void {
    if (this.host(id).isListening) return
    // After a power failure the host returns with its network. Links of its peers are still open
    // and must be reset.
    this.kill(id)
    this.network.reconnect(id)
    this.#departedNodes.delete(id)
    this.#startNode(id, rules)
  }

  /** The node leaves, takes checks for `drainMs`, and shuts down. Nothing happens if it is already down. */
  leave(id: NodeId, drainMs: number): void {
    const host = this.host(id)
    if (!host.isAlive) return
    this.#departedNodes.add(id)
    host.leave()
    this.scheduleAt(this.nowMs + drainMs, () => host.shutDown(() => this.kill(id)))
  }

  disk(id: NodeId): Disk {
    return getOrCreate(this.#disks, id, () => new Disk())
  }

  reload(id: NodeId): void {
    const host = this.host(id)
    if (host.isAlive)
      host.node.changeRules(
        this.#ruleChanges.has(id) ? host.rules : this.#options.rules,
        host.nowMs,
      )
  }

  stepClock(id: NodeId, byMs: number): void {
    this.#clockOf(id).step(byMs)
  }

  stopClock(id: NodeId, forMs: number): void {
    this.#clockOf(id).stop(this.nowMs, forMs)
  }

  #clockOf(id: NodeId): WallClock {
    return getOrCreate(this.#clocks, id, () => {
      const { clockOffsetsMs, clockDriftsPpm } = this.#options
      const index = this.nodeIds.indexOf(id)
      return new WallClock(START_MS, clockOffsetsMs?.[index], clockDriftsPpm?.[index])
    })
  }

  /** Nodes share each list, because a thousand nodes know a million peers. */
  #addressesOf(id: NodeId): readonly string[] {
    return getOrCreate(this.#addresses, id, () => [memoryAddress(id)])
  }
}
