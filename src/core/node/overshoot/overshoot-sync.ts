import type { Message } from '../../../../cluster/message.ts'
import type { OutboundMessage } from '../../../../cluster/outbox.ts'
import type {
  OvershootStage,
  OvershootSyncMessage,
} from '../../../../cluster/overshoot/overshoot-message.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import type { LinkChange } from '../../../../cluster/transport.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { keyId } from '../../limiter/key-hash.ts'
import { ruleOfLimitsName } from '../../limiter/tables/limits-name.ts'
import type { HeardRefusals } from '../fair/heard-refusals.ts'
import { otherNodes } from './caps.ts'
import { Epochs } from './epochs.ts'
import { FormerLists } from './former-lists.ts'
import { HeldTokens } from './held-tokens.ts'
import type { KeyLister } from './key-lister.ts'
import { NO_RUMOURS } from './near-rumours.ts'
import { type OvershootDependencies, ownsKey } from './overshoot-dependencies.ts'
import type { OvershootOwner } from './overshoot-owner.ts'
import { OvershootPeer, type OwnState } from './overshoot-peer.ts'
import type { HeldAdmission } from './report-channel.ts'

/** Enough for all reports to a peer. A longer list of near keys continues with the next carrier. */
const MESSAGES_PER_CARRIER_MAX = 32

/**
 * Brings each admission of this node to the owner of its key, and exchanges the lists of near keys.
 *
 * Each change of the members or the rules begins an epoch. Keys that keep their owner go on as before. A node
 * that has got keys scans them, and then says that its list covers them, too. All nodes also pass the
 * `OVERSHOOT_STAGES` again, but only a new division of a total waits for that: see `capOf`.
 */
export class OvershootSync {
  readonly epochs = new Epochs()
  readonly held = new HeldTokens()
  readonly formerLists = new FormerLists()
  readonly #replica: Replica
  readonly #heardRefusals: HeardRefusals
  readonly #owner: OvershootOwner
  readonly #lister: KeyLister
  readonly #peers = new Map<NodeId, OvershootPeer>()
  /** Admissions that wait for the next owner of their key. */
  readonly #unrouted: HeldAdmission[] = []
  /** A returned report waits for a tick or a change. Otherwise two nodes could pass it back and forth without a pause. */
  #isRoutingDue = false
  /** Peers whose next message waits for no carrier. */
  readonly #hurriedPeers = new Set<NodeId>()
  /** Whether this node may have histories of keys that it does not own. */
  #areHistoriesDue = false
  #own: OwnState
  #isSettled = false
  /** Whether all members have been settled in this epoch. */
  #isAgreed = false
  #lastReportId = 0
  /** Fingerprint of the rules with `overshoot`. Undefined if there are none. */
  rules: number | undefined

