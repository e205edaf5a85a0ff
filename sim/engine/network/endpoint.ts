import { CONNECTED_NODES_MAX } from '../../../cluster/membership/cluster-mode.ts'
import type { Random } from '../../../cluster/random.ts'
import type { Transport, TransportListener } from '../../../cluster/transport.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { type Processor, WORK_MS } from '../host/processor.ts'
import { BroadcastMesh } from './broadcast-mesh.ts'
import type { NetworkPath } from './network-path.ts'

/** Pause before a peer that refused a connection is dialled again, in milliseconds. */
export const REDIAL_MS = 500

/** The address of a node in this network. */
export function memoryAddress(id: NodeId): string {
  return `memory:${id}`
}

/** Frames that a node has sent or received. Every copy of a broadcast counts as one. */
export interface TrafficCount {
  readonly messages: number
  readonly bytes: number
}

export class TrafficCounter implements TrafficCount {
  messages = 0
  bytes = 0

  add(bytes: number): void {
    this.messages += 1
    this.bytes += bytes
  }
}

/** The part of the network that endpoints use. */
export interface Fabric {
  readonly nowMs: number
  readonly fanout: number
  readonly random: Random
  host(id: NodeId): Endpoint | undefined
  path(from: NodeId, to: NodeId): NetworkPath
  scheduleAfter(afterMs: number, callback: () => void): void
  /** Sends one packet. Packets on one path arrive in order. */
  sendPacket(path: NetworkPath, bytes: number, packet: () => void): void
  relayBroadcast(author: Endpoint, frame: Uint8Array): void
}

/** Bytes of a packet that opens or resets a link: an empty TCP segment. */
const CONTROL_BYTES = 40
/** A turn of a process that starts a dial. */
const TURN_MS = 2
/** Until a firewall has refused a dial. */
const REJECTION_MS = 1

/** One connection. Its two ends open and close at different times. */
interface Link {
  readonly dialler: Endpoint
  readonly acceptor: Endpoint
  /** The path from the dialler to the acceptor, and the path back. */
  readonly outgoing: NetworkPath
  readonly incoming: NetworkPath
}

/**
 * The endpoint of one process of a node. A handshake of three packets opens a link. The link is
 * open at one end when that end knows that the other end can receive from it. As in TCP, a packet
 * for a link that the receiver does not have is answered with a reset. Therefore both sides always
 * learn that a link is lost.
 */
export class Endpoint implements Transport {
  readonly self: NodeId
  isAlive = true
  /** Is charged with the work of the transport. */
  processor: Processor | undefined
  /** The number of this endpoint in the network, from 0. */
  readonly index: number
  readonly mesh: BroadcastMesh<Endpoint>
  readonly sent: TrafficCounter
  readonly received: TrafficCounter
  readonly #fabric: Fabric
  readonly #peerAddresses = new Map<NodeId, readonly string[]>()
  readonly #links = new Map<NodeId, Link>()
  readonly #waitingDials: NodeId[] = []
  readonly #dialling = new Set<NodeId>()
  /** Peers that refused a connection and will be dialled again. */
  readonly #redialPending = new Set<NodeId>()
  #listener: TransportListener | undefined
  #lastSent: Uint8Array = NO_FRAME

  constructor(
    fabric: Fabric,
    self: NodeId,
    number: number,
    traffic: { readonly sent: TrafficCounter; readonly received: TrafficCounter },
  ) {
    this.#fabric = fabric
    this.self = self
    this.index = number
    this.sent = traffic.sent
    this.received = traffic.received
    this.mesh = new BroadcastMesh<Endpoint>(this, fabric.fanout, fabric.random, {
      reachablePeers: () => this.#reachablePeers(),
      peersMax: () => this.#links.size,
      pathTo: (peer) => this.#pathTo(peer),
      canReply: (peer) => peer.#pathTo(this) !== undefined,
    })
  }

