import { SNAPSHOT_INTERVAL_MS } from '../../cluster/wire/snapshot.ts'
import type { Fault } from '../engine/faults/fault.ts'
import type { DiskFault } from '../engine/host/disk.ts'
import { randomStream } from '../engine/seeded-values.ts'
import {
  B,
  bucket,
  type Changes,
  GOSSIP_DELAY_S,
  hotKey,
  noOvershoot,
  type Plan,
  type Scenario,
  steady,
  threeNodes,
} from './scenario.ts'

/** Tokens per second of the slow limit in these scenarios. It takes 50 s to refill. */
const SLOW_R = 2
/** Duration of writing a snapshot of a few keys. */
const SNAPSHOT_WRITE_S = 0.1
const SNAPSHOT_AGE_S_MAX = SNAPSHOT_INTERVAL_MS / 1_000 + SNAPSHOT_WRITE_S
/** The first snapshot exists by then, and the second one after another interval. */
const FIRST_SNAPSHOT_MS = 7_000
const SLOW_LIMITS = [bucket(SLOW_R, B)]

/** A limit slow enough for snapshots, with fifty times its rate as demand. */
function slowKey(safetyMs: number): Changes {
  return { safetyMs, rule: { limits: SLOW_LIMITS }, workload: [steady(50 * SLOW_R, 0, safetyMs)] }
}

/**
 * Kills all nodes at a time drawn from the seed, so that the ages of snapshots vary. The disks of
 * the first `disks` nodes may lose data.
 */
function restartCluster(sinceMs: number, harm?: DiskFault, disks?: number): Plan {
  return (members, { seed }) => {
    const atMs = sinceMs + randomStream(seed, 'crash').nextInt(SNAPSHOT_INTERVAL_MS)
    const losses = members.slice(0, disks).flatMap((node): Fault[] => {
      return harm === undefined ? [] : [{ atMs, type: 'disk-loss', node, harm }]
    })
    return {
      ...slowKey(sinceMs + SNAPSHOT_INTERVAL_MS + 6_000),
      faults: [
        ...members.map((node): Fault => ({ atMs, type: 'kill', node })),
        ...losses,
        ...members.map((node): Fault => ({ atMs: atMs + 100, type: 'start', node })),
      ],
    }
  }
}

/**
 * All nodes stop at once and restart with what their disks contain. R = 2, B = 100, and the key is
 * used up, so u = 0.
 */
export const CLUSTER_RESTART_SCENARIOS: readonly Scenario[] = [
  {
    name: 'whole-cluster-restart-with-snapshot',
    description: 'all nodes are killed at once and start again, with snapshots up to 10 s old',
    setting: threeNodes,
    formula: 'min(B, R·age + u), age ≤ 10.1 s, R = 2, u = 0',
    bound: () => Math.min(B, SLOW_R * SNAPSHOT_AGE_S_MAX),
    experiment: hotKey(restartCluster(FIRST_SNAPSHOT_MS)),
  },
  {
    name: 'whole-cluster-restart-own-limits',
    description: 'the same for a key with limits of its own',
    setting: threeNodes,
    formula: 'min(B, R·age + u), age ≤ 10.1 s, R = 2, u = 0',
    bound: () => Math.min(B, SLOW_R * SNAPSHOT_AGE_S_MAX),
    experiment: hotKey((members, cluster) => ({
      ...restartCluster(FIRST_SNAPSHOT_MS)(members, cluster),
      // The key has the slow limit, and its rule a fast one.
      rule: { acceptsLimits: true },
      limitChanges: [{ atMs: 0, rule: 'demo', key: 'hot', limits: SLOW_LIMITS }],
    })),
  },
  {
    name: 'whole-cluster-restart-torn-snapshot',
    description: "the same, and the owner's snapshot is torn: it gets its counts from the others",
    setting: threeNodes,
    formula: 'min(B, R·(age + Δ) + u), age ≤ 10.1 s, R = 2, u = 0',
    bound: () => Math.min(B, SLOW_R * (SNAPSHOT_AGE_S_MAX + GOSSIP_DELAY_S)),
    experiment: hotKey(restartCluster(FIRST_SNAPSHOT_MS, 'torn', 1)),
  },
  {
    name: 'whole-cluster-restart-stale-snapshots',
    description: 'the same, and all disks have lost the last snapshot and keep the one before',
    setting: threeNodes,
    formula: 'min(B, R·age + u), age ≤ 20.1 s, R = 2, u = 0',
    bound: () => Math.min(B, SLOW_R * (SNAPSHOT_AGE_S_MAX + SNAPSHOT_INTERVAL_MS / 1_000)),
    experiment: hotKey(restartCluster(FIRST_SNAPSHOT_MS + SNAPSHOT_INTERVAL_MS, 'stale')),
  },
  {
    name: 'whole-cluster-restart-lost-snapshots',
    description: 'the same, and all disks have lost their snapshots',
    setting: threeNodes,
    formula: 'B',
    bound: () => B,
    experiment: hotKey(restartCluster(FIRST_SNAPSHOT_MS, 'lost')),
  },
  {
    ...noOvershoot,
    name: 'disk-stall',
    description: 'every disk hangs while snapshots of a used-up key are due',
    experiment: hotKey((members) => ({
      ...slowKey(25_000),
      faults: members.map((node) => ({ atMs: 1_000, type: 'disk-hang', node, forMs: 20_000 })),
    })),
  },
]
