import type { Socket } from 'node:net'
import type { Message, PrivateKey } from '@libp2p/interface'
import { internId, type NodeId } from '../../crdt/node-id.ts'
import { isFullMesh } from '../membership/cluster-mode.ts'
import type { NodeStart } from '../node-start.ts'
import type { Discovery, Transport, TransportListener } from '../transport.ts'
import { FRAME_BYTES_MAX, MEMBER_ADDRESSES_MAX } from '../wire/resource-limits.ts'
import { Dialler } from './discovery/dialler.ts'
import { KnownPeers } from './discovery/known-peers.ts'
import { MulticastDiscovery } from './discovery/multicast.ts'
import { createNameResolver } from './discovery/name-resolver.ts'
import {
  advertisedAddresses,
  findListenAddress,
  formatPeerAddress,
  isLoopback,
  type PeerAddress,
  parsePeerAddress,
  parsePeerListenAddress,
} from './discovery/peer-address.ts'
import { RedialLoop } from './discovery/redial-loop.ts'
import { RefusalCheck } from './discovery/refusal-check.ts'
import { RefusedLinks } from './discovery/refused-links.ts'
import { parseSeedAddress, type SeedAddress } from './discovery/seed-address.ts'
import { Seeds } from './discovery/seeds.ts'
import { asError, errorCodeOf, type OnFault } from './fault.ts'
import { slowHeartbeatUnless } from './gossipsub.ts'
import { createLibp2pNode, type Libp2pNode } from './libp2p-node.ts'
import { DirectLinks } from './link/direct-links.ts'
import { GossipOnLinks } from './link/gossip-on-links.ts'
import { GossipOverlay } from './link/gossip-overlay.ts'
import { Links } from './link/links.ts'
import { SharedPort } from './link/shared-port.ts'
import { SilentPeers } from './link/silent-peers.ts'
import {
  DIAL_DELAY_MS,
  MALFORMED_FRAME_PAUSE_MS,
  SEEDS_MAX,
  STOP_CLOSE_MS,
  STOP_FLUSH_MS,
} from './resource-limits.ts'
import { AcceptedKeys } from './security/accepted-keys.ts'
import {
  assertSecretConfigured,
  ConnectionGater,
  listenError,
} from './security/connection-gater.ts'
import { DuplicateIdentity } from './security/duplicate-identity.ts'
import { createIdentity, nodeIdOf } from './security/identity.ts'

export interface Libp2pTransportOptions {
  /** This node's identity. Without it, the node has a new one at each start. */
  readonly privateKey?: PrivateKey
  /**
   * The content of the cluster's key file. Without it the node may only listen on loopback
   * addresses.
   */
  readonly preSharedKey?: Uint8Array
  /** Further keys with which peers may connect. This node dials with `preSharedKey`. */
  readonly acceptedKeys?: readonly Uint8Array[]
  /** Where to accept peers, as multiaddrs or `host:port`. With port 0 the system chooses one. */
  readonly listen: readonly string[]
  /** Addresses to announce to peers instead of the listening addresses, for nodes behind NAT. */
  readonly announce?: readonly string[]
  /** Identifies the cluster. Nodes with different topics never link. */
  readonly topic: string
  /**
   * Number of peers to which each node relays a broadcast. More: fewer hops and losses, but more
   * traffic.
   */
  readonly fanout: number
  /**
   * How often gossipsub repairs its mesh and announces the messages that it has relayed, in
   * milliseconds.
   */
  readonly gossipIntervalMs: number
  /**
   * Where to look for members: multiaddrs with or without `/p2p/<id>`, `host:port`, `srv:` and a
   * name with SRV records, or `mdns` for the local network.
   */
  readonly seeds: readonly string[]
  /** Name servers to use instead of the system's resolver, as `ip:port`. */
  readonly nameServers?: readonly string[]
  /** How often names are resolved again, in milliseconds. Default: `DISCOVERY_INTERVAL_MS`. */
  readonly discoveryPollMs?: number
  /** Default: `DIAL_TIMEOUT_MS`. */
  readonly dialTimeoutMs?: number
  /** Only these peers may connect and be heard. Default: all peers. */
  readonly allow?: readonly NodeId[]
  /** The caller keeps it up to date. Default: the node has started. */
  readonly start?: Readonly<NodeStart>
  /**
   * Called for every fault that is not fatal. Unlike the listener, it may be called at any time.
   */
  readonly onFault?: OnFault
}

/**
 * The transport over libp2p: gossipsub for broadcasts, and one link per pair of peers for
 * everything else.
 */
