import type { Message } from '../../../../cluster/message.ts'
import type {
  BucketHistory,
  BusyKey,
  ListExtent,
  NearRumour,
  OvershootSyncMessage,
  UsedUpKey,
} from '../../../../cluster/overshoot/overshoot-message.ts'
import {
  FRAME_BUSY_KEYS_MAX,
  FRAME_HISTORIES_MAX,
  FRAME_NEAR_KEYS_MAX,
  FRAME_PAUSE_NUMBERS_MAX,
  FRAME_REPORTS_MAX,
} from '../../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { keyId } from '../../limiter/key-hash.ts'
import type { Epochs } from './epochs.ts'
import { type Listing, NEAR_KEYS_MAX, type NearKeys } from './near-keys.ts'
import { ReportReceiver, ReportSender } from './report-channel.ts'

/** What this node says about itself to all peers. */
export type OwnState = Pick<
  OvershootSyncMessage,
  'incarnation' | 'terms' | 'epoch' | 'stage' | 'extent' | 'hasSeat' | 'hasMadeRoom'
>

type MessageHead = Omit<OwnState, 'incarnation'> &
  Pick<OvershootSyncMessage, 'sentMs' | 'receiverEpoch' | 'acknowledgedId'>

function headOf(message: OvershootSyncMessage): MessageHead {
  const { terms, epoch, stage, extent, hasSeat, hasMadeRoom } = message
  const { sentMs, receiverEpoch, acknowledgedId } = message
  return {
    terms,
    epoch,
    stage,
    extent,
    hasSeat,
    hasMadeRoom,
    sentMs,
    receiverEpoch,
    acknowledgedId,
  }
}

/** The exchanges of a node with all its peers. */
export interface OvershootPeers {
  /** Undefined unless the exchange has begun. */
  peer(id: NodeId): OvershootPeer | undefined
  /** Begins the exchange if needed. Undefined if the member cannot get messages. */
  linkedPeer(id: NodeId): OvershootPeer | undefined
  /** The next message to this peer waits for no carrier. */
  hurry(id: NodeId): void
}

/** Epochs are numbered from 1. */
const NO_EPOCH = 0
/** Nodes that join together change the terms many times in a row. */
const FIRST_LIST_EVERY_MS = 200
/** Further histories for one peer are dropped. */
const QUEUED_HISTORIES_MAX = 65_536

/** The exchange of `OvershootSyncMessage` with one process of a peer. */
export class OvershootPeer {
  readonly incarnation: number
  readonly name: string
  /** Whether it has started before this node. */
  readonly isSenior: boolean
  readonly outgoing: ReportSender
  readonly incoming = new ReportReceiver()
  /** The copy of the peer's list, by `keyId`. A new list is a new object. */
  listings = new Map<number, Listing>()
  /** Which keys the copy covers. */
  extent: ListExtent = 'none'
  /** When the peer last had the chance to update the copy. */
  heardMs = 0
  /** The copy is complete for the keys that the peer has owned since this epoch of this node. */
  listEpoch = NO_EPOCH
  /** The peer has made room in a ring that this node has had in this epoch or since. */
  roomEpoch = NO_EPOCH
  /** Whether all members have made room for it: see `Seat`. */
  hasSeat = false
  /** Whether the peer has ever got a complete list from this node, under terms that it knows. */
  #hasOwnList = false
  /** The same while both have had their seats. */
  #hasListForTotals = false
  #epochMin = NO_EPOCH
  readonly #histories: BucketHistory[] = []
  /** Of the last messages on the present link. Their lists would outlive the young generation of the heap. */
  #received: MessageHead | undefined
  #sent: MessageHead | undefined
  /** The list of this node that the peer has a copy of, and the keys in which the copy may differ. */
  #copiedList: NearKeys | undefined
  #changedKeys = new Set<number>()
  /** Whether the peer's last message of any kind has had reports. */
  #hasJustReported = false
  /** Whether the peer has forwarded a check for lack of this node's next message. */
  #isHeldUp = false

  constructor(incarnation: number, name: string, isSenior: boolean, nextId: () => number) {
    this.name = name
    this.incarnation = incarnation
    this.isSenior = isSenior
    this.outgoing = new ReportSender(nextId)
  }

  /** 0 until its first message on the present link. */
  get epoch(): number {
    return this.#received?.epoch ?? 0
  }

  get terms(): number | undefined {
    return this.#received?.terms
  }

  get hasLeft(): boolean {
    return this.#received?.stage === 'left'
  }

