import type { OnPartition } from '../../src/core/limiter/policy.ts'
import { hotKey, R, type Scenario, splitFor, steady } from './scenario.ts'
import { boundOfSplit, SPLIT_FORMULAS, splitInTwo } from './splits.ts'

export const AT_MS = 16_000
export const SPLIT_MS = 20_000
const SAFETY_MS = AT_MS + SPLIT_MS + 3_000
/** Checks per second of a demand that an ideal limiter admits completely. */
const ALLOWED_DEMAND_PER_S = 0.9 * R

/** All clients are on the smaller side, and stay within their limit. */
function cutOffScenario(nodes: number, ownerSide: number, onPartition: OnPartition): Scenario {
  const sides = splitInTwo(ownerSide)
  return {
    name: `clients-cut-off-${nodes}-${onPartition}`,
    description: `${ownerSide} nodes, the owner's side, against ${nodes - ownerSide}, where all clients are; for 20 s, ${onPartition}`,
    setting: { nodes, onPartition },
    formula: SPLIT_FORMULAS[onPartition],
    bound: boundOfSplit(sides, SPLIT_MS / 1_000),
    experiment: hotKey((members) => ({
      safetyMs: SAFETY_MS,
      faults: splitFor(sides(members), AT_MS, SPLIT_MS),
      workload: [
        { ...steady(ALLOWED_DEMAND_PER_S, 0, SAFETY_MS), origins: members.slice(ownerSide) },
      ],
    })),
  }
}

/** A split separates the owner of a key from its clients. */
export const CUT_OFF_CLIENT_SCENARIOS: readonly Scenario[] = [
  cutOffScenario(3, 2, 'share'),
  cutOffScenario(3, 2, 'fair'),
  cutOffScenario(10, 6, 'share'),
  cutOffScenario(10, 6, 'fair'),
]
