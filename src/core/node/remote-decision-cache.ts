import type { Action, Lease } from '../../../cluster/message.ts'
import type { ReplicaSets } from '../../../cluster/replication/replica-sets.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer, DecidedBy } from '../limiter/check.ts'
import type { Decision } from '../limiter/decision.ts'
import { type KeyHash, keyId } from '../limiter/key-hash.ts'
import type { Rule } from '../limiter/policy.ts'
import { ruleOfLimitsName } from '../limiter/tables/limits-name.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { isOnlyAllotted } from './allotments/held-allotment.ts'
import { HeardRefusals } from './fair/heard-refusals.ts'
import { LeaseCache } from './lease-cache.ts'
import type { ModifierSource } from './modifier-source.ts'

/**
 * Refusals that a node caches. An entry is valid until the check could be allowed, but never longer
 * than one gossip interval.
 */
const REFUSAL_CACHE_SLOTS = 16_384
/** Keys for which a node measures demand and holds leases. */
const LEASE_CACHE_SLOTS = 4_096

/** A check of a key that another node decides. */
export interface RemoteCheck {
  readonly action: Action
  readonly state: RuleState
  readonly key: KeyHash
  readonly cost: number
  readonly owner: NodeId
}

export interface CachedDecision {
  readonly decision: Decision
  readonly decidedBy: DecidedBy
  /** Whether the decision that it repeats may have lacked counts. */
  readonly isInexact?: boolean | undefined
}

/**
 * Answers checks of remote keys without a forward, from leases and cached refusals. Both belong to the
 * limits that the check had, and end when the rules of a node or an adaptive limit change.
 */
export class RemoteDecisionCache {
  readonly heard = new HeardRefusals()
  readonly #refusals: RefusalCache
  readonly #leases = new LeaseCache(LEASE_CACHE_SLOTS)
  readonly #modifiers: Pick<ModifierSource, 'percentOf'>
  readonly #replicaSets: ReplicaSets | undefined
  /** Decisions of checks from this time or before may belong to former limits. */
  #clearedMs = Number.NEGATIVE_INFINITY

  /** A refusal is repeated for at most `refusalTtlMs`. */
  constructor(
    refusalTtlMs: number,
    modifiers: Pick<ModifierSource, 'percentOf'>,
    replicaSets?: ReplicaSets,
  ) {
    this.#replicaSets = replicaSets
    this.#modifiers = modifiers
    this.#refusals = new RefusalCache(REFUSAL_CACHE_SLOTS, refusalTtlMs)
  }

