import type { ClusterEvent } from '../../cluster/event.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { SETTLEMENT_RULE } from '../../src/core/limiter/adjustments/settlement.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { isDraining, type Meter, meterOf } from '../checkers/model/meter.ts'
import type { Admission } from './admission-ledger.ts'
import { getOrCreate } from './maps.ts'
import type { ClientAnswer, Observer } from './observer.ts'
import type { Simulation } from './simulation.ts'

/** States that a set of runs should reach. A state that no run reaches leaves its code untested. */
export const COVERAGE_POINTS = [
  'admitted',
  'refused',
  /** The origin answered a refusal from its cache. */
  'cached refusal',
  /** A check was admitted out of a lease. */
  'lease spent',
  /** Another node than the owner decided. */
  'failover',
  /** A check was forwarded to a second node, because the first one did not answer in time. */
  'forward timeout',
  'link lost',
  'late answer',
  'breaker open',
  /** A side of a partition enforced its share of a limit. */
  'share mode',
  /** A side without a majority refused everything. */
  'closed side',
  /** A key's level was above its burst: more was admitted than one bucket allows. */
  'debt',
  /** Counts arrived after their slice had expired. */
  'late merge',
  /** Two nodes admitted the same key within one gossip interval. */
  'two deciders',
  /** Nodes disagreed about the members of the ring. */
  'two views',
  /** Anti-entropy repaired counts that gossip had lost. */
  'repair',
  'suspicion',
  'refutation',
  'death',
  'restart',
  'leave',
  /** A node started and restored the snapshot of an earlier process. */
  'snapshot read',
  'snapshot refused',
  'malformed frame',
  /** A window ended and a new one began. */
  'window rolled over',
  /** Another node than the owner refunded tokens. */
  'refund by a stand-in',
  'penalty',
  'drain',
  'reset',
  /** A check was admitted with a slot in the future. */
  'slot',
  /** A check was admitted by a lowered limit. */
  'lowered',
  'rule changed',
  'settled',
  /** Another node settled the reservation than the one that had admitted it. */
  'settled after an owner change',
  /** A reservation was settled a second time, which changed nothing. */
  'settled again',
  'reservation lapsed',
] as const
export type CoveragePoint = (typeof COVERAGE_POINTS)[number]

/** How often each state was reached. */
export type CoverageCounts = Readonly<Record<CoveragePoint, number>>

/** Adds up the coverage of several runs. */
export function sumCoverage(all: readonly CoverageCounts[]): CoverageCounts {
  const sums = COVERAGE_POINTS.map((point) => [
    point,
    all.reduce((sum, one) => sum + one[point], 0),
  ])
  return Object.fromEntries(sums)
}

/** Counts the states that one run reaches. */
export class Coverage {
  readonly counts: Record<CoveragePoint, number> = sumCoverage([])
  readonly #world: Simulation
  /** By key: the node that admitted it last, and when. */
  readonly #lastDeciders = new Map<string, { readonly node: NodeId; readonly atMs: number }>()
  readonly #limits = new Map<string, LimitPolicy>()
  readonly #meters = new Map<string, Meter>()

  constructor(world: Simulation, rules: readonly Rule[]) {
    this.#world = world
    for (const { name, limits } of rules) this.#limits.set(name, limits[0] as LimitPolicy)
  }

  get observer(): Observer {
    return {
      onAnswer: (clientAnswer) => this.#onAnswer(clientAnswer),
      onEvent: (_, event) => this.#onEvent(event),
      onMalformedFrame: () => this.#increment('malformed frame'),
      onSnapshotRead: (_, outcome) =>
        this.#increment(outcome === 'read' ? 'snapshot read' : 'snapshot refused'),
      onAdmission: (admission) => this.#onAdmission(admission),
      onAdjustment: (adjustment) => this.#onAdjustment(adjustment),
      onReservationExpiry: () => this.#increment('reservation lapsed'),
      onRuleChange: () => this.#increment('rule changed'),
      onNodeStart: (_, startCount) => {
        if (startCount > 1) this.#increment('restart')
      },
      onInterval: () => this.#onInterval(),
    }
  }

