import { LEASE_MS } from '../../cluster/wire/resource-limits.ts'
import type { Algorithm } from '../../src/core/limiter/policy.ts'
import type { Flow } from '../engine/workload/workload.ts'
import {
  bucket,
  bursts,
  R as DEMO_R,
  hotKey,
  noOvershoot,
  type Plan,
  type Scenario,
  splitFor,
  steady,
  threeNodes,
} from './scenario.ts'
import { boundOfSplit, SPLIT_FORMULAS, splitInTwo } from './splits.ts'

const SAFETY_MS = 4_000
const FAULT_AT_MS = 2_000
const SPLIT_MS = 5_000
const SPLIT_SAFETY_MS = FAULT_AT_MS + SPLIT_MS + 2_000

/** A hot key with R tokens per second. Clients request four fifths of them. */
const R = 1_000
const B = 1_000
const DEMAND_PER_S = 0.8 * R
/** Tokens taken from the burst at once before the fault. After that there is room for leases. */
const INITIAL_TOKENS = 0.7 * B
const INITIAL_BURST_MS = 1_000
const INITIAL_BURST = bursts(
  INITIAL_TOKENS,
  INITIAL_BURST_MS,
  INITIAL_BURST_MS,
  INITIAL_BURST_MS + 1,
)

/** Time between two bursts of checks. The second one spends a lease that the first one caused. */
const LEASE_USE_DELAY_MS = 90

/**
 * Maximum of leased tokens at any time, spent or not: half of the burst, and the demand of 100 ms.
 */
const LEASED_TOKENS_MAX = Math.min(B / 2, (R * LEASE_MS) / 1_000)
const LEASED_FORMULA = `min(B/2, demand·100 ms)`

/** A key with leases. */
function leasedKey(plan: Plan, algorithm?: Algorithm): Scenario['experiment'] {
  const limits = [{ ...bucket(R, B), ...(algorithm && { algorithm }) }]
  return hotKey((members, cluster) => ({
    safetyMs: SAFETY_MS,
    rule: { limits, leases: true },
    hasAutomaticLeases: true,
    ...plan(members, cluster),
  }))
}

/** Checks at the rate, and then bursts of twice the rate. They reveal tokens leased too often. */
function floodFrom(atMs: number, untilMs = SAFETY_MS): Flow[] {
  return [steady(R, 0, atMs), INITIAL_BURST, bursts(R / 2, 250, atMs, untilMs)]
}

const floodInWindow: Plan = () => ({ workload: floodFrom(FAULT_AT_MS + 500) })

/** A hot key with leases, without faults and with faults of its owner. */
export const LEASE_SCENARIOS: readonly Scenario[] = [
  {
    ...noOvershoot,
    name: 'leases-steady',
    description: 'no fault, a hot key with leases, a demand of 0.8 × R',
    experiment: leasedKey(() => ({ workload: [steady(DEMAND_PER_S, 0, SAFETY_MS)] })),
  },
  {
    ...noOvershoot,
    name: 'leases-window',
    description: 'a hot key with leases under an aligned window, partly used and then flooded',
    experiment: leasedKey(floodInWindow, { type: 'fixed-window', opens: 'aligned' }),
  },
  {
    ...noOvershoot,
    name: 'leases-sliding',
    description: 'the same under a sliding window',
    experiment: leasedKey(floodInWindow, { type: 'sliding-window' }),
  },
  {
    ...noOvershoot,
    name: 'leases-late',
    description: 'a node spends its leases just before they expire, while their owner is flooded',
    experiment: leasedKey(([owner, other]) => {
      const checks = (R * 0.6 * LEASE_USE_DELAY_MS) / 1_000
      return {
        workload: [
          { ...INITIAL_BURST, origins: [owner] },
          { ...bursts(checks, LEASE_USE_DELAY_MS, 0, SAFETY_MS), origins: [other] },
          { ...bursts(R / 10, 10, FAULT_AT_MS, FAULT_AT_MS + 500), origins: [owner] },
        ],
      }
    }),
  },
  {
    ...noOvershoot,
    name: 'leases-reload',
    description: 'all nodes reload their rules while tokens are leased, and a flood begins',
    experiment: leasedKey((members) => ({
      workload: floodFrom(FAULT_AT_MS),
      faults: members.map((node) => ({ atMs: FAULT_AT_MS, type: 'reload', node })),
    })),
  },
  {
    ...noOvershoot,
    name: 'leases-automatic',
    description: 'automatic leases; the owner leaves, and a flood begins',
    experiment: leasedKey(([node]) => ({
      rule: { limits: [bucket(R, B)] },
      workload: floodFrom(INITIAL_BURST_MS),
      faults: [{ atMs: INITIAL_BURST_MS, type: 'leave', node, drainMs: 1_000 }],
    })),
  },
  {
    name: 'leases-kill-owner',
    description: 'the owner is killed while tokens are leased, and a flood begins',
    setting: threeNodes,
    formula: `min(B, u) + leases, u ≤ B/10, leases = ${LEASED_FORMULA}`,
    bound: () => B / 10 + LEASED_TOKENS_MAX,
    experiment: leasedKey(([node]) => ({
      workload: floodFrom(FAULT_AT_MS),
      faults: [{ atMs: FAULT_AT_MS, type: 'kill', node }],
    })),
  },
  {
    name: 'leases-split',
    description:
      'the owner and one node against one, for 5 s, while tokens are leased, and a flood begins',
    setting: threeNodes,
    formula: `${SPLIT_FORMULAS.share} + leases, leases = ${LEASED_FORMULA}`,
    bound: (setting) =>
      (boundOfSplit(splitInTwo(2), SPLIT_MS / 1_000)(setting) * R) / DEMO_R + LEASED_TOKENS_MAX,
    experiment: leasedKey((members) => ({
      safetyMs: SPLIT_SAFETY_MS,
      workload: floodFrom(FAULT_AT_MS, SPLIT_SAFETY_MS),
      faults: splitFor(splitInTwo(2)(members), FAULT_AT_MS, SPLIT_MS),
    })),
  },
]
