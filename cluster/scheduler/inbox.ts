import type { NodeId } from '../../crdt/node-id.ts'

/** A smaller frame counts with this size, because its objects need memory, too. */
const FRAME_BYTES_MIN = 512

/** Frames that wait. The peers take turns, and the frames of one peer keep their order. */
export class Inbox {
  /** The size of all frames. */
  bytes = 0
  readonly #deliver: (from: NodeId, frame: Uint8Array) => void
  /** No queue is empty. The first one has the next turn. */
  readonly #queues = new Map<NodeId, Uint8Array[]>()

  constructor(deliver: (from: NodeId, frame: Uint8Array) => void) {
    this.#deliver = deliver
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0
  }

  has(peer: NodeId): boolean {
    return this.#queues.has(peer)
  }

  add(from: NodeId, frame: Uint8Array): void {
    const queue = this.#queues.get(from) ?? []
    queue.push(frame)
    this.#queues.set(from, queue)
    this.bytes += bytesOf(frame)
  }

  deliverNext(): void {
    const peer = this.#queues.keys().next().value
    if (peer !== undefined) this.#deliverFrom(peer)
  }

  /** Delivers all frames of this peer. */
  flush(peer: NodeId): void {
    while (this.has(peer)) this.#deliverFrom(peer)
  }

  flushAll(): void {
    while (!this.isEmpty) this.deliverNext()
  }

  discard(peer: NodeId): void {
    for (const frame of this.#queues.get(peer) ?? []) this.bytes -= bytesOf(frame)
    this.#queues.delete(peer)
  }

  /** The peer then lines up behind all others. */
  #deliverFrom(peer: NodeId): void {
    const queue = this.#queues.get(peer) as Uint8Array[]
    const frame = queue.shift() as Uint8Array
    this.bytes -= bytesOf(frame)
    this.#queues.delete(peer)
    if (queue.length > 0) this.#queues.set(peer, queue)
    this.#deliver(peer, frame)
  }
}

function bytesOf(frame: Uint8Array): number {
  return Math.max(FRAME_BYTES_MIN, frame.length)
}
