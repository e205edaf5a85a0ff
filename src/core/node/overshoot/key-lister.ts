import type { ListExtent } from '../../../../cluster/overshoot/overshoot-message.ts'
import type { Decision } from '../../limiter/decision.ts'
import { usedUpOf } from '../../limiter/fair/used-up.ts'
import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import { busyLevel, shownLimit, UNUSED, usedAt } from '../../limiter/overshoot/key-level.ts'
import { commonStates, isNear, mayBeBusy } from '../../limiter/overshoot/nearness.ts'
import { OwnersWord } from '../../limiter/overshoot/owners-word.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'
import type { KeyStore } from '../../limiter/store/key-store.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { otherNodes } from './caps.ts'
import { FormerLimits } from './former-limits.ts'
import { type KeyOfRule, type Listing, NEAR_KEYS_MAX, NearKeys } from './near-keys.ts'
import { NearRumours } from './near-rumours.ts'
import { type OvershootDependencies, ownsKey } from './overshoot-dependencies.ts'

/** An owner with too many near keys decides all its keys for this time, and then lists them again. */
const RELIST_AFTER_MS = 60_000
/**
 * A key that a bucket or a sliding window has refused stays near for this long after its wait, so that
 * the owner's word holds. The header rounds the wait up to a whole second. Each further second costs forwards.
 */
const NEAR_AFTER_WAIT_MS = 2_000
/** For more keys between two ticks, a scan takes the place of their reviews. */
const DUE_KEYS_MAX = 1_024

/** Keeps the list of an owner true while its keys are used, and while it gets and loses keys. */
export class KeyLister {
  readonly #dependencies: OvershootDependencies
  readonly formerLimits: FormerLimits
  readonly rumours: NearRumours
  nearKeys: NearKeys
  /** Called when a key of `nearKeys` changes. */
  onChange: (id: number) => void = () => undefined
  /** Whether this node may have got keys since its last scan began. */
  isScanDue = true
  #hasAllCounts = true
  readonly #dueKeys: KeyOfRule[] = []

  constructor(dependencies: OvershootDependencies, gossipIntervalMs: number) {
    this.#dependencies = dependencies
    this.formerLimits = new FormerLimits(dependencies.limiter)
    this.rumours = new NearRumours(gossipIntervalMs)
    this.nearKeys = this.#createList()
  }

  get extent(): ListExtent {
    if (this.nearKeys.overflowMs !== undefined) return 'overflow'
    return this.isScanDue || this.nearKeys.isScanning ? 'earlier' : 'all'
  }

  /** Call it when any key may have come near a limit. Peers forward all checks until the next scan ends. */
  discardList(): void {
    this.nearKeys = this.#createList()
    this.formerLimits.clear()
    this.isScanDue = true
  }

