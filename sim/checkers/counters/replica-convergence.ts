import { CLOCK_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { RECOVERY_MS } from '../../engine/experiment.ts'
import type { Fault } from '../../engine/faults/fault.ts'
import { areLiveCountsEqual, hasConverged } from '../../engine/replica-convergence.ts'
import { afterRecovery } from '../model/check-times.ts'
import { hasFullTable } from '../model/full-tables.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/**
 * Invariant 4: when all faults and the load have ended, all replicas of a key become equal within
 * two gossip intervals and one round of anti-entropy.
 *
 * Not checked where replicas cannot converge: tables are full, rules differ, clocks differ by more
 * than a second (then nodes reject each other's counts), or a byzantine node has inflated its own
 * counts, which it does not accept back. Nor are counts of a process that has ended, if its last frames
 * may arrive only when a path opens again, or if a joiner has found them at a node that is no replica:
 * they need further rounds.
 */
export const replicaConvergence: Oracle = {
  invariant: 4,
  name: 'replicas converge',
  watch(context) {
    const { world, experiment, timeline, judges, report } = context
    const hasLateFrames = experiment.faults.some(({ type }) => BLOCKING_FAULTS.has(type))
    const joiners: NodeId[] = []
    const checks = afterRecovery(context, () => {
      if (!judges(!timeline.rulesDiffer && !timeline.hasInflatedCounts && canConverge(context)))
        return
      if (!hasConverged(world, joiners) && !(hasLateFrames && areLiveCountsEqual(world)))
        report(`replicas still differ ${RECOVERY_MS} ms after recovery began`)
    })
    return { ...checks, onNodeStart: (node) => joiners.push(node) }
  },
}

/** Faults that hold back frames. */
const BLOCKING_FAULTS: ReadonlySet<Fault['type']> = new Set(['split', 'cut', 'cut-one-way', 'clog'])

function canConverge({ world }: OracleContext): boolean {
  const clocks = world.liveNodes.map((id) => world.host(id).nowMs)
  const apartMs = Math.max(...clocks) - Math.min(...clocks)
  return apartMs < CLOCK_AHEAD_MS_MAX && !hasFullTable(world, world.liveNodes)
}
