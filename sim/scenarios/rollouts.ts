import { Placement } from '../../cluster/ring/placement.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { positionOf } from '../../src/control/rollouts/trial/trial-reviewer.ts'
import type { LimitPolicy } from '../../src/core/limiter/policy.ts'
import { rolloutIdsOf } from '../engine/entry-ids.ts'
import { nodesOf } from '../engine/experiment.ts'
import type { Flow } from '../engine/workload/workload.ts'
import {
  bucket,
  type Changes,
  hotKey,
  noOvershoot,
  type Scenario,
  splitFor,
  steady,
  threeNodes,
} from './scenario.ts'
import { SUSPECT_S } from './splits.ts'

const RULE = 'demo'
const LIMIT = bucket(10, 100)
const KEYS = 100
const SHARE = 0.3
const START_MS = 500
const OBSERVE_MS = 4_000
const SAFETY_MS = 12_000

/**
 * Starts a rollout of `limit`. `plan` gets the node that has to end it, and the other nodes.
 */
function rollout(
  limit: LimitPolicy,
  expects: 'promoted' | 'reverted',
  plan: (decider: NodeId, others: readonly NodeId[]) => Changes,
): Scenario['experiment'] {
  return hotKey((_, cluster) => {
    const members = nodesOf(cluster)
    const decider = new Placement(members).owner(positionOf(rolloutIdsOf(RULE).rollout)) as NodeId
    const others = members.filter((id) => id !== decider)
    const start = { atMs: START_MS, node: others[0] as NodeId, rule: RULE, limits: [limit] }
    return {
      safetyMs: SAFETY_MS,
      rule: { limits: [LIMIT], acceptsLimits: true },
      rollouts: [{ ...start, share: SHARE, observeMs: OBSERVE_MS, expects }],
      ...plan(decider, others),
    }
  })
}

/** The checks of each key per second, from a time on. */
function load(perSecond: number, fromMs: number): Flow {
  return { ...steady(KEYS * perSecond, fromMs, SAFETY_MS), keys: { name: 'user', count: KEYS } }
}

/** New limits of a rule for some of its keys, while nodes fail. */
export const ROLLOUT_SCENARIOS: readonly Scenario[] = [
  {
    ...noOvershoot,
    name: 'rollout-harmless',
    description:
      '30 % of the keys get higher limits first; a node is cut off for 2 s, and the host of the node that has to promote the limits disappears',
    experiment: rollout(bucket(100, 1_000), 'promoted', (node, others) => ({
      workload: [load(1, 0)],
      faults: [
        ...splitFor([others.slice(0, 1), [node, ...others.slice(1)]], 1_000, 2_000),
        { atMs: 4_000, type: 'power-off', node },
      ],
    })),
  },
  {
    name: 'rollout-harmful',
    description:
      '30 % of the keys get a tenth of the limit; the node that has to end the rollout is cut off just before, and then the load rises',
    setting: threeNodes,
    formula: 'B + R·t, B = 3, R = 1/s',
    bound: () => 3 + SUSPECT_S,
    experiment: rollout(bucket(1, 3), 'reverted', (node, others) => ({
      workload: [load(0.2, 0), load(3, 5_600)],
      faults: splitFor([[node], others], 4_000, 7_000),
    })),
  },
]
