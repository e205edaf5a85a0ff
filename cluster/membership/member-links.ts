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
  if (event.type === 'member') {
    const record = membership.record(event.id)
    const isPeer = record !== undefined && event.id !== membership.self.id
    if (isPeer && membership.shownState(event.id) !== 'left')
      transport.addPeer(event.id, record.addresses)
  } else if (event.type === 'link' && !event.up) {
    if (membership.record(event.peer)?.state === 'left') transport.removePeer(event.peer)
  } else if (event.type === 'member_ended') {
    if (membership.shownState(event.id) === 'left') transport.removePeer(event.id)
  } else if (event.type === 'member_forgotten') transport.removePeer(event.id)
}