  #increment(point: CoveragePoint): void {
    this.counts[point] += 1
  }

  #onAdmission({ rule, key, node, atMs, cost, lease, delayMs = 0 }: Admission): void {
    if (delayMs > 0) this.#increment('slot')
    if (this.#world.host(node).percentOf(rule) < 100) this.#increment('lowered')
    const last = this.#lastDeciders.get(key)
    if (lease === undefined) {
      if (last !== undefined && last.node !== node && atMs - last.atMs < INTERVAL_MS) {
        this.#increment('two deciders')
      }
      this.#lastDeciders.set(key, { node, atMs })
    }
    const policy = this.#limits.get(rule)
    if (policy === undefined) return
    const meter = getOrCreate(this.#meters, key, () => meterOf(policy))
    const isOver = last !== undefined && !isDraining(policy) && meter.levelAt(atMs) === 0
    if (isOver) this.#increment('window rolled over')
    if (meter.admit(atMs, cost) > policy.burst + 1) this.#increment('debt')
  }

  #onAdjustment({ key, action, atMs, cost }: Admission): void {
    if (action === 'refund') this.#meters.get(key)?.refund(atMs, cost)
    else this.#increment(action === 'drain' || action === 'reset' ? action : 'penalty')
  }

  #onCorrectionAnswer({ request, action, answer, decider, correctedAnswer }: ClientAnswer): void {
    if (answer.type !== 'answer') return
    if (action === 'refund' && answer.decidedBy !== 'owner') this.#increment('refund by a stand-in')
    if (request.rule !== SETTLEMENT_RULE.name) return
    if (!answer.allowed) this.#increment('settled again')
    else
      this.#increment(
        decider === correctedAnswer?.decider ? 'settled' : 'settled after an owner change',
      )
  }

  #onAnswer(clientAnswer: ClientAnswer): void {
    const { answer } = clientAnswer
    if (clientAnswer.correctedAnswer !== undefined) {
      this.#onCorrectionAnswer(clientAnswer)
      return
    }
    if (answer.type !== 'answer' || clientAnswer.action === 'reset') return
    this.#increment(answer.allowed ? 'admitted' : 'refused')
    if (answer.decidedBy === 'lease') this.#increment('lease spent')
    if (answer.decidedBy === 'cache') this.#increment('cached refusal')
    if (answer.decidedBy === 'replica' || answer.decidedBy === 'local') this.#increment('failover')
    if (answer.reason === 'partition_share') this.#increment('share mode')
    if (answer.reason === 'partition_closed') this.#increment('closed side')
  }

  #onEvent(event: ClusterEvent): void {
    switch (event.type) {
      case 'counts_merged':
        if (event.result.expired > 0) this.#increment('late merge')
        break
      case 'forward_result':
        if (event.result === 'timeout') this.#increment('forward timeout')
        if (event.result === 'late') this.#increment('late answer')
        break
      case 'link':
        if (!event.up) this.#increment('link lost')
        break
      case 'breaker':
        if (event.open) this.#increment('breaker open')
        break
      case 'counts_repaired':
        if (event.counts > 0) this.#increment('repair')
        break
      case 'rumour_refuted':
        this.#increment('refutation')
        break
      case 'member':
        if (event.state === 'suspect') this.#increment('suspicion')
        if (event.state === 'dead') this.#increment('death')
        if (event.state === 'left') this.#increment('leave')
        break
      default:
    }
  }

  #onInterval(): void {
    const views = new Set<number>()
    for (const id of this.#world.liveNodes) {
      const { membership } = this.#world.host(id).node.replica
      views.add(membership.placement.view)
    }
    if (views.size > 1) this.#increment('two views')
  }
}

/** Two nodes that both decide may not know of each other for this long: one gossip interval. */
const INTERVAL_MS = 500
