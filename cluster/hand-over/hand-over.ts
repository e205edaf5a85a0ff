import type { Counts } from '../../crdt/counts.ts'
import { type NodeId, sortedIndexOf } from '../../crdt/node-id.ts'
import type { AntiEntropy } from '../anti-entropy/anti-entropy.ts'
import { type PushDependencies, pushNextBatch } from '../anti-entropy/push.ts'
import type { GossipSchedule } from '../gossip/gossip-schedule.ts'
import { isGone } from '../message.ts'
import type { ScanCursor } from '../replicated-state.ts'
import {
  HAND_OVER_COMPARISON_MS,
  HAND_OVER_SETTLE_MS,
  HAND_OVER_TURN_MS,
  HAND_OVER_TURNS_MS_MAX,
} from '../resource-limits.ts'
import { Confirmations } from './confirmations.ts'

export interface HandOverDependencies extends PushDependencies {
  readonly antiEntropy: AntiEntropy
}

/**
 * With partial replication, a node that has left sends all its counts to the replicas of their keys.
 * So the members that stay need not compare their counts with each other.
 *
 *     L → P  counts ...      the counts of the keys that P replicates
 *     L → P  hand-over-sent  that is all
 *     P → L  hand-over-confirmed  P has them
 *
 * If P has left before it answers, L has learned that earlier on the same stream, and begins again
 * with the new ring. If P leaves later, it hands the counts over itself. So they reach a node that
 * stays, however many leave at once.
 *
 * With full replication, active peers have all counts but the last ones, and only confirm these.
 * Limits that were set at run time reach each node before it becomes active. So if only joiners stay,
 * this node waits until one of them is active.
 */
export class HandOver {
  readonly #dependencies: HandOverDependencies
  readonly #gossipSchedule: GossipSchedule
  readonly #confirmations: Confirmations
  #startMs: number | undefined
  /** Whether the peers that stay may lack any of the counts. */
  #sendsAll = false
  /** The ring for which the counts are being sent, or were sent. */
  #view: number | undefined
  /** Undefined when everything is sent. */
  #cursor: ScanCursor | undefined
  /** The peers that have got `hand-over-sent` for this ring. */
  readonly #told = new Set<NodeId>()
  /** The batches since this node has last asked for a confirmation. */
  #batches = 0
  #tickedMs = 0
  /** Does not shrink when earlier leavers end. */
  #waitMs = 0

  constructor(dependencies: HandOverDependencies, gossipSchedule: GossipSchedule) {
    this.#gossipSchedule = gossipSchedule
    this.#confirmations = new Confirmations(dependencies.outbox)
    this.#dependencies = dependencies
  }

  start(nowMs: number): void {
    this.#startMs = nowMs
    const { replicaSets, membership } = this.#dependencies
    this.#sendsAll = replicaSets.wasPartialSince(0) || membership.joiningPeers().length > 0
  }

  /**
   * The counts that gossip has not sent yet. With partial replication a peer gets only those of the
   * keys that it replicates now that this node has left.
   */
  takeFinalDelta(nowMs: number): (peer: NodeId) => readonly Counts[] {
    const { replicaSets } = this.#dependencies
    if (replicaSets.isPartial) {
      const recipients = (hashHi: number) => replicaSets.replicas(hashHi)
      const delta = this.#gossipSchedule.takeFinalDeltaByRecipient(recipients, nowMs)
      return (peer) => delta.get(peer) ?? []
    }
    const delta = this.#gossipSchedule.takeFinalDelta(nowMs)
    return () => delta
  }

  /** Whether work is in progress that needs the next tick. */
  get isActive(): boolean {
    return (
      this.#cursor !== undefined &&
      this.#heardPeers(this.#tickedMs).every((id) => !this.#confirmations.isAwaited(id))
    )
  }

