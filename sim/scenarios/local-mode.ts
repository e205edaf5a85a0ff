import { localModeQuota } from '../../src/core/limiter/local-mode.ts'
import type { OnPartition } from '../../src/core/limiter/policy.ts'
import type { FaultAction } from '../engine/faults/fault.ts'
import type { RuleChange } from '../engine/workload/operator-changes.ts'
import {
  B,
  bucket,
  bursts,
  type ClusterSetting,
  crashFor,
  demoRule,
  flood,
  hotKey,
  type Members,
  type Plan,
  R,
  type Scenario,
  splitFor,
  threeNodes,
} from './scenario.ts'
import { eachAlone, type Sides, splitInTwo } from './splits.ts'

const SAFETY_MS = 6_000
const FAULT_AT_MS = 2_000
const SPLIT_MS = 6_000
const CHANGE_EVERY_MS = 300

/**
 * Interval of bursts at all nodes. All nodes know of the last burst by then, and more than a quota
 * has drained.
 */
const BURST_INTERVAL_MS = 450
/** The same for slow networks. */
const SLOW_BURST_INTERVAL_MS = 700
/** Maximum difference of clocks, in seconds. */
const CLOCK_OFFSET_S = 0.1

/** A key in local mode, with bursts above its limit. */
function localKey(plan: Plan, everyMs = BURST_INTERVAL_MS): Scenario['experiment'] {
  return hotKey((members, cluster) => {
    const { safetyMs = SAFETY_MS, ...changes } = plan(members, cluster)
    const workload = [bursts(1.5 * B, everyMs, 0, safetyMs)]
    return { safetyMs, rule: { local: true }, workload, ...changes }
  })
}

function tokensAheadMax({ nodes }: ClusterSetting): number {
  return (nodes - 1) * localModeQuota(B, nodes)
}

const quotaBound = { setting: threeNodes, formula: '(N - 1)·q, q = B/N', bound: tokensAheadMax }

/**
 * A dead member may have used a quota that no other node knows of, or q is that of fewer members
 * for a moment.
 */
const membershipChangeBound = {
  setting: threeNodes,
  formula: '(N - 2)·B/(N - 1) + B/N',
  bound: ({ nodes }: ClusterSetting) =>
    (nodes - 2) * localModeQuota(B, nodes - 1) + localModeQuota(B, nodes),
}

function splitScenario(
  name: string,
  description: string,
  nodes: number,
  cutOf: (members: Members) => FaultAction,
): Scenario {
  return {
    ...quotaBound,
    setting: { ...threeNodes, nodes },
    name,
    description: `${description}, for ${SPLIT_MS / 1_000} s`,
    experiment: localKey((members) => ({
      safetyMs: FAULT_AT_MS + SPLIT_MS + 3_000,
      faults: [
        { atMs: FAULT_AT_MS, ...cutOf(members) },
        { atMs: FAULT_AT_MS + SPLIT_MS, type: 'heal' },
      ],
    })),
  }
}

function splitInto(sides: Sides): (members: Members) => FaultAction {
  return (members) => ({ type: 'split', sides: sides(members) })
}

/** The rate of the rule is R and R - 1 in turn. */
function changingRates(onPartition: OnPartition): RuleChange[] {
  return Array.from({ length: SPLIT_MS / CHANGE_EVERY_MS }, (_, turn) => ({
    atMs: FAULT_AT_MS + CHANGE_EVERY_MS * turn,
    rule: { ...demoRule(onPartition), local: true, limits: [bucket(R - (turn % 2), B)] },
  }))
}

/** Repeated splits, some shorter and some longer than the validity of an acknowledgement. */
const flapping: Plan = (members) => ({
  safetyMs: FAULT_AT_MS + 9_000,
  faults: [700, 900, 1_100, 1_300].flatMap((forMs, turn) => {
    return splitFor(splitInTwo(2)(members), FAULT_AT_MS + turn * 2_000, forMs)
  }),
})

