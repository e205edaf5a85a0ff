import type { NodeId } from '../../crdt/node-id.ts'
import type { Fault } from '../engine/faults/fault.ts'
import {
  B,
  bursts,
  crashFor,
  FAULT_AT_MS,
  flood,
  gossipDelayBound,
  hotKey,
  type Members,
  noOvershoot,
  R,
  SAFETY_MS,
  type Scenario,
  threeNodes,
} from './scenario.ts'

/** What the owner of a saturated key has not sent yet. It flushes early at a tenth of the burst. */
const unsentTokensBound = {
  formula: 'min(B, u), u ≤ B/10',
  bound: () => B / 10,
  setting: threeNodes,
}
export const earlyFlushBound = {
  formula: 'B/10 + R·50 ms: what one early flush leaves',
  bound: () => B / 10 + R * 0.05,
  setting: threeNodes,
}
const singleBurstBound = { formula: 'min(B, u) ≤ B', bound: () => B, setting: threeNodes }

/** The node that decides a hot key fails, in all the ways in which nodes fail. */
export const OWNER_FAILURE_SCENARIOS: readonly Scenario[] = [
  {
    ...unsentTokensBound,
    name: 'kill-owner',
    description: 'the owner of a saturated key is killed',
    experiment: hotKey(([node]) => ({ faults: [{ atMs: FAULT_AT_MS, type: 'kill', node }] })),
  },
  {
    ...earlyFlushBound,
    name: 'kill-owner-unheard',
    description: 'the same, and clients asked only the owner, so no replies contained its counts',
    experiment: killUnheard(1),
  },
  {
    ...singleBurstBound,
    name: 'kill-owner-in-burst',
    description: 'the owner is killed in the middle of a burst on an idle key',
    experiment: hotKey(([node]) => ({
      faults: [{ atMs: FAULT_AT_MS + 5, type: 'kill', node }],
      workload: [bursts(20, 1, FAULT_AT_MS, FAULT_AT_MS + 10), flood(FAULT_AT_MS + 10, SAFETY_MS)],
    })),
  },
  {
    ...singleBurstBound,
    name: 'phase-locked-kill',
    description: 'an adversary sends a burst to the owner right after its gossip, and kills it',
    experiment: hotKey(([node]) => ({
      faults: [
        {
          atMs: FAULT_AT_MS,
          type: 'targeted-crash',
          node,
          rule: 'demo',
          key: 'hot',
          checks: 2 * B,
        },
      ],
      workload: [],
    })),
  },
  {
    ...singleBurstBound,
    name: 'power-off-owner',
    description: "the owner's host loses power, so its peers get no error",
    experiment: hotKey(([node]) => ({ faults: [{ atMs: FAULT_AT_MS, type: 'power-off', node }] })),
  },
  {
    ...gossipDelayBound,
    name: 'pause-owner',
    description: 'the owner stops for 5 s and continues with pending checks',
    experiment: hotKey(([node]) => ({
      faults: [{ atMs: FAULT_AT_MS, type: 'pause', node, forMs: 5_000 }],
    })),
  },
  {
    ...gossipDelayBound,
    name: 'pause-owner-in-burst',
    description:
      'the owner of an idle key stops for 1 s while 9 nodes get a burst, and clients wait for 20 ms',
    setting: { nodes: 9, onPartition: 'share' },
    experiment: hotKey(([node]) => ({
      faults: [{ atMs: FAULT_AT_MS, type: 'pause', node, forMs: 1_000 }],
      workload: [
        { ...bursts(40, 1, FAULT_AT_MS + 5, FAULT_AT_MS + 45), timeoutMs: 20 },
        { ...flood(FAULT_AT_MS + 45, SAFETY_MS), timeoutMs: 20 },
      ],
    })),
  },
  {
    ...gossipDelayBound,
    name: 'suspend-owner',
    description: "the owner's machine is suspended for 5 s, so its clock is late afterwards",
    experiment: hotKey(([node]) => ({
      faults: [{ atMs: FAULT_AT_MS, type: 'pause', node, forMs: 5_000, suspendsMachine: true }],
    })),
  },
  {
    ...gossipDelayBound,
    name: 'slow-owner',
    description: 'the owner needs 10 ms for each frame, check and tick, for 5 s',
    experiment: hotKey(([node]) => ({
      faults: [{ atMs: FAULT_AT_MS, type: 'slow', node, inputMs: 10, forMs: 5_000 }],
    })),
  },
  {
    ...gossipDelayBound,
    name: 'clogged-owner',
    description: 'everything that the owner sends is delayed for 2 s and then arrives at once',
    experiment: hotKey(([from, ...others]) => ({
      faults: others.map((to) => ({ atMs: FAULT_AT_MS, type: 'clog', from, to, forMs: 2_000 })),
    })),
  },
  {
    ...unsentTokensBound,
    name: 'kill-owner-and-successor',
    description: 'the owner and its successor are killed at once',
    setting: { nodes: 4, onPartition: 'share' },
    experiment: hotKey((members) => ({ faults: killFirst(2, members) })),
  },
  {
    name: 'crash-and-restart',
    description: 'the owner is killed and starts again 200 ms later',
    setting: threeNodes,
    formula: '2·min(B, u), u ≤ B/10: two changes of the decider',
    bound: () => (2 * B) / 10,
    experiment: hotKey(([node]) => ({ faults: crashFor(node, FAULT_AT_MS, 200) })),
  },
  {
    name: 'rolling-kill',
    description: 'every 8 s another node is killed, and starts again 2 s later',
    setting: threeNodes,
    formula: 'Σ min(B, u), u ≤ B/10, over kills and returns',
    bound: ({ nodes }) => (2 * nodes * B) / 10,
    experiment: rollingFault(8_000, (node, atMs) => crashFor(node, atMs, 2_000)),
  },
  {
    ...noOvershoot,
    name: 'rolling-restart',
    description: 'one node after the other leaves in order and starts again',
    experiment: rollingFault(5_000, (node, atMs) => [
      { atMs, type: 'leave', node, drainMs: 1_000 },
      { atMs: atMs + 1_500, type: 'start', node },
    ]),
  },
  {
    ...singleBurstBound,
    name: 'restart-of-all',
    description: 'all nodes are killed at once and start again without data',
    experiment: hotKey((members) => ({
      faults: members.flatMap((node) => crashFor(node, FAULT_AT_MS, 100)),
    })),
  },
]

function killFirst(count: number, members: Members): Fault[] {
  return members.slice(0, count).map((node) => ({ atMs: FAULT_AT_MS, type: 'kill', node }))
}

/**
 * The first nodes of the preference list die at once. Until then clients ask only the owner, so no
 * replies contain its counts.
 */
export function killUnheard(count: number): Scenario['experiment'] {
  return hotKey((members) => ({
    faults: killFirst(count, members),
    workload: [{ ...flood(0, FAULT_AT_MS), origins: [members[0]] }, flood(FAULT_AT_MS, SAFETY_MS)],
  }))
}

/** Applies the same fault to every node in turn. */
function rollingFault(
  everyMs: number,
  faultsOf: (node: NodeId, atMs: number) => Fault[],
): Scenario['experiment'] {
  return hotKey((members) => ({
    safetyMs: members.length * everyMs + 4_000,
    faults: members.flatMap((node, turn) => faultsOf(node, 2_000 + turn * everyMs)),
  }))
}
