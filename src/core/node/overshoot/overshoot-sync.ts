import type { Message } from '../../../../cluster/message.ts'
import type { OutboundMessage } from '../../../../cluster/outbox.ts'
import type {
  OvershootStage,
  OvershootSyncMessage,
} from '../../../../cluster/overshoot/overshoot-message.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import { PEER_REPORTS_MAX } from '../../../../cluster/resource-limits.ts'
import type { LinkChange } from '../../../../cluster/transport.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { keyId } from '../../limiter/key-hash.ts'
import { ruleOfLimitsName } from '../../limiter/tables/limits-name.ts'
import type { OvershootOwner } from './overshoot-owner.ts'
import { OvershootPeer, type OwnState } from './overshoot-peer.ts'
import type { HeldAdmission } from './report-channel.ts'

/** Enough for all reports to a peer. A longer list of near keys continues with the next carrier. */
const MESSAGES_PER_CARRIER_MAX = 32

/**
 * Brings each admission of this node to the owner of its key, and agrees with the peers when they may
 * admit at once.
 *
 * The caps follow from the members and the rules. Nodes learn of a change at different times, and old caps
 * together with new ones could exceed the overshoot. So each change begins an epoch, in which a node
 * passes the `OVERSHOOT_STAGES` again. Meanwhile owners decide.
 */
export class OvershootSync {
  readonly #replica: Replica
  readonly #owner: OvershootOwner
  readonly #peers = new Map<NodeId, OvershootPeer>()
  /** By `keyId`: the tokens that no owner has acknowledged. */
  readonly #heldTokens = new Map<number, number>()
  /** Admissions that wait for the next owner of their key. */
  #unrouted: HeldAdmission[] = []
  /** A returned report waits for a tick or a change. Otherwise two nodes could pass it back and forth without a pause. */
  #isRoutingDue = false
  /** Peers that are leaving, and so get their answer without a carrier. */
  readonly #hurriedPeers = new Set<NodeId>()
  #own: OwnState
  #isSettled = false
  #lastReportId = 0
  #peerEpochs = 0
  /** Fingerprint of the rules with `overshoot`. Undefined if there are none. */
  rules: number | undefined

  constructor(replica: Replica, owner: OvershootOwner) {
    this.#replica = replica
    this.#owner = owner
    const { incarnation } = replica.membership.self
    this.#own = { incarnation, terms: -1, epoch: 0, stage: 'reporting' }
  }

  get epoch(): number {
    return this.#own.epoch
  }

  /** Whether all admissions are acknowledged, except by peers that can no longer do that. */
  get isReported(): boolean {
    return this.#awaitedAdmissions().length === 0
  }