  /** Whether the node may end. It waits for a silent replica until that is dead, and others replace it. */
  get isComplete(): boolean {
    const { membership } = this.#dependencies
    const staying = this.#stayingPeers()
    if (this.#startMs === undefined) return true
    if (staying.length === 0) return !this.#mayGetPeerBack
    const awaited = this.#sendsAll ? staying : this.#heardPeers(this.#tickedMs)
    return (
      this.#view === membership.placement.view &&
      awaited.some((peer) => membership.placement.has(peer)) &&
      awaited.every((peer) => this.#told.has(peer) && !this.#confirmations.isAwaited(peer))
    )
  }

  /** A dead peer with an open link may only be stalled, and may lack keys of this node. */
  get #mayGetPeerBack(): boolean {
    const { membership, replicaSets } = this.#dependencies
    const isDead = (id: NodeId) => membership.shownState(id) === 'dead'
    return replicaSets.wasPartialSince(0) && membership.linkedPeers().some(isDead)
  }

  /** Whether nodes that stay have the counts. True if none stays, but false if this node is cut off. */
  isConfirmed(nowMs: number): boolean {
    const isAlone = this.#startMs !== undefined && this.#stayingPeers().length === 0
    return isAlone ? this.#dependencies.membership.unreachable(nowMs).size === 0 : this.isComplete
  }

  /** A peer with a new link has got nothing on it. */
  onLinkUp(): void {
    this.#view = undefined
  }

  onLinkDown(peer: NodeId): void {
    this.#told.delete(peer)
    this.#confirmations.forget(peer)
  }

  onConfirmed(from: NodeId, id: number): void {
    this.#confirmations.onConfirmed(from, id)
  }

  tick(nowMs: number): void {
    if (this.#startMs === undefined) return
    this.#tickedMs = nowMs
    this.#confirmations.tick(nowMs)
    const { membership, antiEntropy, isCongested = () => false } = this.#dependencies
    const { placement, ringChangedMs } = membership
    // A pass ends before the next one begins, so that frequent changes do not starve the last keys.
    if (placement.view !== this.#view && this.#cursor === undefined) {
      this.#sendsAll ||= placement.members.length === 0
      if (this.#sendsAll && nowMs - ringChangedMs < HAND_OVER_SETTLE_MS) return
      if (this.#sendsAll && nowMs - this.#startMs < this.#turnMs()) return
      this.#view = placement.view
      this.#cursor = this.#sendsAll ? { rule: 0, row: 0 } : undefined
      this.#told.clear()
    }
    if (this.#cursor !== undefined && !this.#heardPeers(nowMs).some(isCongested))
      this.#sendNext(this.#cursor, nowMs)
    if (this.#cursor !== undefined || placement.view !== this.#view) return
    const mayCompare = !this.#sendsAll && nowMs - this.#startMs < HAND_OVER_COMPARISON_MS
    for (const peer of this.#stayingPeers()) {
      const isComparing = mayCompare && (antiEntropy.isActive || !antiEntropy.isSynced(peer))
      if (isComparing || this.#told.has(peer)) continue
      this.#told.add(peer)
      this.#confirmations.request(peer, 'all', nowMs)
    }
  }

  /** Nodes that leave together begin one after the other, so that those that stay have time for checks. */
  #turnMs(): number {
    const { membership } = this.#dependencies
    const leaving = this.#leavingPeers()
    const eachMs = Math.min(HAND_OVER_TURN_MS, HAND_OVER_TURNS_MS_MAX / leaving.length)
    // The first one waits, too: all are still busy with the transfers of ownership.
    const turn = Math.floor(leaving.length / 4) + sortedIndexOf(leaving, membership.self.id)
    this.#waitMs = Math.max(this.#waitMs, turn * eachMs)
    return this.#waitMs
  }

  #sendNext(cursor: ScanCursor, nowMs: number): void {
    const { membership, replicaSets } = this.#dependencies
    const { self } = membership
    const replicasOf = (hashHi: number) =>
      replicaSets.replicas(hashHi).filter((id) => id !== self.id && membership.isLinked(id))
    const heard = this.#heardPeers(nowMs)
    if (!heard.every((peer) => !this.#confirmations.isAwaited(peer))) return
    this.#cursor = pushNextBatch(this.#dependencies, replicasOf, cursor, nowMs)
    this.#batches += 1
    // If many leave and few stay, each waits for its next turn when every peer has got a batch's worth.
    const isCrowded = this.#leavingPeers().length >= 2 * heard.length
    const isTurnOver = this.#batches * replicaSets.replicationFactor >= heard.length
    if (!isCrowded || !isTurnOver || this.#cursor === undefined) return
    this.#batches = 0
    for (const peer of heard) this.#confirmations.request(peer, 'part', nowMs)
  }

  #leavingPeers(): NodeId[] {
    const { membership } = this.#dependencies
    return membership.linkedPeers().filter((id) => membership.record(id)?.state === 'left')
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
