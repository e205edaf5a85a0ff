import { GOSSIP_JITTER, SUSPECT_MISSED_HEARTBEATS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/** Rounding error of sums of fractions. */
const ROUNDING = 1e-9

/**
 * Invariant 14: the weights of the sides of a split add up to at most 1, once all sides have
 * detected the split. A side consists of nodes that
 * can hear each other, directly or not. Its weight is the largest that any of its members would
 * use, `reached / members` as an owner (as a fallback it never uses more).
 *
 * Detection takes as long as suspicion: `SUSPECT_MISSED_HEARTBEATS` gossip intervals after the last
 * frame, which may be one jittered interval old. For a stalled node this time starts when it
 * continues. A side that a node joined during the split correctly counts more members than the
 * other side. Therefore a split is checked only if all nodes had joined when they were last
 * connected.
 */
export const partitionWeightSum: Oracle = {
  invariant: 14,
  name: 'weights sum to 1',
  watch(context) {
    const { world, gossipIntervalMs, timeline, judges, report } = context
    const detectionMs =
      (SUSPECT_MISSED_HEARTBEATS + 1) * gossipIntervalMs * (1 + GOSSIP_JITTER) + gossipIntervalMs
    let wasValid = true
    let hasJoined = false
    /** A node that leaves may have been the only link between two sides. */
    let connectedMs = world.nowMs
    return {
      onNodeStart: () => {
        hasJoined = true
      },
      onInterval() {
        const sides = timeline.sides()
        if (sides.length < 2) {
          const isJoining = world.liveNodes.some((id) => stateOf(context, id) === 'joining')
          const isCalm = world.nowMs - timeline.lastDisturbanceMs > detectionMs
          if (isCalm && !isJoining) hasJoined = false
          wasValid = true
          connectedMs = world.nowMs
          return
        }
        const splitMs = Math.max(connectedMs, timeline.lastFaultMs)
        if (!judges(!hasJoined && world.nowMs - splitMs > detectionMs)) return
        const sum = sides.reduce((all, side) => all + weightOf(context, side), 0)
        const isValid = sum <= 1 + ROUNDING
        if (!isValid && wasValid) {
          const names = sides.map((side) => side.join('+')).join(' | ')
          report(`the weights of ${names} add up to ${sum.toFixed(3)}`)
        }
        wasValid = isValid
      },
    }
  },
}

function stateOf({ world }: OracleContext, id: NodeId) {
  return world.host(id).node.replica.membership.self.state
}

function weightOf({ world }: OracleContext, side: readonly NodeId[]): number {
  return side.reduce((max, id) => {
    const host = world.host(id)
    const { reachability, membership } = host.node.replica
    // A joining node decides no forwarded checks, and forwards its own when it can.
    if (membership.self.state !== 'active') return max
    const { reached, members } = reachability.reachableAsOwner(host.nowMs)
    return Math.max(max, reached / members)
  }, 0)
}
