import { maintainLinks } from '../../../cluster/membership/member-links.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { Machine, Processor, WORK_MS } from '../../engine/host/processor.ts'
import type { Delay } from '../../engine/network/network-path.ts'
import { Simulation } from '../../engine/simulation.ts'
import { startCluster } from '../scale/scale-run.ts'
import {
  type CustomerDemand,
  Customers,
  type CustomerView,
  PATIENCE_MS,
  Tally,
} from './customers.ts'

export interface FleetOptions extends Omit<CustomerDemand, 'rule'> {
  readonly seed: number
  readonly pods: number
  readonly rule: Rule
  /** The limit of each pod. Default: one core. */
  readonly podCores?: number | undefined
  /** The cores that all pods share. Default: no pod waits for another one. */
  readonly machineCores?: number | undefined
  readonly delay?: Delay | undefined
  /** Whether work takes no time. */
  readonly isInstant?: boolean
  /** A pod is killed this long after its SIGTERM. Default: that of Kubernetes. */
  readonly gracePeriodMs?: number
  /** The time between the starts of pods that are added together. Default: none. */
  readonly startIntervalMs?: number
  /** Rules that the customers do not use. */
  readonly otherRules?: readonly Rule[]
  readonly zones?: number | undefined
  /** See `SimulationOptions`. */
  readonly keysMax?: number
  readonly compactAfterMs?: number
  readonly forwardTimeoutMs?: number
}

/** One period in the life of a fleet. */
export interface Phase extends CustomerView {
  readonly ms: number
  /** Of all pods together, with their starts. */
  readonly processorMs: number
  readonly processorMsBySecond: readonly number[]
  /** Frames that all pods have sent, with each copy of a broadcast. */
  readonly frames: number
  /** How often a node has declared a living one dead. */
  readonly falseDeaths: number
}

/** How often the fleet looks whether its pods are ready or have ended. */
const POLL_MS = 100
/** A deployment goes on after this time, even if its new pods are not ready. It is Kubernetes' deadline. */
const READY_MS_MAX = 600_000
/** A pod gets no further checks for this time before its SIGTERM. */
const DRAIN_MS = 500
const GRACE_PERIOD_MS = 30_000

/** Sidecars with processors and customers. Each new pod has a new identity and no disk. */
export class Fleet {
  readonly world: Simulation
  /** The pods that get checks. */
  readonly ready: NodeId[]
  readonly #options: FleetOptions
  readonly #machine: Machine | undefined
  readonly #processors: Processor[] = []
  readonly #customers: Customers
  #falseDeaths = 0
  /** The processor time of all pods so far, at each second. */
  readonly #samplesMs: number[] = []

  /** The first pods have formed their cluster when their processors begin to matter. */
  constructor(options: FleetOptions) {
    const { seed, pods, rule, machineCores, delay, zones, otherRules = [] } = options
    this.#options = options
    this.#machine = machineCores === undefined ? undefined : new Machine(machineCores)
    const network = delay === undefined ? {} : { delay }
    const world = new Simulation({
      seed,
      nodes: pods,
      rules: [rule, ...otherRules],
      zones,
      ...(options.keysMax !== undefined && { keysMax: options.keysMax }),
      compactAfterMs: options.compactAfterMs,
      forwardTimeoutMs: options.forwardTimeoutMs,
      network,
      recordsAnswers: false,
    })
    this.world = world
    startCluster(world)
    this.ready = [...world.nodeIds]
    for (const id of this.ready) this.#useProcessor(id, this.#newProcessor())
    world.addObserver({
      onEvent: (node, event) => {
        const transport = world.network.host(node)
        if (transport) maintainLinks(transport, world.host(node).node.replica.membership, event)
        const isDeath = event.type === 'member' && event.state === 'dead'
        if (isDeath && world.host(event.id).isAlive) this.#falseDeaths += 1
      },
    })
    this.#customers = new Customers(world, { ...options, rule: rule.name }, this.ready)
    this.#sample()
  }

