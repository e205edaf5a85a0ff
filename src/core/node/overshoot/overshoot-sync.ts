import type { Message } from '../../../../cluster/message.ts'
import type { OutboundMessage } from '../../../../cluster/outbox.ts'
import type {
  OvershootStage,
  OvershootSyncMessage,
} from '../../../../cluster/overshoot/overshoot-message.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import type { KeyRef } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import type { HeardRefusals } from '../fair/heard-refusals.ts'
import { startedBefore } from './caps.ts'
import { Epochs } from './epochs.ts'
import { FormerLists } from './former-lists.ts'
import type { HeldTokens } from './held-tokens.ts'
import { HistoryRouter } from './history-router.ts'
import type { KeyLister } from './key-lister.ts'
import { NO_RUMOURS } from './near-rumours.ts'
import { type OvershootDependencies, ownsKey } from './overshoot-dependencies.ts'
import type { OvershootOwner } from './overshoot-owner.ts'
import { OvershootPeer, type OvershootPeers, type OwnState } from './overshoot-peer.ts'
import type { HeldAdmission } from './report-channel.ts'
import { ReportRouter } from './report-router.ts'
import { Seat } from './seat.ts'

/** Enough for all reports to a peer. A longer list of near keys continues with the next carrier. */
const MESSAGES_PER_CARRIER_MAX = 32
/** So many reports wait for a round at most. More gain nothing, and each decision reads them. */
const UNBOOKED_REPORTS_MAX = 64

/**
 * How far the present epoch has come, in this order.
 *
 * - `reporting`: this node still holds tokens that it has admitted in an earlier epoch.
 * - `settled`: it holds none of them.
 * - `agreed`: no member does, and all know the present owners.
 */
type Progress = 'reporting' | 'settled' | 'agreed'

/**
 * Exchanges `OvershootSyncMessage` with all peers. It has four contents: this node's stage in its epoch, the
 * list of `KeyLister`, the reports of `ReportRouter` and the histories of `HistoryRouter`.
 *
 * Each change of the members, the rules or the `Seat` begins an epoch. Keys that keep their owner go on as
 * before. A node that has got keys scans them, and then says that its list covers them, too.
 */
export class OvershootSync implements OvershootPeers {
  readonly epochs = new Epochs()
  readonly formerLists = new FormerLists()
  readonly held: HeldTokens
  readonly seat: Seat
  /** Fingerprint of the rules with `overshoot`. Undefined if there are none. */
  rules: number | undefined
  /** Whether one of them has a total, such as `25%`. Only then is a seat urgent. */
  hasTotals = false
  readonly #replica: Replica
  readonly #heardRefusals: HeardRefusals
  readonly #owner: OvershootOwner
  readonly #lister: KeyLister
  readonly #reports: ReportRouter
  readonly #histories: HistoryRouter
  readonly #peers = new Map<NodeId, OvershootPeer>()
  readonly #hurriedPeers = new Set<NodeId>()
  readonly #unbooked: { peer: OvershootPeer; message: OvershootSyncMessage; sentMs: number }[] = []
  /** The low word of the key of each report in them. */
  readonly #unbookedKeys: number[] = []
  #own: OwnState
  #progress: Progress = 'reporting'
  /** Room that a member has made counts for a seat from this epoch on. */
  #roomEpochMin = 1
  #lastReportId = 0