  attach(listener: TransportListener): void {
    if (this.#listener !== undefined) throw new Error('a transport has one listener')
    this.#listener = listener
  }

  broadcast(frame: Uint8Array): void {
    this.processor?.charge(WORK_MS.broadcast)
    if (this.isAlive) this.#fabric.relayBroadcast(this, frame.slice())
  }

  send(to: NodeId, frame: Uint8Array): boolean {
    const link = this.#links.get(to)
    if (link === undefined) return false
    const copy = this.#copyOf(frame)
    this.sent.add(copy.length)
    const peer = peerOf(link, this)
    this.#fabric.sendPacket(pathFrom(link, this), copy.length, () => peer.#receive(link, copy))
    return true
  }

  /**
   * Copies a frame, because the sender may reuse its buffer. A frame that goes to several peers in
   * a row is copied once.
   */
  #copyOf(frame: Uint8Array): Uint8Array {
    if (!areFramesEqual(frame, this.#lastSent)) this.#lastSent = frame.slice()
    return this.#lastSent
  }

  addPeer(peer: NodeId, addresses: readonly string[]): void {
    if (peer === this.self || !this.isAlive) return
    const known = this.#peerAddresses.get(peer)
    this.#peerAddresses.set(peer, addresses)
    const isChanged = known === undefined || known.join() !== addresses.join()
    if (!isChanged) return
    if (this.processor === undefined) this.#fabric.scheduleAfter(0, () => this.#dial(peer))
    else if (this.#waitingDials.push(peer) === 1) this.#dialInTurn()
  }

  /** As in `DirectLinks`, one dial starts in each turn of the process. */
  #dialInTurn(): void {
    const busyMs = (this.processor?.busyUntilMs ?? 0) - this.#fabric.nowMs
    this.#fabric.scheduleAfter(Math.max(TURN_MS, busyMs), () => {
      this.#dial(this.#waitingDials.shift() as NodeId)
      if (this.#waitingDials.length > 0) this.#dialInTurn()
    })
  }

  removePeer(peer: NodeId): void {
    this.#peerAddresses.delete(peer)
    const link = this.#links.get(peer)
    if (link === undefined) return
    this.#close(link)
    this.#fabric.scheduleAfter(0, () => this.#notify((listener) => listener.onLinkDown(peer)))
    this.#reset(link, true)
  }

  /** The link ends at this node, although the peer has not closed it. */
  resetLinkTo(peer: NodeId): void {
    const link = this.#links.get(peer)
    if (link !== undefined) this.#onLinkReset(link, false)
  }

  close(): void {
    if (!this.isAlive) return
    this.isAlive = false
    this.mesh.leave()
    for (const link of [...this.#links.values()]) {
      this.#reset(link, true)
      this.#close(link)
    }
  }

  /** The open path to a peer whose link is open at both ends. */
  #pathTo(peer: Endpoint): NetworkPath | undefined {
    const link = this.#links.get(peer.self)
    if (link === undefined || peerOf(link, this) !== peer || !peer.#hasLink(link)) return undefined
    const path = pathFrom(link, this)
    return path.isOpen ? path : undefined
  }

  deliverBroadcast(author: NodeId, frame: Uint8Array): void {
    this.processor?.charge(WORK_MS.broadcast)
    this.#deliver(author, frame)
  }

  #deliver(author: NodeId, frame: Uint8Array): void {
    if (this.isAlive) this.#requireListener().onFrame(author, frame)
  }

  *#reachablePeers(): Generator<Endpoint> {
    for (const link of this.#links.values()) {
      const peer = peerOf(link, this)
      if (peer.#hasLink(link) && pathFrom(link, this).isOpen) yield peer
    }
  }

  #dial(peer: NodeId): void {
    const isWanted =
      this.isAlive && this.#peerAddresses.get(peer)?.includes(memoryAddress(peer)) === true
    if (!isWanted || this.#links.has(peer) || this.#dialling.has(peer)) return
    if (this.#fabric.host(peer) === undefined) return
    this.#dialling.add(peer)
    if (this.#fabric.path(this.self, peer).isRejected)
      this.#fabric.scheduleAfter(REJECTION_MS, () => this.#onDialRefused(peer))
    else this.#sendControl(this.self, peer, () => this.#onDialRequest(peer))
  }

  /** The first packet of the handshake has arrived at the peer's host. */
  #onDialRequest(peer: NodeId): void {
    const host = this.#fabric.host(peer)
    if (host?.isAlive !== true) {
      this.#sendControl(peer, this.self, () => this.#onDialRefused(peer))
    } else if (host.#links.has(this.self) || (host.#dialling.has(this.self) && peer < this.self)) {
      // Both ends dialled. One connection is enough: the one that the node with the lower id
      // dialled.
      this.#dialling.delete(peer)
    } else {
      this.#sendControl(peer, this.self, () => this.#onDialAccepted(host))
    }
  }

  #onDialRefused(peer: NodeId): void {
    this.#dialling.delete(peer)
    if (this.#peerAddresses.has(peer))
      this.#notify((listener) => listener.onConnectionRefused(peer))
    if (this.#redialPending.has(peer)) return
    this.#redialPending.add(peer)
    this.#fabric.scheduleAfter(REDIAL_MS, () => {
      this.#redialPending.delete(peer)
      this.#dial(peer)
    })
  }

  /**
   * The second packet has arrived, so the peer can be heard. The third one opens the link at the
   * peer's end.
   */
  #onDialAccepted(acceptor: Endpoint): void {
    const peer = acceptor.self
    this.#dialling.delete(peer)
    if (!this.isAlive || !this.#peerAddresses.has(peer) || this.#links.has(peer)) return
    const outgoing = this.#fabric.path(this.self, peer)
    const incoming = this.#fabric.path(peer, this.self)
    const link: Link = { dialler: this, acceptor, outgoing, incoming }
    this.#open(link)
    this.#fabric.sendPacket(outgoing, CONTROL_BYTES, () => {
      if (acceptor.isAlive && !acceptor.#links.has(this.self)) acceptor.#open(link)
      else acceptor.#reset(link)
    })
  }