  /** Measures `work` and the `calmMs` after it. */
  measure(work: () => void, calmMs: number): Phase {
    const tally = new Tally()
    this.#customers.tally = tally
    const before = this.#totals()
    this.#samplesMs.length = 0
    work()
    this.world.runFor(calmMs)
    const after = this.#totals()
    const samplesMs = [...this.#samplesMs]
    this.#customers.tally = new Tally()
    this.world.runFor(PATIENCE_MS)
    return {
      ...tally.view,
      ms: after.ms - before.ms,
      processorMs: after.processorMs - before.processorMs,
      processorMsBySecond: samplesMs.slice(1).map((ms, at) => ms - (samplesMs[at] as number)),
      frames: after.frames - before.frames,
      falseDeaths: after.falseDeaths - before.falseDeaths,
    }
  }

  /** Replaces all pods, `step` at a time. Old pods end when the new ones are ready. */
  deploy(step: number, onStep: (share: number) => void = () => undefined): void {
    const old = [...this.ready]
    for (let at = 0; at < old.length; at += step) {
      onStep(at / old.length)
      const replaced = old.slice(at, at + step)
      this.add(replaced.length)
      this.remove(replaced)
    }
  }

  /** Starts pods, and returns when they are ready. Each finds one of `seeds` first. */
  add(count: number, seeds: readonly NodeId[] = this.ready): void {
    const joining = new Set<NodeId>()
    const { startIntervalMs } = this.#options
    let left = count
    for (let pod = 0; pod < count; pod++) {
      if (startIntervalMs !== undefined) this.world.runFor(startIntervalMs)
      const processor = this.#newProcessor()
      processor.charge(WORK_MS.start)
      this.#load(processor, () => joining.add(this.#start(processor, seeds)))
    }
    const onReady = (id: NodeId) => {
      this.ready.push(id)
      left -= 1
    }
    this.#runUntil(READY_MS_MAX, () => {
      for (const id of joining) {
        const host = this.world.host(id)
        const { membership, isTakingOver } = host.node.replica
        if (membership.self.state !== 'active' || isTakingOver) continue
        joining.delete(id)
        // A busy node already has the state of the end of its turn. A probe cannot read that earlier.
        if (host.isPaused) host.runInput(() => onReady(id))
        else onReady(id)
      }
      return left === 0
    })
  }

  /** These pods get no further checks. */
  drain(pods: readonly NodeId[]): void {
    this.ready.splice(0, this.ready.length, ...this.ready.filter((id) => !pods.includes(id)))
    this.world.runFor(DRAIN_MS)
  }

  /** Sends SIGTERM to pods, and returns when they have ended. */
  remove(pods: readonly NodeId[]): void {
    if (this.ready.every((id) => pods.includes(id))) return
    this.drain(pods)
    for (const id of pods) this.world.leave(id, 0)
    this.awaitEnd(pods)
  }

  /** Returns when these pods, which have got SIGTERM, have ended. */
  awaitEnd(pods: readonly NodeId[]): void {
    const isAlive = (id: NodeId) => this.world.host(id).isAlive
    this.#runUntil(this.#options.gracePeriodMs ?? GRACE_PERIOD_MS, () => !pods.some(isAlive))
    for (const id of pods.filter(isAlive)) this.world.kill(id)
  }

  /** Loads the program, and then starts the node. */
  #load(processor: Processor, start: () => void): void {
    const { world } = this
    const endMs = world.nowMs + processor.run(world.nowMs)
    world.scheduleAt(endMs, () => (processor.isUnfinished ? this.#load(processor, start) : start()))
  }

  #start(processor: Processor, seeds: readonly NodeId[]): NodeId {
    const { world } = this
    // As with a name for all pods, each new one finds another one first.
    const id = world.addNode([seeds[world.nodeIds.length % seeds.length] as NodeId])
    this.#useProcessor(id, processor)
    return id
  }

  #useProcessor(id: NodeId, processor: Processor): void {
    if (this.#options.isInstant) return
    this.world.useProcessor(id, processor)
    this.world.host(id).hasClientConnections = true
  }

  #newProcessor(): Processor {
    const processor = new Processor({ cores: this.#options.podCores, machine: this.#machine })
    this.#processors.push(processor)
    return processor
  }

  #runUntil(msMax: number, isDone: () => boolean): void {
    for (let ms = 0; ms < msMax && !isDone(); ms += POLL_MS) this.world.runFor(POLL_MS)
  }

  #sample(): void {
    this.#samplesMs.push(this.#totals().processorMs)
    this.world.scheduleAt(this.world.nowMs + 1_000, () => this.#sample())
  }

  #totals(): Pick<Phase, 'ms' | 'processorMs' | 'frames' | 'falseDeaths'> {
    const { nowMs, nodeIds, network } = this.world
    return {
      ms: nowMs,
      processorMs: this.#processors.reduce((sum, { usedMs }) => sum + usedMs, 0),
      frames: nodeIds.reduce((sum, id) => sum + network.traffic(id).sent.messages, 0),
      falseDeaths: this.#falseDeaths,
    }
  }
}
