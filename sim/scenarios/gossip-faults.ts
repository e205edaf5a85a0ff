import {
  B,
  bucket,
  bursts,
  crashFor,
  FAULT_AT_MS,
  flood,
  gossipDelayBound,
  hotKey,
  noOvershoot,
  type Scenario,
} from './scenario.ts'

/** Nodes that receive gossip too late, receive too little of it, or receive wrong counts. */
export const GOSSIP_FAULT_SCENARIOS: readonly Scenario[] = [
  {
    ...noOvershoot,
    name: 'late-gossip',
    description: 'a fifth of gossip arrives so late that its slices have expired',
    experiment: hotKey(() => ({
      network: { gossipLate: { share: 0.2, delay: { minMs: 2_500, maxMs: 4_000 } } },
    })),
  },
  {
    ...gossipDelayBound,
    name: 'inflating-stand-in',
    description:
      'the owner stops for a second, and its fallback claims twenty times what it admits',
    experiment: hotKey(([owner, node]) => ({
      faults: [
        { atMs: 2_000, type: 'byzantine', node, lie: 'inflate' },
        { atMs: FAULT_AT_MS, type: 'pause', node: owner, forMs: 1_000 },
      ],
    })),
  },
  {
    ...noOvershoot,
    name: 'join-after-burst',
    description: 'a node joins, takes over a slow key that was just used up, and is flooded',
    experiment: hotKey(([newcomer, owner]) => ({
      safetyMs: 8_000,
      rule: { limits: [bucket(2, B)] },
      faults: crashFor(newcomer, 0, 6_000),
      workload: [
        { ...flood(5_000, 5_500), origins: [owner] },
        { ...bursts(50, 1, 6_001, 6_201), origins: [newcomer] },
      ],
    })),
  },
]
