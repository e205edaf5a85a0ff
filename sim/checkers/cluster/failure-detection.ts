import { SUSPECT_MISSED_HEARTBEATS, SUSPICION_TIMEOUT_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { OBSERVER_INTERVAL_MS } from '../../engine/observer.ts'
import type { FaultTimeline } from '../model/fault-timeline.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/**
 * A rumour from the other side of a split may declare a node dead. The node's refutation has
 * reached every member after this many gossip intervals.
 */
const REFUTATION_INTERVALS = 4

/**
 * Invariant 17: no node considers a member dead if the two can communicate. A member that does not
 * respond, because it was killed, lost its power, is stopped or cut off, is dead (or forgotten)
 * after 4 gossip intervals and the suspicion timeout, 5 s by default.
 *
 * Each pair of nodes is checked. Two nodes can communicate while both are alive, neither is stalled
 * or byzantine, and no path between them is cut. A false death may last 4 gossip intervals, because
 * rumours outlive the split that caused them. For the second half both nodes must have been
 * undisturbed for that long, and no other node may reach the silent one, because relays also carry
 * heartbeats.
 */
export const failureDetection: Oracle = {
  invariant: 17,
  name: 'failure detection is accurate',
  watch(context) {
    const { world, gossipIntervalMs, timeline, judges, report } = context
    const refutationMs = REFUTATION_INTERVALS * gossipIntervalMs
    const deadMs = (SUSPECT_MISSED_HEARTBEATS + 1) * gossipIntervalMs + SUSPICION_TIMEOUT_MS
    const falseSinceMs = new Map<string, number>()
    const silentSinceMs = new Map<NodeId, number>()
    return {
      onInterval() {
        const { nowMs, nodeIds, liveNodes } = world
        for (const id of nodeIds) {
          if (!isUnreachable(context, id)) silentSinceMs.delete(id)
          else if (!silentSinceMs.has(id)) silentSinceMs.set(id, nowMs - OBSERVER_INTERVAL_MS)
        }
        for (const observer of liveNodes) {
          if (!judges(!isStalled(timeline, observer, nowMs) && !timeline.wasByzantine(observer)))
            continue
          for (const id of nodeIds) {
            if (id === observer) continue
            const pair = `${observer} ${id} ${world.startCount(observer)} ${world.startCount(id)}`
            const isDead = considersDead(context, observer, id)
            const silentMs = nowMs - (silentSinceMs.get(id) ?? nowMs)
            const stableMs =
              nowMs - Math.max(timeline.lastReachabilityChangeMs, timeline.stalledUntilMs(observer))
            if (!isDead && Math.min(silentMs, stableMs) > deadMs + OBSERVER_INTERVAL_MS) {
              report(
                `${observer} considers ${id} alive after ${silentMs} ms of silence`,
                `${pair} alive`,
              )
            }
            if (isDead !== true || !canCommunicate(context, observer, id)) falseSinceMs.delete(pair)
            else if (!falseSinceMs.has(pair)) falseSinceMs.set(pair, nowMs)
            const falseMs = nowMs - (falseSinceMs.get(pair) ?? nowMs)
            if (falseMs > refutationMs)
              report(
                `${observer} has considered ${id} dead for ${falseMs} ms, but it responds`,
                pair,
              )
          }
        }
      },
    }
  },
}

/**
 * Whether the observer considers the node's current process dead; 'gone' if it does not know that
 * process.
 */
function considersDead({ world }: OracleContext, observer: NodeId, id: NodeId): boolean | 'gone' {
  const record = world.host(observer).node.replica.membership.record(id)
  if (record === undefined || record.state === 'left') return 'gone'
  const { incarnation } = world.host(id).node.replica.membership.self
  if (world.host(id).isAlive && record.incarnation !== incarnation) return 'gone'
  return record.state === 'dead'
}

function isStalled(timeline: FaultTimeline, id: NodeId, nowMs: number): boolean {
  return timeline.stalledUntilMs(id) >= nowMs - OBSERVER_INTERVAL_MS
}

function isUnreachable({ world, timeline }: OracleContext, id: NodeId): boolean {
  const host = world.host(id)
  if (!host.isAlive) return true
  if (host.isPaused && host.inputMs === 0 && host.processor === undefined) return true
  return (
    world.liveNodes.every((other) => other === id || timeline.isCut(id, other)) &&
    world.liveNodes.length > 1
  )
}

function canCommunicate({ world, timeline }: OracleContext, observer: NodeId, id: NodeId): boolean {
  return (
    world.host(id).isAlive &&
    !timeline.hasLeft(id) &&
    !timeline.wasByzantine(id) &&
    !isStalled(timeline, id, world.nowMs) &&
    !timeline.isCut(observer, id) &&
    !timeline.isCut(id, observer)
  )
}
