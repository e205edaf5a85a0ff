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

  constructor(dependencies: HandOverDependencies) {
    this.#dependencies = dependencies
  }

  /** The counts have arrived before this message, so they are merged. */
  onSent(from: NodeId, { id, extent }: HandOverSentMessage): void {
    if (extent === 'all') this.#completePeers.add(from)
    // Each tick confirms one part, so parts arrive no faster than this node merges them.
    this.#dependencies.antiEntropy.confirm(from, id, extent === 'all' ? 'now' : 'in-turn')
  }

  /** Counts of this peer had no room here. A peer that stays still has them, but a leaver takes them along. */
  onCountsDropped(peer: NodeId): void {
    if (!this.#hasLeft(peer) || !this.#isStaying || this.#droppedPeers.has(peer)) return
    this.#droppedPeers.add(peer)
    this.#dependencies.outbox.emit({ type: 'hand_over_dropped', peer })
  }

  /** If a leaver ends too early, its keys get their new copies as after a crash: from the other replicas. */
  onLinkDown(peer: NodeId): void {
    const { replicaSets, antiEntropy, outbox } = this.#dependencies
    const wasComplete = this.#completePeers.delete(peer)
    this.#droppedPeers.delete(peer)
    if (wasComplete || !this.#hasLeft(peer) || !replicaSets.isPartial) return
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
