import { sortedIndexOf } from '../../crdt/node-id.ts'
import { type PushDependencies, pushNextBatch } from '../anti-entropy/push.ts'
import type { ScanCursor } from '../replicated-state.ts'
import {
  HAND_OVER_SETTLE_MS,
  HAND_OVER_SETTLE_MS_MAX,
  HAND_OVER_TURN_MS,
  HAND_OVER_TURNS_MS_MAX,
} from '../resource-limits.ts'
import type { Confirmations } from './confirmations.ts'
import { heardPeers, leavingPeers } from './peers-of-leaver.ts'

const FIRST_BATCH: ScanCursor = { rule: 0, row: 0 }

/**
 * Sends all counts of a node that has left to the replicas of their keys. A pass reads all tables, the
 * slowest limits first, one batch in each tick. When the replicas change, another pass follows.
 *
 * The process may be killed soon: Kubernetes leaves a sidecar as little as 2 s. So the counts of slow
 * limits go at once. Fast limits refill within a minute. Their counts wait for the turn of this node, so
 * that the peers have time for checks.
 */
export class HandOverSender {
  readonly #dependencies: PushDependencies
  readonly #confirmations: Confirmations
  /** When this node has left. */
  readonly #leftMs: number
  /** Since when another pass is needed. Undefined if the last one has begun with the present replicas. */
  #outdatedMs: number | undefined
  /** The next batch. Undefined between passes. */
  #cursor: ScanCursor | undefined
  /** The batches since this node has last asked for the confirmation of a part. */
  #batchesInPart = 0
  /** When the turn of this node begins. It does not come sooner when earlier leavers end. */
  #turnMs = 0

  constructor(dependencies: PushDependencies, confirmations: Confirmations, nowMs: number) {
    this.#dependencies = dependencies
    this.#confirmations = confirmations
    this.#leftMs = nowMs
    this.#outdatedMs = nowMs
  }

  /** Whether all counts are sent to their present replicas. */
  get isDone(): boolean {
    return this.#cursor === undefined && this.#outdatedMs === undefined
  }

  /** Whether the next batch waits neither for a turn nor for a confirmation. */
  isBatchDue(nowMs: number): boolean {
    if (this.#cursor === undefined) return false
    if (this.#cursor === FIRST_BATCH) return true
    if (this.#cursor.isPastSlowLimits && nowMs < this.#turnMs) return false
    const heard = heardPeers(this.#dependencies.membership, nowMs)
    return !heard.some((peer) => this.#confirmations.isAwaited(peer))
  }

  onReplicasChanged(nowMs: number): void {
    this.#outdatedMs ??= nowMs
  }

  tick(nowMs: number): void {
    const { membership, isCongested = () => false } = this.#dependencies
    this.#turnMs = Math.max(this.#turnMs, this.#leftMs + this.#waitForTurnMs())
    if (this.#isPassDue(nowMs)) {
      this.#outdatedMs = undefined
      this.#cursor = FIRST_BATCH
    }
    if (this.#cursor === undefined || !this.isBatchDue(nowMs)) return
    if (!heardPeers(membership, nowMs).some(isCongested)) this.#sendBatch(this.#cursor, nowMs)
  }

  #isPassDue(nowMs: number): boolean {
    if (this.#outdatedMs === undefined) return false
    // A pass first completes its slow limits, so that frequent changes do not starve the last of these keys.
    if (this.#cursor !== undefined && !this.#cursor.isPastSlowLimits) return false
    const isRingSettled = nowMs - this.#dependencies.membership.ringChangedMs >= HAND_OVER_SETTLE_MS
    return isRingSettled || nowMs - this.#outdatedMs >= HAND_OVER_SETTLE_MS_MAX
  }

  /** Nodes that leave together take their turns in the order of their ids. */
  #waitForTurnMs(): number {
    const { membership } = this.#dependencies
    const leaving = leavingPeers(membership)
    const eachMs = Math.min(HAND_OVER_TURN_MS, HAND_OVER_TURNS_MS_MAX / leaving.length)
    // The first one waits, too: all are still busy with the transfers of ownership.
    return (Math.floor(leaving.length / 4) + sortedIndexOf(leaving, membership.self.id)) * eachMs
  }

  #sendBatch(cursor: ScanCursor, nowMs: number): void {
    const { membership, replicaSets } = this.#dependencies
    const replicasOf = (hashHi: number) =>
      replicaSets.replicas(hashHi).filter((id) => membership.isLinked(id))
    this.#cursor = pushNextBatch(this.#dependencies, replicasOf, cursor, nowMs)
    this.#batchesInPart += 1
    if (this.#cursor !== undefined) this.#endPartIfFull(nowMs)
  }

  /**
   * If many nodes leave and few stay, the leavers could send faster than these merge. Each then sends a
   * part, about one batch for each peer, and waits until the peers have confirmed it.
   */
  #endPartIfFull(nowMs: number): void {
    const { membership, replicaSets } = this.#dependencies
    const heard = heardPeers(membership, nowMs)
    const isCrowded = leavingPeers(membership).length >= 2 * heard.length
    const isFull = this.#batchesInPart * replicaSets.replicationFactor >= heard.length
    if (!isCrowded || !isFull) return
    this.#batchesInPart = 0
    for (const peer of heard) this.#confirmations.request(peer, 'part', nowMs)
  }
}