export interface Libp2pTransport extends Transport, Discovery {
  /**
   * Complete multiaddrs under which peers can reach this node, with actual ports and `/p2p/<id>`.
   */
  readonly addresses: readonly string[]
  /** The same for processes on this machine. Unlike `addresses`, they are always those of the sockets. */
  readonly localAddresses: readonly string[]
  /** Dials a node once, unless it is known. `addresses`: its `localAddresses`. */
  discover(addresses: readonly string[]): void
  /** Takes the connection of a peer that has arrived at another port. */
  adopt(socket: Socket): void
  /** Whether the node was started with seeds, and one may lead to another node. */
  readonly hasOtherSeed: boolean
  /** See `Seeds.hasSilentAddress`. */
  readonly hasSilentSeed: boolean
  /** Whether a node that has started is among the refused links. */
  readonly isRefusedByStartedNode: boolean
  /**
   * For a transport with a `preSharedKey`: from now on it dials with the first of these keys, and
   * accepts all of them. Open links stay; see `peersWithoutKey`.
   */
  replaceKeys(keys: readonly Uint8Array[]): void
  /** The peers with a link or a connection whose last shown key is no longer accepted. */
  peersWithoutKey(): NodeId[]
  /** Records that a peer has proven outside of a handshake that it has this key. */
  admit(peer: NodeId, key: Uint8Array): void
  /** Closes the link and all connections to a peer. Both may dial again. */
  disconnect(peer: NodeId, reason: string): void
  /**
   * Sends queued frames, closes everything, and stops calling the listener. Takes at most about a
   * second.
   */
  stop(): Promise<void>
}

/**
 * Starts to listen, and starts to dial when a listener is attached. Rejects if an option is
 * invalid.
 */
export async function createLibp2pTransport(
  options: Libp2pTransportOptions,
): Promise<Libp2pTransport> {
  const listen = options.listen.flatMap(parsePeerListenAddress)
  const announce = (options.announce ?? []).map(parsePeerAddress)
  const seeds = parseSeedAddresses(options.seeds)
  const { preSharedKey, acceptedKeys = [] } = options
  assertSecretConfigured(listen, preSharedKey)
  const keys = new AcceptedKeys(preSharedKey && [preSharedKey, ...acceptedKeys])
  const privateKey = options.privateKey ?? (await createIdentity())
  const self = nodeIdOf(privateKey)
  const onFault = options.onFault ?? (() => undefined)
  const gater = new ConnectionGater(self, options.allow, onFault)
  const sharedPort = new SharedPort()
  const silentPeers = new SilentPeers(options.gossipIntervalMs)
  const duplicateIdentity = new DuplicateIdentity(self)
  const gossipOnLinks = new GossipOnLinks(options.topic)
  const node = await createLibp2pNode({
    privateKey,
    preSharedKey: keys,
    isStarting: () => options.start?.isOver === false,
    listen: await Promise.all(listen.map(findListenAddress)),
    topic: options.topic,
    fanout: options.fanout,
    gossipIntervalMs: options.gossipIntervalMs,
    isAllowed: (peer) => gater.mayConnect(peer),
    onAccepted: (peer) => duplicateIdentity.onAccepted(peer),
    sharedPort,
    isSilent: (peer) => silentPeers.isSilent(peer),
    gossipOnLinks,
  })
  const adapter = new Libp2pAdapter(
    { node, sharedPort, silentPeers, gossipOnLinks, self, keys, gater, duplicateIdentity, onFault },
    { ...options, privateKey, announce, seeds },
  )
  await adapter.start().catch(async (thrown) => {
    await adapter.stop()
    throw listenError(thrown, listen)
  })
  return adapter
}

function parseSeedAddresses(seeds: readonly string[]): readonly SeedAddress[] {
  if (seeds.length <= SEEDS_MAX) return seeds.map(parseSeedAddress)
  throw new Error(`there are ${seeds.length} seeds: give ${SEEDS_MAX} at most, or a name for them`)
}

interface AdapterDependencies {
  readonly node: Libp2pNode
  readonly sharedPort: SharedPort
  readonly silentPeers: SilentPeers
  readonly gossipOnLinks: GossipOnLinks
  readonly self: NodeId
  readonly keys: AcceptedKeys
  readonly gater: ConnectionGater
  readonly duplicateIdentity: DuplicateIdentity
  readonly onFault: OnFault
}

/** The options with parsed addresses. */
interface AdapterOptions extends Omit<Libp2pTransportOptions, 'announce' | 'seeds'> {
  readonly privateKey: PrivateKey
  readonly announce: readonly PeerAddress[]
  readonly seeds: readonly SeedAddress[]
}

