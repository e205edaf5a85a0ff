import type { Random } from '../../../cluster/random.ts'

/** The latency of a packet in milliseconds. It is drawn for every packet, uniformly. */
export interface Delay {
  readonly minMs: number
  readonly maxMs: number
  /** A share of packets, in [0, 1], takes longer: between `maxMs` and `tail.maxMs`. */
  readonly tail?: { readonly share: number; readonly maxMs: number }
}

/**
 * One direction between two hosts. Packets that must stay in order are queued. While the path is
 * cut or clogged they are kept, not lost, as TCP retransmits until the network is back. The path
 * has no clock: the network calls `onArrival` once for every packet that was sent.
 */
export class NetworkPath {
  delay: Delay
  /** Bandwidth. A frame waits until the frames before it have passed. */
  bytesPerMs: number
  /** No packet arrives before this time. Then all delayed packets arrive at once, in order. */
  cloggedUntilMs = 0
  /** Whether a firewall refuses connections on this path. That ends with its cut. */
  isRejected = false
  #isOpen = true
  /**
   * The next packet to arrive. It has its own field because most of a million paths carry one
   * packet at a time.
   */
  #nextPacket: (() => void) | undefined
  #queuedPackets: (() => void)[] | undefined
  /** Arrivals that were due while the path was cut. */
  #heldArrivals = 0
  /** No packet arrives before the one that was sent before it. */
  #lastArrivalMs = 0
  /** When everything sent so far has left. */
  #idleAtMs = 0
  /** The callback to schedule for each arrival on this path. */
  readonly onArrival: () => void

  constructor(delay: Delay, bytesPerMs: number, arrival: (path: NetworkPath) => void) {
    this.delay = delay
    this.bytesPerMs = bytesPerMs
    this.onArrival = () => arrival(this)
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Arrival time of a packet sent now that may overtake others and be overtaken. */
  arrivesAtMs(bytes: number, nowMs: number, random: Random): number {
    const atMs = this.#departsAtMs(bytes, nowMs) + drawDelayMs(this.delay, random)
    return Math.max(atMs, this.cloggedUntilMs)
  }

  /** Arrival time of a packet sent now that arrives after all packets sent before it. */
  arrivesInOrderAtMs(bytes: number, nowMs: number, random: Random): number {
    const atMs = this.arrivesAtMs(bytes, nowMs, random)
    if (atMs > this.#lastArrivalMs) this.#lastArrivalMs = atMs
    return this.#lastArrivalMs
  }

  enqueue(packet: () => void): void {
    if (this.#nextPacket === undefined) this.#nextPacket = packet
    else if (this.#queuedPackets === undefined) this.#queuedPackets = [packet]
    else this.#queuedPackets.push(packet)
  }

  /** Delivers the oldest packet, whichever packet the arrival was scheduled for. */
  deliverNext(): void {
    if (!this.#isOpen) {
      this.#heldArrivals += 1
      return
    }
    const packet = this.#nextPacket
    this.#nextPacket = this.#queuedPackets?.shift()
    packet?.()
  }

  cut(): void {
    this.#isOpen = false
  }

  /** Reopens the path and returns how many arrivals have to be scheduled again. */
  heal(): number {
    const heldArrivals = this.#heldArrivals
    this.#isOpen = true
    this.isRejected = false
    this.#heldArrivals = 0
    return heldArrivals
  }

  #departsAtMs(bytes: number, nowMs: number): number {
    if (this.bytesPerMs === Number.POSITIVE_INFINITY) return nowMs
    const fromMs = Math.max(this.#idleAtMs, nowMs)
    this.#idleAtMs = fromMs + Math.ceil((bytes * 1_000) / this.bytesPerMs) / 1_000
    return this.#idleAtMs
  }
}

/** Draws a latency in whole microseconds. */
export function drawDelayMs(delay: Delay, random: Random): number {
  const { minMs, maxMs, tail } = delay
  if (tail !== undefined && chance(tail.share, random)) return uniformMs(maxMs, tail.maxMs, random)
  return uniformMs(minMs, maxMs, random)
}

/** Returns true with the given probability, in [0, 1]. */
export function chance(share: number, random: Random): boolean {
  return share > 0 && random.nextInt(1_000_000) < share * 1_000_000
}

function uniformMs(minMs: number, maxMs: number, random: Random): number {
  return maxMs > minMs ? minMs + random.nextInt((maxMs - minMs) * 1_000 + 1) / 1_000 : minMs
}