  /** Whether the owner lets this node admit the key at once. */
  isPermitted(owner: NodeId, id: number): boolean {
    const peer = this.#peers.get(owner)
    if (peer?.stageUnder(this.#own) !== 'permitting') return false
    return !peer.nearKeys.has(id) && peer.outgoing.size < PEER_REPORTS_MAX
  }

  /** Grows with each epoch of this node or of an owner. */
  get changes(): number {
    return this.epoch + this.#peerEpochs
  }

  heldTokens(id: number): number {
    return this.#heldTokens.get(id) ?? 0
  }

  /** This node has admitted a check for which `isPermitted` was true. */
  hold(owner: NodeId, admission: HeldAdmission): void {
    const id = keyId(admission.key)
    this.#heldTokens.set(id, this.heldTokens(id) + admission.cost)
    this.#peers.get(owner)?.outgoing.add(admission)
  }

  #release({ key, cost }: HeldAdmission): void {
    const id = keyId(key)
    const tokens = this.heldTokens(id) - cost
    if (tokens > 0) this.#heldTokens.set(id, tokens)
    else this.#heldTokens.delete(id)
  }

  receive(from: NodeId, message: Message | LinkChange, nowMs: number): void {
    if (message.type === 'overshoot-sync') this.#onMessage(from, message, nowMs)
    const peer = this.#peers.get(from)
    if (peer === undefined || message.type === 'overshoot-sync') return
    if (message.type === 'link-down' || message.type === 'link-up') {
      peer.onLinkDown()
      this.#takeBackUnsent(peer)
    } else if (message.type !== 'connection-refused') peer.onOtherMessage(message)
  }

  #onMessage(from: NodeId, message: OvershootSyncMessage, nowMs: number): void {
    if (message.receiverIncarnation !== this.#own.incarnation) return
    const peer = this.#peerOf(from, message.incarnation)
    if (peer?.incarnation !== message.incarnation) return
    if (message.epoch !== peer.epoch) this.#peerEpochs += 1
    peer.onMessage(message)
    peer.outgoing.complete(message, (admission, isBooked) => {
      if (isBooked) this.#release(admission)
      else this.#unrouted.push(admission)
    })
    if (peer.hasLeft) {
      this.#takeBackUnsent(peer)
      this.#hurriedPeers.add(from)
    }
    const sentMs = nowMs - this.#replica.clockOffsets.recordFrame(from, message.sentMs, nowMs)
    peer.incoming.receive(message, ({ rule, hashHi: hi, hashLo: lo, cost, ageMs, billingDay }) => {
      if (!this.#owner.decides(hi, nowMs) || !this.#owner.knowsLimits(rule)) return false
      const admittedMs = Math.max(0, sentMs - ageMs)
      this.#owner.book({ rule, key: { hi, lo }, cost, admittedMs, billingDay }, nowMs)
      return true
    })
  }

  tick(nowMs: number): void {
    if (this.#isUnused) return
    this.#isRoutingDue = true
    for (const [id, peer] of this.#peers)
      if (this.#replica.membership.record(id) === undefined) this.#forget(id, peer)
    this.followChanges()
    const { epoch } = this.#own
    this.#isSettled ||= this.#awaitedAdmissions().every((admission) => admission.epoch === epoch)
    if (this.#owner.nearKeys === undefined && this.#areAllSettled(nowMs)) {
      this.#owner.startList((id) => {
        for (const peer of this.#peers.values()) peer.onKeyChanged(this.#owner.nearKeys, id)
      })
    }
    this.#owner.tick(nowMs)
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
    this.followChanges()
    const { stage } = this.#own
    this.#route(nowMs)
    const messages: OutboundMessage[] = []
    for (const outbound of others) {
      if (outbound.type === 'send' && this.#isCarrier(outbound.to, outbound.message, nowMs))
        this.#write(outbound.to, messages, nowMs)
      messages.push(outbound)
    }
    const hurried = stage === 'left' ? this.#peers.keys() : this.#hurriedPeers
    for (const id of hurried) this.#write(id, messages, nowMs)
    if (this.#hurriedPeers.size > 0) this.#hurriedPeers.clear()
    return messages.length > others.length ? messages : others
  }

  /**
   * Whether a message takes an `OvershootSyncMessage` along. Both then leave in one write. Heartbeats always
   * do. Forwards and replies do if their keys need it, or if that ends a change sooner.
   */
  #isCarrier(to: NodeId, message: Message, nowMs: number): boolean {
    // A silent peer may be dead. Only reports that it has not got can go to the next owner.
    const peer = this.#peers.get(to)
    if (peer?.outgoing.hasNews && this.#replica.membership.hasMissedHeartbeat(to, nowMs))
      return false
    if (message.type !== 'forward' && message.type !== 'reply') return message.type === 'heartbeat'
    if (peer === undefined || peer.awaitsMessage(this.#own)) return true
    return (
      message.type === 'forward' &&
      message.checks.some(({ hashHi: hi, hashLo: lo }) => this.#heldTokens.has(keyId({ hi, lo })))
    )
  }

  #write(to: NodeId, messages: OutboundMessage[], nowMs: number): void {
    const peer = this.rules !== undefined || this.#peers.has(to) ? this.#peerOf(to) : undefined
    const own = this.#own
    const list = own.stage === 'permitting' ? this.#owner.nearKeys : undefined
    for (let count = 0; count < MESSAGES_PER_CARRIER_MAX; count++) {
      const message = peer?.nextMessage(own, list, nowMs)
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

  get #isUnused(): boolean {
    return this.rules === undefined && this.#peers.size + this.#unrouted.length === 0
  }

  /** Call it before the epoch or a permission is read: the members or the rules may have changed. */
  followChanges(): void {
    const terms = (this.#replica.membership.placement.view + (this.rules ?? 0)) >>> 0
    if (terms !== this.#own.terms || this.#owner.formerLimits.isFull) this.#beginEpoch(terms)
    const stage = this.#stage
    if (stage !== this.#own.stage) this.#own = { ...this.#own, stage }
  }

  #beginEpoch(terms: number): void {
    this.#own = { ...this.#own, terms, epoch: this.#own.epoch + 1 }
    this.#isSettled = false
    this.#owner.discardList()
    this.#owner.formerLimits.clear()
    for (const peer of this.#peers.values()) this.#takeBackUnsent(peer)
  }

  /** Throws unless the held tokens are those of the unrouted and the unacknowledged admissions. */
  checkInvariants(): void {
    const rest = new Map(this.#heldTokens)
    const atPeers = [...this.#peers.values()].flatMap(({ outgoing }) => outgoing.admissions)
    for (const { key, cost } of this.#unrouted.concat(atPeers))
      rest.set(keyId(key), (rest.get(keyId(key)) ?? 0) - cost)
    for (const [id, tokens] of rest)
      if (tokens !== 0) throw new Error(`key ${id} has ${tokens} held tokens without an admission`)
  }

  get #stage(): OvershootStage {
    if (this.#replica.membership.self.state === 'left') return 'left'
    if (this.#owner.nearKeys?.isComplete) return 'permitting'
    return this.#isSettled ? 'settled' : 'reporting'
  }

  #takeBackUnsent(peer: OvershootPeer): void {
    this.#isRoutingDue = true
    this.#unrouted = this.#unrouted.concat(peer.outgoing.takeUnsent())
  }

  #awaitedAdmissions(): readonly HeldAdmission[] {
    const { membership } = this.#replica
    const atPeers = [...this.#peers].flatMap(([id, { outgoing }]) =>
      membership.isLinked(id) && membership.record(id)?.state !== 'dead' ? outgoing.admissions : [],
    )
    return this.#unrouted.concat(atPeers)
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