/** Rules in local mode. Network faults cost at most what nodes may be ahead of each other. */
export const LOCAL_MODE_SCENARIOS: readonly Scenario[] = [
  {
    ...quotaBound,
    name: 'local-bursts',
    description: 'no fault, a key in local mode, with bursts above its limit',
    experiment: localKey(() => ({})),
  },
  {
    ...quotaBound,
    name: 'local-flood',
    description: 'the same key, with a demand of 10 × R',
    experiment: localKey(() => ({ workload: [flood(0, SAFETY_MS)] })),
  },
  {
    ...quotaBound,
    name: 'local-slow-links',
    description: 'the same key in bursts, while messages take 50 to 150 ms',
    experiment: localKey(
      () => ({ network: { delay: { minMs: 50, maxMs: 150 } } }),
      SLOW_BURST_INTERVAL_MS,
    ),
  },
  {
    ...quotaBound,
    name: 'local-lossy',
    description: 'the same, while half of all gossip is lost',
    experiment: localKey(() => ({ network: { gossipLoss: 0.5 } })),
  },
  {
    setting: threeNodes,
    name: 'local-clocks',
    description: 'the same, while clocks differ by up to 100 ms',
    formula: '(N - 1)·q + 2·e·R, e = 100 ms',
    bound: (setting) => tokensAheadMax(setting) + 2 * CLOCK_OFFSET_S * R,
    experiment: localKey(() => ({ clockOffsetsMs: [0, 50, -50] })),
  },
  splitScenario('local-split-2-1', 'the same, two nodes against one', 3, splitInto(splitInTwo(2))),
  splitScenario('local-split-2-2', 'two nodes against two', 4, splitInto(splitInTwo(2))),
  splitScenario('local-alone-5', 'each of five nodes alone', 5, splitInto(eachAlone)),
  splitScenario('local-cut-two', 'two of three nodes do not reach each other', 3, ([a, b]) => ({
    type: 'cut',
    a,
    b,
  })),
  splitScenario(
    'local-cut-one-way',
    'a node no longer receives anything from another one',
    3,
    ([from, to]) => ({ type: 'cut-one-way', from, to }),
  ),
  {
    ...quotaBound,
    name: 'local-flapping',
    description: 'two nodes against one, split for 0.7 to 1.3 s and healed, four times',
    experiment: localKey(flapping),
  },
  {
    ...quotaBound,
    name: 'local-changing-limits',
    description: 'no fault, bursts at all nodes, while the rate of the rule changes every 300 ms',
    experiment: localKey((_, { onPartition }) => ({
      ruleChanges: changingRates(onPartition).filter(({ atMs }) => atMs < SAFETY_MS),
    })),
  },
  {
    ...quotaBound,
    name: 'local-split-changing-limits',
    description: 'each node alone for 6 s, while the rate of the rule changes every 300 ms',
    experiment: localKey((members, { onPartition }) => ({
      safetyMs: FAULT_AT_MS + SPLIT_MS,
      workload: [flood(0, FAULT_AT_MS + SPLIT_MS)],
      faults: splitFor(eachAlone(members), FAULT_AT_MS, SPLIT_MS),
      ruleChanges: changingRates(onPartition),
    })),
  },
  {
    ...quotaBound,
    name: 'local-pause',
    description: 'a node stops for 2 s and continues',
    experiment: localKey(([node]) => ({
      faults: [{ atMs: FAULT_AT_MS, type: 'pause', node, forMs: 2_000 }],
    })),
  },
  {
    ...membershipChangeBound,
    name: 'local-restart',
    description: 'a node is killed and starts again',
    experiment: localKey(([node]) => ({ faults: crashFor(node, FAULT_AT_MS, 2_000) })),
  },
  {
    ...membershipChangeBound,
    name: 'local-leave',
    description: 'a node leaves in order',
    experiment: localKey(([node]) => ({
      faults: [{ atMs: FAULT_AT_MS, type: 'leave', node, drainMs: 1_000 }],
    })),
  },
]
