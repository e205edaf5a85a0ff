import type {
  AdmissionReport,
  OvershootSyncMessage,
} from '../../../../cluster/overshoot/overshoot-message.ts'
import { FRAME_REPORTS_MAX, PEER_REPORTS_MAX } from '../../../../cluster/wire/resource-limits.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { OvershootLimits } from '../../limiter/overshoot/overshoot-limits.ts'

/** A check that was admitted at once. */
export interface Admission {
  readonly rule: string
  readonly key: KeyHash
  readonly cost: number
  readonly admittedMs: number
  readonly billingDay: number | undefined
}

/** An admission of this node that no owner has acknowledged yet. */
export interface HeldAdmission extends Admission {
  readonly epoch: number
  readonly overshoot: OvershootLimits
  /** `rule` together with its limits, for an owner that lacks the rule. */
  readonly ruleWithLimits: string
}

/** The reports to one process of a peer. Each is kept until it is acknowledged or returned. */
export class ReportSender {
  readonly #nextId: () => number
  #unsent: HeldAdmission[] = []
  /** In the order of their ids. The peer may have booked them, so they go to no other node. */
  readonly #sent: { readonly id: number; readonly admission: HeldAdmission }[] = []
  /** How many of them were sent on the present link. */
  #sentOnLink = 0
  completedId = 0
  /** The number of unsent and sent reports. */
  size = 0

  constructor(nextId: () => number) {
    this.#nextId = nextId
  }

  get hasNews(): boolean {
    return this.#sentOnLink < Math.min(this.size, PEER_REPORTS_MAX)
  }

  get admissions(): readonly HeldAdmission[] {
    return [...this.#sent.map(({ admission }) => admission), ...this.#unsent]
  }

  /** Like `admissions.some`, without a copy. */
  some(matches: (admission: HeldAdmission) => boolean): boolean {
    return this.#unsent.some(matches) || this.#sent.some(({ admission }) => matches(admission))
  }

  add(admission: HeldAdmission): void {
    this.#unsent.push(admission)
    this.size += 1
  }

  takeUnsent(): readonly HeldAdmission[] {
    this.size = this.#sent.length
    return this.#unsent.splice(0)
  }

  /** The reports for one message. */
  next(nowMs: number): AdmissionReport[] {
    for (const admission of this.#unsent.splice(0, PEER_REPORTS_MAX - this.#sent.length))
      this.#sent.push({ id: this.#nextId(), admission })
    const due = this.#sent.slice(this.#sentOnLink, this.#sentOnLink + FRAME_REPORTS_MAX)
    this.#sentOnLink += due.length
    return due.map(({ id, admission: { rule, key, cost, admittedMs, billingDay } }) => {
      const ageMs = Math.max(0, nowMs - admittedMs)
      return { id, rule, hashHi: key.hi, hashLo: key.lo, cost, ageMs, billingDay }
    })
  }

  /** The last messages of the link may be lost, so the next link repeats all open reports. */
  onLinkDown(): void {
    this.#sentOnLink = 0
  }

  /** Removes the reports that the message answers. A peer that has left returns all that it has not booked. */
  complete(
    { acknowledgedId, returnedIds, stage }: OvershootSyncMessage,
    onAnswer: (admission: HeldAdmission, isBooked: boolean) => void,
  ): void {
    this.completedId = acknowledgedId
    const open = stage === 'left' ? -1 : this.#sent.findIndex(({ id }) => id > acknowledgedId)
    const answered = this.#sent.splice(0, open < 0 ? this.#sent.length : open)
    this.size -= answered.length
    this.#sentOnLink = Math.max(0, this.#sentOnLink - answered.length)
    for (const { id, admission } of answered)
      onAnswer(admission, id <= acknowledgedId && !returnedIds.includes(id))
  }
}

/** The reports from one process of a peer. Each gets one answer, however often it arrives. */
export class ReportReceiver {
  acknowledgedId = 0
  /** Repeated in each message, until the peer has got them. */
  returnedIds: readonly number[] = []

  /** `book` returns false for a report that goes back to the peer. */
  receive(
    { reports, completedId }: OvershootSyncMessage,
    book: (report: AdmissionReport) => boolean,
  ): void {
    const returnedIds = this.returnedIds.filter((id) => id > completedId)
    for (const report of reports) {
      if (report.id <= this.acknowledgedId || returnedIds.length >= PEER_REPORTS_MAX) continue
      this.acknowledgedId = report.id
      if (!book(report)) returnedIds.push(report.id)
    }
    this.returnedIds = returnedIds
  }
}
