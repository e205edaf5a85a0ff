import type { Action } from '../../../../cluster/message.ts'
import type { BucketHistory } from '../../../../cluster/overshoot/overshoot-message.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { currentDecision } from '../../limiter/admission.ts'
import type { Decision } from '../../limiter/decision.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import { bookLateAdmission, prepareForReports } from '../../limiter/level/late-report.ts'
import { ensureKeyToDecide } from '../../limiter/level/take-over.ts'
import { takeUncounted } from '../../limiter/level/transfer.ts'
import { IdleTimes, type KeyIdleTimes } from '../../limiter/overshoot/idle-times.ts'
import { overshootAmong } from '../../limiter/overshoot/overshoot-limits.ts'
import { UnusedReturns } from '../../limiter/overshoot/unused-returns.ts'
import type { KeyStore } from '../../limiter/store/key-store.ts'
import { NO_ROW } from '../../limiter/store/key-table.ts'
import { ruleOfLimitsName } from '../../limiter/tables/limits-name.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { takeHistories } from './bucket-transfer.ts'
import { otherNodes } from './caps.ts'
import type { KeyLister } from './key-lister.ts'
import { type OvershootDependencies, ownsKey } from './overshoot-dependencies.ts'
import type { Admission } from './report-channel.ts'

/** A key without room in its table has no level, so it is near for this time. */
const UNCOUNTED_NEAR_MS = 60_000

/** The owner's part of `overshoot`: it books each report for the time of its check. */
export class OvershootOwner {
  readonly #dependencies: OvershootDependencies
  readonly #lister: KeyLister
  readonly #idleTimes = new IdleTimes()
  readonly #returns = new UnusedReturns()
  /** For the simulator, because no message shows when a report counts. */
  onBooked: ((admission: Admission, keepsOtherLimits: boolean) => void) | undefined

  constructor(dependencies: OvershootDependencies, lister: KeyLister) {
    this.#dependencies = dependencies
    this.#lister = lister
  }

  /**
   * Whether this node owns the key, and awaits no ownership transfer. It does not wait for the counts of
   * nodes that leave: they add up with a report in any order, and these nodes wait for their reports.
   */
  decides(hashHi: number, nowMs: number): boolean {
    const { replica } = this.#dependencies
    return ownsKey(replica, hashHi) && replica.canDecide(nowMs)
  }

  /** False if this node lacks the rule, and the name does not include the limits. */
  knowsLimits(name: string): boolean {
    const state = this.#dependencies.limiter.rule(name)
    return ruleOfLimitsName(name) !== name || (state !== undefined && !state.rule.hasUnknownLimits)
  }

  /** Counts the admission, unless this node keeps no counts of its rule. */
  book(admission: Admission, nowMs: number): void {
    const { rule, key, cost, admittedMs, billingDay } = admission
    const state = this.#dependencies.limiter.counterForReport(rule)
    if (state === undefined) return
    // The key may have other limits here. If it has used them since the admission, it keeps them.
    const other = this.#lister.formerLimits.record(state, key)
    const keepsOther = other !== undefined && isUsedSince(other, key, admittedMs)
    if (!keepsOther && billingDay !== undefined) state.setBillingDay(key, billingDay, true, nowMs)
    const store = keepsOther ? other : state.claim(key, nowMs)
    const use = this.#prepare(state, store, key, cost, nowMs)
    const near = this.#lister.nearKeys.near(key)
    if (near !== undefined && other !== undefined) near.word = undefined
    if (use !== undefined) {
      const costs = this.#returns.deduct(key, store.limits.length, cost, admittedMs)
      const word = near && this.#lister.wordAbout(state, key, nowMs, near)
      const before = word?.beforeReport(store, use.row, nowMs)
      bookLateAdmission(store, use.row, { costs, admittedMs }, use.idleTimes, nowMs)
      if (before !== undefined) word?.afterReport(store, use.row, before, nowMs)
    }
    // Only the next check shows whether the table has room again, or which limits the key has now.
    if (use === undefined) this.#lister.keepNear(state, key, UNCOUNTED_NEAR_MS, nowMs)
    else if (other !== undefined) this.#lister.pin(state, key, nowMs)
    else this.#lister.update(state, store, key, nowMs)
    this.onBooked?.(admission, keepsOther)
  }