  #createList(): NearKeys {
    const { limiter, replica } = this.#dependencies
    return new NearKeys({
      limiter,
      budget: replica.budget,
      isOwned: (hi) => ownsKey(replica, hi),
      listingOf: (key, isPinned, nowMs) => this.#review(key, isPinned, nowMs),
      onChange: (id) => this.onChange(id),
      keysMax: () => NEAR_KEYS_MAX / replica.membership.placement.members.length,
    })
  }

  /** Call it when the counts of all keys of this node have arrived. */
  scan(): void {
    this.isScanDue = false
    this.nearKeys.scan()
  }

  /** Call it when counts of an own key arrive. */
  reviewSoon(key: KeyOfRule): void {
    if (this.#dueKeys.length < DUE_KEYS_MAX) this.#dueKeys.push(key)
    else this.isScanDue = true
  }

  tick(nowMs: number): void {
    const hasAllCounts = !this.#dependencies.replica.membership.mode.isPartial
    this.isScanDue ||= hasAllCounts !== this.#hasAllCounts
    this.#hasAllCounts = hasAllCounts
    for (const key of this.#dueKeys.splice(0)) this.nearKeys.review(key, nowMs)
    this.nearKeys.tick(nowMs)
    const isOverflowOver = nowMs - (this.nearKeys.overflowMs ?? nowMs) > RELIST_AFTER_MS
    if (isOverflowOver || this.formerLimits.isFull) this.discardList()
  }

  /** Call it after a check or an adjustment of the key. */
  afterDecision(
    state: RuleState,
    key: KeyHash,
    cost: number,
    decision: Decision,
    nowMs: number,
  ): void {
    const near = this.nearKeys.near(key)
    const store = state.presentStore(key)
    if (near !== undefined) {
      if (decision.type === 'allowed')
        near.keptUntilMs = Math.min(near.keptUntilMs, nowMs + NEAR_AFTER_WAIT_MS)
      if (cost === 0) {
        // A mere question may name another tier than the checks of the key do.
        if (state.tables !== undefined) near.isPinned = true
        if (store !== undefined) this.#updateUsedUp(state, store, key, nowMs)
        return
      }
      near.isPinned = false
    }
    if (store !== undefined) this.update(state, store, key, nowMs)
    else if (state.tables?.storeOf(key) !== undefined) this.pin(state, key, nowMs)
    if (decision.type !== 'refused' || decision.reason === 'overloaded') return
    if (decision.reason !== 'over_limit' && !state.isFair) return
    if (state.rule.limits.some(freesGradually))
      this.keepNear(state, key, decision.retryAfterMs + NEAR_AFTER_WAIT_MS, nowMs)
  }

  /** Call it after `afterDecision`, for a check that takes tokens. */
  giveWord(state: RuleState, key: KeyHash, { type }: Decision, nowMs: number): void {
    const near = this.nearKeys.near(key)
    if (near === undefined) return
    const word = this.wordAbout(state, key, nowMs, near)
    if (word === undefined) near.word = new OwnersWord(state.limitsId)
    else if (type === 'allowed') word.onAdmission()
  }

  /** Undefined unless this node has answered by these limits since the key has come near, and still owns it. */
  wordAbout(
    state: RuleState,
    key: KeyHash,
    nowMs: number,
    near = this.nearKeys.near(key),
  ): OwnersWord | undefined {
    const word = near?.word
    if (word === undefined || word.limitsId !== state.limitsId || this.isScanDue) return undefined
    const decidesAlone =
      ownsKey(this.#dependencies.replica, key.hi) && !this.#isAllotted(key, nowMs)
    return decidesAlone ? word : undefined
  }

  keepNear(state: RuleState, key: KeyHash, forMs: number, nowMs: number): void {
    this.#list(state, key, 'near', nowMs)
    const near = this.nearKeys.near(key)
    if (near !== undefined) near.keptUntilMs = nowMs + forMs
  }

  /** Call it when the level of a key has changed, which this node decides by `store`. */
  update(state: RuleState, store: KeyStore, key: KeyHash, nowMs: number): void {
    const listing = this.#list(state, key, this.#listingOf(state, store, key, nowMs), nowMs)
    if (listing === 'near') this.#updateUsedUp(state, store, key, nowMs)
  }

  #updateUsedUp(state: RuleState, store: KeyStore, key: KeyHash, nowMs: number): void {
    if (state.isFair) this.nearKeys.setUsedUp(keyId(key), usedUpOf(state, store, key, nowMs))
  }

  /** The level of a key does not show what Envoys may use of it. */
  #isAllotted(key: KeyHash, nowMs: number): boolean {
    const { ledger } = this.#dependencies.allotments
    return ledger.keyCount > 0 && ledger.allotmentsOf(key, nowMs).length > 0
  }

  /** The key is near until its next decision, or until it is far from all limits that it may have. */
  pin(state: RuleState, key: KeyHash, nowMs: number): void {
    this.#list(state, key, 'near', nowMs)
    const near = this.nearKeys.near(key)
    if (near !== undefined) near.isPinned = true
  }

  /** Returns the listing that the key has afterwards. */
  #list(
    { rule }: RuleState,
    key: KeyHash,
    listing: Listing | undefined,
    nowMs: number,
  ): Listing | undefined {
    const { replica } = this.#dependencies
    const id = keyId(key)
    const listed = this.nearKeys.get(id)
    if (listing === listed || !ownsKey(replica, key.hi)) return listed
    if (listing === 'near' && replica.membership.mode.isLarge) this.rumours.add(id, nowMs)
    this.nearKeys.set({ key, rule: rule.name }, listing, nowMs)
    return this.nearKeys.get(id)
  }

  /** Returns the present listing if peers compute the right level from it. */
  #listingOf(state: RuleState, store: KeyStore, key: KeyHash, nowMs: number): Listing | undefined {
    const others = otherNodes(this.#dependencies.replica.membership)
    if (isNear(state, store, key, others, nowMs) || this.#isAllotted(key, nowMs)) return 'near'
    // A level names its limits, so peers forward the checks that bring the former ones.
    const level =
      busyLevel(state, store, key, this.#hasAllCounts, nowMs) ??
      (this.formerLimits.isNear(key, others, nowMs) ? UNUSED : undefined)
    if (level === undefined) return undefined
    const listed = this.nearKeys.get(keyId(key))
    const limit = shownLimit(state)
    const { limitsId } = state
    const isRight =
      typeof listed === 'object' &&
      listed.limitsId === limitsId &&
      listed.freeAtMs === level.freeAtMs &&
      usedAt(limit, listed, nowMs) === usedAt(limit, level, nowMs)
    return isRight ? listed : { limitsId, used: level.used, freeAtMs: level.freeAtMs }
  }

  /**
   * Counts do not say which tier their key has. So a key is judged in all tiers, unless this node decides it by
   * one of them or by the limits under which it was listed.
   */
  #review({ key, rule }: KeyOfRule, isPinned: boolean, nowMs: number): Listing | undefined {
    const { limiter } = this.#dependencies
    const [tables, named] = [limiter.tablesOf(rule), limiter.rule(rule)]
    if (tables === undefined) return undefined
    tables.completeCopy(key, nowMs)
    const state = named?.isDeciding(key)
      ? named
      : commonStates(tables).find((one) => one.isDeciding(key))
    const store = state?.presentStore(key)
    if (state && store && !isPinned) return this.#listingOf(state, store, key, nowMs)
    const others = otherNodes(this.#dependencies.replica.membership)
    if (this.formerLimits.isNear(key, others, nowMs) || this.#isAllotted(key, nowMs)) return 'near'
    const states = commonStates(tables).concat(tables.stateOf(key) ?? [])
    return states.some((one) => mayBeBusy(one, key, this.#hasAllCounts, others, nowMs))
      ? 'near'
      : undefined
  }
}

/** A fixed window forgets all tokens at its end, also those of late reports. */
function freesGradually({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type !== 'fixed-window' && algorithm?.type !== 'calendar-window'
}
