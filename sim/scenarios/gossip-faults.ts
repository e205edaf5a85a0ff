import type { NodeId } from '../../crdt/node-id.ts'
import { preferenceListOf } from '../engine/experiment.ts'
import {
  B,
  demoRule,
  flood,
  gossipDelayBound,
  hotKey,
  hotKeyExperiment,
  noOvershoot,
  type Scenario,
} from './scenario.ts'

const SAFETY_MS = 10_000
const FAULT_AT_MS = 3_000

/** Nodes that receive gossip too late, receive too little of it, or receive wrong counts. */
export const GOSSIP_FAULT_SCENARIOS: readonly Scenario[] = [
  {
    ...noOvershoot,
    name: 'late-gossip',
    description: 'a fifth of gossip arrives so late that its slices have expired',
    experiment: hotKey(SAFETY_MS, () => [], {
      network: { gossipLate: { share: 0.2, delay: { minMs: 2_500, maxMs: 4_000 } } },
    }),
  },
  {
    ...gossipDelayBound,
    name: 'inflating-stand-in',
    description:
      'the owner stops for a second, and its fallback claims twenty times what it admits',
    experiment: hotKey(SAFETY_MS, (owner, [node]) => [
      { atMs: 2_000, type: 'byzantine', node: node as NodeId, lie: 'inflate' },
      { atMs: FAULT_AT_MS, type: 'pause', node: owner, forMs: 1_000 },
    ]),
  },
  {
    ...noOvershoot,
    name: 'join-after-burst',
    description: 'a node joins, takes over a slow key that was just used up, and is flooded',
    experiment: (seed, setting) => {
      const [newcomer, owner] = preferenceListOf({ seed, ...setting }, demoRule('majority'), 'hot')
      const experiment = hotKeyExperiment(seed, setting, {
        safetyMs: 8_000,
        faultPlan: (node) => [
          { atMs: 0, type: 'kill', node },
          { atMs: 6_000, type: 'start', node },
        ],
      })
      const limit = { rate: { count: 2, periodMs: 1_000 }, burst: B }
      return {
        ...experiment,
        rules: [{ name: 'demo', limits: [limit], onPartition: setting.onPartition }],
        workload: [
          { ...flood('hot', 5_000, 5_500), origins: [owner as NodeId] },
          {
            ...flood('hot', 6_001, 6_201),
            arrivals: { type: 'bursts', checks: 50, everyMs: 1 },
            origins: [newcomer as NodeId],
          },
        ],
      }
    },
  },
]
