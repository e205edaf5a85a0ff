import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { type Heartbeat, type HeartbeatMessage, isGone } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import type { Random } from '../random.ts'
import { HEARTBEAT_TIMEOUT_INTERVALS } from '../timing.ts'
import { GossipLossDetector } from './gossip-loss-detector.ts'
import { HeartbeatTargets } from './heartbeat-targets.ts'

/** State of the link to a peer. Updated in place with every heartbeat. */
interface PeerContact {
  lastContactMs: number
  /** False when the last check found that the peer had missed a heartbeat. */
  isHeard: boolean
  /** What its last heartbeat has said. Only a small cluster remembers it. */
  needsSignOfLife: boolean
  /** It takes the cluster for small, so it expects a heartbeat of this node in each interval. */
  isInSmallMode: boolean
  /** Whether it has got an answer since the last regular heartbeats. */
  isAnswered: boolean
  readonly lossDetector: GossipLossDetector
}

/**
 * Sends heartbeats on the links, once per gossip interval.
 *
 * **In a small cluster** every peer gets one. Gossip would cost ten times as much: it is signed, and
 * each node receives it three times. But gossip is relayed, so it gets around a broken link. A node
 * therefore also gossips that it is alive while another member may not hear it: while it does not
 * hear that member itself, or while that member reports it as unheard.
 *
 * **In a large cluster** only a few peers get one, and it lists when this node has last heard each
 * member. These lists get around a broken link, too. A member that is missing from them is asked
 * directly before it becomes suspect.
 */
export class Heartbeats {
  readonly #membership: Membership
  readonly #outbox: Outbox
  readonly #targets: HeartbeatTargets
  readonly #contacts = new Map<NodeId, PeerContact>()
  /** Number of gossip frames with counts that this node has sent to all members. */
  #gossipSequence = 0
  #isUnheard = true
  #wasLarge = false
  /** No further peer becomes silent before this time. */
  nextCheckMs = Number.NEGATIVE_INFINITY
  /** How far the wall clock is ahead of this node's time. 0 if they agree. */
  wallAheadMs = 0

  constructor(membership: Membership, outbox: Outbox, random: Random, fanout?: number) {
    this.#targets = new HeartbeatTargets(membership, random, fanout)
    this.#membership = membership
    this.#outbox = outbox
  }

  /** The heartbeat fields: they show that this node is alive and which members it sees. */
  current(nowMs: number): Heartbeat {
    const { self, placement } = this.#membership
    return { incarnation: self.incarnation, sentMs: nowMs, view: placement.view }
  }

  /** The number of the next gossip frame with counts. */
  nextGossipSequence(): number {
    this.#gossipSequence += 1
    return this.#gossipSequence
  }

  /**
   * Call once per gossip interval, after `checkContacts`. In a large cluster, it returns the peers whose
   * turn it is.
   */
  send(nowMs: number): readonly NodeId[] | undefined {
    if (this.#membership.mode.isLarge) return this.#sendToSome(nowMs)
    const peers = this.#membership.linkedPeers()
    for (const isUnheard of [false, true]) {
      const receivers = peers.filter((id) => this.#isHeard(id) !== isUnheard)
      this.#sendTo(isUnheard, receivers, nowMs)
    }
    return undefined
  }

  #sendToSome(nowMs: number): readonly NodeId[] {
    const next = this.#targets.takeNext(nowMs)
    const asked = this.#targets.silentPeers(nowMs, next.length)
    // A node that has left gets heartbeats only if it asks for them. One answer lists all members.
    const hasLeft = this.#membership.self.state === 'left'
    const informant = next.find((peer) => !this.#contacts.get(peer)?.isInSmallMode)
    if (hasLeft && informant !== undefined) asked.push(informant)
    const receivers = new Set(hasLeft ? [] : next)
    for (const [peer, contact] of this.#contacts) {
      contact.isAnswered = false
      if (contact.isInSmallMode && !asked.includes(peer)) receivers.add(peer)
    }
    this.#sendTo(false, [...receivers], nowMs)
    this.#sendTo(true, asked, nowMs)
    return next
  }

  /** For a joiner, which has to know the time before it decides. */
  sendTime(peer: NodeId, nowMs: number): void {
    this.#sendTo(false, [peer], nowMs)
  }

  #isHeard(peer: NodeId): boolean {
    return this.#contacts.get(peer)?.isHeard === true
  }

  /** Sends one message to all these peers, so that it is encoded only once. */
  #sendTo(needsSignOfLife: boolean, peers: readonly NodeId[], nowMs: number): void {
    if (peers.length === 0) return
    const { mode, failureDetector } = this.#membership
    const { incarnation, sentMs, view } = this.current(nowMs)
    const heartbeat: HeartbeatMessage = {
      type: 'heartbeat',
      incarnation,
      sentMs,
      view,
      needsSignOfLife,
      gossipSequence: this.#gossipSequence,
      contacts: mode.isLarge ? failureDetector.listContacts(nowMs) : undefined,
      wallMs: this.wallAheadMs === 0 ? undefined : Math.max(0, nowMs + this.wallAheadMs),
    }
    for (const peer of peers) this.#outbox.send(peer, heartbeat)
  }

