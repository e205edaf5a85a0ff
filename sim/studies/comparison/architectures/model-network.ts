import type { Random } from '../../../../cluster/random.ts'
import { EventQueue } from '../../../engine/event-queue.ts'
import { drawDelayMs } from '../../../engine/network/network-path.ts'
import { randomStream } from '../../../engine/seeded-values.ts'
import type {
  ArchitectureRun,
  ClientResult,
  ComparisonInput,
  ModelAdmission,
  TimedResult,
} from '../architecture.ts'
import {
  DELAY,
  DRAIN_MS,
  END_MS,
  FAILING_NODE,
  OUTAGE,
  SPLIT,
  type SplitSide,
  sideOf,
} from '../conditions.ts'
import type { Arrival } from '../workload.ts'
import { countByPhase } from './count-by-phase.ts'

/**
 * A host that can receive messages: a server, by its index, or an additional host of one
 * architecture.
 */
export type HostIndex = number

/** A running architecture in a `ModelNetwork`. */
export interface ArchitectureModel {
  /** The most important host. If it is missing, the outage affects the server `FAILING_NODE`. */
  readonly criticalHost?: HostIndex
  /** Handles a check at `arrival.node`. It calls `answer` once, immediately or later. */
  check(arrival: Arrival, answer: (outcome: ClientResult) => void): void
  /**
   * A server has restarted and lost its state. A critical host keeps its state, because its replica
   * takes over.
   */
  onRestart?(node: HostIndex): void
}

/**
 * Hosts, a network and virtual time for models of rate limiters. Decisions take no time, only
 * messages do. Messages between two hosts arrive in order.
 */
export class ModelNetwork {
  /** The servers. */
  readonly servers: readonly HostIndex[]
  readonly admissions: ModelAdmission[] = []
  /** Messages sent so far. */
  messages = 0
  /** The host that is down. Messages to it are lost. */
  downHost: HostIndex | undefined
  isSplit = false
  readonly #random: Random
  readonly #queue = new EventQueue()
  readonly #sides: SplitSide[]
  readonly #lastArrivalMs = new Map<string, number>()
  #nowMs = 0

  constructor({ seed, nodes }: ComparisonInput) {
    this.servers = Array.from({ length: nodes }, (_, node) => node)
    this.#random = randomStream(seed, 'compare network')
    this.#sides = this.servers.map((node) => sideOf(node, nodes))
  }

  get nowMs(): number {
    return this.#nowMs
  }

  sideOf(host: HostIndex): SplitSide {
    return this.#sides[host] ?? 0
  }

  /** Adds a host on one side of the possible split. */
  addHost(side: SplitSide): HostIndex {
    return this.#sides.push(side) - 1
  }

  scheduleAfter(afterMs: number, callback: () => void): void {
    this.#queue.push(this.#nowMs + afterMs, callback)
  }

  /**
   * Calls back at this interval until the end. The first call is at a random time of the first
   * interval.
   */
  scheduleEvery(intervalMs: number, callback: () => void): void {
    const repeat = () => {
      callback()
      this.scheduleAfter(intervalMs, repeat)
    }
    this.scheduleAfter(this.#random.nextInt(intervalMs), repeat)
  }

  /** Sends one message. It is lost if the receiver is unreachable when it arrives. */
  send(from: HostIndex, to: HostIndex, arrive: () => void): void {
    this.messages += 1
    const path = `${from}>${to}`
    const ownMs = this.#nowMs + drawDelayMs(DELAY, this.#random)
    const atMs = Math.max(this.#lastArrivalMs.get(path) ?? 0, ownMs)
    this.#lastArrivalMs.set(path, atMs)
    this.#queue.push(atMs, () => {
      const isCut = this.isSplit && this.sideOf(from) !== this.sideOf(to)
      if (!isCut && this.downHost !== to) arrive()
    })
  }

  /** Records the tokens of an allowed check at the current time. Returns the client's result. */
  decide({ key, cost }: Arrival, allowed: boolean): ClientResult {
    if (allowed) this.admissions.push({ atMs: this.#nowMs, key, cost })
    return allowed ? 'allowed' : 'refused'
  }

  runUntil(untilMs: number): void {
    const queue = this.#queue
    for (let atMs = queue.nextEventAtMs(); atMs <= untilMs; atMs = queue.nextEventAtMs()) {
      this.#nowMs = atMs
      queue.pop()?.()
    }
  }
}

/** Runs a model with the checks, the outage and the split. */
export function runModel(
  input: ComparisonInput,
  build: (world: ModelNetwork) => ArchitectureModel,
): ArchitectureRun {
  const { arrivals } = input
  const world = new ModelNetwork(input)
  const model = build(world)
  world.scheduleAfter(OUTAGE.fromMs, () => {
    world.downHost = model.criticalHost ?? FAILING_NODE
  })
  world.scheduleAfter(OUTAGE.toMs, () => {
    world.downHost = undefined
    if (model.criticalHost === undefined) model.onRestart?.(FAILING_NODE)
  })
  world.scheduleAfter(SPLIT.fromMs, () => {
    world.isSplit = true
  })
  world.scheduleAfter(SPLIT.toMs, () => {
    world.isSplit = false
  })
  const answers: (TimedResult | undefined)[] = arrivals.map(() => undefined)
  arrivals.forEach((arrival, index) => {
    world.scheduleAfter(arrival.atMs, () => {
      model.check(arrival, (result) => {
        answers[index] = { result, atMs: world.nowMs }
      })
    })
  })
  const messages = countByPhase(
    (untilMs) => world.runUntil(untilMs),
    () => world.messages,
  )
  world.runUntil(END_MS + DRAIN_MS)
  return { answers, admissions: world.admissions, messages }
}
