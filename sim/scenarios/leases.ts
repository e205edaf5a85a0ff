import { LEASE_MS } from '../../cluster/resource-limits.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Algorithm, LimitPolicy, Rule } from '../../src/limiter/policy.ts'
import { type Experiment, preferenceListOf } from '../engine/experiment.ts'
import type { Flow } from '../engine/workload/workload.ts'
import {
  type ClusterSetting,
  R as DEMO_R,
  type FaultPlan,
  flood,
  hotKeyExperiment,
  noOvershoot,
  type Scenario,
  threeNodes,
} from './scenario.ts'
import { boundOfSplit, SPLIT_FORMULAS, splitInTwo } from './splits.ts'

const SAFETY_MS = 4_000
const FAULT_AT_MS = 2_000
const SPLIT_MS = 5_000

/** A hot key with R tokens per second. Clients request four fifths of them. */
const R = 1_000
const B = 1_000
const DEMAND_PER_S = 0.8 * R
/** Tokens taken from the burst at once before the fault. After that there is room for leases. */
const INITIAL_TOKENS = 0.7 * B
const INITIAL_BURST_MS = 1_000
/** Twice the rate in bursts, from the fault on. It reveals tokens that were leased too often. */
const FLOOD_ARRIVALS = { type: 'bursts', checks: R / 2, everyMs: 250 } as const

/** Time between two bursts of checks. The second one spends a lease that the first one caused. */
const LEASE_USE_DELAY_MS = 90

/**
 * Maximum of leased tokens at any time, spent or not: half of the burst, and the demand of 100 ms.
 */
const LEASED_TOKENS_MAX = Math.min(B / 2, (R * LEASE_MS) / 1_000)
const LEASED_FORMULA = `min(B/2, demand·100 ms)`

interface LeaseScenarioOptions {
  readonly faultPlan?: FaultPlan
  readonly algorithm?: Algorithm
  /** When the flood begins. */
  readonly floodFromMs?: number
  readonly safetyMs?: number
  readonly isAutomatic?: boolean
}

/**
 * A key with leases, requested at random nodes: below its rate, or at its rate and then above it.
 */
function leasedKeyExperiment(
  seed: number,
  setting: ClusterSetting,
  options: LeaseScenarioOptions = {},
): Experiment {
  const { faultPlan, algorithm, safetyMs = SAFETY_MS, floodFromMs } = options
  const limit: LimitPolicy = {
    rate: { count: R, periodMs: 1_000 },
    burst: B,
    ...(algorithm !== undefined && { algorithm }),
  }
  const steadyLoad = (perSecond: number, untilMs: number): Flow => ({
    ...flood('hot', 0, untilMs),
    arrivals: { type: 'steady', everyMs: 1_000 / perSecond },
  })
  const floodAfter = (atMs: number): Flow[] => [
    steadyLoad(R, atMs),
    {
      ...flood('hot', INITIAL_BURST_MS, INITIAL_BURST_MS + 1),
      arrivals: { type: 'bursts', checks: INITIAL_TOKENS, everyMs: INITIAL_BURST_MS },
    },
    { ...flood('hot', atMs, safetyMs), arrivals: FLOOD_ARRIVALS },
  ]
  const workload =
    floodFromMs === undefined ? [steadyLoad(DEMAND_PER_S, safetyMs)] : floodAfter(floodFromMs)
  const experiment = hotKeyExperiment(seed, setting, {
    safetyMs,
    ...(faultPlan !== undefined && { faultPlan: faultPlan }),
    workload,
  })
  const leases = !options.isAutomatic && { leases: true }
  return {
    ...experiment,
    rules: experiment.rules.map((rule) => ({ ...rule, limits: [limit], ...leases })),
    hasAutomaticLeases: true,
  }
}

/** No faults: O is 0 whatever is leased. */
function healthyLeaseScenario(
  name: string,
  description: string,
  options: LeaseScenarioOptions,
): Scenario {
  return {
    ...noOvershoot,
    name,
    description,
    experiment: (seed, setting) => leasedKeyExperiment(seed, setting, options),
  }
}

