import type { Random } from '../../../cluster/random.ts'
import type { Transport } from '../../../cluster/transport.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { EventQueue } from '../event-queue.ts'
import { getOrCreate } from '../maps.ts'
import { Endpoint, type Fabric, type TrafficCount, TrafficCounter } from './endpoint.ts'
import { chance, type Delay, drawDelayMs, NetworkPath } from './network-path.ts'

export { memoryAddress, REDIAL_MS } from './endpoint.ts'

/** Mesh degree of broadcasts by default: the same as in production. */
const DEFAULT_FANOUT = 3

export interface NetworkOptions {
  readonly random: Random
  /** Latency of every path without a latency of its own. */
  readonly delay: Delay
  /** Bandwidth of a path in bytes per millisecond. By default a frame's size costs no time. */
  readonly bytesPerMs?: number
  /**
   * The number of peers to which each node relays a broadcast: at least this many, and on average
   * hardly more. It is gossipsub's mesh degree, by default 3. A node with at most one link more
   * uses all its links.
   */
  readonly fanout?: number
  /**
   * Share of copies, in [0, 1], that are lost on one hop between relays. A node receives as many
   * copies as the fanout and relays the first one. Therefore lost copies usually delay a broadcast
   * and do not end it.
   */
  readonly copyLoss?: number
  /**
   * Share of receivers, in [0, 1], that never receive a broadcast, whichever copies arrive. They
   * still relay it. Unlike `copyLoss`, the effect does not depend on cluster size and fanout.
   */
  readonly gossipLoss?: number
  /** Share of receivers, in [0, 1], that receive a broadcast twice. */
  readonly gossipDuplicates?: number
  /**
   * Share of receivers, in [0, 1], that receive a broadcast later than it arrives, and so out of
   * order.
   */
  readonly gossipLate?: { readonly share: number; readonly delay: Delay }
}

/** A broadcast in flight. */
interface Broadcast {
  readonly author: Endpoint
  readonly frame: Uint8Array
  /**
   * By endpoint index: when the earliest copy arrives or has arrived. `Infinity` before a copy is
   * sent.
   */
  readonly arrivesAtMs: Float64Array
}

/**
 * The network of a simulation: hosts, paths between them, and virtual time. It keeps the promises
 * of `Transport` and no others, with the configured latency and losses. Equal seeds and equal calls
 * give equal deliveries.
 *
 * A peer can be lost in two ways. After `kill` the host still answers: it resets links and refuses
 * new connections. After `cut` there is silence: nothing arrives, no error is reported, and streams
 * stall until the path heals.
 */
export class Network implements Fabric {
  readonly random: Random
  readonly fanout: number
  readonly #options: NetworkOptions
  readonly #queue = new EventQueue()
  readonly #hosts = new Map<NodeId, Endpoint>()
  readonly #paths = new Map<NodeId, Map<NodeId, NetworkPath>>()
  readonly #traffic = new Map<NodeId, { sent: TrafficCounter; received: TrafficCounter }>()
  readonly #onPathArrival = (path: NetworkPath) => this.#deliverNext(path)
  #endpointCount = 0
  #nowMs = 0
  #events = 0

  constructor(options: NetworkOptions) {
    this.#options = options
    this.random = options.random
    this.fanout = options.fanout ?? DEFAULT_FANOUT
  }

