import type { Random } from '../../cluster/random.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { ratePerMs } from '../checkers/model/meter.ts'
import { type Experiment, keyHashHexOf } from '../engine/experiment.ts'
import { mixedStream } from '../engine/seeded-values.ts'
import type { Flow } from '../engine/workload/workload.ts'
import { withFairPolicy } from './draw-fair.ts'
import { drawSingleFault } from './draw-faults.ts'
import {
  withDrainsAndDebts,
  withPercentChanges,
  withResets,
  withRuleChanges,
  withWaiting,
} from './draw-features.ts'
import { withOvershoot } from './draw-overshoot.ts'
import { drawAlgorithm, drawUniformPolicy } from './draw-rules.ts'
import { drawOrigins } from './draw-workload.ts'
import { overshootBoundOf } from './overshoot-bound.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

/** A shorter fault phase has no room for a healthy time beside a fault and its allowance. */
export const SATURATED_MS_MIN = 10_000
const SATURATED_MS_MAX = 24_000
/** The fault lies in this part of the phase, so the key is saturated before it and after it. */
const FAULT_FROM_SHARE = 0.1
const FAULT_UNTIL_SHARE = 0.45
/** Small limits need few checks. With fewer than ten tokens, an error of a tenth is invisible. */
const BURST_MIN = 10
const BURST_MAX = 60
const PERIODS_MS: readonly number[] = [1_000, 2_000, 3_000, 6_000, 20_000]
/** Demand as a multiple of the limit plus the allowance. */
const DEMANDS: readonly number[] = [2.5, 3, 5]
/** Above this number, checks cost more than one token, up to a fifth of the burst. */
const CHECKS = 600
const KEY = 'hot'

const FEATURE_DRAWS = [
  withDrainsAndDebts,
  withResets,
  withWaiting,
  withPercentChanges,
  withRuleChanges,
]

/**
 * Draws a small experiment in which oracles can judge most answers: one key, equal clocks, a reliable
 * network, at most one fault, and a demand far above the limit plus the allowance of that fault. Half of
 * these experiments may have further features.
 */
export function drawSaturatedExperiment(
  seed: number,
  nodes: number,
  safetyMsMax: number,
): Experiment {
  const random = mixedStream(seed, 'draw saturated')
  const safetyMs = Math.min(safetyMsMax, SATURATED_MS_MAX)
  const isPlain = chanceOneIn(2, random)
  const drawn = withOvershoot([drawRule(isPlain, random)], seed, nodes)
  const rule = withFairPolicy(drawn, seed)[0] as Rule
  const context = { seed, nodes, rules: [rule], safetyMs }
  const flood: Flow = {
    rule: rule.name,
    keys: { name: KEY, count: 1 },
    fromMs: 0,
    untilMs: safetyMs,
    arrivals: { type: 'steady', everyMs: 1 },
    origins: drawOrigins(context, random),
  }
  const faultsFromMs = Math.round(safetyMs * FAULT_FROM_SHARE)
  const faultPhase = {
    ...context,
    safetyMs: Math.round(safetyMs * FAULT_UNTIL_SHARE) - faultsFromMs,
  }
  const faults = chanceOneIn(4, random) ? [] : drawSingleFault(faultPhase, [flood], random)
  const flooded: Experiment = {
    ...context,
    network: { delay: { minMs: 0.2, maxMs: pick([1, 2, 4, 8], random) } },
    faults: faults.map((fault) => ({ ...fault, atMs: faultsFromMs + fault.atMs })),
    workload: [flood],
  }
  const experiment: Experiment = {
    ...flooded,
    workload: [
      { ...flood, ...drawDemand(flooded, rule, random) },
      ...(rule.overshoot ? [quietKeysBeside(flood)] : []),
    ],
  }
  return isPlain
    ? experiment
    : FEATURE_DRAWS.reduce((one, withFeature) => withFeature(one), experiment)
}

/** The owner decides a saturated key. These keys are admitted at once when the fault begins. */
function quietKeysBeside(flood: Flow): Flow {
  return { ...flood, keys: { name: 'quiet', count: 12 }, arrivals: { type: 'steady', everyMs: 50 } }
}

function drawRule(isPlain: boolean, random: Random): Rule {
  const burst = randomInt(BURST_MIN, BURST_MAX, random)
  return {
    name: 'rule-1',
    limits: [drawAlgorithm(burst, pick(PERIODS_MS, random), random)],
    onPartition: drawUniformPolicy(random),
    leases: !isPlain && chanceOneIn(4, random),
  }
}

/** `flooded` has so much demand that its fault has the full allowance. */
function drawDemand(
  flooded: Experiment,
  { name, limits }: Rule,
  random: Random,
): Pick<Flow, 'arrivals' | 'cost'> {
  const { seed, safetyMs } = flooded
  const limit = limits[0] as LimitPolicy
  const allowance = overshootBoundOf(flooded)(name, keyHashHexOf(seed, name, KEY), 0)
  const tokens = pick(DEMANDS, random) * (limit.burst + ratePerMs(limit) * safetyMs + allowance)
  const max = Math.max(1, Math.floor(Math.min((2 * tokens) / CHECKS - 1, limit.burst / 5)))
  const everyMs = Math.max(1, Math.floor((safetyMs * (1 + max)) / 2 / tokens))
  return {
    arrivals: chanceOneIn(4, random)
      ? { type: 'bursts', checks: 5, everyMs: 5 * everyMs }
      : { type: 'steady', everyMs },
    ...(max > 1 && { cost: { min: 1, max } }),
  }
}
