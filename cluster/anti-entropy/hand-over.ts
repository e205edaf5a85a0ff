import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { isGone } from '../message.ts'
import type { ReplicatedState, ScanCursor } from '../replicated-state.ts'
import { HAND_OVER_SETTLE_MS, REPAIR_ROWS_PER_TICK } from '../resource-limits.ts'
import type { ReplicaSets } from '../ring/replica-sets.ts'
import type { AntiEntropy } from './anti-entropy.ts'

export interface HandOverDependencies {
  readonly membership: Membership
  readonly state: ReplicatedState
  readonly replicaSets: ReplicaSets
  readonly antiEntropy: AntiEntropy
  /** Whether earlier messages still wait to be sent to this peer. Default: never. */
  readonly isCongested?: ((peer: NodeId) => boolean) | undefined
}

/**
 * With partial replication, a node that has left sends all its counts to the replicas of their keys.
 * So the members that stay need not compare their counts with each other.
 *
 *     L → P  repair ...      the counts of the keys that P replicates
 *     L → P  empty digest    that is all
 *     P → L  repair, last    P has them
 *
 * If P has left before it answers, L has learned that earlier on the same stream, and begins again
 * with the new ring. If P leaves later, it hands the counts over itself. So they reach a node that
 * stays, however many leave at once.
 */
export class HandOver {
  readonly #dependencies: HandOverDependencies
  #isStarted = false
  /** The ring for which the counts are being sent, or were sent. */
  #view: number | undefined
  /** Undefined when everything is sent. */
  #cursor: ScanCursor | undefined

  constructor(dependencies: HandOverDependencies) {
    this.#dependencies = dependencies
  }

  start(): void {
    this.#isStarted = true
  }

  /** Whether work is in progress that needs the next tick. */
  get isActive(): boolean {
    return this.#cursor !== undefined
  }

  /** Whether the node may end. It waits for a silent peer until that is dead, and others replace it. */
  get isComplete(): boolean {
    const { membership, antiEntropy } = this.#dependencies
    const staying = this.#isStarted ? this.#stayingPeers() : []
    if (staying.length === 0) return true
    const isSent = this.#view === membership.placement.view && this.#cursor === undefined
    return isSent && staying.every((peer) => antiEntropy.isSynced(peer))
  }

  /** Whether nodes that stay have the counts. True if none stays, but false if this node is cut off. */
  isConfirmed(nowMs: number): boolean {
    const isAlone = this.#isStarted && this.#stayingPeers().length === 0
    return isAlone ? this.#dependencies.membership.unreachable(nowMs).size === 0 : this.isComplete
  }

  tick(nowMs: number): void {
    if (!this.#isStarted) return
    const { membership, isCongested = () => false } = this.#dependencies
    const { placement, ringChangedMs } = membership
    if (placement.view !== this.#view) {
      if (nowMs - ringChangedMs < HAND_OVER_SETTLE_MS) return
      this.#view = placement.view
      this.#cursor = { rule: 0, row: 0 }
    }
    if (this.#cursor !== undefined && !this.#heardPeers(nowMs).some(isCongested))
      this.#sendNext(this.#cursor, nowMs)
  }

  #sendNext(cursor: ScanCursor, nowMs: number): void {
    const { membership, state, replicaSets, antiEntropy } = this.#dependencies
    const { self } = membership
    const replicasOf = (hashHi: number) =>
      replicaSets.replicas(hashHi).filter((id) => id !== self.id && membership.isLinked(id))
    const batch = state.nextCountsByRecipient(replicasOf, cursor, REPAIR_ROWS_PER_TICK, nowMs)
    for (const [peer, messages] of batch.counts) {
      for (const counts of messages) antiEntropy.push(peer, counts)
    }
    this.#cursor = batch.next
    if (batch.next !== undefined) return
    for (const peer of this.#stayingPeers()) antiEntropy.endHandOver(peer, nowMs)
  }

  #stayingPeers(): NodeId[] {
    const { membership } = this.#dependencies
    return membership
      .linkedPeers()
      .filter((peer) => !isGone(membership.record(peer)?.state ?? 'left'))
  }

  #heardPeers(nowMs: number): NodeId[] {
    const { membership } = this.#dependencies
    return this.#stayingPeers().filter((peer) => !membership.hasMissedHeartbeat(peer, nowMs))
  }
}
