import type { GossipsubEvents } from '@chainsafe/libp2p-gossipsub'
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { identify } from '@libp2p/identify'
import {
  type ConnectionGater,
  FaultTolerance,
  type Libp2p,
  type MultiaddrConnection,
  type PrivateKey,
  type PubSub,
  type Startable,
} from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import type { NodeId } from '../../crdt/node-id.ts'
import { MEMBER_ADDRESSES_MAX, MEMBERS_MAX } from '../wire/resource-limits.ts'
import { forgetDepartedPeers } from './departed-peers.ts'
import { reportAnswers } from './discovery/refused-links.ts'
import { createGossipsub, type GossipOptions } from './gossipsub.ts'
import { SharedPort } from './link/shared-port.ts'
import {
  CONNECTION_TIMEOUT_MS,
  INBOUND_UPGRADE_TIMEOUT_MS,
  LINK_OPEN_TIMEOUT_MS,
  PING_INTERVAL_MS,
} from './resource-limits.ts'
import { AcceptedKeys } from './security/accepted-keys.ts'
import { KeyringProtector } from './security/connection-protector.ts'

/**
 * The addresses on which the node listens, with their actual ports, even if no peer has confirmed
 * them.
 */
interface ListenAddresses {
  current(): Multiaddr[]
}

export type Libp2pNode = Libp2p<{ pubsub: PubSub<GossipsubEvents>; listening: ListenAddresses }>

export interface CreateLibp2pOptions extends GossipOptions {
  readonly privateKey: PrivateKey
  /** The only pre-shared key, or keys that may change. */
  readonly preSharedKey: Uint8Array | AcceptedKeys | undefined
  /** See `NodeStart`. Default: false. */
  readonly isStarting?: () => boolean
  readonly listen: readonly string[]
  readonly isAllowed: (peer: NodeId) => boolean
  /** Called for each peer that has connected to this node, before `isAllowed`. */
  readonly onAccepted?: (peer: NodeId) => void
  /** Accepts sockets that are not for libp2p on libp2p's port. */
  readonly sharedPort?: SharedPort
}

/**
 * By default, a worker of `node:cluster` would share its port with the others. libp2p passes these
 * options on, but its types omit them.
 */
const EXCLUSIVE_PORT = { noDelay: true, exclusive: true }

/**
 * Creates a libp2p node without starting it. Contains every option that differs from libp2p's
 * defaults, with the reason.
 */
export async function createLibp2pNode(options: CreateLibp2pOptions): Promise<Libp2pNode> {
  const { sharedPort = new SharedPort(), preSharedKey } = options
  const keys =
    preSharedKey instanceof AcceptedKeys
      ? preSharedKey
      : new AcceptedKeys(preSharedKey && [preSharedKey])
  const protector = new KeyringProtector(keys, options.isStarting)
  const node = await createLibp2p({
    start: false,
    privateKey: options.privateKey,
    addresses: { listen: [...options.listen] },
    // If a configured address cannot be listened on, starting must fail. Otherwise peers could not
    // reach the node.
    transportManager: { faultTolerance: FaultTolerance.FATAL_ALL },
    transports: [
      (components) =>
        reportAnswers(sharedPort.share(tcp({ listenOpts: EXCLUSIVE_PORT })(components))),
    ],
    connectionEncrypters: [noise()],
    streamMuxers: [
      yamux({
        // A peer can make this node buffer this much per stream, so it stays at its minimum.
        maxStreamWindowSize: 256 * 1024,
        maxInboundStreams: 64,
        maxOutboundStreams: 64,
        enableKeepAlive: true,
        keepAliveInterval: PING_INTERVAL_MS,
      }),
    ],
    ...(keys.all.length > 0 && { connectionProtector: protector.create }),
    connectionGater: createConnectionGater(options, keys, protector),
    connectionManager: {
      // Above this number libp2p closes connections by itself, which would look like lost links.
      maxConnections: MEMBERS_MAX,
      // The defaults, 5 per second and 10 at once per IP, would reject nodes that share an address.
      inboundConnectionThreshold: 1_000,
      maxIncomingPendingConnections: 200,
      maxParallelDials: 100,
      maxDialQueueLength: MEMBERS_MAX,
      maxPeerAddrsToDial: MEMBER_ADDRESSES_MAX,
      dialTimeout: CONNECTION_TIMEOUT_MS,
      inboundUpgradeTimeout: INBOUND_UPGRADE_TIMEOUT_MS,
      inboundStreamProtocolNegotiationTimeout: LINK_OPEN_TIMEOUT_MS,
      outboundStreamProtocolNegotiationTimeout: LINK_OPEN_TIMEOUT_MS,
      // Only the redial loop reconnects.
      reconnectRetries: 0,
    },
    // By default, the entry of a connected peer expires after six hours. Gossipsub would then not learn
    // that the peer disconnects.
    peerStore: { maxPeerAge: Number.POSITIVE_INFINITY },
    // Each of its pings opens a stream and updates the peer store. A ping of Yamux is one frame.
    connectionMonitor: { enabled: false },
    services: {
      // Gossipsub uses it to learn which peers support gossipsub.
      identify: identify(),
      pubsub: createGossipsub(options),
      addressUpdates: endAddressUpdates,
      listening: (components: {
        transportManager: { getAddrs(): Multiaddr[] }
      }): ListenAddresses => ({
        current: () => components.transportManager.getAddrs(),
      }),
    },
  })
  forgetDepartedPeers(node)
  return node
}

/** The method by which libp2p stores its own addresses, a second after the last call. Its types hide it. */
interface AddressUpdates {
  _updatePeerStoreAddresses: (() => void) & { stop?(): void }
}

/** libp2p starts that timer again when it closes its port, which would keep a finished process alive. */
function endAddressUpdates(components: { readonly addressManager: unknown }): Startable {
  const ignore = () => undefined
  const beforeStop = () => {
    const addressManager = components.addressManager as AddressUpdates
    addressManager._updatePeerStoreAddresses.stop?.()
    addressManager._updatePeerStoreAddresses = ignore
  }
  return { start: ignore, stop: ignore, beforeStop }
}

function createConnectionGater(
  { isAllowed, onAccepted }: CreateLibp2pOptions,
  keys: AcceptedKeys,
  protector: KeyringProtector,
): ConnectionGater {
  const denies = (peer: { toString(): string }) => !isAllowed(peer.toString() as NodeId)
  const lacksKey = (peer: { toString(): string }, connection: MultiaddrConnection) =>
    !keys.admit(peer.toString() as NodeId, protector.keyOf(connection))
  return {
    // The default of some builds refuses private addresses, which clusters use.
    denyDialMultiaddr: () => false,
    denyDialPeer: denies,
    // The id of a seed without a configured id is only known at this point.
    denyOutboundEncryptedConnection: denies,
    denyInboundEncryptedConnection(peer) {
      onAccepted?.(peer.toString() as NodeId)
      return denies(peer)
    },
    // The last step of a handshake, during which its key may have been removed.
    denyInboundUpgradedConnection: lacksKey,
    denyOutboundUpgradedConnection: lacksKey,
  }
}