/**
 * Connects the parts of the transport with each other and with the listener. `Seeds` and
 * `KnownPeers` decide whom to dial, `Links` carries frames to single peers, and gossipsub to all.
 */
class Libp2pAdapter implements Libp2pTransport {
  readonly self: NodeId
  readonly #node: Libp2pNode
  readonly #sharedPort: SharedPort
  readonly #keys: AcceptedKeys
  readonly #gater: ConnectionGater
  readonly #onFault: OnFault
  readonly #topic: string
  readonly #nodeStart: Readonly<NodeStart> | undefined
  readonly #announce: readonly PeerAddress[]
  readonly #links: Links
  readonly #directLinks: DirectLinks
  readonly #overlay: GossipOverlay
  readonly #dialler: Dialler
  readonly #redialLoop: RedialLoop
  readonly #multicast: MulticastDiscovery
  readonly #seeds: Seeds
  readonly #initialSeeds: readonly SeedAddress[]
  readonly #knownPeers: KnownPeers
  /** Broadcasts that are being signed. */
  readonly #pendingBroadcasts = new Set<Promise<unknown>>()
  readonly #stopped = new AbortController()
  #listener: TransportListener | undefined
  #stopping: Promise<void> | undefined

  constructor(dependencies: AdapterDependencies, options: AdapterOptions) {
    const { node, sharedPort, silentPeers, self, keys, gater, onFault } = dependencies
    this.self = self
    this.#node = node
    this.#sharedPort = sharedPort
    this.#keys = keys
    this.#gater = gater
    this.#onFault = onFault
    this.#topic = options.topic
    this.#nodeStart = options.start
    this.#announce = options.announce
    this.#links = new Links(
      { node, sharedPort, silentPeers, self, onFault },
      {
        topic: options.topic,
        events: {
          onLinkUp: (peer, version) => this.#onLinkUp(peer, version),
          onFrame: (peer, frame) => this.#activeListener?.onFrame(peer, frame),
          onGossipFrame: (peer, frame) => dependencies.gossipOnLinks.onFrame(peer, frame),
          onOversizedFrame: (peer) => this.#activeListener?.onOversizedFrame?.(peer),
          onLinkDown: (peer, isClosedByPeer) => this.#onLinkDown(peer, isClosedByPeer),
          onConnectionClosed: () => this.#overlay.onChange(),
        },
      },
    )
    dependencies.gossipOnLinks.send = (peer, frame) => this.#links.sendGossip(peer, frame)
    silentPeers.judge = (peer) => this.#listener?.isSilent?.(peer)
    const isLate = () => this.#listener?.isLate?.() ?? false
    this.#directLinks = new DirectLinks(
      {
        self,
        isLate,
        links: this.#links,
        sharedPort,
        keys,
        isAllowed: (peer) => gater.mayConnect(peer),
        onAccepted: (peer) => dependencies.duplicateIdentity.onAccepted(peer),
      },
      { identity: options.privateKey, topic: options.topic },
    )
    const isNeeded = () => this.#listener?.needsBroadcasts?.() ?? true
    slowHeartbeatUnless(this.#node.services.pubsub, isNeeded)
    this.#overlay = new GossipOverlay({
      self,
      fanout: options.fanout,
      isNeeded,
      isLate,
      linkedPeers: () => this.#links.peers().filter((peer) => this.#knownPeers.addressesOf(peer)),
      connectedPeers: () => this.#links.connectedPeers(),
      connect: (peer) => {
        const addresses = this.#knownPeers.addressesOf(peer) ?? []
        return this.#dialler.dialPeer(peer, addresses, this.#stopped.signal, 'overlay')
      },
    })
    const nameResolver = createNameResolver(options.nameServers, this.#stopped.signal)
    const ownAddresses = () => this.addresses
    const refusalCheck = new RefusalCheck({ ownAddresses, nameResolver, onFault })
    const refusedLinks = new RefusedLinks(this.#links)
    this.#dialler = new Dialler(
      {
        node,
        links: this.#links,
        directLinks: this.#directLinks,
        nameResolver,
        refusalCheck,
        refusedLinks,
        onFault,
      },
      options.dialTimeoutMs,
    )
    this.#redialLoop = new RedialLoop((thrown) => {
      const error = asError(thrown)
      onFault({ type: 'internal', reason: errorCodeOf(error), error })
    }, options.discoveryPollMs)
    this.#knownPeers = new KnownPeers({
      self,
      links: this.#links,
      dialler: this.#dialler,
      redialLoop: this.#redialLoop,
      mayDial: (peer) => peer !== self && this.#stopping === undefined && gater.isAllowed(peer),
      onNewPeer: () => this.#overlay.onChange(),
      onRefused: (peer) => this.#activeListener?.onConnectionRefused(peer),
      onFault,
    })
    this.#multicast = new MulticastDiscovery(options.topic, {
      addresses: ownAddresses,
      onPeer: (peer, addresses) => this.#knownPeers.onDiscovered(peer, addresses),
      onFault,
    })
    this.#initialSeeds = options.seeds
    this.#seeds = new Seeds({
      self,
      ownAddresses,
      onListing: (listing) => this.#listener?.onSeedListing?.(listing) ?? false,
      dialler: this.#dialler,
      redialLoop: this.#redialLoop,
      multicast: this.#multicast,
      dialKind: (members, addresses) => this.#knownPeers.dialKind(members, addresses),
      isLinked: (peer) => this.#links.has(peer),
      isConnected: (peer) => this.#links.isConnected(peer),
      peersAt: (ip) => this.#knownPeers.peersAt(ip),
      isAnsweredByOther: (startMs) => dependencies.duplicateIdentity.isAnsweredByOther(startMs),
      onFault,
    })
  }

  async start(): Promise<void> {
    await this.#links.register()
    const { pubsub } = this.#node.services
    pubsub.addEventListener('message', ({ detail: message }) => this.#onBroadcast(message))
    await this.#node.start()
    pubsub.subscribe(this.#topic)
  }

  get addresses(): readonly string[] {
    const hasOwn = this.#announce.length > 0
    return this.#withOwnId(hasOwn ? this.#announce : advertisedAddresses(this.#listening))
  }

  get localAddresses(): readonly string[] {
    const loopback = this.#listening.filter(isLoopback)
    return this.#withOwnId(loopback.length > 0 ? loopback : this.#listening)
  }

  get #listening(): PeerAddress[] {
    const listening = this.#node.services.listening.current()
    return listening.map((address) => parsePeerAddress(address.toString()))
  }

  #withOwnId(addresses: readonly PeerAddress[]): string[] {
    return addresses
      .slice(0, MEMBER_ADDRESSES_MAX)
      .map((address) => formatPeerAddress({ ...address, peer: this.self }))
  }

  discover(addresses: readonly string[]): void {
    if (this.#listener === undefined || this.#stopping !== undefined) return
    const [{ peer } = {}] = addresses.map(parsePeerAddress)
    if (peer !== undefined) this.#knownPeers.onDiscovered(peer, addresses)
  }

  adopt(socket: Socket): void {
    this.#sharedPort.adopt(socket)
  }

  attach(listener: TransportListener): void {
    if (this.#listener !== undefined) throw new Error('a transport has one listener')
    this.#listener = listener
    // Peers dial a node that starts again at once. Their links tell who answers at the seeds, which
    // saves a second handshake with each.
    const seedDelayMs = this.#links.hasWaitingPeers ? DIAL_DELAY_MS : 0
    this.#links.acceptPeers()
    for (const seed of this.#initialSeeds) this.#seeds.add(seed, seedDelayMs)
  }

  broadcast(frame: Uint8Array): void {
    if (this.#stopping !== undefined) return
    // A large cluster has no connections for gossipsub when it begins to need broadcasts.
    const lacksOverlay = () =>
      this.#listener?.needsBroadcasts?.() && this.#links.connectedPeers().size === 0
    if (isFullMesh(this.#links.size) || lacksOverlay())
      for (const peer of this.#links.peersWithoutGossip()) this.#links.send(peer, frame)
    // Signing is asynchronous, and the caller may reuse its buffer meanwhile.
    const published = this.#node.services.pubsub
      .publish(this.#topic, frame.slice())
      .catch((thrown) => {
        const error = asError(thrown)
        this.#onFault({ type: 'publish-failed', reason: errorCodeOf(error), error })
      })
      .finally(() => this.#pendingBroadcasts.delete(published))
    this.#pendingBroadcasts.add(published)
  }

  send(to: NodeId, frame: Uint8Array, isAlone?: boolean): boolean {
    return this.#links.send(to, frame, isAlone)
  }

  isCongested(to: NodeId): boolean {
    return this.#links.isCongested(to)
  }

  get isLookupPending(): boolean {
    return this.#seeds.isLookupPending
  }

  get isSeed(): boolean {
    return this.#seeds.includeSelf
  }

  get hasSilentSeed(): boolean {
    return this.#seeds.hasSilentAddress
  }

  get hasOtherSeed(): boolean {
    return this.#initialSeeds.length > 0 && !this.#seeds.leadOnlyToSelf
  }

  countUnreachedSeeds(isMember: (peer: NodeId) => boolean): number {
    // The seeds are added when a listener is attached.
    if (this.#listener === undefined) return this.#initialSeeds.length
    return this.#seeds.countUnreached(isMember)
  }

  listRefusedLinks(isNew: boolean): readonly string[] {
    const { isOver = true, hasStartedPeer } = this.#nodeStart ?? {}
    return this.#dialler.refusedLinks.list(performance.now(), isNew, !isOver && !hasStartedPeer)
  }

  get isRefusedByStartedNode(): boolean {
    return this.#dialler.refusedLinks.includeStartedNode
  }

  addPeer(peer: NodeId, addresses: readonly string[]): void {
    this.#knownPeers.add(peer, addresses)
  }

  join(address: string): boolean {
    const seed = parseSeedAddress(address)
    return this.#stopping === undefined && this.#seeds.add(seed)
  }

  removePeer(peer: NodeId): void {
    this.#knownPeers.remove(peer)
    this.#keys.forget(peer)
    this.#links.disconnect(peer, 'this peer is forgotten')
  }

  replaceKeys(keys: readonly Uint8Array[]): void {
    if (keys.length === 0 || this.#keys.all.length === 0)
      throw new Error('a transport has keys for its whole life, or never')
    this.#keys.replace(keys)
    this.#directLinks.onKeysChanged()
  }

  peersWithoutKey(): NodeId[] {
    const peers = new Set([...this.#links.peers(), ...this.#links.connectedPeers()])
    return [...peers].filter((peer) => !this.#keys.isAdmitted(peer))
  }

  admit(peer: NodeId, key: Uint8Array): void {
    this.#keys.admit(peer, key)
  }

  disconnect(peer: NodeId, reason: string): void {
    this.#links.disconnect(peer, reason)
  }

  reportMalformedFrame(peer: NodeId): boolean {
    this.#links.pause(peer, MALFORMED_FRAME_PAUSE_MS)
    if (!this.#gater.blocklist.recordMalformedFrame(peer, performance.now())) return false
    // The peer stays known, so it is dialled again when the block ends.
    this.#links.disconnect(peer, 'too many frames of this peer made no sense')
    return true
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    this.#redialLoop.stop()
    this.#overlay.stop()
    this.#stopped.abort()
    const multicastStopped = this.#multicast.stop()
    await waitAtMost(STOP_FLUSH_MS, Promise.all([this.#links.close(), ...this.#pendingBroadcasts]))
    this.#links.abort()
    this.#directLinks.abort()
    // Do not unsubscribe: peers would keep this node out of the mesh for a while after a restart.
    await waitAtMost(STOP_CLOSE_MS, Promise.allSettled([this.#node.stop(), multicastStopped]))
  }

  #onLinkUp(peer: NodeId, version: number): void {
    this.#dialler.refusedLinks.onLinkUp(peer)
    this.#activeListener?.onLinkUp(peer, version)
    this.#knownPeers.onLinkUp(peer)
    this.#overlay.onLinkChange()
  }

  #onLinkDown(peer: NodeId, isClosedByPeer: boolean): void {
    this.#overlay.onLinkChange()
    this.#activeListener?.onLinkDown(peer, isClosedByPeer)
    this.#knownPeers.onLinkDown(peer)
    // Dial the peer's own addresses first, because a seed may have the same address.
    this.#seeds.onLinkDown(peer, DIAL_DELAY_MS)
  }

  #onBroadcast(message: Message): void {
    // Gossipsub already drops unsigned messages, but its types do not express this.
    if (message.topic !== this.#topic || message.type !== 'signed') return
    const author = internId(message.from.toString())
    if (author === this.self || !this.#gater.isAllowed(author)) return
    if (this.#gater.blocklist.isBlocked(author, performance.now())) return
    if (message.data.byteLength > FRAME_BYTES_MAX) {
      this.#onFault({ type: 'oversize-frame', peer: author, bytes: message.data.byteLength })
      this.#activeListener?.onOversizedFrame?.(author)
      return
    }
    this.#activeListener?.onFrame(author, message.data)
  }

  get #activeListener(): TransportListener | undefined {
    return this.#stopping === undefined ? this.#listener : undefined
  }
}

async function waitAtMost(timeoutMs: number, promise: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined
  const timeout = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, timeoutMs)
  })
  await Promise.race([promise, timeout])
  clearTimeout(timer)
}
