import type { NodeId } from '../../crdt/node-id.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { ownerJoins, ownerLeaves } from './joins-and-leaves.ts'
import { earlyFlushBound, killUnheard } from './owner-failure.ts'
import { B, bursts, type ClusterSetting, hotKey, noOvershoot, type Scenario } from './scenario.ts'
import { splitInTwo, splitScenarios } from './splits.ts'

/**
 * Too many members for each one to hold every key. The owner and its first two successors hold it.
 */
const largeCluster: ClusterSetting = { nodes: 22, onPartition: 'share' }

/**
 * Clusters in which only three nodes hold each key, with the same faults. The replicas of a key know
 * its owner's counts, even if other nodes do not.
 */
export const LARGE_CLUSTER_SCENARIOS: readonly Scenario[] = [
  {
    ...earlyFlushBound,
    setting: largeCluster,
    name: 'large-kill-owner',
    description:
      'the owner of a saturated key, one of 22 nodes and the only one that clients asked, is killed',
    experiment: killUnheard(1),
  },
  {
    ...earlyFlushBound,
    setting: largeCluster,
    name: 'large-kill-owner-and-successor',
    description: 'the same, and its successor is killed with it',
    experiment: killUnheard(2),
  },
  {
    name: 'large-kill-all-holders',
    description: 'the same, and both successors are killed with it, so no replica is left',
    setting: largeCluster,
    formula: 'B: the next owner starts with a full burst',
    bound: () => B,
    experiment: killUnheard(3),
  },
  ...splitScenarios(
    'large-split',
    '13 nodes, including all replicas of the key, against 13',
    26,
    splitInTwo(13),
  ).slice(0, 1),
  {
    ...earlyFlushBound,
    setting: { nodes: 16, onPartition: 'open' },
    name: 'large-kill-fallback',
    description:
      'a split of 16 nodes begins, and a fallback without a replica admits a burst and is killed',
    experiment: hotKey((members) => {
      const [fallback, next] = members.slice(3) as [NodeId, NodeId]
      return {
        safetyMs: 6_000,
        faults: [
          { atMs: 1_000, type: 'split', sides: splitInTwo(3)(members) },
          { atMs: 1_550, type: 'kill', node: fallback },
          { atMs: 5_000, type: 'heal' },
        ],
        workload: [
          { ...bursts(B, 10, 1_001, 1_005), origins: [fallback] },
          { ...bursts(B, 10, 1_551, 1_555), origins: [next], timeoutMs: 250 },
        ],
      }
    }),
  },
  {
    ...noOvershoot,
    setting: largeCluster,
    name: 'large-join-saturated',
    description: 'a node joins 21 others and takes the saturated key over from its owner',
    experiment: hotKey((members) => ({ faults: ownerJoins(members) })),
  },
  {
    ...noOvershoot,
    setting: largeCluster,
    name: 'large-leave-saturated',
    description: 'the owner of the saturated key leaves 21 others in order',
    experiment: hotKey((members) => ({ faults: ownerLeaves(members) })),
  },
  {
    ...noOvershoot,
    setting: { nodes: 13, onPartition: 'share' },
    name: 'large-grow-and-shrink',
    description:
      'a cluster grows from 7 to 13 nodes and shrinks to 5: first all nodes hold the key, then three, then all',
    experiment: hotKey((members) => ({
      safetyMs: LEAVES_MS + members.length * LEAVE_EVERY_MS,
      faults: growAndShrink(members),
    })),
  },
]

const NODES_AT_START = 7
const NODES_AT_END = 5
const JOINS_MS = 5_000
const JOIN_EVERY_MS = 1_000
const LEAVES_MS = 13_000
const LEAVE_EVERY_MS = 1_200

/** Joining nodes take the key over, and so do the successors of leaving ones. */
function growAndShrink(order: readonly NodeId[]): Fault[] {
  const joining = order.slice(0, order.length - NODES_AT_START)
  const leaving = order.slice(0, order.length - NODES_AT_END)
  return [
    ...joining.map((node): Fault => ({ atMs: 0, type: 'kill', node })),
    ...joining.toReversed().map((node, turn): Fault => {
      return { atMs: JOINS_MS + turn * JOIN_EVERY_MS, type: 'start', node }
    }),
    ...leaving.map((node, turn): Fault => {
      return { atMs: LEAVES_MS + turn * LEAVE_EVERY_MS, type: 'leave', node, drainMs: 1_000 }
    }),
  ]
}
