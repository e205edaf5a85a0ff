import { ORACLES } from '../../sim/checkers/all.ts'
import type { Feature as SimulatedFeature } from '../../sim/engine/features.ts'
import { drawExperiment } from '../../sim/swarm/draw-experiment.ts'
import { runWithBound } from '../../sim/swarm/run-with-bound.ts'
import type { Feature } from '../../src/rules/validation/feature-pairs.ts'
import type { Coverage } from '../model/features.ts'

/**
 * The simulator has no rules file. So its limits of keys and its rollouts do not count for overrides,
 * requests, run-time limits or `weir rollout`.
 */
const FEATURES: Readonly<Record<SimulatedFeature, Feature | undefined>> = {
  'token-bucket': 'token_bucket',
  'leaky-bucket': 'leaky_bucket',
  'sliding-window': 'sliding_window',
  'fixed-window': 'fixed_window',
  'first-hit-window': 'first_hit_window',
  'calendar-window': 'calendar_window',
  concurrency: 'concurrency',
  'several limits': 'several_limits',
  'limits of keys': undefined,
  'rule change': undefined,
  rollout: undefined,
  drain: 'drain',
  reservation: 'reservations',
  refund: undefined,
  debt: 'debts',
  reset: 'reset',
  waiting: 'waiting',
  adapt: 'adapt',
  priority: undefined,
  leases: 'leases',
  overshoot: 'overshoot',
  regions: 'regions',
  'per region': 'per_region',
  quotas: 'envoy_quotas',
  fair: 'fair',
}

/** Short experiments on few nodes. */
const OPTIONS = { nodes: 4, safetyMs: 8_000 }

/**
 * Runs random experiments of the simulator, and returns their violations. An experiment reports equal
 * keys once, so they count as one answer.
 */
export function runExperiments(firstSeed: number, count: number, coverage: Coverage): string[] {
  return Array.from({ length: count }, (_, at) => firstSeed + at).flatMap((seed) => {
    const { meetings, violations } = runWithBound(drawExperiment(seed, OPTIONS), ORACLES).result
    for (const met of meetings) coverage.add(met.flatMap((feature) => FEATURES[feature] ?? []))
    return violations.map((violation) => `experiment ${seed}: ${JSON.stringify(violation)}`)
  })
}