  /** Starts a node, for the first time or again after `kill`. */
  startEndpoint(id: NodeId): Transport {
    if (this.#hosts.get(id)?.isAlive) throw new Error(`${id} is running already: kill it first`)
    const endpoint = new Endpoint(this, id, this.#endpointCount++, this.#countersOf(id))
    this.#hosts.set(id, endpoint)
    return endpoint
  }

  get nowMs(): number {
    return this.#nowMs
  }

  /** The number of events so far: packets that arrived and other scheduled callbacks. */
  get events(): number {
    return this.#events
  }

  /**
   * The frames that a node has sent and received since the simulation began, in all its processes.
   * Each copy of a broadcast counts on each hop.
   */
  traffic(id: NodeId): { readonly sent: TrafficCount; readonly received: TrafficCount } {
    return this.#countersOf(id)
  }

  /** The time of the next event. `Infinity` if nothing is scheduled. */
  nextEventAtMs(): number {
    return this.#queue.nextEventAtMs()
  }

  /** Runs all events up to this time. Time never goes back. */
  runUntil(nowMs: number): void {
    const queue = this.#queue
    for (let atMs = queue.nextEventAtMs(); atMs <= nowMs; atMs = queue.nextEventAtMs()) {
      this.#nowMs = atMs
      this.#events += 1
      queue.pop()?.()
    }
    this.#nowMs = Math.max(this.#nowMs, nowMs)
  }

  /** Ends the process. Links of its peers are reset, and new connections to it are refused. */
  kill(id: NodeId): void {
    this.#hosts.get(id)?.close()
  }

  /** Blocks both directions between two nodes. */
  cut(a: NodeId, b: NodeId): void {
    this.cutOneWay(a, b)
    this.cutOneWay(b, a)
  }

  cutOneWay(from: NodeId, to: NodeId): void {
    this.path(from, to).cut()
    this.#hosts.get(from)?.mesh.invalidate()
  }

  /** The cut between two nodes becomes a firewall that rejects: it resets their link, and refuses dials. */
  reject(a: NodeId, b: NodeId): void {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      const path = this.path(from, to)
      if (path.isOpen) continue
      path.isRejected = true
      this.#hosts.get(from)?.resetLinkTo(to)
    }
  }

  /** Cuts a host off from all other hosts. */
  isolate(id: NodeId): void {
    for (const other of this.#hosts.keys()) if (other !== id) this.cut(id, other)
  }

  /** Connects a host again. This also heals cuts that other faults made. */
  reconnect(id: NodeId): void {
    for (const other of this.#hosts.keys()) if (other !== id) this.heal(id, other)
  }

  heal(a: NodeId, b: NodeId): void {
    this.#healPath(a, this.path(a, b))
    this.#healPath(b, this.path(b, a))
  }

  healAll(): void {
    for (const [from, paths] of this.#paths) {
      for (const path of paths.values()) this.#healPath(from, path)
    }
  }

  setDelay(from: NodeId, to: NodeId, delay: Delay): void {
    this.path(from, to).delay = delay
  }

  setBandwidth(from: NodeId, to: NodeId, bytesPerMs: number): void {
    this.path(from, to).bytesPerMs = bytesPerMs
  }

  /** Delays everything from one host to another. Then it arrives at once, and nothing is lost. */
  clog(from: NodeId, to: NodeId, forMs: number): void {
    const path = this.path(from, to)
    path.cloggedUntilMs = Math.max(path.cloggedUntilMs, this.#nowMs + forMs)
  }

  scheduleAfter(afterMs: number, callback: () => void): void {
    this.#queue.push(this.#nowMs + afterMs, callback)
  }

  // `Fabric`: the methods that endpoints use.

  host(id: NodeId): Endpoint | undefined {
    return this.#hosts.get(id)
  }

  path(from: NodeId, to: NodeId): NetworkPath {
    return getOrCreate(
      getOrCreate(this.#paths, from, () => new Map()),
      to,
      () => {
        const { delay, bytesPerMs = Number.POSITIVE_INFINITY } = this.#options
        return new NetworkPath(delay, bytesPerMs, this.#onPathArrival)
      },
    )
  }

  sendPacket(path: NetworkPath, bytes: number, packet: () => void): void {
    path.enqueue(packet)
    this.#scheduleArrival(path, bytes)
  }

  /**
   * Delivers a broadcast to all endpoints that links connect to its author. Mesh peers relay it
   * immediately, and each hop costs the latency of its path. Copies in flight are lost when their
   * path is cut.
   */
  relayBroadcast(author: Endpoint, frame: Uint8Array): void {
    const arrivesAtMs = new Float64Array(this.#endpointCount).fill(Number.POSITIVE_INFINITY)
    arrivesAtMs[author.index] = this.#nowMs
    this.#relay(author, { author, frame, arrivesAtMs })
  }

  /** Sends a copy to each mesh peer. A copy is dropped if the peer receives an earlier one. */
  #relay(relay: Endpoint, broadcast: Broadcast): void {
    const { frame, arrivesAtMs } = broadcast
    for (const { peer, path } of relay.mesh.hops(this.#nowMs)) {
      if (peer === broadcast.author) continue
      relay.sent.add(frame.length)
      if (chance(this.#options.copyLoss ?? 0, this.random)) continue
      peer.received.add(frame.length)
      const earliestMs = arrivesAtMs[peer.index] ?? 0
      if (earliestMs <= this.#nowMs) continue
      const atMs = path.arrivesAtMs(frame.length, this.#nowMs, this.random)
      if (atMs >= earliestMs) continue
      arrivesAtMs[peer.index] = atMs
      this.#queue.push(atMs, () => this.#onCopyArrival(peer, path, atMs, broadcast))
    }
  }

  /** Handles the arrival of a copy. Only the first copy is delivered and relayed. */
  #onCopyArrival(peer: Endpoint, path: NetworkPath, atMs: number, broadcast: Broadcast): void {
    const { arrivesAtMs } = broadcast
    if (arrivesAtMs[peer.index] !== atMs) return
    if (!path.isOpen || !peer.isAlive) {
      arrivesAtMs[peer.index] = Number.POSITIVE_INFINITY
    } else if (path.cloggedUntilMs > this.#nowMs) {
      const laterMs = path.cloggedUntilMs
      arrivesAtMs[peer.index] = laterMs
      this.#queue.push(laterMs, () => this.#onCopyArrival(peer, path, laterMs, broadcast))
    } else {
      this.#relay(peer, broadcast)
      this.#deliverBroadcast(peer, path, broadcast)
    }
  }

  #deliverBroadcast(peer: Endpoint, path: NetworkPath, { author, frame }: Broadcast): void {
    const { gossipLoss = 0, gossipDuplicates = 0, gossipLate } = this.#options
    if (chance(gossipLoss, this.random)) return
    if (chance(gossipDuplicates, this.random)) {
      this.scheduleAfter(drawDelayMs(path.delay, this.random), () => {
        if (path.isOpen) peer.deliverBroadcast(author.self, frame)
      })
    }
    if (gossipLate !== undefined && chance(gossipLate.share, this.random)) {
      this.scheduleAfter(drawDelayMs(gossipLate.delay, this.random), () =>
        peer.deliverBroadcast(author.self, frame),
      )
    } else {
      peer.deliverBroadcast(author.self, frame)
    }
  }

  #scheduleArrival(path: NetworkPath, bytes: number): void {
    const atMs = path.arrivesInOrderAtMs(bytes, this.#nowMs, this.random)
    this.#queue.push(atMs, path.onArrival)
  }

  #deliverNext(path: NetworkPath): void {
    if (path.cloggedUntilMs > this.#nowMs) this.#queue.push(path.cloggedUntilMs, path.onArrival)
    else path.deliverNext()
  }

  #healPath(from: NodeId, path: NetworkPath): void {
    if (path.isOpen) return
    for (let arrivals = path.heal(); arrivals > 0; arrivals--) this.#scheduleArrival(path, 0)
    this.#hosts.get(from)?.mesh.invalidate()
  }

  #countersOf(id: NodeId): { readonly sent: TrafficCounter; readonly received: TrafficCounter } {
    return getOrCreate(this.#traffic, id, () => {
      return { sent: new TrafficCounter(), received: new TrafficCounter() }
    })
  }
}
