import type { Random } from '../../cluster/random.ts'
import { SETTLEMENT_RULE } from '../../src/core/limiter/adjustments/settlement.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import type { EnvoyChange } from '../engine/envoys/envoys.ts'
import { type Experiment, nodesOf } from '../engine/experiment.ts'
import { randomStream } from '../engine/seeded-values.ts'
import type { Correction } from '../engine/workload/corrections.ts'
import type { Flow } from '../engine/workload/workload.ts'
import { withFairPolicy } from './draw-fair.ts'
import { drawFaults } from './draw-regions.ts'
import { drawUniformPolicy } from './draw-rules.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

const RULE = 'gateway'
const KEY = 'ann'
const SECOND_MS = 1_000

/** Count, period in seconds, and burst. The last four count the reported requests. */
const BUCKETS: readonly (readonly [number, number, number])[] = [
  [50, 1, 50],
  [50, 1, 20],
  [50, 1, 1_000],
  [5, 1, 10],
  [600, 60, 600],
  [100, 60, 100],
  [100, 86_400, 100],
  [40, 86_400, 40],
]

/**
 * Draws Envoys that hold quotas of one key, with other checks of it, faults, regions, and all that
 * changes its limits or its tokens.
 */
export function drawQuotaExperiment(seed: number, nodes: number, safetyMs: number): Experiment {
  const random = randomStream(seed, 'draw quotas')
  const ids = nodesOf({ nodes })
  const regionCount = nodes > 1 && chanceOneIn(4, random) ? 2 : 1
  const names = ids.map((_, index) => `r${index % regionCount}`)
  const regions = [...new Set(names)].map((name) => ids.filter((_, at) => names[at] === name))
  const rule = withFairPolicy([drawRule(regionCount > 1, random)], seed)[0] as Rule
  const workload = chanceOneIn(2, random) ? [drawOtherChecks(rule, safetyMs, random)] : []
  const settles = workload[0]?.corrections?.some(({ type }) => type === 'settle')
  const sides = regionCount > 1 ? regions : ids.map((id) => [id])
  const experiment: Experiment = {
    seed,
    nodes,
    rules: settles ? [rule, SETTLEMENT_RULE] : [rule],
    // Only nodes that describe themselves issue allotments.
    capacities: ids.map(() => 1),
    ...(regionCount > 1 && {
      regions: { names, delay: { minMs: 40, maxMs: pick([41, 120], random) } },
    }),
    ...(chanceOneIn(3, random) && { network: { gossipLoss: 0.05, gossipDuplicates: 0.05 } }),
    ...(chanceOneIn(3, random) && { clockOffsetsMs: ids.map(() => randomInt(-100, 100, random)) }),
    faults: nodes > 1 && chanceOneIn(2, random) ? drawFaults(sides, safetyMs, random) : [],
    workload,
    envoyChanges: drawEnvoys(rule, safetyMs, random),
    safetyMs,
  }
  return { ...experiment, ...drawOperations(experiment, rule, random) }
}

function drawLimits(random: Random): LimitPolicy[] {
  const [count, seconds, burst] = pick(BUCKETS, random)
  return [{ rate: { count, periodMs: seconds * SECOND_MS }, burst }]
}

/** Windows and several limits get a warning, and what it says is drawn, too. */
function drawRule(hasRegions: boolean, random: Random): Rule {
  const [bucket] = drawLimits(random) as [LimitPolicy]
  const algorithm = { type: 'fixed-window', opens: 'aligned' } as const
  const window = { rate: bucket.rate, burst: bucket.rate.count, algorithm }
  const choices = [
    [bucket],
    [bucket],
    [bucket],
    [bucket],
    [window],
    [bucket, ...drawLimits(random)],
  ]
  const regions = hasRegions ? pick(['lease', 'each', undefined] as const, random) : undefined
  return {
    name: RULE,
    limits: pick(choices, random),
    onPartition: drawUniformPolicy(random),
    acceptsLimits: true,
    leases: regions !== 'each' && chanceOneIn(3, random),
    ...(regions && { regions }),
  }
}

/** Requests per second that ask for the rate, or that use a slow limit up in some seconds. */
function fullDemand({ limits }: Rule): number {
  const { rate, burst } = limits[0] as LimitPolicy
  return Math.min(50, Math.max((SECOND_MS * rate.count) / rate.periodMs, burst / 20))
}

