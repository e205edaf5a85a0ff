import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'
import { REPORT_MS } from '../../../src/core/node/allotments/envoy-allotment.ts'
import {
  EnvoyQuota,
  type QuotaAction,
  type QuotaLimits,
  type QuotaUsage,
} from '../../../src/core/node/allotments/envoy-quota.ts'
import { type Admission, type AdmissionLedger, keyHashHex } from '../admission-ledger.ts'
import type { Host } from '../host/host.ts'
import { getOrCreate } from '../maps.ts'
import { keyInRegion } from '../regions.ts'
import type { IndividualLimits } from '../workload/individual-limits.ts'
import { EnvoyFilter } from './envoy-filter.ts'

/**
 * From `atMs` on, an Envoy with quotas gets so many requests of a key. Times count from when the
 * cluster is ready. All Envoys stop when the faults end.
 */
export interface EnvoyChange {
  readonly atMs: number
  /** The name of the Envoy. It has a stream for each key. */
  readonly envoy: string
  readonly rule: string
  readonly key: string
  readonly perSecond: number
  /** The node that it connects to while that is alive. Default: any. */
  readonly node?: NodeId
  /** `restart`: it forgets its bucket and its stream. `reconnect`: only its stream ends. */
  readonly event?: 'restart' | 'reconnect'
}

/** What Envoys need of the simulation. */
export interface EnvoyWorld {
  readonly nowMs: number
  readonly listeningNodes: readonly NodeId[]
  readonly individualLimits: IndividualLimits
  readonly ledger: AdmissionLedger
  host(id: NodeId): Host
  scheduleAt(atMs: number, happen: () => void): void
  randomStream(concern: string): Random
}

export interface EnvoyObserver {
  onRequest?(envoy: Envoy, isAdmitted: boolean): void
  /** `isAssigned`: false if the request has passed before the first assignment of its bucket. */
  onAdmitted?(envoy: Envoy, isAssigned: boolean): void
  /** A bucket gets tokens that no refill has brought: it starts, or it grows. */
  onTokens?(envoy: Envoy, tokens: number, isStart: boolean, node: NodeId): void
  /** A node has read a report. */
  onReport?(envoy: Envoy, usage: QuotaUsage): void
}

/** The time between an Envoy and its node, one way. */
const DELAY_MS = 1
/** As in `src/protocols/envoy/quotas/`: how often a node renews assignments, and looks up limits. */
const TICK_MS = 100
const LOOKUP_MS = 1_000

/** The Envoys of a simulation. They run outside the cluster, so no split separates one from its node. */
export class Envoys {
  readonly #world: EnvoyWorld
  readonly #envoys = new Map<string, Envoy>()
  readonly #observers: EnvoyObserver[] = []
  #isStopped = false

  constructor(world: EnvoyWorld) {
    this.#world = world
  }

