import { compareNodeIds, type NodeId } from '../../../crdt/node-id.ts'
import { CONNECTED_NODES_MAX } from '../../membership/cluster-mode.ts'
import { MEMBER_ADDRESSES_MAX } from '../../wire/resource-limits.ts'
import type { OnFault } from '../fault.ts'
import type { Links } from '../link/links.ts'
import { DIAL_DELAY_MS, LINK_LOSS_DIAL_DELAY_MS, RATIONED_TARGETS_MIN } from '../resource-limits.ts'
import type { DialKind, Dialler } from './dialler.ts'
import { formatPeerAddress, type PeerAddress, parsePeerAddresses } from './peer-address.ts'
import type { RedialLoop } from './redial-loop.ts'

interface KnownPeer {
  /** The addresses as received, to detect changes. */
  readonly receivedAddresses: string
  readonly addresses: readonly PeerAddress[]
  /** The same as multiaddrs without an id. A seed compares each of its addresses with those of all peers. */
  readonly ips: readonly string[]
}

interface KnownPeersDependencies {
  readonly self: NodeId
  readonly links: Links
  readonly dialler: Dialler
  readonly redialLoop: RedialLoop
  readonly mayDial: (peer: NodeId) => boolean
  readonly onNewPeer: () => void
  /** See `TransportListener.onConnectionRefused`. */
  readonly onRefused: (peer: NodeId) => void
  readonly onFault: OnFault
}

/** Keeps a link to each peer whose addresses this node knows. */
export class KnownPeers {
  readonly #dependencies: KnownPeersDependencies
  readonly #peers = new Map<NodeId, KnownPeer>()
  /** The known peers whose link has closed, and that may be alive. */
  readonly #lost = new Set<NodeId>()

  constructor(dependencies: KnownPeersDependencies) {
    this.#dependencies = dependencies
  }

  /** Undefined if the peer is not known. */
  addressesOf(peer: NodeId): readonly PeerAddress[] | undefined {
    return this.#peers.get(peer)?.addresses
  }

  peersAt(ip: string): NodeId[] {
    return [...this.#peers.keys()].filter((peer) => this.#peers.get(peer)?.ips.includes(ip))
  }

  add(peer: NodeId, announced: readonly string[]): void {
    const { redialLoop, mayDial, onNewPeer, onFault } = this.#dependencies
    if (!mayDial(peer)) return
    const known = this.#peers.get(peer)
    const received = announced.slice(0, MEMBER_ADDRESSES_MAX)
    // Members are reported repeatedly. This must not restart the delays for a dead member.
    if (known?.receivedAddresses === received.join()) return
    const addresses = parsePeerAddresses(peer, received, onFault)
    const ips = addresses.map((address) => formatPeerAddress({ ...address, peer: undefined }))
    this.#peers.set(peer, { receivedAddresses: received.join(), addresses, ips })
    if (known === undefined) {
      onNewPeer()
      redialLoop.add(peer, (signal) => this.#dial(peer, signal), this.#delayMs(peer))
    } else redialLoop.retry(peer, this.#delayMs(peer))
  }

  remove(peer: NodeId): void {
    this.#peers.delete(peer)
    this.#lost.delete(peer)
    this.#dependencies.redialLoop.remove(peer)
  }

  /** Called repeatedly for each peer on this machine or the local network, so one attempt at a time is enough. */
  onDiscovered(peer: NodeId, announced: readonly string[]): void {
    const { links, dialler, redialLoop, mayDial, onFault } = this.#dependencies
    const key = `discovered ${peer}`
    if (redialLoop.has(key) || links.has(peer) || this.#peers.has(peer) || !mayDial(peer)) return
    const addresses = parsePeerAddresses(peer, announced, onFault)
    const attempt = async (signal: AbortSignal) => {
      if (!links.has(peer)) await dialler.dialPeer(peer, addresses, signal, this.dialKind([peer]))
      redialLoop.remove(key)
      return 'done' as const
    }
    redialLoop.add(key, attempt, this.#delayMs(peer))
  }

  onLinkUp(peer: NodeId): void {
    this.#lost.delete(peer)
    this.#dependencies.redialLoop.onConnected(peer)
  }

  onLinkDown(peer: NodeId): void {
    if (this.#peers.has(peer)) this.#lost.add(peer)
    this.#dependencies.redialLoop.retry(peer, this.#delayMs(peer, LINK_LOSS_DIAL_DELAY_MS))
  }

  /** The addresses of a seed's name show the size of the cluster before its members are known. */
  dialKind(peers: readonly NodeId[], seedAddresses = 0): DialKind {
    // The first link cannot wait: a seed that has restarted would continue alone.
    const isPaced = this.#lost.size >= RATIONED_TARGETS_MIN && this.#dependencies.links.size > 0
    if (isPaced && peers.some((peer) => this.#lost.has(peer))) return 'relink'
    const nodes = Math.max(this.#peers.size + 1, seedAddresses)
    return nodes > CONNECTED_NODES_MAX ? 'direct' : 'eager'
  }

  async #dial(peer: NodeId, signal: AbortSignal): Promise<'done' | 'retry'> {
    const { links, dialler, onRefused } = this.#dependencies
    const addresses = this.addressesOf(peer)
    if (addresses === undefined || links.has(peer)) return 'done'
    const outcome = await dialler.dialPeer(peer, addresses, signal, this.dialKind([peer]))
    // Peers dial this node, too. A link that opened meanwhile proves that the peer is alive.
    if (outcome === 'refused' && !signal.aborted && !links.has(peer)) {
      this.#lost.delete(peer)
      onRefused(peer)
    }
    return links.has(peer) ? 'done' : 'retry'
  }

  /** See `DIAL_DELAY_MS`. */
  #delayMs(peer: NodeId, delayMs: number = DIAL_DELAY_MS): number {
    return compareNodeIds(this.#dependencies.self, peer) < 0 ? 0 : delayMs
  }
}
