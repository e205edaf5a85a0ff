import { ALLOTMENT_MS } from '../../../cluster/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { overshootOf } from '../../../sim/checkers/model/overshoot.ts'
import { READY_MS } from '../../../sim/engine/experiment.ts'
import { Simulation } from '../../../sim/engine/simulation.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { Quotas } from '../../../src/protocols/envoy/quotas/quotas.ts'
import type { QuotaDependencies } from '../../../src/protocols/envoy/quotas/stream-quotas.ts'
import type { LimitInput } from '../../../src/rules/limits-input.ts'
import { parseRulesValue } from '../../../src/rules/load.ts'
import type { RuleBook } from '../../../src/rules/rule-book.ts'
import { EnvoyModel } from './envoy-model.ts'

const ignore = () => undefined
const NO_METRICS = { countRequests: ignore, observeFollowed: ignore, countDropped: ignore }

function fail(node: NodeId, from: NodeId): never {
  throw new Error(`${from} has sent ${node} a malformed frame`)
}

/** Three production nodes and some modelled Envoys with one key, in virtual time. */
export class EnvoyCluster {
  readonly world: Simulation
  readonly envoys: readonly EnvoyModel[]
  readonly limit: LimitPolicy
  /** Since the start of the Envoys. */
  readonly admittedMs: number[] = []
  /** Tokens of buckets that have started, and requests that have passed without an assignment. */
  startTokens = 0
  /** The highest sum of all rates, as a multiple of the limit. */
  ratesMax = 0
  readonly #book: RuleBook
  readonly #quotas = new Map<NodeId, Quotas>()
  readonly #startMs: number

  constructor(seed: number, limit: LimitInput, envoys: number, loss = 0) {
    const match = { domain: 'shop', descriptor: { user: '*' } }
    this.#book = parseRulesValue([
      { name: 'demo', match, key: '{descriptor.user}', limits: [limit] },
    ])
    const rules = this.#book.coreRules
    this.limit = rules[0]?.limits[0] as LimitPolicy
    const world = new Simulation({ seed, nodes: 3, rules, capacities: [1, 1, 1] })
    this.world = world
    for (const id of world.nodeIds) this.#open(id)
    world.addObserver({
      onNodeStart: (id) => this.#open(id),
      onInterval: () => this.#tick(),
      onMalformedFrame: fail,
    })
    world.runUntil(READY_MS + ALLOTMENT_MS)
    this.#startMs = world.nowMs
    const context = {
      world,
      random: world.randomStream('proxies'),
      quotasOf: (id: NodeId) => (world.host(id).isAlive ? this.#quotas.get(id) : undefined),
      loss,
      onAdmitted: (isAssigned: boolean) => {
        this.admittedMs.push(world.nowMs - this.#startMs)
        if (!isAssigned) this.startTokens += 1
      },
      onNewTokens: (tokens: number) => {
        this.startTokens += tokens
      },
    }
    this.envoys = Array.from({ length: envoys }, () => new EnvoyModel(context))
  }

  /** Tokens per second. */
  get rate(): number {
    return (1_000 * this.limit.rate.count) / this.limit.rate.periodMs
  }

  /** By a token bucket with the rate and the burst of the limit. */
  get overshoot(): number {
    const { rate, burst } = this.limit
    return overshootOf(
      this.admittedMs.map((atMs) => ({ atMs, cost: 1 })),
      { rate, burst },
    )
  }

  /** `perRate`: for each Envoy, how many times the rate its clients ask for. */
  demand(...perRate: readonly number[]): void {
    for (const [at, envoy] of this.envoys.entries()) envoy.demand = this.rate * (perRate[at] ?? 0)
  }

  /** Returns how many requests are admitted meanwhile. */
  run(forMs: number): number {
    const before = this.admittedMs.length
    this.world.runFor(forMs)
    return this.admittedMs.length - before
  }

  /** The rate of each Envoy, as a share of the limit. */
  shares(): number[] {
    return this.envoys.map(({ limit }) => {
      return limit === undefined ? 0 : limit.tokensPerFill / limit.fillSeconds / this.rate
    })
  }

  #open(id: NodeId): void {
    const host = this.world.host(id)
    const { node: core } = host
    const driver: QuotaDependencies['driver'] = {
      book: this.#book,
      adjust: (action, request) => core.adjust(action, request, host.nowMs) as Answer,
      timeMs: () => host.nowMs,
      flushSoon: ignore,
    }
    const dependencies = { core, driver, metrics: NO_METRICS, isShadow: false }
    this.#quotas.set(id, new Quotas(dependencies, new Set()))
  }

  #tick(): void {
    for (const id of this.world.liveNodes) this.#quotas.get(id)?.tick(this.world.host(id).nowMs)
    const shares = this.envoys === undefined ? [] : this.shares()
    this.ratesMax = Math.max(
      this.ratesMax,
      shares.reduce((sum, share) => sum + share, 0),
    )
  }
}
