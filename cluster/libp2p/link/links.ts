import type { Duplex } from 'node:stream'
import type { Connection, Stream } from '@libp2p/interface'
import { compareNodeIds, internId, type NodeId } from '../../../crdt/node-id.ts'
import { CONGESTED_BYTES } from '../../transport.ts'
import {
  OLDEST_PROTOCOL_VERSION,
  SUPPORTED_PROTOCOL_VERSIONS,
} from '../../wire/protocol-version.ts'
import { asError, errorCodeOf, type Libp2pFault, type OnFault } from '../fault.ts'
import type { Libp2pNode } from '../libp2p-node.ts'
import {
  GOSSIP_CHECK_INTERVAL_MS,
  GOSSIP_QUEUED_BYTES_MAX,
  GOSSIP_STREAM_MS,
  KEEPALIVE_INTERVAL_MS,
  LINK_OPEN_TIMEOUT_MS,
} from '../resource-limits.ts'
import { OversizeFrameError } from './frame-codec.ts'
import { GossipStreams } from './gossip-streams.ts'
import { type PeerChannel, SendQueueFullError } from './peer-channel.ts'
import { PeerSocket } from './peer-socket.ts'
import { PeerStream } from './peer-stream.ts'
import type { SharedPort } from './shared-port.ts'
import type { SilentPeers } from './silent-peers.ts'
import type { Witness } from './witness.ts'

export interface LinkListener {
  onLinkUp(peer: NodeId, protocolVersion: number): void
  onFrame(peer: NodeId, frame: Uint8Array): void
  onGossipFrame(peer: NodeId, frame: Uint8Array): void
  onOversizedFrame(peer: NodeId): void
  onLinkDown(peer: NodeId, isClosedByPeer: boolean): void
  onConnectionClosed(): void
}

/**
 * Keeps at most one link per peer, whichever side dialled and however many connections there are.
 *
 * A link is usually a socket of `DirectLinks`, which needs no connection of libp2p and outlasts them.
 * If a connection opens to a peer without a link, a stream on it becomes the link. For example, a node
 * of release 0.8.0 dials in this way while it knows few peers. Two rules make both ends agree without
 * negotiation:
 *
 * - The node with the lower id opens the stream, the other one accepts it.
 * - If the connection closes that gossipsub uses, all others to that peer are closed, too.
 *   Gossipsub keeps writing into its stream of a dead connection while another connection is alive.
 *   The pair would be linked, but without gossip. Two nodes often dial each other at the same time,
 *   so one of two connections may close without harm.
 */
export class Links {
  readonly #node: Libp2pNode
  readonly #self: NodeId
  readonly #sharedPort: SharedPort
  readonly #silentPeers: SilentPeers
  /**
   * The libp2p protocols of the stream, each with its version of Weir's protocol. The node that opens
   * the stream offers all of them, newest first, so that also agrees on the version.
   */
  readonly #protocols: ReadonlyMap<string, number>
  readonly #listener: LinkListener
  readonly #onFault: OnFault
  readonly #gossipStreams: GossipStreams
  readonly #timers: readonly NodeJS.Timeout[]
  readonly #channels = new Map<NodeId, PeerChannel>()
  /** Peers whose link this node is closing on purpose. */
  readonly #disconnected = new Set<NodeId>()
  readonly #openingPeers = new Set<NodeId>()
  /** Peers that connected before `acceptPeers`. Undefined afterwards. */
  #waitingPeers: (() => void)[] | undefined = []
  #isAborted = false

  constructor(
    dependencies: {
      readonly node: Libp2pNode
      readonly sharedPort: SharedPort
      readonly silentPeers: SilentPeers
      readonly self: NodeId
      readonly onFault: OnFault
    },
    { topic, events }: { readonly topic: string; readonly events: LinkListener },
  ) {
    this.#node = dependencies.node
    this.#self = dependencies.self
    this.#onFault = dependencies.onFault
    this.#sharedPort = dependencies.sharedPort
    this.#silentPeers = dependencies.silentPeers
    this.#protocols = new Map(
      SUPPORTED_PROTOCOL_VERSIONS.map((version) => [`/weir/frames/${version}/${topic}`, version]),
    )
    this.#listener = events
    this.#gossipStreams = new GossipStreams(dependencies.node.services.pubsub)
    this.#timers = [
      setInterval(() => this.#checkKeepalives(), KEEPALIVE_INTERVAL_MS).unref(),
      setInterval(() => this.#reconnectWithoutGossip(), GOSSIP_CHECK_INTERVAL_MS).unref(),
    ]
  }

