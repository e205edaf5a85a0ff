import type { PartitionWeights } from '../../src/core/limiter/policy.ts'
import { nodesOf } from '../engine/experiment.ts'
import {
  B,
  type ClusterSetting,
  flood,
  hotKey,
  R,
  type Scenario,
  splitFor,
  steady,
} from './scenario.ts'
import {
  boundOfSplit,
  SILENT_S,
  type Sides,
  SPLIT_FORMULAS,
  SUSPECT_S,
  splitInTwo,
} from './splits.ts'

/** Long enough for weights to follow the demand twice. */
export const AT_MS = 16_000
export const SPLIT_MS = 20_000
const SAFETY_MS = AT_MS + SPLIT_MS + 3_000
/** Checks per second of a demand that an ideal limiter admits completely. */
const ALLOWED_DEMAND_PER_S = 0.9 * R
/** The minimum weight of a side by demand, as a share of its weight by nodes. */
const DEMAND_WEIGHT_MIN = 0.2

/**
 * The owner's side of n nodes has at least weight W. The other side may apply the whole limit until
 * s.
 */
const FORMULA = '(1 - W)(B + R·t) + W·R·s, W = 0.2·n/N'
function boundByDemand(sides: Sides): (setting: ClusterSetting) => number {
  return ({ nodes }) => {
    const [ownerSide = []] = sides(nodesOf({ nodes }))
    const weight = (DEMAND_WEIGHT_MIN * ownerSide.length) / nodes
    return (1 - weight) * (B + R * SUSPECT_S) + weight * R * SILENT_S
  }
}

/**
 * All clients are on the smaller side. With `hasFlood` this ends with the split, and then both
 * sides are flooded.
 */
function demandScenario(
  name: string,
  nodes: number,
  ownerSide: number,
  weights: PartitionWeights,
  hasFlood = false,
): Scenario {
  const sides = splitInTwo(ownerSide)
  const suffix = hasFlood ? ' until both sides are flooded' : ''
  return {
    name: `${name}-${nodes}-${weights}`,
    description: `${ownerSide} nodes, the owner's side, against ${nodes - ownerSide}, where all clients are${suffix}; for 20 s, share by ${weights}`,
    setting: { nodes, onPartition: 'share' },
    formula: weights === 'demand' ? FORMULA : SPLIT_FORMULAS.share,
    bound: weights === 'demand' ? boundByDemand(sides) : boundOfSplit(sides, SPLIT_MS / 1_000),
    experiment: hotKey((members) => {
      const origins = members.slice(ownerSide)
      const allowed = { ...steady(ALLOWED_DEMAND_PER_S, 0, hasFlood ? AT_MS : SAFETY_MS), origins }
      return {
        safetyMs: SAFETY_MS,
        rule: { partitionWeights: weights },
        faults: splitFor(sides(members), AT_MS, SPLIT_MS),
        workload: hasFlood ? [allowed, flood(AT_MS, SAFETY_MS)] : [allowed],
      }
    }),
  }
}

/** A split separates the owner of a key from its clients. */
export const DEMAND_SPLIT_SCENARIOS: readonly Scenario[] = [
  demandScenario('clients-cut-off', 3, 2, 'nodes'),
  demandScenario('clients-cut-off', 3, 2, 'demand'),
  demandScenario('clients-cut-off', 10, 6, 'nodes'),
  demandScenario('clients-cut-off', 10, 6, 'demand'),
  demandScenario('clients-move', 10, 6, 'demand', true),
]
