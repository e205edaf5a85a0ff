import type { Random } from '../../cluster/random.ts'
import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { SETTLEMENT_RULE } from '../../src/core/limiter/adjustments/settlement.ts'
import { AUTOMATIC_TOKENS_MIN, automaticTokensMax } from '../../src/core/limiter/leasing.ts'
import { createLimit } from '../../src/core/limiter/limit.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { type Experiment, nodesOf } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { randomStream } from '../engine/seeded-values.ts'
import type { Flow } from '../engine/workload/workload.ts'
import {
  withDrainsAndDebts,
  withPercentChanges,
  withResets,
  withRollouts,
  withRuleChanges,
  withWaiting,
} from './draw-features.ts'
import { drawLimitChanges, withIndividualLimits } from './draw-limit-changes.ts'
import { drawLimit, drawUniformPolicy } from './draw-rules.ts'
import { drawWorkload } from './draw-workload.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

const RULE = 'regional'
/** A fault begins only after the former one has ended, and this much later at least. */
const FAULT_GAP_MS = 500

/** Shares of the checks that other experiments have. A check in regions causes more events. */
const LOADS: readonly number[] = [0.3, 0.1, 0.1, 0.03]
const MODES = ['lease', 'lease', 'lease', 'lease', 'lease', 'each', 'each', undefined] as const

const FEATURE_DRAWS: readonly ((experiment: Experiment) => Experiment)[] = [
  withLimitsOfKeys,
  withDrainsAndDebts,
  withResets,
  withWaiting,
  withPercentChanges,
  withRollouts,
  withRuleChanges,
]

/**
 * Draws a cluster in 2 to 5 regions with one rule. In a fifth of the experiments the regions only divide
 * its limits. The others also draw its algorithms, what clients correct, and what operators change.
 */
export function drawRegionExperiment(seed: number, nodes: number, safetyMs: number): Experiment {
  const random = randomStream(seed, 'draw regions')
  const ids = nodesOf({ nodes })
  const count = Math.min(nodes, randomInt(2, 5, random))
  const names = ids.map((_, index) => `r${index % count}`)
  const regions = [...new Set(names)].map((name) => ids.filter((_, at) => names[at] === name))
  const isPlain = chanceOneIn(5, random)
  const rule = isPlain ? drawDividedRule(random) : drawRule(random)
  const minMs = randomInt(40, 140, random)
  const offsetMs = pick([0, 0, 5, 100], random)
  const workload =
    isPlain || (rule.limits.every(isFast) && chanceOneIn(3, random))
      ? drawRegionalWorkload(rule, regions, safetyMs, random)
      : drawWorkload({ nodes, rules: [rule], safetyMs }, random, pick(LOADS, random))
  const reserves = workload.some(({ corrections }) => {
    return corrections?.some(({ type }) => type === 'settle')
  })
  const experiment = {
    seed,
    nodes,
    rules: reserves ? [rule, SETTLEMENT_RULE] : [rule],
    regions: { names, delay: { minMs, maxMs: minMs + pick([1, 10], random) } },
    ...(chanceOneIn(3, random) && { capacities: ids.map(() => randomInt(1, 3, random)) }),
    ...(chanceOneIn(3, random) && { network: { gossipLoss: 0.05, gossipDuplicates: 0.05 } }),
    ...(offsetMs > 0 && { clockOffsetsMs: ids.map(() => randomInt(-offsetMs, offsetMs, random)) }),
    faults: chanceOneIn(2, random) ? [] : drawFaults(regions, safetyMs, random),
    workload,
    ...(!isPlain && { hasAutomaticLeases: true }),
    safetyMs,
  }
  return isPlain ? experiment : FEATURE_DRAWS.reduce<Experiment>((one, add) => add(one), experiment)
}

/** Half of the rules have limits that can be divided. Some of them refill slowly. */
function drawRule(random: Random): Rule {
  const divided = drawDividedRule(random)
  const slow = {
    rate: { count: 1, periodMs: pick([1_000, 10_000], random) },
    burst: pick([20, 300], random),
  }
  const any = () => Array.from({ length: chanceOneIn(4, random) ? 2 : 1 }, () => drawLimit(random))
  const limits = pick([divided.limits, [slow], any(), any()], random)
  const regions = pick(MODES, random)
  const { regions: _, ...rule } = { ...divided, limits }
  const leases = regions !== 'each' && chanceOneIn(4, random)
  // A rule without the property gets automatic leases if it is fast.
  const isDefault = regions !== 'each' && !leases && limits.every(hasAutomaticLeases)
  return { ...rule, ...(regions && { regions }), ...(!isDefault && { leases }) }
}

function hasAutomaticLeases(limit: LimitPolicy): boolean {
  return automaticTokensMax(createLimit(limit, GOSSIP_INTERVAL_MS)) >= AUTOMATIC_TOKENS_MIN
}

