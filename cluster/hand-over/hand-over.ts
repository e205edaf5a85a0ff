import type { Counts } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { AntiEntropy } from '../anti-entropy/anti-entropy.ts'
import { pushedCounts } from '../anti-entropy/push.ts'
import type { GossipSchedule } from '../gossip/gossip-schedule.ts'
import type { Pass, PushDependencies, PushJob } from '../push/pusher.ts'
import type { Placement } from '../ring/placement.ts'
import { HAND_OVER_MS_MAX } from '../timing.ts'
import { Confirmations } from './confirmations.ts'
import { HandOverSender } from './hand-over-sender.ts'
import { heardPeers, isLastNode, stayingPeers } from './peers-of-leaver.ts'
import { Turns } from './turns.ts'

/** With full replication, a node that has left waits at most this long for comparisons, which find lost gossip. */
const HAND_OVER_COMPARISON_MS = 1_000

export interface HandOverDependencies extends PushDependencies {
  readonly antiEntropy: AntiEntropy
}

type Stage =
  /** This node has not left. */
  | { readonly name: 'member' }
  /** The peers hold all keys, and lack only the last counts. Comparisons find those. */
  | { readonly name: 'comparing'; readonly untilMs: number }
  /** The peers may lack any key, because replication was partial or they are joining. */
  | { readonly name: 'sending'; readonly sender: HandOverSender }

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
 * Limits that were set at run time reach each node before it becomes active. So if only joiners stay,
 * L waits until one of them is active.
 */
export class HandOver implements PushJob {
  readonly #dependencies: HandOverDependencies
  readonly #gossipSchedule: GossipSchedule
  readonly #confirmations: Confirmations
  #stage: Stage = { name: 'member' }
  #leftMs: number | undefined
  /** The ring to which the counts are handed over. Undefined if the hand-over has to begin again. */
  #ring: Placement | undefined
  /** Stays true if links close afterwards. Only late counts make it false again. */
  #wasConfirmed = false
  /** The value of `ReplicatedState.ownWrites` that the hand-over covers. */
  #coveredWrites = 0

  constructor(dependencies: HandOverDependencies, gossipSchedule: GossipSchedule) {
    this.#dependencies = dependencies
    this.#gossipSchedule = gossipSchedule
    this.#confirmations = new Confirmations(dependencies.outbox)
  }

  start(nowMs: number): void {
    const { membership, state } = this.#dependencies
    this.#leftMs = nowMs
    this.#coveredWrites = state.ownWrites
    if (this.#stage.name === 'sending') return
    if (membership.mode.wasPartialSince(0) || membership.joiningPeers().length > 0)
      this.#sendAll(nowMs)
    else this.#compare(nowMs)
  }

  #compare(nowMs: number): void {
    this.#stage = { name: 'comparing', untilMs: nowMs + HAND_OVER_COMPARISON_MS }
  }

  #sendAll(nowMs: number): void {
    const turns = new Turns(this.#dependencies.membership, this.#confirmations, nowMs)
    this.#stage = { name: 'sending', sender: new HandOverSender(this.#dependencies, turns, nowMs) }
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
    if (this.#stage.name === 'member' || state.ownWrites === this.#coveredWrites) return
    this.#coveredWrites = state.ownWrites
    this.#wasConfirmed = false
    this.#confirmations.invalidate()
    const deltaFor = this.takeFinalDelta(nowMs)
    for (const peer of stayingPeers(membership))
      for (const counts of deltaFor(peer)) outbox.send(peer, pushedCounts(counts))
  }

  /** See `HandOverSender.idleMs`. */
  idleMs(nowMs: number): number {
    const stage = this.#stage
    return stage.name === 'sending' && this.#isRingCurrent ? stage.sender.idleMs(nowMs) : 0
  }

  /** Whether the node may end: its counts are confirmed, or it has no link on which they could be. */
  get isComplete(): boolean {
    if (this.#stage.name === 'member' || this.#wasConfirmed) return true
    const { membership } = this.#dependencies
    if (stayingPeers(membership).length > 0) return false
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
    return Math.max(0, (this.#leftMs ?? nowMs) + HAND_OVER_MS_MAX - nowMs)
  }

  /** A peer with a new link has got nothing on it, and a comparison with it begins. */
  onLinkUp(_peer: NodeId, nowMs: number): void {
    this.#ring = undefined
    if (this.#stage.name === 'comparing') this.#compare(nowMs)
  }

  onLinkDown(peer: NodeId): void {
    this.#confirmations.forget(peer)
  }

  onConfirmed(from: NodeId, id: number, nowMs: number): void {
    this.#confirmations.onConfirmed(from, id)
    this.#wasConfirmed ||= this.#haveAllConfirmed(nowMs)
  }

  plan(nowMs: number): Pass | undefined {
    if (this.#stage.name !== 'member' && !this.#isRingCurrent) this.#beginAgain(nowMs)
    return this.#stage.name === 'sending' ? this.#stage.sender.plan(nowMs) : undefined
  }

  /** Call it after the `Pusher`, so that a request follows the last batch at once. */
  requestConfirmations(nowMs: number): void {
    if (this.#stage.name === 'member') return
    this.#confirmations.tick(nowMs)
    for (const peer of stayingPeers(this.#dependencies.membership))
      if (this.#isAllSentTo(peer, nowMs)) this.#confirmations.requestAllOnce(peer, nowMs)
    this.#wasConfirmed ||= this.#haveAllConfirmed(nowMs)
  }

  get #isRingCurrent(): boolean {
    return this.#ring?.view === this.#dependencies.membership.placement.view
  }

  #beginAgain(nowMs: number): void {
    const { placement } = this.#dependencies.membership
    const hasNewPeer = placement.members.some((id) => !this.#ring?.has(id))
    this.#ring = placement
    this.#confirmations.invalidate()
    // Without members, only joiners can stay.
    if (this.#stage.name === 'comparing' && placement.members.length === 0) this.#sendAll(nowMs)
    if (this.#stage.name === 'sending') this.#stage.sender.onRingChanged(hasNewPeer, nowMs)
  }

  #isAllSentTo(peer: NodeId, nowMs: number): boolean {
    const stage = this.#stage
    if (stage.name !== 'comparing') return stage.name === 'sending' && stage.sender.isDone
    const { antiEntropy } = this.#dependencies
    return nowMs >= stage.untilMs || (!antiEntropy.isActive && antiEntropy.isSynced(peer))
  }

  /**
   * If all peers hold all keys, those that are heard are enough. Otherwise this node waits for a silent
   * replica until that is dead, and others replace it.
   */
  #haveAllConfirmed(nowMs: number): boolean {
    const { membership } = this.#dependencies
    const isSending = this.#stage.name === 'sending'
    if (!this.#isRingCurrent || (isSending && this.#mayLackReceiver)) return false
    const peers = isSending ? stayingPeers(membership) : heardPeers(membership, nowMs)
    return (
      peers.some((peer) => membership.placement.has(peer)) &&
      peers.every((peer) => this.#confirmations.hasConfirmedAll(peer))
    )
  }

  /** Whether so many links are missing that a key may have no linked replica. */
  get #mayLackReceiver(): boolean {
    const { membership, replicaSets } = this.#dependencies
    const unlinked = membership.placement.members.filter((id) => !membership.isLinked(id))
    return unlinked.length >= replicaSets.replicationFactor
  }
}