function drawEnvoys(rule: Rule, safetyMs: number, random: Random): EnvoyChange[] {
  const count = randomInt(1, 4, random)
  const isSteady = chanceOneIn(3, random)
  const changes = Array.from({ length: count }, (_, index) => {
    const later = isSteady ? 0 : randomInt(0, 4, random)
    return Array.from({ length: 1 + later }, (_, at): EnvoyChange => {
      const event = at > 0 && pick(['restart', 'reconnect', undefined] as const, random)
      return {
        atMs: random.nextInt(at === 0 ? Math.ceil(safetyMs / 10) : safetyMs),
        envoy: `e${index + 1}`,
        rule: RULE,
        key: KEY,
        perSecond: fullDemand(rule) * pick(at === 0 ? [0.1, 1, 2] : [0, 0.1, 1, 2], random),
        ...(event && { event }),
      }
    })
  })
  return changes.flat().sort((a, b) => a.atMs - b.atMs)
}

/** A budget of Envoy's calls is a check with penalties. */
function drawOtherChecks(rule: Rule, safetyMs: number, random: Random): Flow {
  const { burst } = rule.limits[0] as LimitPolicy
  const afterMs = { min: 0, max: 2_000 }
  const corrections: Correction[] = [
    { type: 'refund', oneIn: pick([2, 30], random), afterMs },
    { type: 'penalty', oneIn: pick([3, 30], random), cost: { min: 1, max: 5 } },
    { type: 'penalty', oneIn: 30, cost: { min: burst, max: 10 * burst } },
    { type: 'settle', oneIn: 10, afterMs, lapsesMs: 3_000 },
  ]
  const cost = Math.min(pick([1, 1, 8], random), ...rule.limits.map((limit) => limit.burst))
  return {
    rule: RULE,
    keys: { name: KEY, count: 1 },
    fromMs: random.nextInt(Math.ceil(safetyMs / 2)),
    untilMs: safetyMs,
    arrivals: {
      type: 'steady',
      everyMs: (cost * SECOND_MS) / fullDemand(rule) / pick([0.1, 1], random),
    },
    origins: 'anywhere',
    cost: { min: 1, max: cost },
    ...(chanceOneIn(4, random) && { maxWaitMs: pick([0, 500], random) }),
    ...(chanceOneIn(6, random) && { priority: 'low' }),
    corrections: corrections.filter(() => chanceOneIn(4, random)),
  }
}

/** Each kind of operation happens in a third of the experiments. */
function drawOperations(experiment: Experiment, rule: Rule, random: Random): Partial<Experiment> {
  const ids = nodesOf(experiment)
  const timesMs = (oneIn = 3) => {
    const length = chanceOneIn(oneIn, random) ? randomInt(1, 3, random) : 0
    return Array.from({ length }, () => random.nextInt(experiment.safetyMs)).sort((a, b) => a - b)
  }
  const ofKey = { rule: RULE, key: KEY }
  const ruleChanges = timesMs().flatMap((atMs, at, all) => {
    const changed = { ...rule, limits: drawLimits(random) }
    const spreadMs = Math.min(pick([1, 8_000], random), (all[at + 1] ?? experiment.safetyMs) - atMs)
    return ids.map((node) => ({ atMs: atMs + random.nextInt(spreadMs || 1), node, rule: changed }))
  })
  // Only the limits of a rule itself can be per region.
  const keyTimesMs = (oneIn: number) => (rule.regions === 'each' ? [] : timesMs(oneIn))
  const rollouts = keyTimesMs(6)
    .slice(0, 1)
    .map((atMs) => {
      const trial = { limits: drawLimits(random), share: 0.7, observeMs: 10_000 }
      return { atMs, node: pick(ids, random), rule: RULE, ...trial }
    })
  return {
    ruleChanges: ruleChanges.sort((a, b) => a.atMs - b.atMs),
    limitChanges: keyTimesMs(3).map((atMs) => {
      const limits = pick(
        [drawLimits(random), drawLimits(random), 'rule', 'blocked'] as const,
        random,
      )
      return { atMs, ...ofKey, limits }
    }),
    percentChanges: timesMs().map((atMs) => {
      return { atMs, rule: RULE, percent: pick([10, 50, 100], random) }
    }),
    resets: timesMs().map((atMs) => ({ atMs, node: pick(ids, random), ...ofKey })),
    ...(rollouts.length > 0 && { rollouts }),
  }
}
