import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { limitsName } from '../../../src/core/limiter/tables/limits-name.ts'
import { ASSIGNMENT_SECONDS } from '../../../src/core/node/allotments/envoy-bucket.ts'
import type { Envoy } from '../../engine/envoys/envoys.ts'
import { type Experiment, READY_MS } from '../../engine/experiment.ts'
import type { Fault } from '../../engine/faults/fault.ts'
import type { Observer } from '../../engine/observer.ts'
import { keyInRegion } from '../../engine/regions.ts'
import { type Simulation, START_MS } from '../../engine/simulation.ts'
import type { OracleContext } from '../oracle.ts'

/**
 * In a healthy cluster an Envoy follows other limits, a reset or a debt within this time: one lookup
 * of the limits, one renewal, and the messages between regions.
 */
export const FOLLOW_MS = 3_000
/** With faults, an assignment lasts until the allotment ends that was issued before the change. */
const FOLLOW_WITH_FAULTS_MS = 9_000
/** Limits that refill in this time count the reported requests; see docs/applications/envoy-quotas.md. */
const COUNTED_MS = 30_000
/** These faults never leave a node that is alive but cannot be heard. */
const CONNECTED_FAULTS: readonly Fault['type'][] = ['kill', 'start', 'leave', 'reload']

/** The limits of a key as one token bucket. `rate` is per millisecond, `fraction` that of `adapt`. */
export interface Terms {
  readonly rate: number
  readonly burst: number
  readonly fraction: number
  readonly isCounted: boolean
  readonly limits: readonly LimitPolicy[]
}

const BLOCKED: Terms = { rate: 0, burst: 0, fraction: 1, isCounted: false, limits: [] }

/** A key of which Envoys hold quotas, with the limits that it has had. Times are those of the world. */
export class QuotaKey {
  readonly rule: Rule
  readonly key: string
  readonly name: string
  /** Its hash in hex, in each region. */
  readonly hashes: ReadonlySet<string>
  /** How many counters the key has: one, or one in each region. */
  readonly counters: number
  readonly hasOtherChecks: boolean
  /** Whether all nodes that are alive can always hear each other. */
  readonly isConnected: boolean
  readonly #world: Simulation
  readonly #firstFaultMs: number
  /** The terms of all nodes, each time that they change. */
  readonly #history: { readonly terms: readonly Terms[]; untilMs: number }[] = []
  /** The limits of the rule in the owner's file. */
  #ownerLimits: readonly LimitPolicy[]

  constructor(world: Simulation, experiment: Experiment, rule: Rule, key: string) {
    const { faults, workload, regions, limitChanges = [] } = experiment
    const readyMs = START_MS + READY_MS
    this.#world = world
    this.rule = rule
    this.#ownerLimits = rule.limits
    this.key = key
    this.name = `${rule.name}/${key}`
    const inRegions = (regions?.names ?? ['']).map((region) => keyInRegion(key, region))
    const texts = rule.regions === 'each' ? inRegions : [key]
    this.hashes = new Set(texts.map((text) => world.keyHashHex(rule.name, text)))
    this.counters = this.hashes.size
    this.hasOtherChecks = workload.some((flow) => flow.rule === rule.name)
    this.isConnected = faults.every(({ type }) => CONNECTED_FAULTS.includes(type))
    const disturbing = faults.filter(({ type }) => type !== 'reload')
    this.#firstFaultMs =
      readyMs + Math.min(experiment.safetyMs, ...disturbing.map((one) => one.atMs))
    const sample = () => this.#sample()
    world.addObserver({
      onInterval: sample,
      onRuleChange: () => this.#onRuleChange(),
      onPercentChange: sample,
    })
    for (const { atMs } of limitChanges) world.scheduleAt(readyMs + atMs + 0.001, sample)
    sample()
  }

  /** Whether no fault has happened so far, and the Envoys still run. */
  get isHealthy(): boolean {
    return this.#world.nowMs < this.#firstFaultMs
  }

  get envoys(): Envoy[] {
    return this.#world.envoys.all.filter((envoy) => this.has(envoy))
  }

  has({ rule, key }: Pick<Envoy, 'rule' | 'key'>): boolean {
    return rule === this.rule.name && key === this.key
  }

  /** The terms that any node has had in the last `forMs`. Default: those that Envoys may still have. */
  recent(forMs = this.#followMs): Terms[] {
    const sinceMs = this.#world.nowMs - forMs
    return this.#history.flatMap(({ terms, untilMs }) => (untilMs >= sinceMs ? terms : []))
  }

