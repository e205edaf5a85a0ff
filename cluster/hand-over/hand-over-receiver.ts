import type { NodeId } from '../../crdt/node-id.ts'
import type { HandOverDependencies } from './hand-over.ts'
import type { HandOverSentMessage } from './hand-over-message.ts'

/** The other end of a `HandOver`: confirms the counts of peers that leave, and reports those that it lacks. */
export class HandOverReceiver {
  readonly #dependencies: HandOverDependencies
  /** Linked peers that have sent all their counts. */
  readonly #completePeers = new Set<NodeId>()
  /** Linked peers for which `hand_over_dropped` is reported already. */
  readonly #droppedPeers = new Set<NodeId>()
  /** The id of the part for whose confirmation each peer waits, oldest first. */
  readonly #unconfirmedParts = new Map<NodeId, number>()

  constructor(dependencies: HandOverDependencies) {
    this.#dependencies = dependencies
  }

  /** Whether work is in progress that needs the next tick. */
  get isActive(): boolean {
    return this.#unconfirmedParts.size > 0
  }

  /** Whether a peer has left, and has not sent all its counts yet. */
  get awaitsCounts(): boolean {
    return this.#dependencies.membership.leavingPeers().some((id) => !this.#completePeers.has(id))
  }

  /** The counts have arrived before this message, so they are merged. */
  onSent(from: NodeId, { id, extent }: HandOverSentMessage): void {
    if (extent === 'part') {
      this.#unconfirmedParts.set(from, id)
      return
    }
    this.#completePeers.add(from)
    this.#confirm(from, id)
  }

  /** Confirms one part. Its sender waits for that, so parts arrive no faster than this node merges them. */
  tick(): void {
    const [oldest] = this.#unconfirmedParts
    if (oldest === undefined) return
    const [peer, id] = oldest
    this.#unconfirmedParts.delete(peer)
    this.#confirm(peer, id)
  }

  #confirm(peer: NodeId, id: number): void {
    this.#dependencies.outbox.send(peer, { type: 'hand-over-confirmed', id })
  }

  /** Counts of this peer had no room here. A peer that stays still has them, but a leaver takes them along. */
  onCountsDropped(peer: NodeId): void {
    if (!this.#hasLeft(peer) || !this.#isStaying || this.#droppedPeers.has(peer)) return
    this.#droppedPeers.add(peer)
    this.#dependencies.outbox.emit({ type: 'hand_over_dropped', peer })
  }

  /** If a leaver ends too early, its keys get their new copies as after a crash: from the other replicas. */
  onLinkDown(peer: NodeId): void {
    const { membership, antiEntropy, outbox } = this.#dependencies
    const wasComplete = this.#completePeers.delete(peer)
    this.#unconfirmedParts.delete(peer)
    this.#droppedPeers.delete(peer)
    if (wasComplete || !this.#hasLeft(peer) || !membership.mode.isPartial) return
    antiEntropy.compareWithAllSoon()
    if (this.#isStaying) outbox.emit({ type: 'hand_over_aborted', peer })
  }

  #hasLeft(peer: NodeId): boolean {
    return this.#dependencies.membership.record(peer)?.state === 'left'
  }

  get #isStaying(): boolean {
    return this.#dependencies.membership.self.state === 'active'
  }
}
