import type { Counts } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { AntiEntropy } from '../anti-entropy/anti-entropy.ts'
import { type PushDependencies, pushedCounts } from '../anti-entropy/push.ts'
import type { GossipSchedule } from '../gossip/gossip-schedule.ts'
import type { PeerMetadataTable } from '../membership/peer-metadata.ts'
import { HAND_OVER_MS_MAX } from '../timing.ts'
import { Confirmations } from './confirmations.ts'
import { DrainCopies } from './drain-copies.ts'
import { HandOverSender } from './hand-over-sender.ts'
import { hasStayingPeer, heardPeers, isLastNode, stayingPeers } from './peers-of-leaver.ts'

/** With full replication, a node that has left waits at most this long for comparisons, which find lost gossip. */
const HAND_OVER_COMPARISON_MS = 1_000

export interface HandOverDependencies extends PushDependencies {
  readonly antiEntropy: AntiEntropy
}

/**
 * A node L that has left makes sure that each peer P that stays has its counts, before it ends.
 *
 *     L → P  counts ...            of the keys that P replicates (`HandOverSender`)
 *     L → P  hand-over-sent        that is all
 *     P → L  hand-over-confirmed   P has them (`HandOverReceiver`)
 *
 * If P has left before it answers, L has learned that earlier on the same link, and begins again
 * with the new ring. If P leaves later, it hands the counts over itself. So they reach a node that
 * stays, however many leave at once.
 *
 * With full replication, active peers have all counts but the last ones. L then only compares its counts
 * with them, instead of sending all.
 *
 * Limits that were set at run time reach each node before it becomes active. So if only joiners stay,
 * L waits until one of them is active.
 */
export class HandOver {
  readonly #dependencies: HandOverDependencies
  readonly #gossipSchedule: GossipSchedule
  readonly #confirmations: Confirmations
  readonly #drainCopies: DrainCopies
  /** Undefined until this node leaves. */
  #startMs: number | undefined
  #tickedMs = 0
  /** Undefined if the peers that stay hold all keys anyway. */
  #sender: HandOverSender | undefined
  /** Without a sender: until when this node waits for comparisons. */
  #comparesUntilMs = 0
  /** The ring to which the counts are handed over. Undefined if the hand-over has to begin again. */
  #view: number | undefined
  #members: ReadonlySet<NodeId> = new Set()
  /** The peers that this node has asked to confirm everything, for this ring. */
  readonly #askedPeers = new Set<NodeId>()
  /** Stays true if links close afterwards. Only late counts make it false again. */
  #wasConfirmed = false
  /** The value of `ReplicatedState.ownWrites` that the hand-over covers. */
  #coveredWrites = 0

  constructor(
    dependencies: HandOverDependencies,
    gossipSchedule: GossipSchedule,
    peerMetadata: PeerMetadataTable,
  ) {
    this.#dependencies = dependencies
    this.#gossipSchedule = gossipSchedule
    this.#confirmations = new Confirmations(dependencies.outbox)
    this.#drainCopies = new DrainCopies(dependencies, peerMetadata)
  }

  start(nowMs: number): void {
    const { membership, state } = this.#dependencies
    this.#startMs = nowMs
    this.#comparesUntilMs = nowMs + HAND_OVER_COMPARISON_MS
    this.#coveredWrites = state.ownWrites
    if (membership.mode.wasPartialSince(0) || membership.joiningPeers().length > 0)
      this.#sendAll(nowMs)
  }

  /**
   * The counts that gossip has not sent yet. With partial replication a peer gets only those of the
   * keys that it replicates now that this node has left.
   */
  takeFinalDelta(nowMs: number): (peer: NodeId) => readonly Counts[] {
    const { membership, replicaSets } = this.#dependencies
    if (membership.mode.isPartial) {
      const recipients = (hashHi: number) => replicaSets.replicas(hashHi)
      const delta = this.#gossipSchedule.takeFinalDeltaByRecipient(recipients, nowMs)
      return (peer) => delta.get(peer) ?? []
    }
    const delta = this.#gossipSchedule.takeFinalDelta(nowMs)
    return () => delta
  }