  /** An Envoy whose stream has ended keeps its last assignment until it expires. */
  get #followMs(): number {
    const assignmentMs = 1_000 * ASSIGNMENT_SECONDS
    const sinceMs = this.#world.nowMs - assignmentMs
    const hasLostStream = this.envoys.some(({ connectedMs }) => connectedMs > sinceMs)
    if (!this.isHealthy) return FOLLOW_WITH_FAULTS_MS
    return FOLLOW_MS + (hasLostStream ? assignmentMs : 0)
  }

  /** The terms, if all nodes have had the same for the last `forMs`. */
  steady(forMs: number): Terms | undefined {
    // A rollout changes the terms without an event.
    this.#sample()
    const [first, ...others] = this.recent(forMs)
    return others.every((terms) => areEqual(terms, first)) ? first : undefined
  }

  /** The highest rate that Envoys may still have. */
  get rateMax(): number {
    const recent = this.recent()
    return (
      Math.max(...recent.map(({ rate }) => rate)) * Math.max(...recent.map((one) => one.fraction))
    )
  }

  /**
   * Own limits that equal those of the owner's rule share its table. So the key has the new limits of
   * the rule until a holder renews its allotment, which names its own limits again.
   */
  #onRuleChange(): void {
    const [former, present] = [this.#ownerLimits, this.#readOwnerLimits()]
    const nameOf = (limits: readonly LimitPolicy[]) => limitsName(this.rule.name, limits)
    const last = this.#history.at(-1)
    this.#ownerLimits = present
    if (former !== present && last?.terms.some(({ limits }) => nameOf(limits) === nameOf(former))) {
      last.untilMs = this.#world.nowMs
      this.#history.push({
        terms: [termsOf(present, last.terms[0]?.fraction ?? 1)],
        untilMs: this.#world.nowMs,
      })
    }
    this.#sample()
  }

  #readOwnerLimits(): readonly LimitPolicy[] {
    const { name } = this.rule
    const owner = this.isHealthy ? this.#world.ownerOf(name, this.key) : undefined
    const rules = owner === undefined ? [] : this.#world.host(owner).rules
    return rules.find((one) => one.name === name)?.limits ?? this.#ownerLimits
  }

  #sample(): void {
    const terms = this.#world.nodeIds.map((id) => this.#termsAt(id))
    const last = this.#history.at(-1)
    const isPresent = last?.untilMs === Number.POSITIVE_INFINITY
    if (isPresent && last.terms.every((one, at) => areEqual(one, terms[at]))) return
    if (isPresent) last.untilMs = this.#world.nowMs
    this.#history.push({ terms, untilMs: Number.POSITIVE_INFINITY })
  }

  /** A key has the limits of the file that its owner has. After a fault, any node may be the owner. */
  #termsAt(id: NodeId): Terms {
    const world = this.#world
    const { name } = this.rule
    const host = world.host(id)
    const request = { rule: name, key: this.key, cost: 1 }
    const limited = world.individualLimits.addTo(request, host.rollouts)
    if (limited === undefined) return BLOCKED
    const hasOneOwner = this.isHealthy && this.rule.regions !== 'each'
    const { rules } = hasOneOwner ? world.host(world.ownerOf(name, this.key)) : host
    const ofRule = (among: readonly Rule[]) => among.find((one) => one.name === name)?.limits ?? []
    // A key with the limits of its rule is decided like one without limits of its own.
    const { limits: own = ofRule(host.rules) } = limited
    const askers = hasOneOwner ? [id] : world.nodeIds
    const hasThem = (asker: NodeId) =>
      limitsName(name, ofRule(world.host(asker).rules)) === limitsName(name, own)
    const limits = limited.limits === undefined || askers.some(hasThem) ? ofRule(rules) : own
    return termsOf(limits, host.percentOf(name) / 100)
  }
}

function termsOf(limits: readonly LimitPolicy[], fraction: number): Terms {
  return {
    rate: Math.min(...limits.map(({ rate }) => rate.count / rate.periodMs)),
    burst: Math.min(...limits.map(({ burst }) => burst)),
    fraction,
    isCounted: limits.some(({ rate, burst }) => burst * rate.periodMs >= COUNTED_MS * rate.count),
    limits,
  }
}

function areEqual(terms: Terms, other: Terms | undefined): boolean {
  return terms.limits === other?.limits && terms.fraction === other.fraction
}

/** The keys of the experiment's Envoys. */
export function quotaKeysOf(world: Simulation, experiment: Experiment): QuotaKey[] {
  const { rules, envoyChanges = [] } = experiment
  return rules.flatMap((rule) => {
    const keys = envoyChanges.flatMap((change) => (change.rule === rule.name ? change.key : []))
    return [...new Set(keys)].map((key) => new QuotaKey(world, experiment, rule, key))
  })
}

/** Watches each key that has one counter for all regions. */
export function watchWholeKeys(
  context: OracleContext,
  watch: (key: QuotaKey, context: OracleContext) => void,
): Observer {
  for (const key of quotaKeysOf(context.world, context.experiment))
    if (key.rule.regions !== 'each') watch(key, context)
  return {}
}

export function isBucket({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type.endsWith('bucket') ?? true
}
