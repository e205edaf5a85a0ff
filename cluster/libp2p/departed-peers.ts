import type { Libp2p, PeerId } from '@libp2p/interface'
import { forgetGossipPeer } from './gossipsub.ts'
import { DEPARTED_PEER_MS } from './resource-limits.ts'

/**
 * Removes what libp2p and gossipsub know of a peer, soon after its last connection or a failed dial.
 * libp2p removes an old entry of its peer store only when it reads that entry again, and a peer with a
 * temporary identity never returns.
 *
 * It cannot be done at once. libp2p needs the entry to tell gossipsub of the disconnection, and both
 * still write while they process the last messages of the peer.
 */
export function forgetDepartedPeers(node: Libp2p<{ pubsub: unknown }>): void {
  const timers = new Map<string, NodeJS.Timeout>()
  const isConnected = (peer: PeerId) => node.getConnections(peer).length > 0
  const forget = (peer: PeerId) => {
    timers.delete(peer.toString())
    if (isConnected(peer)) return
    forgetGossipPeer(node.services.pubsub, peer)
    // The store is in memory, so this cannot fail.
    void node.peerStore.delete(peer)
  }
  const forgetLater = (peer: PeerId) => {
    if (isConnected(peer)) return
    clearTimeout(timers.get(peer.toString()))
    timers.set(peer.toString(), setTimeout(forget, DEPARTED_PEER_MS, peer).unref())
  }
  node.addEventListener('peer:disconnect', ({ detail: peer }) => forgetLater(peer))
  node.addEventListener('peer:update', ({ detail }) => forgetLater(detail.peer.id))
}
