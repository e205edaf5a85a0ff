import type { Random } from '../../cluster/random.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { ratePerMs } from '../checkers/model/meter.ts'
import { type Experiment, nodesOf } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { mixedStream } from '../engine/seeded-values.ts'
import type { Flow } from '../engine/workload/workload.ts'
import { drawFaults, drawSingleFault } from './draw-faults.ts'
import { withOvershoot } from './draw-overshoot.ts'
import { drawAlgorithm } from './draw-rules.ts'
import { chanceOneIn, pick, randomInt, shuffled } from './random-choice.ts'

/** Experiments with `on_partition: fair`. */

type Context = Pick<Experiment, 'seed' | 'nodes' | 'rules' | 'safetyMs'>

const CUSTOMERS = 8
const PERIODS_MS: readonly number[] = [1_000, 2_000, 3_000, 6_000, 20_000]
/** The parts of their rates that customers use. */
const USES: readonly number[] = [0.5, 0.8, 0.8, 0.95, 0.99]
const QUOTA: LimitPolicy = {
  rate: { count: 300, periodMs: 20_000 },
  burst: 300,
  algorithm: { type: 'fixed-window', opens: 'aligned' },
}
const FAULTS_MS_MAX = 24_000

/** A quarter of all seeds have the policy in each rule that permits it. */
export function withFairPolicy(rules: readonly Rule[], seed: number): readonly Rule[] {
  if (!chanceOneIn(4, mixedStream(seed, 'draw fair'))) return rules
  return rules.map((rule) => (rule.regions ? rule : { ...rule, onPartition: 'fair' }))
}

export function drawsHonestCustomers(seed: number): boolean {
  return chanceOneIn(8, mixedStream(seed, 'draw honest customers'))
}

/** Customers stay just within their limits under any faults, and most of them keep to one node. */
export function drawHonestExperiment(seed: number, nodes: number, safetyMsMax: number): Experiment {
  const random = mixedStream(seed, 'draw honest')
  const limit = drawAlgorithm(randomInt(5, 30, random), pick(PERIODS_MS, random), random)
  const rule: Rule = { name: 'rule-1', limits: [limit], onPartition: 'fair', leases: false }
  const rules = withOvershoot([rule], seed, nodes)
  const context = { seed, nodes, rules, safetyMs: Math.min(safetyMsMax, FAULTS_MS_MAX) }
  const workload = Array.from({ length: CUSTOMERS }, (_, at) => {
    return drawCustomer(context, `customer-${at}`, limit, random)
  }).flat()
  const draw = pick([drawFaults, drawFaults, drawSingleFault, drawSplit, drawOutage], random)
  const network = { delay: { minMs: 0.2, maxMs: pick([1, 2, 4, 8], random) } }
  const experiment = { ...context, network, workload, faults: draw(context, workload, random) }
  return chanceOneIn(3, random) ? withPlans(experiment) : experiment
}

/** Each customer has limits of its own, as in a tier: the same rate, and a quota. */
function withPlans(experiment: Experiment): Experiment {
  const rule = experiment.rules[0] as Rule
  const limits = [...rule.limits, QUOTA]
  const keys = new Set(experiment.workload.map((flow) => flow.keys.name))
  return {
    ...experiment,
    rules: [{ ...rule, individualLimits: [limits] }],
    limitChanges: [...keys].map((key) => ({ atMs: 0, rule: rule.name, key, limits })),
  }
}

/** A steady customer looks like one at its limit. Every second one also takes most of its burst, once. */
function drawCustomer(context: Context, name: string, limit: LimitPolicy, random: Random): Flow[] {
  const { safetyMs } = context
  const checks = pick([1, 1, 2, Math.floor(limit.burst / 2)], random)
  const everyMs = Math.ceil(checks / (ratePerMs(limit) * pick(USES, random)))
  const steady: Flow = {
    rule: 'rule-1',
    keys: { name, count: 1 },
    fromMs: 0,
    untilMs: safetyMs,
    arrivals: { type: 'bursts', checks, everyMs },
    origins: chanceOneIn(3, random) ? 'anywhere' : [pick(nodesOf(context), random)],
  }
  if (chanceOneIn(2, random)) return [steady]
  const rest = Math.max(1, limit.burst - 2 * checks)
  return [steady, { ...steady, arrivals: { type: 'bursts', checks: rest, everyMs: safetyMs } }]
}

/** A split that lasts until both sides have new owners, and leaves time for its end. */
function drawSplit(context: Context, _: readonly Flow[], random: Random): Fault[] {
  const order = shuffled(nodesOf(context), random)
  const few = randomInt(1, Math.max(1, order.length >> 1), random)
  return [
    {
      atMs: drawTime(context, 0.1, 0.3, random),
      type: 'split',
      sides: [order.slice(0, few), order.slice(few)],
    },
    { atMs: drawTime(context, 0.6, 0.8, random), type: 'heal' },
  ]
}

/** A third of the nodes fail together, like a zone. Or all do, and start cold. */
function drawOutage(context: Context, _: readonly Flow[], random: Random): Fault[] {
  const all = shuffled(nodesOf(context), random)
  const lost: readonly NodeId[] = chanceOneIn(2, random)
    ? all
    : all.slice(0, Math.ceil(all.length / 3))
  const [atMs, type] = [
    drawTime(context, 0.1, 0.3, random),
    pick(['kill', 'power-off'] as const, random),
  ]
  const starts = lost.map(
    (node): Fault => ({ atMs: drawTime(context, 0.55, 0.65, random), type: 'start', node }),
  )
  return [...lost.map((node) => ({ atMs, type, node })), ...starts.sort((a, b) => a.atMs - b.atMs)]
}

function drawTime({ safetyMs }: Context, from: number, until: number, random: Random): number {
  return randomInt(Math.round(safetyMs * from), Math.round(safetyMs * until), random)
}