  get all(): Envoy[] {
    return [...this.#envoys.values()]
  }

  addObserver(observer: EnvoyObserver): void {
    this.#observers.push(observer)
  }

  change(change: Omit<EnvoyChange, 'atMs'>): void {
    if (this.#isStopped) return
    const name = `${change.envoy} ${change.rule}/${change.key}`
    const create = () => new Envoy(this.#world, name, change, this.#observers)
    getOrCreate(this.#envoys, name, create).change(change)
  }

  stop(): void {
    this.#isStopped = true
    for (const envoy of this.#envoys.values()) envoy.stop()
  }
}

/** A stream to one process of a node, with the production code that answers it. */
interface Stream {
  readonly node: NodeId
  readonly host: Host
  quota: EnvoyQuota | undefined
  lookedUpMs: number
}

/** One Envoy with the requests of one key. */
export class Envoy {
  readonly name: string
  readonly rule: string
  readonly key: string
  readonly filter = new EnvoyFilter()
  perSecond = 0
  /** When its stream was opened. Infinite while it has none. */
  connectedMs = Number.POSITIVE_INFINITY
  readonly #world: EnvoyWorld
  readonly #random: Random
  readonly #observers: readonly EnvoyObserver[]
  #preferredNode: NodeId | undefined
  #stream: Stream | undefined
  /** Counts the changes, so that a request that was planned before one is dropped. */
  #changes = 0
  #isStopped = false

  constructor(
    world: EnvoyWorld,
    name: string,
    { rule, key }: Pick<EnvoyChange, 'rule' | 'key'>,
    observers: readonly EnvoyObserver[],
  ) {
    this.#world = world
    this.name = name
    this.rule = rule
    this.key = key
    this.#observers = observers
    this.#random = world.randomStream(`envoy ${name}`)
    this.#repeat(this.#random.nextInt(REPORT_MS), REPORT_MS, () => this.#report())
    this.#repeat(this.#random.nextInt(TICK_MS), TICK_MS, () => this.#tick())
  }

  change({ perSecond, node, event }: Pick<EnvoyChange, 'perSecond' | 'node' | 'event'>): void {
    this.perSecond = perSecond
    this.#preferredNode = node
    if (event !== undefined) this.#closeStream()
    if (event === 'restart') this.filter.forget(this.#world.nowMs)
    this.#changes += 1
    if (perSecond > 0 && !this.#isStopped) this.#planRequest(this.#changes)
  }

  /** The hash of its key at a node. A limit per region has another one in each region. */
  hashHexAt(id: NodeId): string {
    const host = this.#world.host(id)
    const { hi, lo } = this.#stateAt(host).hash(this.#keyAt(host))
    return keyHashHex(hi, lo)
  }

  #stateAt({ node }: Stream['host']): RuleState {
    return node.limiter.rule(this.rule) as RuleState
  }

  /** The same text as the checks at this node have. */
  #keyAt(host: Stream['host']): string {
    const { own } = host.node.replica.regions
    return this.#stateAt(host).isPerRegion ? keyInRegion(this.key, own) : this.key
  }

  stop(): void {
    this.#isStopped = true
    this.change({ perSecond: 0, event: 'restart' })
  }

  #after(ms: number, happen: () => void): void {
    this.#world.scheduleAt(this.#world.nowMs + ms, happen)
  }

  #repeat(firstMs: number, everyMs: number, happen: () => void): void {
    this.#after(firstMs, () => {
      if (this.#isStopped) return
      happen()
      this.#repeat(everyMs, everyMs, happen)
    })
  }

  #planRequest(changes: number): void {
    this.#after((500 + this.#random.nextInt(1_001)) / this.perSecond, () => {
      if (changes !== this.#changes) return
      const isNew = !this.filter.hasBucket
      const verdict = this.filter.decide(this.#world.nowMs)
      for (const one of this.#observers) one.onRequest?.(this, verdict !== 'denied')
      if (verdict !== 'denied')
        for (const one of this.#observers) one.onAdmitted?.(this, verdict === 'allowed')
      if (isNew) this.#report()
      this.#planRequest(changes)
    })
  }

  #report(): void {
    const usage = this.filter.takeUsage(this.#world.nowMs)
    const stream = usage && this.#connect()
    if (usage === undefined || stream === undefined) return
    this.#sendToNode(stream, () => {
      stream.quota ??= this.#openQuota(stream)
      this.#lookUp(stream)
      stream.quota.recordUsage(usage, stream.host.nowMs)
      for (const one of this.#observers) one.onReport?.(this, usage)
      this.#sendActions(stream)
    })
  }

  #connect(): Stream | undefined {
    if (this.#stream?.host.isListening) return this.#stream
    const { listeningNodes } = this.#world
    const any = listeningNodes[this.#random.nextInt(Math.max(1, listeningNodes.length))]
    const node = listeningNodes.find((id) => id === this.#preferredNode) ?? any
    this.#stream = node && { node, host: this.#world.host(node), quota: undefined, lookedUpMs: 0 }
    this.connectedMs = this.#world.nowMs
    return this.#stream
  }

  #closeStream(): void {
    const stream = this.#stream
    this.#stream = undefined
    this.connectedMs = Number.POSITIVE_INFINITY
    if (stream === undefined) return
    this.#sendToNode(stream, () => {
      stream.quota?.close(stream.host.nowMs)
      stream.quota = undefined
    })
  }

  #sendToNode({ host }: Stream, input: () => void): void {
    this.#after(DELAY_MS, () => host.runInput(input))
  }

  #openQuota(stream: Stream): EnvoyQuota {
    const { node, host } = stream
    const onUpdate = () => this.#after(0, () => host.runInput(() => this.#sendActions(stream)))
    const onCount = (counter: string, cost: number) => {
      this.#record(node, cost, this.#world.individualLimits.named(counter))
    }
    return new EnvoyQuota(host.node, { onUpdate, onCount }, host.nowMs)
  }

  #record(node: NodeId, cost: number, limits: Admission['limits']): void {
    const { nowMs: atMs, individualLimits, ledger } = this.#world
    const { rule } = this
    const ruleLimits = individualLimits.ofRule(node, rule)
    ledger.recordReported({ atMs, node, rule, key: this.hashHexAt(node), cost, limits, ruleLimits })
  }

  #tick(): void {
    const stream = this.#stream
    if (stream?.quota === undefined || stream.host.isPaused) return
    stream.host.runInput(() => {
      if (this.#world.nowMs - stream.lookedUpMs >= LOOKUP_MS) this.#lookUp(stream)
      this.#sendActions(stream)
    })
  }

  #lookUp(stream: Stream): void {
    const { host, quota } = stream
    const request = { rule: this.rule, key: this.key, cost: 1 }
    const limited = this.#world.individualLimits.addTo(request, host.rollouts)
    const limits: QuotaLimits =
      limited === undefined ? 'deny' : [{ ...limited, key: this.#keyAt(host) }]
    stream.lookedUpMs = this.#world.nowMs
    if (limited !== undefined) this.#record(stream.node, 0, limited.limits)
    quota?.setLimits(limits, host.nowMs)
  }

  #sendActions(stream: Stream): void {
    const actions = stream.quota?.takeActions(stream.host.nowMs) ?? []
    if (stream.quota?.end !== undefined) stream.quota = undefined
    if (actions.length > 0) this.#after(DELAY_MS, () => this.#apply(stream, actions))
  }

  #apply(stream: Stream, actions: readonly QuotaAction[]): void {
    for (const action of stream === this.#stream ? actions : []) {
      const { tokens, isStart } = this.filter.apply(action, stream.node, this.#world.nowMs)
      if (tokens > 0)
        for (const one of this.#observers) one.onTokens?.(this, tokens, isStart, stream.node)
    }
  }
}
