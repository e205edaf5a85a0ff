import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { isGone } from '../message.ts'

/**
 * Whether this node has left a cluster in which each leaver sends all its counts to the nodes that stay. It
 * then needs no counts of other leavers, and would only send them once more.
 */
export function handsOverAll({ self, mode }: Membership): boolean {
  return self.state === 'left' && mode.isLarge && mode.isPartial
}

/** The linked peers that have neither left nor died. */
export function stayingPeers(membership: Membership): NodeId[] {
  return membership.linkedPeers().filter((id) => !isGone(membership.record(id)?.state ?? 'left'))
}

/** The staying peers that are not silent. */
export function heardPeers(membership: Membership, nowMs: number): NodeId[] {
  return stayingPeers(membership).filter((id) => !membership.hasMissedHeartbeat(id, nowMs))
}

/**
 * Whether no other node stays, so that none can miss the counts of this one: each has left or crashed.
 *
 * Evidence of death does not prove a crash here. If the proxy of this pod ends, all links close and all
 * connections are refused, although the peers run. So a member has crashed only if this node has still
 * heard another peer after that member fell silent.
 */
export function isLastNode(membership: Membership): boolean {
  const others = membership.records.filter(({ id }) => id !== membership.self.id)
  const lastHeardMs = Math.max(
    ...others.map(({ id }) => membership.failureDetector.lastContactMs(id) ?? 0),
  )
  const hasCrashed = (id: NodeId) =>
    !membership.possiblyAlive().has(id) && membership.hasMissedHeartbeat(id, lastHeardMs)
  return others.every(({ id, state }) => state === 'left' || hasCrashed(id))
}