/** A hot key with leases, without faults and with faults of its owner. */
export const LEASE_SCENARIOS: readonly Scenario[] = [
  healthyLeaseScenario('leases-steady', 'no fault, a hot key with leases, a demand of 0.8 × R', {}),
  healthyLeaseScenario(
    'leases-window',
    'a hot key with leases under an aligned window, partly used and then flooded',
    {
      algorithm: { type: 'fixed-window', opens: 'aligned' },
      floodFromMs: FAULT_AT_MS + 500,
    },
  ),
  healthyLeaseScenario('leases-sliding', 'the same under a sliding window', {
    algorithm: { type: 'sliding-window' },
    floodFromMs: FAULT_AT_MS + 500,
  }),
  {
    ...noOvershoot,
    name: 'leases-late',
    description: 'a node spends its leases just before they expire, while their owner is flooded',
    experiment: (seed, setting) => {
      const experiment = leasedKeyExperiment(seed, setting, { floodFromMs: FAULT_AT_MS })
      const [rule] = experiment.rules as [Rule]
      const [owner, other] = preferenceListOf(experiment, rule, 'hot') as [NodeId, NodeId]
      const bursts = { checks: (R * 0.6 * LEASE_USE_DELAY_MS) / 1_000, everyMs: LEASE_USE_DELAY_MS }
      const workload: Flow[] = [
        {
          ...flood('hot', INITIAL_BURST_MS, INITIAL_BURST_MS + 1),
          origins: [owner],
          arrivals: { type: 'bursts', checks: INITIAL_TOKENS, everyMs: INITIAL_BURST_MS },
        },
        {
          ...flood('hot', 0, SAFETY_MS),
          origins: [other],
          arrivals: { type: 'bursts', ...bursts },
        },
        {
          ...flood('hot', FAULT_AT_MS, FAULT_AT_MS + 500),
          origins: [owner],
          arrivals: { type: 'bursts', checks: R / 10, everyMs: 10 },
        },
      ]
      return { ...experiment, workload }
    },
  },
  healthyLeaseScenario(
    'leases-reload',
    'all nodes reload their rules while tokens are leased, and a flood begins',
    {
      floodFromMs: FAULT_AT_MS,
      faultPlan: (owner, others) => {
        return [owner, ...others].map((node) => ({ atMs: FAULT_AT_MS, type: 'reload', node }))
      },
    },
  ),
  healthyLeaseScenario(
    'leases-automatic',
    'automatic leases; the owner leaves, and a flood begins',
    {
      isAutomatic: true,
      floodFromMs: INITIAL_BURST_MS,
      faultPlan: (node) => [{ atMs: INITIAL_BURST_MS, type: 'leave', node, drainMs: 1_000 }],
    },
  ),
  {
    name: 'leases-kill-owner',
    description: 'the owner is killed while tokens are leased, and a flood begins',
    setting: threeNodes,
    formula: `min(B, u) + leases, u ≤ B/10, leases = ${LEASED_FORMULA}`,
    bound: () => B / 10 + LEASED_TOKENS_MAX,
    experiment: (seed, setting) =>
      leasedKeyExperiment(seed, setting, {
        floodFromMs: FAULT_AT_MS,
        faultPlan: (node) => [{ atMs: FAULT_AT_MS, type: 'kill', node }],
      }),
  },
  {
    name: 'leases-split',
    description:
      'the owner and one node against one, for 5 s, while tokens are leased, and a flood begins',
    setting: threeNodes,
    formula: `${SPLIT_FORMULAS.majority} + leases, leases = ${LEASED_FORMULA}`,
    bound: (setting) =>
      (boundOfSplit(splitInTwo(2), SPLIT_MS / 1_000)(setting) * R) / DEMO_R + LEASED_TOKENS_MAX,
    experiment: (seed, setting) =>
      leasedKeyExperiment(seed, setting, {
        safetyMs: FAULT_AT_MS + SPLIT_MS + 2_000,
        floodFromMs: FAULT_AT_MS,
        faultPlan: (owner, others) => [
          { atMs: FAULT_AT_MS, type: 'split', sides: splitInTwo(2)([owner, ...others]) },
          { atMs: FAULT_AT_MS + SPLIT_MS, type: 'heal' },
        ],
      }),
  },
]