  /** Undefined if the check must be forwarded. With `needsOwner`, no refusal is repeated. */
  get(check: RemoteCheck, nowMs: number, needsOwner = false): CachedDecision | undefined {
    const { state, cost } = check
    const leased = this.#mayLease(state) && cost > 0 ? this.#spendLease(check, nowMs) : undefined
    if (leased !== undefined) return { decision: leased, decidedBy: 'lease' }
    return needsOwner ? undefined : (this.#getRefusal(check, nowMs) ?? this.#usedUp(check, nowMs))
  }

  hasLease(state: RuleState, { hi, lo }: KeyHash, nowMs: number): boolean {
    return this.#mayLease(state) && this.#leases.has(state.rule.name, hi, lo, nowMs)
  }

  /** Size of the lease to request with a check that is forwarded now. Undefined: request none. */
  leaseTokensToRequest(
    { action, state, key, cost }: RemoteCheck,
    nowMs: number,
  ): number | undefined {
    if (!this.#mayLease(state) || cost === 0 || action !== 'check') return undefined
    return this.#leases.tokensToRequest(state.rule.name, key.hi, key.lo, nowMs)
  }

  /**
   * Caches the decision of a check from `askedMs` if it is a refusal. Its times count from then and
   * not from `nowMs`: the decision was made in between, so counting from `nowMs` would make the
   * refusal last too long.
   */
  onReply(
    check: RemoteCheck,
    decision: Decision,
    askedMs: number,
    nowMs: number,
    { weight, consistency }: Answer,
  ): void {
    const { state, key, cost } = check
    if (decision.type !== 'refused' && !state.isFair) return
    if (askedMs <= this.#clearedMs || this.#refusals.isCreditedSince(key.lo, askedMs)) return
    const percent = this.#modifiers.percentOf(state)
    if (state.isFair && percent === 100)
      this.heard.onReply(state, key, cost, decision, askedMs, weight < 1)
    if (decision.type !== 'refused' || decision.reason !== 'over_limit') return
    if (isOnlyAllotted(decision, cost)) return
    const { limit, remaining, retryAfterMs, resetMs } = decision
    const refusedUntilMs = askedMs + retryAfterMs
    const isInexact = consistency === 'degraded' || consistency === 'partitioned'
    const fullAtMs = askedMs + resetMs
    const cached = { limit, remaining, refusedUntilMs, fullAtMs, percent, isInexact }
    this.#refusals.set(state.rule.name, key.hi, key.lo, cost, cached, nowMs)
  }

  /** Adds a lease that the owner has sent with a decision. */
  addLease(
    check: RemoteCheck,
    lease: Lease,
    decision: Decision,
    askedMs: number,
    nowMs: number,
  ): void {
    if (askedMs <= this.#clearedMs) return
    const { state, key, owner } = check
    const { limit, resetMs } = decision
    const { tokens, forMs } = lease
    const fullAtMs = askedMs + resetMs + forMs + extraResetMs(state.rule, limit, tokens)
    const atOwner = state.rule.leases === undefined ? Math.max(0, decision.remaining - tokens) : 0
    const issued = { tokens, forMs, owner, limit, fullAtMs, atOwner }
    this.#leases.add(state.rule.name, key.hi, key.lo, issued, askedMs, nowMs)
  }

  /** Called when tokens of the key were given back: it may be allowed again. */
  removeRefusal(rule: string, hashHi: number, hashLo: number, nowMs: number): void {
    this.#refusals.delete(rule, hashHi, hashLo, nowMs)
    this.heard.remove(keyId({ hi: hashHi, lo: hashLo }))
  }

  /** Any adjustment outdates the times of a cached refusal. But taking tokens leaves a key at its limit. */
  onAdjustment({ action, state, key }: RemoteCheck, nowMs: number): void {
    this.#refusals.delete(state.rule.name, key.hi, key.lo, nowMs)
    if (action !== 'penalise' && action !== 'drain') this.heard.remove(keyId(key))
  }

  /** The owner has answered an adjustment. A key that owes tokens loses its leases. */
  onAdjusted(check: RemoteCheck, { type }: Decision, nowMs: number): void {
    const { state, key } = check
    this.onAdjustment(check, nowMs)
    if (type === 'refused') this.#leases.remove(state.rule.name, key.hi, key.lo)
  }

  /** Called when limits may have changed. */
  clear(nowMs: number): void {
    this.#clearedMs = nowMs
    this.#refusals.clear()
    this.#leases.clear()
  }

  #mayLease(state: RuleState): boolean {
    return state.allowsLeases && this.#modifiers.percentOf(state) === 100
  }

  #spendLease({ state, key, cost, owner }: RemoteCheck, nowMs: number): Decision | undefined {
    const { rule } = state
    const spent = this.#leases.spend(rule.name, key.hi, key.lo, cost, owner, nowMs)
    if (spent === undefined) return undefined
    const { limit, fullAtMs } = spent
    // The owner may have other rules: see `fromForwardedDecision`.
    const { burst } = rule.limits[limit] as Rule['limits'][number]
    const remaining = Math.min(spent.remaining, burst)
    return { type: 'allowed', limit, remaining, resetMs: Math.max(0, fullAtMs - nowMs), delayMs: 0 }
  }

  /** Under `on_partition: fair`, a side without a copy of a used-up key repeats what it has last heard. */
  #usedUp({ state, key, cost }: RemoteCheck, nowMs: number): CachedDecision | undefined {
    const refusal = state.isFair && cost > 0 ? this.heard.refusalOf(state, key, nowMs) : undefined
    if (!refusal || this.#replicaSets?.reachesCopy(key.hi, nowMs) !== false) return undefined
    return { decision: refusal, decidedBy: 'cache', isInexact: true }
  }

  #getRefusal({ state, key, cost }: RemoteCheck, nowMs: number): CachedDecision | undefined {
    const refusal = this.#refusals.get(state.rule.name, key.hi, key.lo, cost, nowMs)
    if (refusal === undefined || refusal.percent !== this.#modifiers.percentOf(state))
      return undefined
    const { limit, remaining, refusedUntilMs, fullAtMs, isInexact } = refusal
    const resetMs = Math.max(0, fullAtMs - nowMs)
    const retryAfterMs = refusedUntilMs - nowMs
    return {
      decision: { type: 'refused', reason: 'over_limit', limit, remaining, retryAfterMs, resetMs },
      decidedBy: 'cache',
      isInexact,
    }
  }
}

/** Additional time until a bucket is full again if `tokens` more are in use. 0 for windows. */
function extraResetMs({ limits }: Rule, index: number, tokens: number): number {
  const { algorithm, rate } = limits[index] as Rule['limits'][number]
  const isTokenBucket = (algorithm?.type ?? 'token-bucket') === 'token-bucket'
  return isTokenBucket ? Math.ceil((tokens * rate.periodMs) / rate.count) : 0
}

interface Refusal {
  readonly limit: number
  readonly remaining: number
  readonly refusedUntilMs: number
  readonly fullAtMs: number
  /** How much of an adaptive limit has applied. */
  readonly percent?: number | undefined
  readonly isInexact?: boolean | undefined
}

interface RefusalSlot extends Refusal {
  readonly rule: string
  /**
   * Signed, because V8 stores small signed integers inline: comparing them reads no more memory.
   */
  readonly hashHi: number
  readonly hashLo: number
  readonly cost: number
  /** The cache does not answer after this time, even if the refusal is still valid. */
  readonly expiresAtMs: number
}

/**
 * Refusals of keys that other nodes own. Admissions elsewhere never end a refusal early, so this
 * node repeats it without asking the owner. Many checks of a refused key therefore cause no network
 * traffic. (Tokens that are given back do end it: see `delete`.)
 *
 * The cache is direct-mapped and has a fixed size. Two keys with the same slot evict each other,
 * which only costs a forward. A refusal is repeated only for the same cost, because a smaller cost
 * might be allowed.
 */
export class RefusalCache {
  readonly #slots: (RefusalSlot | undefined)[]
  /** When tokens of a key in each slot were given back last. */
  readonly #creditedMs: Float64Array
  readonly #ttlMs: number

  /** `slots` must be a power of two. A refusal is repeated for at most `ttlMs`. */
  constructor(slots: number, ttlMs: number) {
    this.#slots = new Array<RefusalSlot | undefined>(slots).fill(undefined)
    this.#creditedMs = new Float64Array(slots).fill(Number.NEGATIVE_INFINITY)
    this.#ttlMs = ttlMs
  }

  set(
    rule: string,
    hashHi: number,
    hashLo: number,
    cost: number,
    refusal: Refusal,
    nowMs: number,
  ): void {
    const expiresAtMs = Math.min(refusal.refusedUntilMs, nowMs + this.#ttlMs)
    const { limit, remaining, refusedUntilMs, fullAtMs } = refusal
    this.#slots[this.#slotOf(hashLo)] = {
      rule,
      hashHi: hashHi | 0,
      hashLo: hashLo | 0,
      cost,
      expiresAtMs,
      limit,
      remaining,
      refusedUntilMs,
      fullAtMs,
      percent: refusal.percent,
      isInexact: refusal.isInexact,
    }
  }

  /**
   * Whether tokens of the key may have been given back since `askedMs`. Then a refusal of a check
   * from that time may be outdated when it arrives.
   */
  isCreditedSince(hashLo: number, askedMs: number): boolean {
    return (this.#creditedMs[this.#slotOf(hashLo)] as number) >= askedMs
  }

  /**
   * Called when tokens of the key were given back: it may be allowed again, whichever of its limits
   * had refused it.
   */
  delete(rule: string, hashHi: number, hashLo: number, nowMs: number): void {
    this.#creditedMs[this.#slotOf(hashLo)] = nowMs
    const slot = this.#slots[this.#slotOf(hashLo)]
    if (slot?.hashLo !== (hashLo | 0) || slot.hashHi !== (hashHi | 0)) return
    if (ruleOfLimitsName(slot.rule) !== ruleOfLimitsName(rule)) return
    this.#slots[this.#slotOf(hashLo)] = undefined
  }

  clear(): void {
    this.#slots.fill(undefined)
  }

  get(
    rule: string,
    hashHi: number,
    hashLo: number,
    cost: number,
    nowMs: number,
  ): Refusal | undefined {
    const slot = this.#slots[this.#slotOf(hashLo)]
    if (slot === undefined || slot.hashLo !== (hashLo | 0)) return undefined
    if (slot.hashHi !== (hashHi | 0)) return undefined
    if (slot.rule !== rule || nowMs >= slot.expiresAtMs) return undefined
    if (slot.cost === cost) return slot
    // A smaller check may be allowed, and then the refused one has to wait longer.
    if (cost > 0 && cost < slot.cost) this.#slots[this.#slotOf(hashLo)] = undefined
    return undefined
  }

  #slotOf(hashLo: number): number {
    return hashLo & (this.#slots.length - 1)
  }
}
