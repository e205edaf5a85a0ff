import { SNAPSHOT_INTERVAL_MS } from '../../cluster/resource-limits.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Rule } from '../../src/limiter/policy.ts'
import type { Experiment } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import type { DiskFault } from '../engine/host/disk.ts'
import { randomStream } from '../engine/seeded-values.ts'
import type { ArrivalPattern } from '../engine/workload/workload.ts'
import {
  B,
  type ClusterSetting,
  GOSSIP_DELAY_S,
  hotKeyExperiment,
  noOvershoot,
  type Scenario,
  threeNodes,
} from './scenario.ts'

/** Tokens per second of the slow limit in these scenarios. It takes 50 s to refill. */
const SLOW_R = 2
/** Duration of writing a snapshot of a few keys. */
const SNAPSHOT_WRITE_S = 0.1
const SNAPSHOT_AGE_S_MAX = SNAPSHOT_INTERVAL_MS / 1_000 + SNAPSHOT_WRITE_S
/** The first snapshot exists by then, and the second one after another interval. */
const FIRST_SNAPSHOT_MS = 7_000

/**
 * Kills all nodes at a time drawn from the seed, so that the ages of snapshots vary. Disks may lose
 * data.
 */
function restartCluster(
  sinceMs: number,
  diskFaults: (
    owner: NodeId,
    others: readonly NodeId[],
  ) => readonly (readonly [NodeId, DiskFault])[],
): Scenario['experiment'] {
  return (seed, setting) => {
    const atMs = sinceMs + randomStream(seed, 'crash').nextInt(SNAPSHOT_INTERVAL_MS)
    return withSlowRate(
      setting,
      hotKeyExperiment(seed, setting, {
        safetyMs: sinceMs + SNAPSHOT_INTERVAL_MS + 6_000,
        faultPlan: (owner, others) => [
          ...[owner, ...others].map((node): Fault => ({ atMs, type: 'kill', node })),
          ...diskFaults(owner, others).map(
            ([node, harm]): Fault => ({ atMs, type: 'disk-loss', node, harm }),
          ),
          ...[owner, ...others].map((node): Fault => ({ atMs: atMs + 100, type: 'start', node })),
        ],
      }),
    )
  }
}

/**
 * The same experiment under a limit slow enough for snapshots, with fifty times its rate as demand.
 */
function withSlowRate({ onPartition }: ClusterSetting, experiment: Experiment): Experiment {
  const limit = { rate: { count: SLOW_R, periodMs: 1_000 }, burst: B }
  const arrivals: ArrivalPattern = { type: 'steady', everyMs: 10 }
  return {
    ...experiment,
    rules: [{ name: 'demo', limits: [limit], onPartition }],
    workload: experiment.workload.map((flow) => ({ ...flow, arrivals })),
  }
}

/** The same experiment, in which the key has the slow limit, and its rule a fast one. */
function withOwnLimits(experiment: Experiment): Experiment {
  const [slow] = experiment.rules as [Rule]
  return {
    ...experiment,
    rules: [
      { ...slow, limits: [{ rate: { count: B, periodMs: 1_000 }, burst: B }], acceptsLimits: true },
    ],
    limitChanges: experiment.workload.map(({ rule, keys }) => {
      return { atMs: 0, rule, key: keys.name, limits: slow.limits }
    }),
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
    experiment: restartCluster(FIRST_SNAPSHOT_MS, () => []),
  },
  {
    name: 'whole-cluster-restart-own-limits',
    description: 'the same for a key with limits of its own',
    setting: threeNodes,
    formula: 'min(B, R·age + u), age ≤ 10.1 s, R = 2, u = 0',
    bound: () => Math.min(B, SLOW_R * SNAPSHOT_AGE_S_MAX),
    experiment: (seed, setting) =>
      withOwnLimits(restartCluster(FIRST_SNAPSHOT_MS, () => [])(seed, setting)),
  },
  {
    name: 'whole-cluster-restart-torn-snapshot',
    description: "the same, and the owner's snapshot is torn: it gets its counts from the others",
    setting: threeNodes,
    formula: 'min(B, R·(age + Δ) + u), age ≤ 10.1 s, R = 2, u = 0',
    bound: () => Math.min(B, SLOW_R * (SNAPSHOT_AGE_S_MAX + GOSSIP_DELAY_S)),
    experiment: restartCluster(FIRST_SNAPSHOT_MS, (owner) => [[owner, 'torn']]),
  },
  {
    name: 'whole-cluster-restart-stale-snapshots',
    description: 'the same, and all disks have lost the last snapshot and keep the one before',
    setting: threeNodes,
    formula: 'min(B, R·age + u), age ≤ 20.1 s, R = 2, u = 0',
    bound: () => Math.min(B, SLOW_R * (SNAPSHOT_AGE_S_MAX + SNAPSHOT_INTERVAL_MS / 1_000)),
    experiment: restartCluster(FIRST_SNAPSHOT_MS + SNAPSHOT_INTERVAL_MS, (owner, others) =>
      [owner, ...others].map((node) => [node, 'stale']),
    ),
  },
  {
    name: 'whole-cluster-restart-lost-snapshots',
    description: 'the same, and all disks have lost their snapshots',
    setting: threeNodes,
    formula: 'B',
    bound: () => B,
    experiment: restartCluster(FIRST_SNAPSHOT_MS, (owner, others) =>
      [owner, ...others].map((node) => [node, 'lost']),
    ),
  },
  {
    ...noOvershoot,
    name: 'disk-stall',
    description: 'every disk hangs while snapshots of a used-up key are due',
    experiment: (seed, setting) =>
      withSlowRate(
        setting,
        hotKeyExperiment(seed, setting, {
          safetyMs: 25_000,
          faultPlan: (owner, others) =>
            [owner, ...others].map((node) => ({
              atMs: 1_000,
              type: 'disk-hang',
              node,
              forMs: 20_000,
            })),
        }),
      ),
  },
]