  #sendControl(from: NodeId, to: NodeId, packet: () => void): void {
    this.#fabric.sendPacket(this.#fabric.path(from, to), CONTROL_BYTES, packet)
  }

  #open(link: Link): void {
    const peer = peerOf(link, this)
    this.#links.set(peer.self, link)
    const hasConnection = Math.max(this.#links.size, peer.#links.size) < CONNECTED_NODES_MAX
    this.processor?.charge(hasConnection ? WORK_MS.connection : WORK_MS.directLink)
    this.mesh.invalidate()
    peer.mesh.invalidate()
    this.#notify((listener) => listener.onLinkUp(peer.self, PROTOCOL_VERSION))
  }

  #close(link: Link): void {
    const peer = peerOf(link, this)
    this.#links.delete(peer.self)
    this.mesh.invalidate()
    peer.mesh.invalidate()
  }

  #receive(link: Link, frame: Uint8Array): void {
    if (!this.#hasLink(link)) {
      this.#reset(link)
      return
    }
    this.received.add(frame.length)
    this.#deliver(peerOf(link, this).self, frame)
  }

  /** `isClosed`: this end closes the link. Otherwise its host answers a packet for a link that it lacks. */
  #reset(link: Link, isClosed = false): void {
    const peer = peerOf(link, this)
    this.#fabric.sendPacket(pathFrom(link, this), CONTROL_BYTES, () =>
      peer.#onLinkReset(link, isClosed),
    )
  }

  #onLinkReset(link: Link, isClosedByPeer: boolean): void {
    if (!this.#hasLink(link)) return
    const peer = peerOf(link, this).self
    this.#close(link)
    this.#notify((listener) => listener.onLinkDown(peer, isClosedByPeer))
    this.#dial(peer)
  }

  #hasLink(link: Link): boolean {
    return this.#links.get(peerOf(link, this).self) === link
  }

  #notify(event: (listener: TransportListener) => void): void {
    if (this.isAlive) event(this.#requireListener())
  }

  #requireListener(): TransportListener {
    if (this.#listener === undefined) throw new Error(`${this.self} has no listener attached`)
    return this.#listener
  }
}

const NO_FRAME = new Uint8Array(0)

function areFramesEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false
  return true
}

function peerOf(link: Link, end: Endpoint): Endpoint {
  return link.dialler === end ? link.acceptor : link.dialler
}

function pathFrom(link: Link, end: Endpoint): NetworkPath {
  return link.dialler === end ? link.outgoing : link.incoming
}