  constructor(
    { replica, heardRefusals }: OvershootDependencies,
    owner: OvershootOwner,
    lister: KeyLister,
  ) {
    this.#replica = replica
    this.#heardRefusals = heardRefusals
    this.#owner = owner
    this.#lister = lister
    this.#reports = new ReportRouter(replica, owner, this, (id) =>
      this.formerLists.onAcknowledged(id, this.epochs.present),
    )
    this.held = this.#reports.held
    this.seat = new Seat(replica.membership, this.epochs, this)
    this.#histories = new HistoryRouter(replica, owner, this)
    lister.onChange = (id) => {
      for (const peer of this.#peers.values()) peer.onKeyChanged(lister.nearKeys, id)
    }
    const { incarnation } = replica.membership.self
    this.#own = {
      incarnation,
      terms: -1,
      epoch: 0,
      stage: 'reporting',
      extent: 'none',
      hasSeat: false,
      hasMadeRoom: false,
    }
  }

  /** Whether all admissions are acknowledged, except by peers that can no longer do that. */
  get isReported(): boolean {
    return !this.#reports.awaitsAny(() => true)
  }

  get #isUnused(): boolean {
    return this.rules === undefined && this.#peers.size + this.#reports.unrouted.length === 0
  }

  /** Throws unless the held tokens are those of the unrouted and the unacknowledged admissions. */
  checkInvariants(): void {
    const atPeers = [...this.#peers.values()].flatMap(({ outgoing }) => outgoing.admissions)
    this.held.assertEqual(this.#reports.unrouted.concat(atPeers))
  }

  // Epochs.

  /** Call it before the epoch or a permission is read: the members or the rules may have changed. */
  followChanges(nowMs: number): void {
    if (!this.epochs.isPresent(this.#replica.membership.placement, this.rules ?? 0))
      this.#beginEpoch(nowMs)
    const stage = this.#stage
    const { extent } = this.#lister
    if (stage !== this.#own.stage || extent !== this.#own.extent)
      this.#own = { ...this.#own, stage, extent }
  }

  /** What peers learn of the progress. */
  get #stage(): OvershootStage {
    if (this.#replica.membership.self.state === 'left') return 'left'
    if (this.#progress !== 'agreed') return this.#progress
    return this.#lister.extent === 'all' ? 'permitting' : 'settled'
  }

  #beginEpoch(nowMs: number): void {
    const [{ epochs }, { membership }] = [this, this.#replica]
    const left = epochs.begin(membership.placement, this.rules ?? 0, this.seat.place(), nowMs)
    // A node that has left admits nothing, so it never holds tokens again.
    const hasMadeRoom = this.#own.stage === 'left' && this.#own.hasMadeRoom
    this.#own = { ...this.#own, terms: epochs.terms, epoch: epochs.present, hasMadeRoom }
    this.#progress = 'reporting'
    if (left.length > 0) this.#lister.isScanDue = true
    for (const id of left) this.#onLeftRing(id, nowMs)
    // Only the members can tell when a node holds nothing that has left without a link to this one.
    if (left.some((id) => !membership.leavingPeers().includes(id)))
      this.#roomEpochMin = epochs.present
    if (!membership.placement.has(membership.self.id)) this.#roomEpochMin = epochs.present + 1
    for (const peer of this.#peers.values()) {
      this.#reports.takeBackUnsent(peer)
      if (peer.terms === this.#own.terms) peer.renewPermission(epochs)
    }
    // Only a new member or this node's own leave takes keys from it.
    this.#histories.mayHaveLostKeys ||=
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

  tick(nowMs: number, isUpkeep: boolean): void {
    if (this.#isUnused) return
    this.#reports.isRoutingDue = true
    if (isUpkeep || this.#progress !== 'agreed') this.#advance(nowMs)
    if (this.#lister.isScanDue && this.#knowsOwnKeys(nowMs)) this.#lister.scan()
    this.#lister.tick(nowMs)
  }

  #advance(nowMs: number): void {
    this.followChanges(nowMs)
    this.#advanceSeat(nowMs)
    for (const [id, peer] of this.#peers) {
      if (this.#replica.membership.record(id) === undefined) this.#forget(id, peer)
      else if (this.#hasUrgentNews(id, peer, nowMs)) this.hurry(id)
    }
    this.epochs.tick(nowMs)
    this.formerLists.tick(nowMs)
    this.#advanceProgress(nowMs)
  }

  #advanceSeat(nowMs: number): void {
    const { epochs, seat } = this
    const [place, former] = [seat.place(), epochs.worstPlaceSince(epochs.present)]
    if (place.others !== former?.others || place.seniors !== former.seniors) this.#beginEpoch(nowMs)
    if (!this.#own.hasMadeRoom && this.#leavesRoom())
      this.#own = { ...this.#own, hasMadeRoom: true }
    if (this.#own.hasSeat || !this.#own.hasMadeRoom) return
    if (!this.#areAllMembers((peer) => peer.roomEpoch >= this.#roomEpochMin)) return
    this.#beginEpoch(nowMs)
    this.#own = { ...this.#own, hasSeat: true, hasMadeRoom: true }
    seat.sinceEpoch = epochs.present
  }

  #leavesRoom(): boolean {
    if (this.#own.stage === 'left') return this.isReported
    // A new pod may have no link to a node that leaves, and would not count it.
    const leaving = this.#replica.membership.leavingPeers()
    if (!leaving.every((id) => this.#peers.get(id)?.holdsNothing)) return false
    const isExcess = (one: HeldAdmission) =>
      !this.seat.mayHold(one, this.held.of(keyId(one.key))?.tokens ?? 0)
    return !this.#reports.awaitsAny(isExcess)
  }

  #advanceProgress(nowMs: number): void {
    const isEarlier = ({ epoch }: HeldAdmission) => epoch !== this.#own.epoch
    const isHeard = (peer: OvershootPeer) => peer.terms !== undefined
    if (
      this.#progress === 'reporting' &&
      this.#areAllMembers(isHeard) &&
      !this.#reports.awaitsAny(isEarlier)
    )
      this.#progress = 'settled'
    if (this.#progress === 'settled' && this.#areAllSettled(nowMs)) {
      this.#progress = 'agreed'
      this.#lister.nearKeys.dropFormerKeys()
    }
  }

  /** Also waits until nodes that have left are gone: they may still send reports and counts. */
  #areAllSettled(nowMs: number): boolean {
    const areSettled = this.#areAllMembers((peer) => peer.isSettled(this.#own))
    return areSettled && !this.#replica.movesCounts && this.#replica.canDecide(nowMs)
  }

  /** False unless this node is a member, has a rule with `overshoot`, and is not alone. */
  #areAllMembers(test: (peer: OvershootPeer) => boolean): boolean {
    const { placement, self } = this.#replica.membership
    if (this.rules === undefined || placement.members.length < 2 || !placement.has(self.id))
      return false
    return placement.members.every((id) => {
      const peer = this.#peers.get(id)
      return id === self.id || (peer !== undefined && test(peer))
    })
  }

  /** Whether this node has the counts of its keys, including what it has admitted before it owned them. */
  #knowsOwnKeys(nowMs: number): boolean {
    const replica = this.#replica
    const { placement, self } = replica.membership
    if (this.rules === undefined || !placement.has(self.id) || replica.awaitsHandOver) return false
    const holdsOwnKey = this.#reports.awaitsAny(({ key }) => ownsKey(replica, key.hi))
    return !holdsOwnKey && replica.canDecide(nowMs)
  }

  // Receiving.

  onLinkChange(id: NodeId): void {
    const peer = this.#peers.get(id)
    if (peer === undefined) return
    peer.onLinkDown()
    this.#reports.takeBackUnsent(peer)
  }

  receive(from: NodeId, message: OvershootSyncMessage, nowMs: number): void {
    if (message.receiverIncarnation !== this.#own.incarnation) return
    const peer = this.linkedPeer(from, message.incarnation)
    if (peer?.incarnation !== message.incarnation) return
    const sentMs = nowMs - this.#replica.clockOffsets.recordFrame(from, message.sentMs, nowMs)
    this.followChanges(nowMs)
    peer.onMessage(message, sentMs)
    this.#heardRefusals.onList(message, sentMs)
    peer.renewPermission(this.epochs)
    this.#reports.complete(peer, message)
    for (const id of message.nearKeys)
      if (peer.listings.get(id) === 'near') this.#reports.reportSoon(id)
    for (const { id, ageMs } of message.rumours ?? NO_RUMOURS)
      if (this.#lister.rumours.add(id, sentMs - ageMs)) this.#reports.reportSoon(id)
    this.#histories.receive(from, message, sentMs, nowMs)
    this.#unbooked.push({ peer, message, sentMs })
    for (const { hashLo } of message.reports) this.#unbookedKeys.push(hashLo | 0)
    const { membership, tickSchedule } = this.#replica
    const mayWait =
      this.#unbookedKeys.length <= UNBOOKED_REPORTS_MAX &&
      this.#unbooked.length <= UNBOOKED_REPORTS_MAX &&
      message.stage === 'permitting' &&
      membership.mode.isLarge &&
      tickSchedule.isCalm(nowMs)
    if (!mayWait) this.bookReports(nowMs)
    const awaitsAnswer =
      message.reports.length > 0 || message.completedId < peer.incoming.acknowledgedId
    if (awaitsAnswer && (peer.hasLeft || this.#own.stage === 'left')) this.hurry(from)
  }

  /**
   * A calm node of a large cluster books the reports of several peers together, in its own round. The reports of a
   * key cannot wait when the key is decided, nor those of a peer when it gets a message.
   */
  bookReports(nowMs: number): void {
    if (this.#unbooked.length === 0) return
    this.#unbookedKeys.length = 0
    for (const { peer, message, sentMs } of this.#unbooked.splice(0)) {
      peer.incoming.receive(message, (report) => {
        const { rule, hashHi: hi, hashLo: lo, cost, ageMs, billingDay } = report
        if (!this.#owner.decides(hi, nowMs) || !this.#owner.knowsLimits(rule)) return false
        const admittedMs = Math.max(0, sentMs - ageMs)
        this.#owner.book({ rule, key: { hi, lo }, cost, admittedMs, billingDay }, nowMs)
        return true
      })
    }
  }

  bookReportsOf({ lo }: KeyHash, nowMs: number): void {
    if (this.#unbookedKeys.includes(lo | 0)) this.bookReports(nowMs)
  }

  // Sending. A message usually waits for a carrier: another message to its peer, with which it shares a write.

  /** Adds this node's messages to those that are sent now. A report precedes a forward, which then sees it. */
  addMessages(others: readonly OutboundMessage[], nowMs: number): readonly OutboundMessage[] {
    if (this.#isUnused) return others
    this.followChanges(nowMs)
    this.#reports.route(nowMs)
    this.#histories.route(nowMs)
    const messages: OutboundMessage[] = []
    for (const outbound of others) {
      if (outbound.type === 'send' && this.#isCarrier(outbound.to, outbound.message, nowMs)) {
        const isRound = outbound.message.type === 'heartbeat' && this.#own.stage !== 'left'
        const rumours = isRound ? this.#lister.rumours.due(nowMs) : NO_RUMOURS
        this.#write(outbound.to, messages, nowMs, rumours)
      }
      messages.push(outbound)
    }
    if (this.#hurriedPeers.size > 0) {
      for (const id of this.#hurriedPeers) this.#write(id, messages, nowMs)
      this.#hurriedPeers.clear()
    }
    return messages.length > others.length ? messages : others
  }

  /**
   * A node that has left admits nothing at once, so it only exchanges reports. Lists, stages and rumours would
   * cause several messages between all pairs of nodes in a scale-in.
   */
  #needsOnlyReports(id: NodeId): boolean {
    if (this.#peers.get(id)?.hasLeft) return true
    // The later of two leavers has sent the earlier one no stage.
    return this.#own.stage === 'left' && this.#replica.membership.record(id)?.state === 'left'
  }

  #isCarrier(to: NodeId, message: Message, nowMs: number): boolean {
    const peer = this.#peers.get(to)
    if (!this.#suitsAsCarrier(message, peer) || this.#needsOnlyReports(to)) return false
    // A silent peer may be dead. Only reports that it has not got can go to the next owner.
    return !(peer?.outgoing.hasNews && this.#replica.membership.hasMissedHeartbeat(to, nowMs))
  }

  #suitsAsCarrier(message: Message, peer: OvershootPeer | undefined): boolean {
    switch (message.type) {
      case 'heartbeat':
        return true
      case 'ownership-transfer':
        // Only the last message of a transfer has members.
        return message.members.length > 0
      case 'gossip':
      case 'digest':
        // These are frequent, so they only help to end a change sooner.
        return peer === undefined || peer.hasNewState(this.#own)
      case 'reply':
        return peer === undefined || peer.awaitsMessage(this.#own)
      case 'forward':
        return (
          peer === undefined || peer.awaitsMessage(this.#own) || this.#holdsAnyKey(message.checks)
        )
      default:
        return false
    }
  }

  #holdsAnyKey(keys: readonly KeyRef[]): boolean {
    return keys.some(({ hashHi: hi, hashLo: lo }) => this.held.of(keyId({ hi, lo })))
  }

  /** The last news of a node that has left, and the first list for a member, wait for no carrier. */
  #hasUrgentNews(id: NodeId, peer: OvershootPeer, nowMs: number): boolean {
    if (this.#needsOnlyReports(id)) return peer.outgoing.hasNews
    if (this.#own.stage === 'left') return peer.outgoing.hasNews || peer.hasNewState(this.#own)
    return (
      peer.awaitsFirstList(this.#own, this.hasTotals, nowMs) &&
      this.#replica.membership.placement.has(id)
    )
  }

  hurry(id: NodeId): void {
    this.#hurriedPeers.add(id)
  }

  #write(to: NodeId, messages: OutboundMessage[], nowMs: number, rumours = NO_RUMOURS): void {
    const peer = this.rules !== undefined || this.#peers.has(to) ? this.linkedPeer(to) : undefined
    if (this.#unbooked.some((one) => one.peer === peer)) this.bookReports(nowMs)
    const own = this.#own
    const list = own.extent === 'overflow' ? undefined : this.#lister.nearKeys
    for (let count = 0; count < MESSAGES_PER_CARRIER_MAX; count++) {
      const message = peer?.nextMessage(own, list, count === 0 ? rumours : NO_RUMOURS, nowMs)
      if (message === undefined) return
      messages.push({ type: 'send', to, message })
    }
  }

  // Peers.

  peer(id: NodeId): OvershootPeer | undefined {
    return this.#peers.get(id)
  }

  /** A newer process of the member replaces the known one. */
  linkedPeer(id: NodeId, incarnationInMessage = 0): OvershootPeer | undefined {
    const { membership } = this.#replica
    const record = membership.record(id)
    if (!record || !membership.isLinked(id)) return undefined
    const incarnation = Math.max(record.incarnation, incarnationInMessage)
    const known = this.#peers.get(id)
    if (known !== undefined && known.incarnation >= incarnation) return known
    if (known !== undefined) this.#forget(id, known)
    const own = { node: membership.self.id, incarnation: this.#own.incarnation }
    const isSenior = startedBefore({ node: id, incarnation }, own)
    const peer = new OvershootPeer(incarnation, record.name, isSenior, () => ++this.#lastReportId)
    this.#peers.set(id, peer)
    return peer
  }

  #forget(id: NodeId, peer: OvershootPeer): void {
    this.#reports.onPeerEnded(peer)
    this.#peers.delete(id)
  }
}