  onLinkUp(peer: NodeId, nowMs: number): void {
    const lossDetector = new GossipLossDetector()
    this.#contacts.set(peer, {
      lastContactMs: nowMs,
      isHeard: true,
      needsSignOfLife: false,
      isInSmallMode: false,
      isAnswered: false,
      lossDetector,
    })
  }

  onLinkDown(peer: NodeId): void {
    this.#contacts.delete(peer)
    if (!this.#wasLarge) this.nextCheckMs = Number.NEGATIVE_INFINITY
  }

  onHeartbeat(peer: NodeId, heartbeat: HeartbeatMessage, nowMs: number): void {
    const contact = this.#contacts.get(peer)
    if (contact === undefined) return
    // Only the heartbeats of a large cluster list contacts.
    const isInSmallMode = heartbeat.contacts === undefined
    const hasEnteredSmallMode = isInSmallMode && !contact.isInSmallMode
    contact.isInSmallMode = isInSmallMode
    contact.lastContactMs = nowMs
    if (this.#membership.mode.isLarge) {
      // Answers at once if the peer misses this node, or has just begun to expect every heartbeat.
      if (heartbeat.needsSignOfLife || hasEnteredSmallMode) this.#answer(peer, contact, nowMs)
      return
    }
    // This node sends the peer every heartbeat. If the peer still misses it, the link is losing them.
    // So the next tick also gossips that this node is alive.
    if (heartbeat.needsSignOfLife && !contact.needsSignOfLife) this.nextCheckMs = nowMs
    contact.needsSignOfLife = heartbeat.needsSignOfLife
  }

  /** Sends a heartbeat out of turn, at most once in an interval. */
  #answer(peer: NodeId, contact: PeerContact, nowMs: number): void {
    if (contact.isAnswered) return
    contact.isAnswered = true
    this.#sendTo(false, [peer], nowMs)
  }

  /** A gossip frame has arrived that this peer wrote. */
  onGossip(author: NodeId, sequence: number): void {
    this.#contacts.get(author)?.lossDetector.onFrame(sequence)
  }

  /** Whether gossip of this peer was lost, according to its heartbeat. */
  hasLostGossip(peer: NodeId, { gossipSequence }: HeartbeatMessage, nowMs: number): boolean {
    return this.#contacts.get(peer)?.lossDetector.detectLoss(gossipSequence, nowMs) === true
  }

  /** Whether another member may not hear this node. */
  get isUnheard(): boolean {
    return this.#isUnheard
  }

  /**
   * Finds peers that have become silent, and tells them immediately that they are unheard: each
   * then gossips that it is alive before it is suspected. Returns true if this node may have become
   * unheard since the last call. Call at every tick.
   */
  checkContacts(isTick: boolean, nowMs: number): boolean {
    if (this.#membership.mode.isLarge !== this.#wasLarge) this.#onSizeChanged(nowMs)
    if (this.#wasLarge || (!isTick && nowMs < this.nextCheckMs)) return false
    const wasUnheard = this.#isUnheard
    const silent = this.#findNewlySilent(nowMs)
    if (!isTick) this.#sendTo(true, silent, nowMs)
    this.#isUnheard = this.#mayBeUnheard()
    return this.#isUnheard && !wasUnheard
  }

  /** In a large cluster, a link without heartbeats is no fault. */
  #onSizeChanged(nowMs: number): void {
    this.#wasLarge = this.#membership.mode.isLarge
    this.#isUnheard = false
    this.nextCheckMs = this.#wasLarge ? Number.POSITIVE_INFINITY : nowMs
    for (const contact of this.#contacts.values())
      Object.assign(contact, { lastContactMs: nowMs, isHeard: true, needsSignOfLife: false })
  }

  #findNewlySilent(nowMs: number): NodeId[] {
    this.nextCheckMs = Number.POSITIVE_INFINITY
    const silent: NodeId[] = []
    for (const [id, contact] of this.#contacts) {
      const wasHeard = contact.isHeard
      const timeoutMs =
        HEARTBEAT_TIMEOUT_INTERVALS * this.#membership.failureDetector.intervalMs(id)
      const silentAtMs = contact.lastContactMs + timeoutMs
      contact.isHeard = nowMs < silentAtMs
      if (contact.isHeard) this.nextCheckMs = Math.min(this.nextCheckMs, silentAtMs)
      else if (wasHeard) silent.push(id)
    }
    return silent
  }

  #mayBeUnheard(): boolean {
    for (const { id, state } of this.#membership.records) {
      if (id === this.#membership.self.id || isGone(state)) continue
      const contact = this.#contacts.get(id)
      if (contact === undefined || contact.needsSignOfLife || !contact.isHeard) return true
    }
    return false
  }
}
