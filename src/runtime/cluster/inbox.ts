import { peekKind } from '../../../cluster/wire/message-codec.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { BackgroundWork } from '../timing/background-work.ts'

/** These messages move many keys or members, and after a change most peers send them at once. */
const BULK: ReadonlySet<ReturnType<typeof peekKind>> = new Set([
  'repair',
  'digest',
  'ownership-transfer',
  'membership-sync',
] as const)
/** The messages that a check waits for. */
const AWAITED: ReadonlySet<ReturnType<typeof peekKind>> = new Set([
  'forward',
  'reply',
  'key-fetch',
] as const)

/** How long a step delivers messages. Longer: checks wait for it. */
const STEP_MS = 5
/** Steps grow with the backlog, so that a busy node keeps up. With this many bytes, they take twice as long. */
const STEP_BYTES = 256 * 1024
/** Above this size of all waiting frames, each new one makes room at once. That slows its sender down. */
export const INBOX_BYTES_MAX = 4 * 1024 * 1024
/** A smaller frame counts with this size, because its objects need memory, too. */
const FRAME_BYTES_MIN = 512

/**
 * Lets the messages of peers wait, so that checks come first. When 75 pods leave, each node that stays gets
 * seconds of work from them within one turn of its event loop.
 *
 * Bulk messages wait, and are delivered in short steps. While clients are connecting, so do all others that
 * no check waits for. The messages of one peer keep their order, so the protocol sees only a slower link.
 */
export class Inbox {
  readonly #deliver: (from: NodeId, frame: Uint8Array) => void
  readonly #background: Pick<BackgroundWork, 'schedule' | 'isAccepting'>
  readonly #nowMs: () => number
  /** No queue is empty. The first one has the next turn. */
  readonly #queues = new Map<NodeId, Uint8Array[]>()
  /** The peers whose next frame is no bulk. They come before the others. */
  readonly #hurried = new Set<NodeId>()
  #bytes = 0

  constructor(
    deliver: (from: NodeId, frame: Uint8Array) => void,
    background: Pick<BackgroundWork, 'schedule' | 'isAccepting'>,
    nowMs = () => performance.now(),
  ) {
    this.#deliver = deliver
    this.#background = background
    this.#nowMs = nowMs
  }

  /** Returns whether the frame waits. */
  add(from: NodeId, frame: Uint8Array): boolean {
    const kind = peekKind(frame)
    const mayWait = BULK.has(kind) || this.#background.isAccepting || this.#queues.has(from)
    if (!mayWait || AWAITED.has(kind)) {
      this.deliverNow(from, frame)
      return false
    }
    if (this.#queues.size === 0) this.#schedule()
    const queue = this.#queues.get(from) ?? []
    if (queue.push(frame) === 1) this.#lineUp(from, queue)
    this.#bytes += bytesOf(frame)
    while (this.#bytes > INBOX_BYTES_MAX) this.#deliverNext()
    return true
  }

  deliverNow(from: NodeId, frame: Uint8Array): void {
    this.flush(from)
    this.#deliver(from, frame)
  }

  /** The peers that have a waiting frame of this kind. */
  sendersOf(kind: ReturnType<typeof peekKind>): NodeId[] {
    const isOfKind = (frame: Uint8Array) => peekKind(frame) === kind
    return [...this.#queues].filter(([, queue]) => queue.some(isOfKind)).map(([peer]) => peer)
  }

  /** For a peer that is blocked. */
  discard(peer: NodeId): void {
    for (const frame of this.#queues.get(peer) ?? []) this.#bytes -= bytesOf(frame)
    this.#lineUp(peer, [])
  }

  /** Delivers all messages of this peer. Call it before its link changes. */
  flush(peer: NodeId): void {
    while (this.#queues.has(peer)) this.#deliverFrom(peer)
  }

  flushAll(): void {
    while (this.#queues.size > 0) this.#deliverNext()
  }

  #schedule(): void {
    this.#background.schedule('messages', this.#step)
  }

  readonly #step = (): void => {
    const endMs = this.#nowMs() + STEP_MS * (1 + this.#bytes / STEP_BYTES)
    try {
      do this.#deliverNext()
      while (this.#queues.size > 0 && this.#nowMs() < endMs)
    } finally {
      if (this.#queues.size > 0) this.#schedule()
    }
  }

  #deliverNext(): void {
    const peer = this.#hurried.keys().next().value ?? this.#queues.keys().next().value
    if (peer !== undefined) this.#deliverFrom(peer)
  }

  #deliverFrom(peer: NodeId): void {
    const queue = this.#queues.get(peer) as Uint8Array[]
    const frame = queue.shift() as Uint8Array
    this.#bytes -= bytesOf(frame)
    this.#lineUp(peer, queue)
    this.#deliver(peer, frame)
  }

  /** Puts the peer behind all others, if it has a frame left. */
  #lineUp(peer: NodeId, queue: Uint8Array[]): void {
    this.#queues.delete(peer)
    this.#hurried.delete(peer)
    const next = queue[0]
    if (next === undefined) return
    this.#queues.set(peer, queue)
    if (!BULK.has(peekKind(next))) this.#hurried.add(peer)
  }
}

function bytesOf(frame: Uint8Array): number {
  return Math.max(FRAME_BYTES_MIN, frame.length)
}