  /** Call it before a check or an adjustment of the key. It keeps what a late report needs to know. */
  beforeDecision(
    state: RuleState,
    key: KeyHash,
    action: Action,
    cost: number,
    nowMs: number,
  ): void {
    if (action !== 'check') this.#lister.nearKeys.near(key)?.word?.onAdjustment(action === 'undo')
    // Returned tokens set the time of the bucket, which shows how long it has been empty.
    if ((action === 'refund' || action === 'undo') && state.isDeciding(key)) {
      const store = state.claim(key, nowMs)
      const use = this.#prepare(state, store, key, 0, nowMs)
      if (action === 'refund')
        use?.idleTimes.forEach((time, index) => {
          time?.recordRefund(store.level(use.row, index, nowMs), cost, nowMs)
        })
    }
    if (action === 'reset') {
      this.#returns.add(
        key,
        state.claim(key, nowMs).limits.map(() => Number.POSITIVE_INFINITY),
        nowMs,
      )
    } else if (action === 'refund') {
      this.#returns.add(
        key,
        state.useOf(key, nowMs).map((used) => Math.max(0, cost - used)),
        nowMs,
      )
    } else if (cost > 0 && (action === 'check' || action === 'penalise')) {
      this.#prepare(state, state.claim(key, nowMs), key, cost, nowMs)
    }
  }

  /** Corrects a refusal by the full limits, as far as it is due to reports since the owner's word. */
  keepWord(
    state: RuleState,
    key: KeyHash,
    cost: number,
    decision: Decision,
    nowMs: number,
  ): Decision {
    if (decision.type === 'allowed' || decision.reason !== 'over_limit') return decision
    const word = this.#lister.wordAbout(state, key, nowMs)
    const store = word?.hasReports ? state.presentStore(key) : undefined
    const use = store && this.#prepare(state, store, key, 0, nowMs)
    if (!word || !store || !use) return decision
    const retryAfterMs = word.waitMs(store, use.row, cost, nowMs)
    if (retryAfterMs > 0) return { ...decision, retryAfterMs }
    // Like a report, so that the counts show the debt.
    const costs = store.limits.map(() => cost)
    bookLateAdmission(store, use.row, { costs, admittedMs: nowMs }, use.idleTimes, nowMs)
    const { limit, remaining, resetMs } = currentDecision(store, use.row, nowMs)
    return { type: 'allowed', limit, remaining, resetMs, delayMs: 0 }
  }

  /** Prepares the key for taking tokens. Returns undefined if its table is full. */
  #prepare(
    { rule, overshootLimits }: RuleState,
    store: KeyStore,
    key: KeyHash,
    cost: number,
    nowMs: number,
  ): { readonly row: number; readonly idleTimes: KeyIdleTimes } | undefined {
    const row = ensureKeyToDecide(store, key, nowMs)
    if (row === NO_ROW) return undefined
    store.overshoot = overshootAmong(
      overshootLimits,
      otherNodes(this.#dependencies.replica.membership),
    )
    const idleTimes = this.#idleTimes.of(rule.name, store, key, cost, nowMs)
    prepareForReports(store, row, idleTimes, nowMs)
    return { row, idleTimes }
  }

  takeHistories(
    nextOwner: (hashHi: number) => NodeId | undefined,
    nowMs: number,
  ): ReturnType<typeof takeHistories> {
    return takeHistories(this.#dependencies.limiter, this.#idleTimes, nextOwner, nowMs)
  }

  /** Continues a bucket of the former owner. `atMs` is the time of the history by this node's clock. */
  importHistory(history: BucketHistory, atMs: number, nowMs: number): void {
    const { rule, hashHi: hi, hashLo: lo, index, uncountedMs, pauses } = history
    const [state, key] = [this.#dependencies.limiter.rule(rule), { hi, lo }]
    const limit = state?.store.limits[index]
    if (!state?.hasOvershoot || !limit?.drainPerMs) return
    if (!state.isDeciding(key) && state.tables?.storeOf(key) !== undefined) return
    // The former owner has found the key busy enough, so this node passes its history on, too.
    const burst = limit.capacityUnits / limit.tokenUnits
    const time = this.#idleTimes.of(rule, state.store, key, burst, nowMs)[index]
    time?.import(pauses, atMs, uncountedMs > 0)
    if (uncountedMs === 0) return
    const store = state.claim(key, nowMs)
    const use = this.#prepare(state, store, key, 0, nowMs)
    if (use === undefined) return
    const level = takeUncounted({ store, row: use.row, index }, uncountedMs, nowMs)
    time?.onRaised(level, nowMs)
    this.#lister.update(state, store, key, nowMs)
  }
}

function isUsedSince(store: KeyStore, { hi, lo }: KeyHash, sinceMs: number): boolean {
  const row = store.table.find(hi, lo)
  return store.limits.some(
    (limit, at) => limit.algorithm.lastUseMs(limit, store, row, at) > sinceMs,
  )
}