/** Whether the limit has room for the checks of `drawRegionalWorkload`, and they are few enough. */
function isFast({ rate, burst }: LimitPolicy): boolean {
  const perSecond = (1_000 * rate.count) / rate.periodMs
  return burst >= 10 && perSecond >= 10 && perSecond <= 100
}

function withLimitsOfKeys(experiment: Experiment): Experiment {
  const random = randomStream(experiment.seed, 'draw limit changes')
  const costMax = Math.max(...experiment.workload.map(({ cost }) => cost?.max ?? 1), 1)
  // Several flows have the same keys, so their limits must have room for the highest cost.
  const workload = experiment.workload.slice(0, 2).map((flow) => {
    return { ...flow, cost: { min: 1, max: costMax } }
  })
  const limitChanges = drawLimitChanges({ ...experiment, workload }, random)
  if (limitChanges.length === 0) return experiment
  const rules = withIndividualLimits(experiment.rules, limitChanges, random)
  return { ...experiment, rules, limitChanges }
}

function drawDividedRule(random: Random): Rule {
  const count = pick([20, 50, 100], random)
  const bucket = { rate: { count, periodMs: 1_000 }, burst: count * pick([0.5, 1, 10], random) }
  const seconds = pick([1, 10, 60], random)
  const inWindow = count * seconds
  const window: LimitPolicy = {
    rate: { count: inWindow, periodMs: seconds * 1_000 },
    burst: inWindow,
    algorithm: { type: 'fixed-window', opens: 'aligned' },
  }
  return {
    name: RULE,
    limits: pick([[bucket], [bucket], [window], [bucket, window]], random),
    onPartition: drawUniformPolicy(random),
    regions: 'lease',
  }
}

/** The demand of each region changes once. */
function drawRegionalWorkload(
  { limits }: Rule,
  regions: readonly (readonly NodeId[])[],
  safetyMs: number,
  random: Random,
): Flow[] {
  const { rate } = limits[0] as LimitPolicy
  const isSteady = chanceOneIn(2, random)
  const moveMs = randomInt(1, safetyMs - 1, random)
  const flowOf = (origins: readonly NodeId[], fromMs: number, untilMs: number): Flow[] => {
    const perRate = pick([0, 0.05, 0.5, 2], random)
    const everyMs = rate.periodMs / rate.count / perRate
    const checks = isSteady ? 1 : pick([1, 10, 100], random)
    const flow: Flow = {
      rule: RULE,
      keys: { name: 'key', count: isSteady ? 1 : pick([1, 3], random) },
      fromMs,
      untilMs,
      arrivals:
        checks === 1
          ? { type: 'steady', everyMs }
          : { type: 'bursts', checks, everyMs: checks * everyMs },
      origins,
      ...(!isSteady && chanceOneIn(3, random) && { cost: { min: 1, max: 5 } }),
    }
    return perRate === 0 ? [] : [flow]
  }
  return regions.flatMap((region) => [
    ...flowOf(region, 0, moveMs),
    ...flowOf(region, moveMs, safetyMs),
  ])
}

export function drawFaults(
  regions: readonly (readonly NodeId[])[],
  safetyMs: number,
  random: Random,
): Fault[] {
  const faults: Fault[] = []
  let atMs = randomInt(0, 15_000, random)
  for (let left = randomInt(1, 4, random); left > 0; left--) {
    const forMs = pick([1_500, 4_000, 8_000, 20_000], random)
    if (atMs + forMs >= safetyMs) break
    faults.push(...drawFault(regions, atMs, forMs, random))
    atMs += forMs + randomInt(FAULT_GAP_MS, 8_000, random)
  }
  return faults
}

/** A fault and its end. */
function drawFault(
  regions: readonly (readonly NodeId[])[],
  atMs: number,
  forMs: number,
  random: Random,
): Fault[] {
  const region = pick(regions, random)
  const others = regions.filter((other) => other !== region).flat()
  const node = pick(region, random)
  const start = (id: NodeId): Fault => ({ atMs: atMs + forMs, type: 'start', node: id })
  const powerOff = (id: NodeId): Fault => ({ atMs, type: 'power-off', node: id })
  const heal: Fault = { atMs: atMs + forMs, type: 'heal' }
  const choices: readonly Fault[][] = [
    [{ atMs, type: 'kill', node }, start(node)],
    [{ atMs, type: 'leave', node, drainMs: 1_000 }, start(node)],
    [powerOff(node), start(node)],
    [...region.map(powerOff), ...region.map(start)],
    [{ atMs, type: 'pause', node, forMs }],
    [{ atMs, type: 'split', sides: [region, others] }, heal],
    [{ atMs, type: 'cut', a: node, b: pick(others, random) }, heal],
  ]
  return pick(choices, random)
}