  /**
   * Must be called before the node starts, because peers need the protocols as soon as they
   * connect.
   */
  async register(): Promise<void> {
    // One stream is in use. A second one is accepted only to reject it.
    const limits = { maxInboundStreams: 2, maxOutboundStreams: 2 }
    await this.#node.handle(
      [...this.#protocols.keys()],
      ({ connection, stream }) => this.#accept(connection, stream),
      limits,
    )
    this.#node.addEventListener('connection:open', ({ detail: connection }) => {
      this.#open(connection).catch((error) => this.#reportFailure(peerOf(connection), error))
    })
    this.#node.addEventListener('connection:close', ({ detail: connection }) => {
      this.#onConnectionClosed(peerOf(connection))
      this.#listener.onConnectionClosed()
    })
  }

  #onConnectionClosed(peer: NodeId): void {
    const reason = new Error('a connection to this peer was lost')
    if (this.#connectionsTo(peer).length === 0) this.#closeConnections(peer, reason)
    else {
      // Gossipsub may be opening its stream on another connection.
      setTimeout(() => {
        if (!this.#gossipStreams.isOpen(peer)) this.#closeConnections(peer, reason)
      }, GOSSIP_STREAM_MS).unref()
    }
  }

  /** One timer for all links, because each wake-up costs processor time. */
  #checkKeepalives(): void {
    for (const { keepalive } of this.#channels.values()) keepalive.check()
  }

  /** Gossipsub drops a peer for a message that it cannot read, and keeps the connection. */
  #reconnectWithoutGossip(): void {
    const connected = this.connectedPeers()
    const peers = this.peers().filter((peer) => !this.#isDirect(peer) || connected.has(peer))
    for (const peer of this.#gossipStreams.findLost(peers)) {
      this.#closeConnections(peer, new Error('there is no gossip with this peer'))
    }
  }

  /** Whether a peer has connected, and waits for `acceptPeers`. */
  get hasWaitingPeers(): boolean {
    return (this.#waitingPeers?.length ?? 0) > 0
  }

  /** Links open from now on. Peers that connect earlier must wait. */
  acceptPeers(): void {
    for (const resume of this.#waitingPeers ?? []) resume()
    this.#waitingPeers = undefined
  }

  has(peer: NodeId): boolean {
    return this.#channels.has(peer)
  }

  /** Whether there is a link, or this node is opening one on a connection. */
  hasOrOpens(peer: NodeId): boolean {
    return this.#channels.has(peer) || this.#openingPeers.has(peer)
  }

  /** Whether there is a link, or a connection whose link may open later. */
  isConnected(peer: NodeId): boolean {
    return this.#channels.has(peer) || this.#connectionsTo(peer).length > 0
  }

  get size(): number {
    return this.#channels.size
  }

  /** The peers with a direct link to which gossipsub cannot write. */
  peersWithoutGossip(): NodeId[] {
    return this.peers().filter((peer) => this.#isDirect(peer) && !this.#gossipStreams.isOpen(peer))
  }

  /** The linked peers. */
  peers(): NodeId[] {
    return [...this.#channels.keys()]
  }

  /** The peers with a connection of libp2p. */
  connectedPeers(): Set<NodeId> {
    return new Set(this.#node.getConnections().map(peerOf))
  }

  /** Makes a socket of `DirectLinks` the link to its peer, unless there is one. */
  addDirect(peer: NodeId, socket: Duplex, version: number, witness: Witness): void {
    if (this.#channels.has(peer) || this.#isAborted || socket.destroyed) {
      witness.close(true)
      socket.destroy()
      return
    }
    this.#run(peer, new PeerSocket(socket, witness), version)
  }

  /** Ends the link soon if the peer has closed it, and the news was lost. */
  probe(peer: NodeId): void {
    this.#channels.get(peer)?.keepalive.send()
  }

  send(peer: NodeId, frame: Uint8Array, isAlone?: boolean): boolean {
    return this.#channels.get(peer)?.send(frame, 'message', isAlone) ?? false
  }

  /** Returns false unless the link is a socket with room: gossip must not delay checks or end a link. */
  sendGossip(peer: NodeId, frame: Uint8Array): boolean {
    const channel = this.#channels.get(peer)
    const hasRoom = channel instanceof PeerSocket && channel.queuedBytes <= GOSSIP_QUEUED_BYTES_MAX
    return hasRoom && channel.send(frame, 'gossip')
  }

  isCongested(peer: NodeId): boolean {
    return (this.#channels.get(peer)?.queuedBytes ?? 0) > CONGESTED_BYTES
  }

  /** Reads nothing from the peer for this time. */
  pause(peer: NodeId, ms: number): void {
    this.#channels.get(peer)?.pause(ms)
  }

  /** Closes the link and all connections to this peer. */
  disconnect(peer: NodeId, reason: string): void {
    if (this.#channels.has(peer)) this.#disconnected.add(peer)
    this.#channels.get(peer)?.abort(undefined)
    this.#closeConnections(peer, new Error(reason))
  }

  /** Sends the queued frames to all peers, then closes their channels. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.#channels.values()].map((channel) => channel.close()))
  }

  abort(): void {
    this.#isAborted = true
    for (const timer of this.#timers) clearInterval(timer)
    this.#sharedPort.closeUnidentified()
    for (const channel of this.#channels.values()) channel.abort(undefined)
    for (const connection of this.#node.getConnections()) {
      connection.abort(new Error('this node stops'))
    }
  }

  async #open(connection: Connection): Promise<void> {
    await this.waitForStart()
    const peer = peerOf(connection)
    if (compareNodeIds(this.#self, peer) > 0) return
    if (this.#channels.has(peer) || this.#openingPeers.has(peer)) return
    this.#openingPeers.add(peer)
    try {
      const signal = AbortSignal.timeout(LINK_OPEN_TIMEOUT_MS)
      this.#addStream(
        connection,
        await connection.newStream([...this.#protocols.keys()], { signal }),
      )
    } catch (error) {
      this.#reportFailure(peer, error)
      connection.abort(asError(error))
    } finally {
      this.#openingPeers.delete(peer)
    }
    // Connections that opened meanwhile were ignored.
    const other = this.#connectionsTo(peer)[0]
    if (other !== undefined && !this.#channels.has(peer)) await this.#open(other)
  }

  async #accept(connection: Connection, stream: Stream): Promise<void> {
    await this.waitForStart()
    const peer = peerOf(connection)
    if (this.#channels.has(peer) || compareNodeIds(this.#self, peer) < 0) {
      // A second stream means that the peer has closed the first one, and this node has not noticed
      // yet.
      this.#onFault({ type: 'unexpected-stream', peer })
      this.disconnect(peer, 'this stream was not to be opened')
      return
    }
    this.#addStream(connection, stream)
  }

  /** Resolves after `acceptPeers`. */
  async waitForStart(): Promise<void> {
    const waitingPeers = this.#waitingPeers
    if (waitingPeers !== undefined) await new Promise<void>((resume) => waitingPeers.push(resume))
  }

  #addStream(connection: Connection, stream: Stream): void {
    const peer = peerOf(connection)
    const channel = new PeerStream(stream)
    // While the stream was being opened, the connection may have closed, or the peer may have
    // reconnected.
    if (connection.status !== 'open' || this.#channels.has(peer)) {
      channel.abort(undefined)
      return
    }
    this.#onFault({ type: 'no-direct-link', peer })
    this.#run(peer, channel, this.#protocols.get(stream.protocol ?? '') ?? OLDEST_PROTOCOL_VERSION)
  }

  #run(peer: NodeId, channel: PeerChannel, version: number): void {
    this.#channels.set(peer, channel)
    const onActivity = this.#silentPeers.add(peer)
    this.#listener.onLinkUp(peer, version)
    channel
      .run((frame, kind) => {
        if (kind === 'gossip') return this.#listener.onGossipFrame(peer, frame)
        onActivity()
        this.#listener.onFrame(peer, frame)
      })
      .then((failure) => this.#onChannelEnd(peer, channel, failure))
      .catch((error) => this.#reportFailure(peer, error))
  }

  #onChannelEnd(peer: NodeId, channel: PeerChannel, failure: Error | undefined): void {
    if (failure !== undefined) this.#onFault(faultOf(peer, failure))
    this.#channels.delete(peer)
    this.#silentPeers.remove(peer)
    this.#closeConnections(peer, failure ?? new Error('the stream has ended'))
    if (failure instanceof OversizeFrameError) this.#listener.onOversizedFrame(peer)
    const witnessed = channel instanceof PeerSocket ? channel.isClosedByPeer : undefined
    // A reset may come from a firewall. `EPIPE` follows a FIN.
    const isEnded = witnessed ?? (failure === undefined || errorCodeOf(failure) === 'EPIPE')
    this.#listener.onLinkDown(peer, !this.#disconnected.delete(peer) && isEnded)
  }

  #closeConnections(peer: NodeId, reason: Error): void {
    // Close the channel first, so that its end does not count as a failure.
    if (!this.#isDirect(peer)) this.#channels.get(peer)?.abort(undefined)
    for (const connection of this.#connectionsTo(peer)) connection.abort(reason)
  }

  #isDirect(peer: NodeId): boolean {
    return this.#channels.get(peer) instanceof PeerSocket
  }

  #connectionsTo(peer: NodeId): Connection[] {
    const isOpen = (connection: Connection) =>
      connection.status === 'open' && peerOf(connection) === peer
    return this.#node.getConnections().filter(isOpen)
  }

  #reportFailure(peer: NodeId, thrown: unknown): void {
    this.#onFault(faultOf(peer, asError(thrown)))
  }
}

function peerOf(connection: Connection): NodeId {
  return internId(connection.remotePeer.toString())
}

function faultOf(peer: NodeId, error: Error): Libp2pFault {
  if (error instanceof OversizeFrameError) {
    return { type: 'oversize-frame', peer, bytes: error.bytes }
  }
  if (error instanceof SendQueueFullError) {
    return { type: 'backlog-exceeded', peer, bytes: error.bytes }
  }
  return { type: 'link-failed', peer, reason: errorCodeOf(error), error }
}
