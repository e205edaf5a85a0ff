import type { Action } from '../../../../cluster/message.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import { NEAR_KEYS_MAX } from '../../../../cluster/resource-limits.ts'
import { decideFromNowOn } from '../../limiter/changes/limit-change.ts'
import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import type { Limiter } from '../../limiter/limiter.ts'
import { IdleTimes, type KeyIdleTimes } from '../../limiter/overshoot/idle-times.ts'
import { bookLateAdmission } from '../../limiter/overshoot/late-admission.ts'
import { isNear } from '../../limiter/overshoot/nearness.ts'
import { UnusedReturns } from '../../limiter/overshoot/unused-returns.ts'
import { SELF } from '../../limiter/store/actor-table.ts'
import type { KeyStore } from '../../limiter/store/key-store.ts'
import { NO_ROW } from '../../limiter/store/key-table.ts'
import { ruleOfLimitsName } from '../../limiter/tables/limits-name.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import type { Allotments } from '../allotments/allotments.ts'
import { FormerLimits } from './former-limits.ts'
import { NearKeys } from './near-keys.ts'
import type { Admission } from './report-channel.ts'

export interface OvershootDependencies {
  readonly limiter: Limiter
  readonly replica: Replica
  readonly allotments: Allotments
}

/** An owner with too many near keys decides all its keys for this time, and then lists them again. */
const RELIST_AFTER_MS = 60_000

/** The owner's part of `overshoot`: it books reports, and knows which of its keys are near a limit. */
export class OvershootOwner {
  readonly #dependencies: OvershootDependencies
  readonly #idleTimes = new IdleTimes()
  readonly #returns = new UnusedReturns()
  readonly formerLimits: FormerLimits
  /** Undefined until all members are settled. */
  nearKeys: NearKeys | undefined
  /** For the simulator, because no message shows when a report counts. */
  onBooked: ((admission: Admission, keepsOtherLimits: boolean) => void) | undefined

  constructor(dependencies: OvershootDependencies) {
    this.#dependencies = dependencies
    this.formerLimits = new FormerLimits(dependencies.limiter)
  }

  /** Call it when all counts of this node's keys have arrived. */
  startList(onChange: (id: number) => void): void {
    const { limiter, replica } = this.#dependencies
    const keysMax = NEAR_KEYS_MAX / replica.membership.placement.members.length
    this.nearKeys = new NearKeys({ limiter, isOwned: (hi) => this.#owns(hi), onChange, keysMax })
  }

  /** Call it when any key may have come near a limit. Peers forward all checks until the next list. */
  discardList(): void {
    this.nearKeys = undefined
  }

  tick(nowMs: number): void {
    this.nearKeys?.tick(nowMs)
    if (nowMs - (this.nearKeys?.overflowMs ?? nowMs) > RELIST_AFTER_MS) this.discardList()
  }

  /**
   * Whether this node owns the key, and awaits no ownership transfer. It does not wait for the counts of
   * nodes that leave: they add up with a report in any order, and these nodes wait for their reports.
   */
  decides(hashHi: number, nowMs: number): boolean {
    return this.#owns(hashHi) && this.#dependencies.replica.canDecide(nowMs)
  }

  #owns(hashHi: number): boolean {
    const { placement, self } = this.#dependencies.replica.membership
    return placement.owner(hashHi) === self.id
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
    const other = this.formerLimits.record(state, key)
    const keepsOther = other !== undefined && isUsedSince(other, key, admittedMs)
    if (!keepsOther && billingDay !== undefined) state.setBillingDay(key, billingDay, true, nowMs)
    const store = keepsOther ? other : state.claim(key, nowMs)
    const use = this.#prepare(store, key, nowMs)
    if (use !== undefined) {
      const costs = store.limits.map((_, at) => this.#returns.deduct(key, at, cost, admittedMs))
      bookLateAdmission(store, use.row, { costs, admittedMs }, use.idleTimes, nowMs)
    }
    // Only the next check shows whether the table has room again, or which limits the key has now.
    if (use === undefined || other !== undefined) this.nearKeys?.pin(key, rule, nowMs)
    else this.#listIfNear(state, store, key, nowMs)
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
      this.#prepare(state.claim(key, nowMs), key, nowMs)
    }
  }

  /** Prepares the key for taking tokens. Returns undefined if its table is full. */
  #prepare(
    store: KeyStore,
    key: KeyHash,
    nowMs: number,
  ): { readonly row: number; readonly idleTimes: KeyIdleTimes } | undefined {
    const row = store.ensureKey(key.hi, key.lo, SELF, nowMs)
    if (row === NO_ROW) return undefined
    decideFromNowOn(store, row, nowMs)
    return { row, idleTimes: this.#idleTimes.record(store, row, key, nowMs) }
  }

  /** Call it after a check or an adjustment of the key. */
  afterDecision(state: RuleState, key: KeyHash, cost: number, nowMs: number): void {
    const store = state.presentStore(key) ?? state.tables?.storeOf(key)
    if (store === undefined || this.#listIfNear(state, store, key, nowMs)) return
    if (cost > 0) this.nearKeys?.remove(key)
    // A mere question may name another tier than the checks of the key do.
    else if (this.nearKeys?.has(keyId(key))) this.nearKeys.pin(key, state.rule.name, nowMs)
  }

  /** The level of a key does not show what Envoys may use of it, so such a key is always listed. */
  #listIfNear(state: RuleState, store: KeyStore, key: KeyHash, nowMs: number): boolean {
    const isAllotted = this.#dependencies.allotments.ledger.allotmentsOf(key, nowMs).length > 0
    const { name } = state.rule
    if (isAllotted || this.formerLimits.isNear(key, nowMs)) this.nearKeys?.pin(key, name, nowMs)
    else if (isNear(store, key, nowMs)) this.nearKeys?.add(key, name, nowMs)
    else return false
    return true
  }
}

function isUsedSince(store: KeyStore, { hi, lo }: KeyHash, sinceMs: number): boolean {
  const row = store.table.find(hi, lo)
  return store.limits.some(
    (limit, at) => limit.algorithm.lastUseMs(limit, store, row, at) > sinceMs,
  )
}
