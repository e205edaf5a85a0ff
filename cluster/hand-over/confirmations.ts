import type { NodeId } from '../../crdt/node-id.ts'
import type { Outbox } from '../outbox.ts'
import { FIRST_HAND_OVER_ID, type HandOverSentMessage } from './hand-over-message.ts'

/** A node that has left asks a peer again for its confirmation after this time. */
const HAND_OVER_RESEND_MS = 5_000

/**
 * The confirmations for which a leaving node waits. A link keeps its order, so only the last request to
 * each peer matters: its confirmation covers everything before it.
 */
export class Confirmations {
  readonly #outbox: Outbox
  readonly #awaited = new Map<NodeId, { readonly request: HandOverSentMessage; sentMs: number }>()
  /** The peers that were asked to confirm everything, since the last `invalidate`. */
  readonly #askedForAll = new Set<NodeId>()
  #nextId = FIRST_HAND_OVER_ID

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  request(peer: NodeId, extent: HandOverSentMessage['extent'], nowMs: number): void {
    const request = { type: 'hand-over-sent', id: this.#nextId++, extent } as const
    this.#awaited.set(peer, { request, sentMs: nowMs })
    this.#outbox.send(peer, request)
  }

  requestAllOnce(peer: NodeId, nowMs: number): void {
    if (!this.#askedForAll.has(peer)) this.request(peer, 'all', nowMs)
    this.#askedForAll.add(peer)
  }

  hasConfirmedAll(peer: NodeId): boolean {
    return this.#askedForAll.has(peer) && !this.isAwaited(peer)
  }

  /** There is more to send, which earlier requests do not cover. */
  invalidate(): void {
    this.#askedForAll.clear()
  }

  isAwaited(peer: NodeId): boolean {
    return this.#awaited.has(peer)
  }

  onConfirmed(peer: NodeId, id: number): void {
    if (this.#awaited.get(peer)?.request.id === id) this.#awaited.delete(peer)
  }

  forget(peer: NodeId): void {
    this.#awaited.delete(peer)
    this.#askedForAll.delete(peer)
  }

  /** Repeats requests, because an overloaded peer may not have answered them. */
  tick(nowMs: number): void {
    for (const [peer, awaited] of this.#awaited) {
      if (nowMs - awaited.sentMs < HAND_OVER_RESEND_MS) continue
      awaited.sentMs = nowMs
      this.#outbox.send(peer, awaited.request)
    }
  }
}
