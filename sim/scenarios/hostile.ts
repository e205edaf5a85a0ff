import type { ByzantineBehaviour } from '../engine/faults/byzantine.ts'
import {
  B,
  bursts,
  type ClusterSetting,
  flood,
  hotKey,
  R,
  SAFETY_MS,
  type Scenario,
  threeNodes,
} from './scenario.ts'

/** The key's successor sends wrong messages. Others accept what it says about itself. */
function byzantineSuccessor(lie: ByzantineBehaviour): Scenario['experiment'] {
  return hotKey((members) => ({
    faults: members.slice(1, 2).map((node) => ({ atMs: 2_000, type: 'byzantine', node, lie })),
  }))
}

/**
 * No other node understands one member. The effect is that of a split, until the others detect it:
 * t = 2 s, s = 0.75 s.
 */
const isolatedMemberBound = {
  formula: '(1 - 1/N)(B + R·t) + k·R·s',
  bound: ({ nodes }: ClusterSetting) => (1 - 1 / nodes) * (B + R * 2) + R * 0.75,
  setting: threeNodes,
}

/** Too many keys, and byzantine members. */
export const HOSTILE_SCENARIOS: readonly Scenario[] = [
  {
    name: 'key-flood',
    description: 'fifty times as many new keys as the table holds, beside a busy one',
    setting: threeNodes,
    formula: '0 for keys in use',
    bound: () => 0,
    experiment: hotKey(() => ({
      keysMax: 1_000,
      workload: [
        flood(0, SAFETY_MS),
        { ...bursts(10, 1, 2_000, 7_000), keys: { name: 'new', count: 1_000_000 } },
      ],
    })),
  },
  {
    name: 'inflated-counts',
    description: 'a member claims twenty times what it has admitted',
    setting: threeNodes,
    formula: '0: claims of others only make an owner stricter',
    bound: () => 0,
    experiment: byzantineSuccessor('inflate'),
  },
  {
    ...isolatedMemberBound,
    name: 'foreign-version',
    description: 'a member speaks a protocol version that no other node understands',
    experiment: byzantineSuccessor('foreign-version'),
  },
  {
    ...isolatedMemberBound,
    name: 'garbled-frames',
    description: 'all frames of a member arrive garbled',
    experiment: byzantineSuccessor('garble'),
  },
]
