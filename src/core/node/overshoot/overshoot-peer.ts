import type { Message } from '../../../../cluster/message.ts'
import type {
  OvershootStage,
  OvershootSyncMessage,
} from '../../../../cluster/overshoot/overshoot-message.ts'
import {
  FRAME_NEAR_KEYS_MAX,
  FRAME_REPORTS_MAX,
  NEAR_KEYS_MAX,
} from '../../../../cluster/resource-limits.ts'
import { keyId } from '../../limiter/key-hash.ts'
import type { NearKeys } from './near-keys.ts'
import { ReportReceiver, ReportSender } from './report-channel.ts'

/** What this node says about itself to all peers. */
export type OwnState = Pick<OvershootSyncMessage, 'incarnation' | 'terms' | 'epoch' | 'stage'>

/** The exchange of `OvershootSyncMessage` with one process of a peer. */
export class OvershootPeer {
  readonly incarnation: number
  readonly outgoing: ReportSender
  readonly incoming = new ReportReceiver()
  /** The peer's keys that are near a limit. */
  readonly nearKeys = new Set<number>()
  /** The last messages on the present link. */
  #received: OvershootSyncMessage | undefined
  #sent: OvershootSyncMessage | undefined
  /** The list of this node that the peer has a copy of, and the keys in which the copy may differ. */
  #copiedList: NearKeys | undefined
  #changedKeys = new Set<number>()
  /** Whether the peer's last message of any kind has had reports. */
  #hasJustReported = false
  /** Whether the peer has forwarded a check for lack of this node's next message. */
  #isHeldUp = false

  constructor(incarnation: number, nextId: () => number) {
    this.incarnation = incarnation
    this.outgoing = new ReportSender(nextId)
  }

  /** 0 until its first message on the present link. */
  get epoch(): number {
    return this.#received?.epoch ?? 0
  }

  get hasLeft(): boolean {
    return this.#received?.stage === 'left'
  }

  /** The stage of the peer, if it has the terms of this node and has seen its last change. */
  stageUnder({ terms, epoch }: OwnState): OvershootStage | undefined {
    const last = this.#received
    return last?.terms === terms && last.receiverEpoch === epoch ? last.stage : undefined
  }

  onMessage(message: OvershootSyncMessage): void {
    if (message.isNewList) this.nearKeys.clear()
    for (const id of message.farKeys) this.nearKeys.delete(id)
    // A correct peer has at most half as many.
    for (const id of message.nearKeys) if (this.nearKeys.size < NEAR_KEYS_MAX) this.nearKeys.add(id)
    this.#received = message
    this.#hasJustReported = message.reports.length > 0
  }

  /** Call it after the node has handled the message. */
  onOtherMessage(message: Message): void {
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
    return this.#isHeldUp || this.outgoing.size >= FRAME_REPORTS_MAX || this.#hasNewState(own)
  }

  /** An own key has entered or left the list. Two changes cancel each other. */
  onKeyChanged(list: NearKeys | undefined, id: number): void {
    if (list === this.#copiedList && !this.#changedKeys.delete(id)) this.#changedKeys.add(id)
  }

  onLinkDown(): void {
    this.outgoing.onLinkDown()
    this.nearKeys.clear()
    this.#received = this.#sent = this.#copiedList = undefined
    this.#changedKeys.clear()
  }

  /** Undefined if the peer knows everything. `list`: present while this node is `permitting`. */
  nextMessage(
    own: OwnState,
    list: NearKeys | undefined,
    nowMs: number,
  ): OvershootSyncMessage | undefined {
    this.#isHeldUp = false
    const isNewList = list !== this.#copiedList
    if (isNewList) this.#changedKeys = new Set(list?.ids())
    else if (!this.#hasNews(own)) return undefined
    this.#copiedList = list
    const [nearKeys, farKeys]: [number[], number[]] = [[], []]
    for (const id of this.#changedKeys) {
      if (nearKeys.length + farKeys.length === FRAME_NEAR_KEYS_MAX) break
      this.#changedKeys.delete(id)
      if (list?.has(id)) nearKeys.push(id)
      else farKeys.push(id)
    }
    this.#sent = {
      type: 'overshoot-sync',
      sentMs: nowMs,
      incarnation: own.incarnation,
      receiverIncarnation: this.incarnation,
      terms: own.terms,
      epoch: own.epoch,
      receiverEpoch: this.epoch,
      stage: this.#changedKeys.size > 0 ? 'settled' : own.stage,
      reports: this.outgoing.next(nowMs),
      completedId: this.outgoing.completedId,
      acknowledgedId: this.incoming.acknowledgedId,
      returnedIds: this.incoming.returnedIds,
      isNewList,
      nearKeys,
      farKeys,
    }
    return this.#sent
  }

  #hasNews(own: OwnState): boolean {
    return (
      this.outgoing.hasNews ||
      this.#changedKeys.size > 0 ||
      this.#sent?.acknowledgedId !== this.incoming.acknowledgedId ||
      this.#hasNewState(own)
    )
  }

  #hasNewState({ epoch, stage }: OwnState): boolean {
    const last = this.#sent
    return last?.receiverEpoch !== this.epoch || last.epoch !== epoch || last.stage !== stage
  }
}