  /** Whether it has left, and owners have acknowledged all that it has admitted. */
  get holdsNothing(): boolean {
    return this.hasLeft && this.#received?.hasMadeRoom === true
  }

  /** Whether it is settled under the terms of this node, and has seen its last change. */
  isSettled({ terms, epoch }: OwnState): boolean {
    const last = this.#received
    if (last?.terms !== terms || last.receiverEpoch !== epoch) return false
    return last.stage === 'settled' || last.stage === 'permitting'
  }

  /** `sentMs` is by this node's clock. */
  onMessage(message: OvershootSyncMessage, sentMs: number): void {
    if (message.isNewList) this.#forgetList()
    for (const id of message.farKeys) this.listings.delete(id)
    // A correct peer has at most half as many.
    if (this.listings.size < NEAR_KEYS_MAX) {
      for (const id of message.nearKeys) this.listings.set(id, 'near')
      for (const { id, limitsId, used, freeInMs } of message.busyKeys ?? [])
        this.listings.set(id, { limitsId, used, freeAtMs: sentMs + freeInMs })
    }
    this.heardMs = sentMs
    this.#received = headOf(message)
    this.extent = message.extent ?? 'none'
    this.hasSeat ||= message.hasSeat === true
    this.#noteOwnList()
    this.#hasJustReported = message.reports.length > 0
  }

  /** Call it after each message, and when an epoch begins with the terms that the peer has already. */
  renewPermission(epochs: Epochs): void {
    const last = this.#received
    if (!last || !epochs.hadTermsSince(last.receiverEpoch, last.terms)) return
    if (last.hasMadeRoom) this.roomEpoch = last.receiverEpoch
    if (this.extent !== 'all' || last.receiverEpoch < this.#epochMin) return
    this.listEpoch = last.receiverEpoch
  }

  /** Other nodes own the peer's keys from this epoch on. If it returns, its list may lack what they admit. */
  onLeftRing(epoch: number): void {
    this.listEpoch = NO_EPOCH
    this.#epochMin = epoch
  }

  #forgetList(): void {
    this.listings = new Map()
    this.listEpoch = NO_EPOCH
  }

