import {
  GOSSIP_INTERVAL_MS,
  HEARTBEAT_TIMEOUT_INTERVALS,
  SUSPECT_MISSED_HEARTBEATS,
} from '../../cluster/timing.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { OnPartition } from '../../src/core/limiter/policy.ts'
import { nodesOf, POLICIES } from '../engine/experiment.ts'
import {
  B,
  type ClusterSetting,
  GOSSIP_DELAY_S,
  gossipDelayBound,
  hotKey,
  R,
  type Scenario,
  splitFor,
  threeNodes,
} from './scenario.ts'

const SPLIT_AT_MS = 1_000
const SPLIT_MS = 30_000

/** How the members, with the key's owner first, are split into sides. */
export type Sides = (members: readonly NodeId[]) => readonly (readonly NodeId[])[]

/** The owner's side and the other one. */
export function splitInTwo(ownerSide: number): Sides {
  return (members) => [members.slice(0, ownerSide), members.slice(ownerSide)]
}

export function eachAlone(members: readonly NodeId[]): readonly (readonly NodeId[])[] {
  return members.map((id) => [id])
}

/** Seconds until members suspect each other, and until a fallback considers a silent peer gone. */
export const SUSPECT_S = ((SUSPECT_MISSED_HEARTBEATS + 1) * GOSSIP_INTERVAL_MS) / 1_000
export const SILENT_S = (HEARTBEAT_TIMEOUT_INTERVALS * GOSSIP_INTERVAL_MS) / 1_000

/**
 * Admissions before all nodes have detected the split, for P sides of N members. W is the weight of
 * the owner's side. Until t the owner enforces the whole limit, while the other sides enforce their
 * shares. Until s a side may believe that only the owner is missing, and use a share of (N - 1)/N.
 */
const UNDETECTED_SPLIT_FORMULA = '(1 - W)(B + R·t) + ((P - 1)(1 - 1/N) - (1 - W))·R·s'
export const SPLIT_FORMULAS: Readonly<Record<OnPartition, string>> = {
  share: UNDETECTED_SPLIT_FORMULA,
  closed: UNDETECTED_SPLIT_FORMULA,
  open: '(P - 1)(B + R·T)',
  fair: '(P - 1)(B + R·T)',
}

export function boundOfSplit(
  sides: Sides,
  splitS: number,
  silentS = SILENT_S,
): (setting: ClusterSetting) => number {
  return ({ nodes, onPartition }) => {
    const sizes = sides(nodesOf({ nodes })).map((side) => side.length)
    const others = sizes.length - 1
    if (onPartition === 'open' || onPartition === 'fair') return others * (B + R * splitS)
    const [ownerSide] = sizes as [number]
    const otherShare = 1 - ownerSide / nodes
    const detectedS = Math.min(SUSPECT_S, splitS + GOSSIP_DELAY_S)
    const excessShare = others * (1 - 1 / nodes) - otherShare
    return otherShare * (B + R * detectedS) + excessShare * R * Math.min(silentS, splitS)
  }
}

export function splitScenarios(
  name: string,
  description: string,
  nodes: number,
  sides: Sides,
): Scenario[] {
  return POLICIES.map((onPartition) => ({
    name: `${name}-${onPartition}`,
    description: `${description}, for 30 s, under ${onPartition}`,
    setting: { nodes, onPartition },
    formula: SPLIT_FORMULAS[onPartition],
    bound: boundOfSplit(sides, SPLIT_MS / 1_000),
    experiment: hotKey((members) => ({
      safetyMs: SPLIT_AT_MS + SPLIT_MS + 3_000,
      faults: splitFor(sides(members), SPLIT_AT_MS, SPLIT_MS),
    })),
  }))
}

/** Splits of the whole network, and cuts of single paths. */
export const SPLIT_SCENARIOS: readonly Scenario[] = [
  ...splitScenarios('split-2-1', 'the owner and one node against one', 3, splitInTwo(2)),
  ...splitScenarios('split-1-2', 'the owner against two nodes', 3, splitInTwo(1)),
  ...splitScenarios('split-6-4', "six nodes, the owner's side, against four", 10, splitInTwo(6)),
  ...splitScenarios('split-5-5', 'five nodes against five', 10, splitInTwo(5)),
  ...splitScenarios('split-51-49', "51 nodes, the owner's side, against 49", 100, splitInTwo(51)),
  ...splitScenarios('alone-3', 'each of three nodes alone', 3, eachAlone),
  ...splitScenarios('alone-10', 'each of ten nodes alone', 10, eachAlone),
  ...splitScenarios('alone-100', 'each of a hundred nodes alone', 100, eachAlone),
  {
    name: 'flapping-split',
    description: 'split and healed every second for a minute',
    setting: threeNodes,
    formula: 'as one split of T + Δ, T = 1 s, under share: debts drain between cuts',
    bound: boundOfSplit(splitInTwo(2), 1),
    experiment: hotKey((members) => ({
      safetyMs: SPLIT_AT_MS + 60_000,
      faults: Array.from({ length: 30 }, (_, turn) => {
        return splitFor(splitInTwo(2)(members), SPLIT_AT_MS + turn * 2_000, 1_000)
      }).flat(),
    })),
  },
  {
    ...gossipDelayBound,
    name: 'one-way-cut',
    description: 'nothing passes from the owner to its successor; the opposite direction is open',
    experiment: hotKey(([from, to]) => ({
      safetyMs: 20_000,
      faults: [{ atMs: SPLIT_AT_MS, type: 'cut-one-way', from, to }],
    })),
  },
  {
    ...gossipDelayBound,
    name: 'partial-cut',
    description: 'the owner and its successor cannot communicate; both reach the third node',
    experiment: hotKey(([a, b]) => ({
      safetyMs: 20_000,
      faults: [{ atMs: SPLIT_AT_MS, type: 'cut', a, b }],
    })),
  },
]