  /**
   * Call it after the last check. A node that has left still decides checks whose owner it does not
   * reach. An earlier confirmation does not cover their counts, so it asks for another one.
   */
  includeLateCounts(nowMs: number): void {
    const { membership, state, outbox } = this.#dependencies
    if (this.#startMs === undefined || state.ownWrites === this.#coveredWrites) return
    this.#coveredWrites = state.ownWrites
    this.#wasConfirmed = false
    this.#askedPeers.clear()
    const deltaFor = this.takeFinalDelta(nowMs)
    for (const peer of stayingPeers(membership))
      for (const counts of deltaFor(peer)) outbox.send(peer, pushedCounts(counts))
  }

  /** Whether work is in progress that needs the next tick. */
  get isActive(): boolean {
    if (this.#startMs === undefined) return this.#drainCopies.isActive
    return this.#sender?.isBatchDue(this.#tickedMs) === true
  }

  /** See `HandOverSender.idleMs`. */
  idleMs(nowMs: number): number {
    const isSameRing = this.#dependencies.membership.placement.view === this.#view
    return isSameRing ? (this.#sender?.idleMs(nowMs) ?? 0) : 0
  }

  /** Whether the node may end: its counts are confirmed, or it has no link on which they could be. */
  get isComplete(): boolean {
    if (this.#startMs === undefined || this.#wasConfirmed) return true
    const { membership } = this.#dependencies
    if (hasStayingPeer(membership)) return false
    // A dead peer with an open link may only be stalled, and may lack keys of this node.
    const isDead = (id: NodeId) => membership.shownState(id) === 'dead'
    const mayGetPeerBack =
      membership.mode.wasPartialSince(0) && membership.linkedPeers().some(isDead)
    return !mayGetPeerBack
  }

  /** Whether the nodes that stay have the counts. True if none stays, but false if this node is cut off. */
  get isConfirmed(): boolean {
    return this.#wasConfirmed || isLastNode(this.#dependencies.membership)
  }

  /** How much longer the node waits for `isComplete`. */
  remainingMs(nowMs: number): number {
    return Math.max(0, (this.#startMs ?? nowMs) + HAND_OVER_MS_MAX - nowMs)
  }

  /** A peer with a new link has got nothing on it, and a comparison with it begins. */
  onLinkUp(_peer: NodeId, nowMs: number): void {
    this.#view = undefined
    this.#sender?.onPeerAdded()
    this.#comparesUntilMs = nowMs + HAND_OVER_COMPARISON_MS
  }

  onLinkDown(peer: NodeId): void {
    this.#askedPeers.delete(peer)
    this.#confirmations.forget(peer)
  }

  onConfirmed(from: NodeId, id: number, nowMs: number): void {
    this.#confirmations.onConfirmed(from, id)
    this.#wasConfirmed ||= this.#haveAllConfirmed(nowMs)
  }

  tick(nowMs: number): void {
    if (this.#startMs === undefined) {
      this.#drainCopies.tick(nowMs)
      return
    }
    this.#tickedMs = nowMs
    const { membership } = this.#dependencies
    if (membership.placement.view !== this.#view) this.#beginAgain(nowMs)
    this.#sender?.tick(nowMs)
    this.#confirmations.tick(nowMs)
    for (const peer of stayingPeers(membership)) {
      if (this.#askedPeers.has(peer) || !this.#isAllSentTo(peer, nowMs)) continue
      this.#askedPeers.add(peer)
      this.#confirmations.request(peer, 'all', nowMs)
    }
    this.#wasConfirmed ||= this.#haveAllConfirmed(nowMs)
  }

  #beginAgain(nowMs: number): void {
    const { view, members } = this.#dependencies.membership.placement
    if (members.some((id) => !this.#members.has(id))) this.#sender?.onPeerAdded()
    this.#members = new Set(members)
    this.#view = view
    this.#askedPeers.clear()
    // Only joiners can stay now, and they may lack any key.
    if (members.length === 0) this.#sendAll(nowMs)
    this.#sender?.onReplicasChanged(nowMs)
  }

  #sendAll(nowMs: number): void {
    this.#sender ??= new HandOverSender(this.#dependencies, this.#confirmations, nowMs)
  }

  #isAllSentTo(peer: NodeId, nowMs: number): boolean {
    if (this.#sender !== undefined) return this.#sender.isDone
    const { antiEntropy } = this.#dependencies
    return nowMs >= this.#comparesUntilMs || (!antiEntropy.isActive && antiEntropy.isSynced(peer))
  }

  /**
   * If all peers hold all keys, those that are heard are enough. Otherwise this node waits for a silent
   * replica until that is dead, and others replace it.
   */
  #haveAllConfirmed(nowMs: number): boolean {
    const { membership } = this.#dependencies
    const { placement } = membership
    if (this.#askedPeers.size === 0 || placement.view !== this.#view) return false
    if (this.#mayLackReceiver) return false
    const peers = this.#sender ? stayingPeers(membership) : heardPeers(membership, nowMs)
    return (
      peers.some((peer) => placement.has(peer)) &&
      peers.every((peer) => this.#askedPeers.has(peer) && !this.#confirmations.isAwaited(peer))
    )
  }

  /** Whether so many links are missing that a key may have no linked replica. */
  get #mayLackReceiver(): boolean {
    const { membership, replicaSets } = this.#dependencies
    const unlinked = membership.placement.members.filter((id) => !membership.isLinked(id))
    return this.#sender !== undefined && unlinked.length >= replicaSets.replicationFactor
  }
}
