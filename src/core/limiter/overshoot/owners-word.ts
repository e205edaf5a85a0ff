import type { KeyStore } from '../store/key-store.ts'

const NONE: readonly number[] = []

/**
 * An owner's answer about a near key says what is left, or how long to wait. Reports that arrive later would
 * make that untrue. So the owner keeps its word: the next check has to fit only without them.
 *
 * A near key gets no new permission, so these reports and all that nodes still hold add up to the bound at most.
 */
export class OwnersWord {
  /** Fingerprint of the limits that the answer was about. */
  readonly limitsId: number
  /** By limit: how much reports have raised its level since the owner's last admission. */
  #lateUnits = NONE
  /** The same before that admission, which may be undone. */
  #formerUnits = NONE
  /** By limit: when it would be empty without these reports. */
  #emptyAtMs = NONE

  constructor(limitsId: number) {
    this.limitsId = limitsId
  }

  get hasReports(): boolean {
    return this.#lateUnits !== NONE
  }

  /** A refusal does not renew the word, so all callers of a key hear the same time. */
  onAdmission(): void {
    this.#formerUnits = this.#lateUnits
    this.#lateUnits = this.#emptyAtMs = NONE
  }

  /** A check of several rules may take its tokens, give them back, and take them again. */
  onAdjustment(isUndo: boolean): void {
    this.#emptyAtMs = NONE
    if (!isUndo || this.#formerUnits === NONE) return
    this.#lateUnits = this.#formerUnits.map((units, index) => units + (this.#lateUnits[index] ?? 0))
    this.#formerUnits = NONE
  }

  /** Call it before a report of the key is booked. Returns the levels for `afterReport`. */
  beforeReport(store: KeyStore, row: number, nowMs: number): readonly number[] {
    const before = store.limits.map((_, at) => store.level(row, at, nowMs))
    if (this.#emptyAtMs === NONE)
      this.#emptyAtMs = before.map((level, at) => nowMs + store.timeToFreeMs(row, at, level, nowMs))
    return before
  }

  afterReport(store: KeyStore, row: number, before: readonly number[], nowMs: number): void {
    this.#lateUnits = before.map((level, at) => {
      return (this.#lateUnits[at] ?? 0) + Math.max(0, store.level(row, at, nowMs) - level)
    })
  }

  /** The time until a check fits without the reports. 0 if it fits now. */
  waitMs(store: KeyStore, row: number, cost: number, nowMs: number): number {
    const waitsMs = store.limits.map(({ tokenUnits, capacityUnits, sliceMs, policy }, index) => {
      // The bound of `N/node` falls when the cluster shrinks.
      const late = Math.min(this.#lateUnits[index] ?? 0, store.overshoot * tokenUnits)
      const excess = store.level(row, index, nowMs) - late + cost * tokenUnits - capacityUnits
      if (excess <= 0) return 0
      const waitMs = Math.max(1, store.timeToFreeMs(row, index, excess, nowMs))
      if (policy.algorithm?.type !== 'sliding-window') return waitMs
      // A report also keeps the last earlier tokens in a sliding window, until their whole slice has left it.
      const untilEmptyMs = (this.#emptyAtMs[index] ?? Number.POSITIVE_INFINITY) - nowMs
      return waitMs - untilEmptyMs <= sliceMs ? Math.min(waitMs, untilEmptyMs) : waitMs
    })
    return Math.max(0, ...waitsMs)
  }
}
