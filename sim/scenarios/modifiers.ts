import type { NodeId } from '../../crdt/node-id.ts'
import type { Fault } from '../engine/faults/fault.ts'
import type { AdaptiveService } from '../engine/workload/adaptive-service.ts'
import type { PercentChange } from '../engine/workload/operator-changes.ts'
import type { Flow } from '../engine/workload/workload.ts'
import {
  B,
  bucket,
  bursts,
  crashFor,
  demoRule,
  hotKey,
  noOvershoot,
  R,
  SAFETY_MS,
  type Scenario,
  splitFor,
  steady,
} from './scenario.ts'
import { boundOfSplit, SPLIT_FORMULAS, splitInTwo } from './splits.ts'

const WAIT_MS = 2_000
const SPLIT_MS = 8_000
const SERVICE_MS = 24_000

/** It serves less than the limit from the second second on. */
export const SLOW_SERVICE: AdaptiveService = {
  rule: 'demo',
  downToPercent: 30,
  latencyP95Ms: 500,
  errorsPercent: 5,
  capacities: [
    { atMs: 0, perS: 1.2 * R },
    { atMs: 2_000, perS: 0.6 * R },
  ],
  reportLateMs: 250,
}

function percents(
  ...steps: readonly (readonly [atMs: number, percent: number])[]
): PercentChange[] {
  return steps.map(([atMs, percent]) => ({ atMs, rule: 'demo', percent }))
}

/** The node leaves in order, and joins again 2 s later. */
function restartInOrder(node: NodeId, atMs: number): Fault[] {
  return [
    { atMs, type: 'leave', node, drainMs: 1_000 },
    { atMs: atMs + 2_000, type: 'start', node },
  ]
}

const overload = steady(3 * R, 0, SAFETY_MS)
const waiting: Flow = { ...overload, maxWaitMs: WAIT_MS }

/** A bucket of 5/s whose first refusals each cost a burst. The debt lasts longer than the run. */
const debtor = {
  rule: { limits: [bucket(5, B)], acceptsLimits: true },
  workload: [
    bursts(B, 1, 0, 1),
    {
      ...steady(50, 100, 400),
      corrections: [{ type: 'penalty', oneIn: 1, cost: { min: B, max: B } }],
    },
    steady(20, 400, SAFETY_MS),
  ],
} as const

/** Lowered limits, slots and debts. Invariants 36 to 40 have the same bound as the overshoot. */
export const MODIFIER_SCENARIOS: readonly Scenario[] = [
  {
    ...noOvershoot,
    name: 'adapt-steps',
    description:
      'a limit is lowered to 10 %, rises and falls, and returns; some checks have a low priority',
    experiment: hotKey(() => ({
      workload: [steady(R, 0, SAFETY_MS), { ...steady(R, 0, SAFETY_MS), priority: 'low' }],
      percentChanges: percents([0, 10], [2_000, 60], [4_000, 30], [7_000, 100], [9_000, 50]),
    })),
  },
  {
    ...noOvershoot,
    name: 'adapt-owner-restarts',
    description: 'the owner restarts in order while the limit is at 30 %',
    experiment: hotKey(([owner]) => ({
      workload: [overload],
      faults: restartInOrder(owner, 3_000),
      percentChanges: percents([0, 30]),
    })),
  },
  {
    ...noOvershoot,
    name: 'adapt-slow-service',
    description:
      'a service serves 60 % of the limit; the controller lowers it, and all nodes restart in turn',
    experiment: hotKey((members) => ({
      safetyMs: SERVICE_MS,
      workload: [steady(2 * R, 0, SERVICE_MS)],
      faults: members
        .slice(0, 3)
        .flatMap((node, turn) => restartInOrder(node, 8_000 + 4_000 * turn)),
      services: [SLOW_SERVICE],
    })),
  },
  {
    name: 'adapt-split',
    description: 'the same service, while two nodes are split from one for 8 s',
    setting: { nodes: 3, onPartition: 'share' },
    formula: SPLIT_FORMULAS.share,
    bound: boundOfSplit(splitInTwo(2), SPLIT_MS / 1_000),
    experiment: hotKey((members) => ({
      safetyMs: SERVICE_MS,
      workload: [steady(2 * R, 0, SERVICE_MS)],
      faults: splitFor(splitInTwo(2)(members), 6_000, SPLIT_MS),
      services: [SLOW_SERVICE],
    })),
  },
  {
    ...noOvershoot,
    name: 'slots-owner-restarts',
    description: 'checks at 3 × R wait up to 2 s for a slot, and the owner restarts in order',
    experiment: hotKey(([owner]) => ({
      workload: [waiting],
      faults: restartInOrder(owner, 3_000),
    })),
  },
  {
    setting: noOvershoot.setting,
    name: 'slots-kill-owner',
    description: 'the same checks, and the owner is killed',
    formula: 'min(B, u), u ≤ B/10',
    bound: () => B / 10,
    experiment: hotKey(([owner]) => ({
      workload: [waiting],
      faults: crashFor(owner, 3_000, 3_000),
    })),
  },
  {
    ...noOvershoot,
    name: 'slots-lowered',
    description: 'the same checks, while the limit is lowered to 30 % and returns',
    experiment: hotKey(() => ({
      workload: [waiting],
      percentChanges: percents([2_000, 30], [7_000, 100]),
    })),
  },
  {
    ...noOvershoot,
    name: 'debt-restarts',
    description: 'a key owes several bursts, and its owner restarts in order',
    experiment: hotKey(([owner]) => ({ ...debtor, faults: restartInOrder(owner, 2_000) })),
  },
  {
    ...noOvershoot,
    name: 'debt-other-limits',
    description: 'the same debt, while the rule changes and the key gets limits of its own',
    experiment: hotKey((_, { onPartition }) => ({
      ...debtor,
      ruleChanges: [
        {
          atMs: 2_000,
          rule: { ...demoRule(onPartition), ...debtor.rule, limits: [bucket(4, B / 2)] },
        },
      ],
      limitChanges: [{ atMs: 5_000, rule: 'demo', key: 'hot', limits: [bucket(3, B / 4)] }],
    })),
  },
]
