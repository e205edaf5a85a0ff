import type { NodeId } from '../../crdt/node-id.ts'
import type { Fault } from '../engine/faults/fault.ts'
import {
  B,
  bucket,
  crashFor,
  demoRule,
  gossipDelayBound,
  hotKey,
  type Members,
  noOvershoot,
  R,
  type Scenario,
  threeNodes,
} from './scenario.ts'

const SAFETY_MS = 12_000

/** The owner joins late: the node that owns the key when all nodes are alive starts last. */
export function ownerJoins([node]: Members): Fault[] {
  return crashFor(node, 0, 6_000)
}

export function ownerLeaves([node]: Members): Fault[] {
  return [{ atMs: 4_000, type: 'leave', node, drainMs: 1_000 }]
}

/** Members join and leave while a key is saturated. */
export const JOIN_AND_LEAVE_SCENARIOS: readonly Scenario[] = [
  {
    ...noOvershoot,
    name: 'join-saturated',
    description: 'a node joins and takes the saturated key over from its owner',
    experiment: hotKey((members) => ({ safetyMs: SAFETY_MS, faults: ownerJoins(members) })),
  },
  {
    ...noOvershoot,
    name: 'leave-saturated',
    description: 'the owner of the saturated key leaves in order',
    experiment: hotKey((members) => ({ safetyMs: SAFETY_MS, faults: ownerLeaves(members) })),
  },
  {
    ...gossipDelayBound,
    name: 'churn',
    description: 'three nodes join and two leave within 2 s',
    setting: { nodes: 7, onPartition: 'share' },
    experiment: hotKey((members) => ({ safetyMs: SAFETY_MS, faults: churn(members) })),
  },
  {
    ...gossipDelayBound,
    name: 'leave-to-dying-successor',
    description: 'the owner leaves, and its successor is killed during the ownership transfer',
    setting: { nodes: 4, onPartition: 'share' },
    experiment: hotKey((members) => ({
      safetyMs: SAFETY_MS,
      faults: [...ownerLeaves(members), { atMs: 4_001, type: 'kill', node: members[1] }],
    })),
  },
  {
    name: 'rule-change-in-split',
    description: 'during a split the two nodes of one side restart with a tenth of the rate',
    setting: threeNodes,
    formula: 'B + W·(B + R·T) of the side with the old rule',
    bound: ({ nodes }) => B + (B + R * 20) / nodes,
    experiment: hotKey(([owner, ...others], { onPartition }) => {
      const rules = [{ ...demoRule(onPartition), limits: [bucket(R / 10, B)] }]
      return {
        safetyMs: 24_000,
        faults: [
          { atMs: 1_000, type: 'split', sides: [[owner], others] },
          ...others.flatMap((node, turn): Fault[] => [
            { atMs: 3_000 + turn * 3_000, type: 'kill', node },
            { atMs: 3_100 + turn * 3_000, type: 'start', node, rules },
          ]),
          { atMs: 21_000, type: 'heal' },
        ],
      }
    }),
  },
]

/** The last three nodes are down at first. Two of the others leave while those three join. */
function churn(order: readonly NodeId[]): Fault[] {
  const joining = order.slice(-3)
  const leaving = order.slice(0, 2)
  return [
    ...joining.map((node): Fault => ({ atMs: 0, type: 'kill', node })),
    ...joining.map((node, turn): Fault => ({ atMs: 6_000 + turn * 700, type: 'start', node })),
    ...leaving.map(
      (node, turn): Fault => ({ atMs: 6_300 + turn * 900, type: 'leave', node, drainMs: 1_000 }),
    ),
  ]
}