  addHistory(history: BucketHistory): void {
    if (this.#histories.length < QUEUED_HISTORIES_MAX) this.#histories.push(history)
  }

  /** Call it after the node has handled the message. */
  onOtherMessage(message: Message, nowMs: number): void {
    if (message.type === 'heartbeat') this.heardMs = nowMs
    if (message.type === 'forward') {
      this.#isHeldUp ||=
        this.#hasJustReported ||
        message.checks.some(({ hashHi: hi, hashLo: lo }) =>
          this.#changedKeys.has(keyId({ hi, lo })),
        )
    }
    this.#hasJustReported = false
  }

  /** Whether the next message should not wait for a heartbeat. */
  awaitsMessage(own: OwnState): boolean {
    return this.#isHeldUp || this.outgoing.size >= FRAME_REPORTS_MAX || this.hasNewState(own)
  }

  /** Whether this node or the peer is new and still forwards checks, and a message could end that now. */
  awaitsFirstList(own: OwnState, hasTotals: boolean, nowMs: number): boolean {
    const isServed = hasTotals ? this.#hasListForTotals : this.#hasOwnList
    if (isServed || own.extent !== 'all' || !this.hasNewState(own)) return false
    return nowMs - (this.#sent?.sentMs ?? 0) >= FIRST_LIST_EVERY_MS
  }

  #noteOwnList(): void {
    const sent = this.#sent
    if (sent?.extent !== 'all' || sent.receiverEpoch === 0 || sent.terms !== this.terms) return
    const haveSeats = sent.hasSeat === true && this.hasSeat && sent.receiverEpoch === this.epoch
    this.#hasOwnList = true
    this.#hasListForTotals ||= haveSeats
  }

  /** What the own list says about a key has changed. */
  onKeyChanged(list: NearKeys, id: number): void {
    if (list !== this.#copiedList) return
    this.#changedKeys.add(id)
    // A peer that gets no messages gets a new list later.
    if (this.#changedKeys.size > NEAR_KEYS_MAX) this.#copiedList = undefined
  }

  onLinkDown(): void {
    this.outgoing.onLinkDown()
    this.#forgetList()
    this.#histories.length = 0
    this.#received = this.#sent = this.#copiedList = undefined
    this.extent = 'none'
    this.#changedKeys.clear()
  }

  /** Undefined if the peer knows everything. Without a `list`, its copy becomes empty. */
  nextMessage(
    own: OwnState,
    list: NearKeys | undefined,
    rumours: readonly NearRumour[],
    nowMs: number,
  ): OvershootSyncMessage | undefined {
    this.#isHeldUp = false
    const isNewList = list !== this.#copiedList
    if (isNewList) this.#changedKeys = new Set(list?.ids())
    else if (rumours.length === 0 && !this.#hasNews(own)) return undefined
    this.#copiedList = list
    const { nearKeys, farKeys, busyKeys, usedUpKeys } = this.#takeChanges(nowMs)
    const isPartial = this.#changedKeys.size > 0
    const message: OvershootSyncMessage = {
      type: 'overshoot-sync',
      sentMs: nowMs,
      incarnation: own.incarnation,
      receiverIncarnation: this.incarnation,
      terms: own.terms,
      epoch: own.epoch,
      receiverEpoch: this.epoch,
      stage: isPartial && own.stage === 'permitting' ? 'settled' : own.stage,
      reports: this.outgoing.next(nowMs),
      completedId: this.outgoing.completedId,
      acknowledgedId: this.incoming.acknowledgedId,
      returnedIds: this.incoming.returnedIds,
      isNewList,
      nearKeys,
      farKeys,
      extent: isPartial ? 'none' : own.extent,
      busyKeys,
      rumours,
      histories: this.#takeHistories(),
      usedUpKeys,
      hasSeat: own.hasSeat,
      hasMadeRoom: own.hasMadeRoom,
    }
    this.#sent = headOf(message)
    this.#noteOwnList()
    return message
  }

  #takeChanges(
    nowMs: number,
  ): Pick<OvershootSyncMessage, 'nearKeys' | 'farKeys' | 'busyKeys' | 'usedUpKeys'> {
    const usedUpKeys: UsedUpKey[] = []
    const nearKeys: number[] = []
    const farKeys: number[] = []
    const busyKeys: BusyKey[] = []
    for (const id of this.#changedKeys) {
      const isFull = nearKeys.length + farKeys.length === FRAME_NEAR_KEYS_MAX
      if (isFull || busyKeys.length + usedUpKeys.length === FRAME_BUSY_KEYS_MAX) break
      this.#changedKeys.delete(id)
      const listing = this.#copiedList?.get(id)
      if (listing === undefined) farKeys.push(id)
      else nearKeys.push(id)
      const usedUp = this.#copiedList?.usedUp(id)
      if (usedUp !== undefined && usedUp.untilMs > nowMs) {
        const { limitsId, limit, untilMs } = usedUp
        usedUpKeys.push({ id, limitsId, limit, forMs: Math.floor(untilMs - nowMs) })
      }
      if (typeof listing !== 'object') continue
      const { limitsId, used, freeAtMs } = listing
      busyKeys.push({ id, limitsId, used, freeInMs: Math.max(0, freeAtMs - nowMs) })
    }
    return { nearKeys, farKeys, busyKeys, usedUpKeys }
  }

  #takeHistories(): readonly BucketHistory[] {
    let [count, numbers] = [0, 0]
    for (const { pauses } of this.#histories) {
      numbers += pauses.length
      if (count === FRAME_HISTORIES_MAX || numbers > FRAME_PAUSE_NUMBERS_MAX) break
      count += 1
    }
    return this.#histories.splice(0, count)
  }

  #hasNews(own: OwnState): boolean {
    return (
      this.outgoing.hasNews ||
      this.#changedKeys.size + this.#histories.length > 0 ||
      this.#sent?.acknowledgedId !== this.incoming.acknowledgedId ||
      this.hasNewState(own)
    )
  }

  hasNewState({ epoch, stage, extent, hasMadeRoom }: OwnState): boolean {
    const last = this.#sent
    // Epochs only renew permissions, which a node that has left neither gives nor needs. In a scale-in,
    // each leave would otherwise cause a message between all pairs of nodes.
    if (stage === 'left')
      return last?.stage !== stage || (!this.hasLeft && last.hasMadeRoom !== hasMadeRoom)
    if (this.hasLeft && last?.extent === extent) return false
    return (
      last?.receiverEpoch !== this.epoch ||
      last.epoch !== epoch ||
      last.stage !== stage ||
      last.extent !== extent ||
      (!this.hasSeat && last.hasMadeRoom !== hasMadeRoom)
    )
  }
}
