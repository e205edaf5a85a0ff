import type { NodeId } from '../../crdt/node-id.ts'
import type { ClusterEvent } from '../event.ts'
import type { Transport } from '../transport.ts'
import type { Membership } from './membership.ts'

/**
 * Keeps a link to each member. One that has left still forwards checks, so its link is kept until it
 * closes it.
 */
export function maintainLinks(
  transport: Transport,
  membership: Membership,
  event: ClusterEvent,
): void {
  if (event.type === 'member') keepLink(transport, membership, event.id)
  else if (event.type === 'link') {
    if (event.up) keepLink(transport, membership, event.peer)
    else if (membership.record(event.peer)?.state === 'left') transport.removePeer(event.peer)
  } else if (event.type === 'member_ended') {
    if (membership.shownState(event.id) === 'left') transport.removePeer(event.id)
  } else if (event.type === 'member_forgotten') transport.removePeer(event.id)
}

/** A joiner dials the members at its own pace. If all members of a large cluster dialled it, it would stall. */
function keepLink(transport: Transport, membership: Membership, id: NodeId): void {
  const { self, mode } = membership
  const record = membership.record(id)
  if (record === undefined || id === self.id || membership.shownState(id) === 'left') return
  const dialsItself = mode.isLarge && record.state === 'joining' && self.state !== 'joining'
  if (!dialsItself || membership.isLinked(id)) transport.addPeer(id, record.addresses)
}