  constructor(
    { replica, heardRefusals }: OvershootDependencies,
    owner: OvershootOwner,
    lister: KeyLister,
  ) {
    this.#replica = replica
    this.#heardRefusals = heardRefusals
    this.#owner = owner
    this.#lister = lister
    lister.onChange = (id) => {
      for (const peer of this.#peers.values()) peer.onKeyChanged(lister.nearKeys, id)
    }
    const { incarnation } = replica.membership.self
    this.#own = { incarnation, terms: -1, epoch: 0, stage: 'reporting', extent: 'none' }
  }

  /** Whether all admissions are acknowledged, except by peers that can no longer do that. */
  get isReported(): boolean {
    return !this.#awaitsAny(() => true)
  }

  peer(id: NodeId): OvershootPeer | undefined {
    return this.#peers.get(id)
  }

  /** This node has admitted a check at once. */
  hold(owner: NodeId, admission: HeldAdmission): void {
    this.held.add(admission)
    this.#peers.get(owner)?.outgoing.add(admission)
  }

  receive(from: NodeId, message: Message | LinkChange, nowMs: number): void {
    if (message.type === 'overshoot-sync') this.#onMessage(from, message, nowMs)
    const peer = this.#peers.get(from)
    if (peer === undefined || message.type === 'overshoot-sync') return
    if (message.type === 'link-down' || message.type === 'link-up') {
      peer.onLinkDown()
      this.#takeBackUnsent(peer)
    } else if (message.type !== 'connection-refused') peer.onOtherMessage(message, nowMs)
  }

  #onMessage(from: NodeId, message: OvershootSyncMessage, nowMs: number): void {
    if (message.receiverIncarnation !== this.#own.incarnation) return
    const peer = this.#peerOf(from, message.incarnation)
    if (peer?.incarnation !== message.incarnation) return
    const sentMs = nowMs - this.#replica.clockOffsets.recordFrame(from, message.sentMs, nowMs)
    this.followChanges(nowMs)
    peer.onMessage(message, sentMs)
    this.#heardRefusals.onList(message, sentMs)
    peer.renewPermission(this.#own, this.epochs)
    peer.outgoing.complete(message, (admission, isBooked) => {
      if (isBooked) this.#release(admission)
      else this.#unrouted.push(admission)
    })
    if (peer.hasLeft) this.#takeBackUnsent(peer)
    if (peer.hasLeft || this.#own.stage === 'left') this.#hurriedPeers.add(from)
    for (const id of message.nearKeys) if (peer.listings.get(id) === 'near') this.#reportSoon(id)
    for (const { id, ageMs } of message.rumours ?? NO_RUMOURS)
      if (this.#lister.rumours.add(id, sentMs - ageMs)) this.#reportSoon(id)
    this.#onHistories(from, message, sentMs, nowMs)
    peer.incoming.receive(message, ({ rule, hashHi: hi, hashLo: lo, cost, ageMs, billingDay }) => {
      if (!this.#owner.decides(hi, nowMs) || !this.#owner.knowsLimits(rule)) return false
      const admittedMs = Math.max(0, sentMs - ageMs)
      this.#owner.book({ rule, key: { hi, lo }, cost, admittedMs, billingDay }, nowMs)
      return true
    })
  }

  /** The key is near its limit. Its owner needs all reports to name the right waiting time. */
  #reportSoon(id: number): void {
    const held = this.held.of(id)
    const owner = held && this.#replica.membership.placement.owner(held.hashHi)
    if (owner !== undefined) this.#hurriedPeers.add(owner)
  }

  #onHistories(from: NodeId, message: OvershootSyncMessage, sentMs: number, nowMs: number): void {
    for (const history of message.histories ?? []) {
      this.#owner.importHistory(history, sentMs - (message.sentMs - history.atMs), nowMs)
      // The sender may not know yet that this node has left, or that another one has joined.
      const owner = this.#nextOwner(history.hashHi)
      this.#areHistoriesDue ||= owner !== undefined && owner !== from
    }
  }

  /** The peer that continues the buckets of a key. A peer says that it has left shortly before the ring shows it. */
  #nextOwner(hashHi: number): NodeId | undefined {
    const { placement, self } = this.#replica.membership
    let owner = placement.owner(hashHi)
    for (let rank = 1; owner !== undefined && this.#peers.get(owner)?.hasLeft; rank++)
      owner = placement.preferenceList(hashHi, rank + 1)[rank]
    return owner === self.id ? undefined : owner
  }

  #passOnHistories(nowMs: number): void {
    if (!this.#areHistoriesDue) return
    this.#areHistoriesDue = false
    const nextOwner = (hashHi: number) => this.#nextOwner(hashHi)
    for (const { to, history } of this.#owner.takeHistories(nextOwner, nowMs)) {
      this.#peerOf(to)?.addHistory(history)
      this.#hurriedPeers.add(to)
    }
  }

  tick(nowMs: number): void {
    if (this.#isUnused) return
    this.#isRoutingDue = true
    this.followChanges(nowMs)
    const { membership } = this.#replica
    for (const [id, peer] of this.#peers) {
      if (membership.record(id) === undefined) this.#forget(id, peer)
      else if (this.#own.stage === 'left' && peer.outgoing.hasNews) this.#hurriedPeers.add(id)
      else if (peer.awaitsFirstList(this.#own, nowMs) && membership.placement.has(id))
        this.#hurriedPeers.add(id)
    }
    this.epochs.tick(nowMs)
    this.formerLists.tick(nowMs)
    const { epoch } = this.#own
    this.#isSettled ||= !this.#awaitsAny((admission) => admission.epoch !== epoch)
    if (!this.#isAgreed && this.#areAllSettled(nowMs)) {
      this.#isAgreed = true
      this.#lister.nearKeys.dropFormerKeys()
    }
    if (this.#lister.isScanDue && this.#knowsOwnKeys(nowMs)) this.#lister.scan()
    this.#lister.tick(nowMs)
  }

  /** Whether this node has the counts of its keys, including what it has admitted before it owned them. */
  #knowsOwnKeys(nowMs: number): boolean {
    const replica = this.#replica
    const { placement, self } = replica.membership
    if (this.rules === undefined || !placement.has(self.id) || replica.awaitsHandOver) return false
    const holdsOwnKey = this.#awaitsAny(({ key }) => ownsKey(replica, key.hi))
    return !holdsOwnKey && replica.canDecide(nowMs)
  }

  /** Also waits until nodes that have left are gone: they may still send reports and counts. */
  #areAllSettled(nowMs: number): boolean {
    const { placement, self } = this.#replica.membership
    if (this.rules === undefined || !this.#isSettled || placement.members.length < 2) return false
    const areSettled = placement.members.every((id) => {
      const stage = this.#peers.get(id)?.stageUnder(this.#own)
      return id === self.id || stage === 'settled' || stage === 'permitting'
    })
    return areSettled && !this.#replica.movesCounts && this.#replica.canDecide(nowMs)
  }

  /** Adds this node's messages to those that are sent now. A report precedes a forward, which then sees it. */
  addMessages(others: readonly OutboundMessage[], nowMs: number): readonly OutboundMessage[] {
    if (this.#isUnused) return others
    this.followChanges(nowMs)
    this.#route(nowMs)
    this.#passOnHistories(nowMs)
    const messages: OutboundMessage[] = []
    for (const outbound of others) {
      if (outbound.type === 'send' && this.#isCarrier(outbound.to, outbound.message, nowMs)) {
        const isRound = outbound.message.type === 'heartbeat'
        this.#write(
          outbound.to,
          messages,
          nowMs,
          isRound ? this.#lister.rumours.due(nowMs) : NO_RUMOURS,
        )
      }
      messages.push(outbound)
    }
    for (const id of this.#hurriedPeers) this.#write(id, messages, nowMs)
    if (this.#hurriedPeers.size > 0) this.#hurriedPeers.clear()
    return messages.length > others.length ? messages : others
  }

  /**
   * Whether a message takes an `OvershootSyncMessage` along. Both then leave in one write. Heartbeats always
   * do, and so does the end of a transfer. Other frequent messages do if that ends a change sooner, and
   * forwards and replies also if their keys need it.
   */
  #isCarrier(to: NodeId, message: Message, nowMs: number): boolean {
    // A silent peer may be dead. Only reports that it has not got can go to the next owner.
    const peer = this.#peers.get(to)
    if (peer?.outgoing.hasNews && this.#replica.membership.hasMissedHeartbeat(to, nowMs))
      return false
    if (message.type === 'ownership-transfer') return message.members.length > 0
    if (message.type === 'gossip' || message.type === 'digest')
      return peer === undefined || peer.hasNewState(this.#own)
    if (message.type !== 'forward' && message.type !== 'reply') return message.type === 'heartbeat'
    if (peer === undefined || peer.awaitsMessage(this.#own)) return true
    return (
      message.type === 'forward' &&
      message.checks.some(({ hashHi: hi, hashLo: lo }) => this.held.of(keyId({ hi, lo })))
    )
  }

  #write(to: NodeId, messages: OutboundMessage[], nowMs: number, rumours = NO_RUMOURS): void {
    const peer = this.rules !== undefined || this.#peers.has(to) ? this.#peerOf(to) : undefined
    const own = this.#own
    const list = own.extent === 'overflow' ? undefined : this.#lister.nearKeys
    for (let count = 0; count < MESSAGES_PER_CARRIER_MAX; count++) {
      const message = peer?.nextMessage(own, list, count === 0 ? rumours : NO_RUMOURS, nowMs)
      if (message === undefined) return
      messages.push({ type: 'send', to, message })
    }
  }

  /** Finds the owners of admissions that have none. If an owner cannot get one, it counts here, as for a fallback. */
  #route(nowMs: number): void {
    if (!this.#isRoutingDue) return
    this.#isRoutingDue = false
    const { membership, peerMetadata } = this.#replica
    const { placement, self } = membership
    for (const admission of this.#unrouted.splice(0)) {
      const { hi } = admission.key
      const { rule, ruleWithLimits } = admission
      const owner = placement.owner(hi) ?? self.id
      const peer = this.#peerOf(owner)
      const mustWait =
        placement.owner(hi) === self.id ? !this.#owner.decides(hi, nowMs) : peer?.hasLeft
      const isKnown = this.#owner.knowsLimits(rule) && !peerMetadata.lacksCounter(owner, rule)
      if (peer !== undefined && self.state === 'left') this.#hurriedPeers.add(owner)
      if (mustWait) this.#unrouted.push(admission)
      else if (peer === undefined) this.#bookHere(admission, nowMs)
      else if (isKnown) peer.outgoing.add(admission)
      else if (ruleOfLimitsName(ruleWithLimits) === ruleWithLimits) this.#bookHere(admission, nowMs)
      else peer.outgoing.add({ ...admission, rule: ruleWithLimits })
    }
  }

  #bookHere(admission: HeldAdmission, nowMs: number): void {
    const rule = this.#owner.knowsLimits(admission.rule) ? admission.rule : admission.ruleWithLimits
    this.#owner.book({ ...admission, rule }, nowMs)
    this.#release(admission)
  }

  #release(admission: HeldAdmission): void {
    this.held.release(admission)
    this.formerLists.onAcknowledged(keyId(admission.key), this.epochs.present)
  }

  get #isUnused(): boolean {
    return this.rules === undefined && this.#peers.size + this.#unrouted.length === 0
  }

  /** Call it before the epoch or a permission is read: the members or the rules may have changed. */
  followChanges(nowMs: number): void {
    const { epochs } = this
    if (!epochs.isPresent(this.#replica.membership.placement, this.rules ?? 0))
      this.#beginEpoch(nowMs)
    const stage = this.#stage
    const { extent } = this.#lister
    if (stage !== this.#own.stage || extent !== this.#own.extent)
      this.#own = { ...this.#own, stage, extent }
  }

  #beginEpoch(nowMs: number): void {
    const [{ epochs }, { membership }] = [this, this.#replica]
    const left = epochs.begin(membership.placement, this.rules ?? 0, otherNodes(membership), nowMs)
    this.#own = { ...this.#own, terms: epochs.terms, epoch: epochs.present }
    this.#isSettled = this.#isAgreed = false
    if (left.length > 0) this.#lister.isScanDue = true
    for (const id of left) this.#onLeftRing(id, nowMs)
    for (const peer of this.#peers.values()) {
      this.#takeBackUnsent(peer)
      if (peer.terms === this.#own.terms) peer.renewPermission(this.#own, epochs)
    }
    // Only a new member or this node's own leave takes keys from it.
    this.#areHistoriesDue ||=
      epochs.lastJoin === epochs.present || left.includes(membership.self.id)
  }

  #onLeftRing(id: NodeId, nowMs: number): void {
    const peer = this.#peers.get(id)
    const { mode, self } = this.#replica.membership
    const isListUsable = peer?.hasLeft && peer.extent !== 'none'
    if (isListUsable && mode.isLarge && self.state === 'active')
      this.formerLists.add(id, peer, this.epochs.present, nowMs)
    peer?.onLeftRing(this.epochs.present)
  }

  /** Throws unless the held tokens are those of the unrouted and the unacknowledged admissions. */
  checkInvariants(): void {
    const atPeers = [...this.#peers.values()].flatMap(({ outgoing }) => outgoing.admissions)
    this.held.assertEqual(this.#unrouted.concat(atPeers))
  }

  get #stage(): OvershootStage {
    if (this.#replica.membership.self.state === 'left') return 'left'
    if (this.#isAgreed && this.#lister.extent === 'all') return 'permitting'
    return this.#isSettled ? 'settled' : 'reporting'
  }

  #takeBackUnsent(peer: OvershootPeer): void {
    this.#isRoutingDue = true
    if (peer.outgoing.size === 0) return
    for (const admission of peer.outgoing.takeUnsent()) this.#unrouted.push(admission)
  }

  /** Whether such an admission waits for an owner, or for a peer that can still acknowledge it. */
  #awaitsAny(matches: (admission: HeldAdmission) => boolean): boolean {
    const { membership } = this.#replica
    const isAwaitedAt = (id: NodeId) =>
      this.#peers.get(id)?.outgoing.some(matches) && membership.record(id)?.state !== 'dead'
    return this.#unrouted.some(matches) || membership.linkedPeers().some(isAwaitedAt)
  }

  /** The exchange with the newest process of a member. Undefined if the member cannot get messages. */
  #peerOf(id: NodeId, incarnationInMessage = 0): OvershootPeer | undefined {
    const { membership } = this.#replica
    const record = membership.record(id)
    if (!record || !membership.isLinked(id)) return undefined
    const incarnation = Math.max(record.incarnation, incarnationInMessage)
    const known = this.#peers.get(id)
    if (known !== undefined && known.incarnation >= incarnation) return known
    if (known !== undefined) this.#forget(id, known)
    const peer = new OvershootPeer(incarnation, () => ++this.#lastReportId)
    this.#peers.set(id, peer)
    return peer
  }

  /** The process has ended. It may have booked the reports that it has got, so they are not repeated. */
  #forget(id: NodeId, peer: OvershootPeer): void {
    this.#takeBackUnsent(peer)
    for (const admission of peer.outgoing.admissions) this.#release(admission)
    this.#peers.delete(id)
  }
}
