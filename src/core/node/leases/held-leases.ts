import type { Lease } from '../../../../cluster/message.ts'
import type { Decision } from '../../limiter/decision.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { Rule } from '../../limiter/policy.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import type { ModifierSource } from '../modifier-source.ts'
import type { RemoteCheck } from '../remote-decision-cache.ts'
import { LeaseCache } from './lease-cache.ts'

/** Keys for which a node measures demand and holds leases. */
const LEASE_CACHE_SLOTS = 4_096

/**
 * The tokens that owners have given this node in advance. They belong to the limits that the check had, and
 * end when the rules of a node or an adaptive limit change.
 */
export class HeldLeases {
  readonly #leases = new LeaseCache(LEASE_CACHE_SLOTS)
  readonly #modifiers: Pick<ModifierSource, 'percentOf'>
  /** Leases for checks from this time or before may belong to former limits. */
  #clearedMs = Number.NEGATIVE_INFINITY

  constructor(modifiers: Pick<ModifierSource, 'percentOf'>) {
    this.#modifiers = modifiers
  }

  has(state: RuleState, { hi, lo }: KeyHash, nowMs: number): boolean {
    return this.#mayLease(state) && this.#leases.has(state.rule.name, hi, lo, nowMs)
  }

  /** Size of the lease to request with a check that is forwarded now. Undefined: request none. */
  tokensToRequest({ action, state, key, cost }: RemoteCheck, nowMs: number): number | undefined {
    if (!this.#mayLease(state) || cost === 0 || action !== 'check') return undefined
    return this.#leases.tokensToRequest(state.rule.name, key.hi, key.lo, nowMs)
  }

  /** Adds a lease that the owner has sent with a decision. */
  add(check: RemoteCheck, lease: Lease, decision: Decision, askedMs: number, nowMs: number): void {
    if (askedMs <= this.#clearedMs) return
    const { state, key, owner } = check
    const { limit, resetMs } = decision
    const { tokens, forMs } = lease
    const fullAtMs = askedMs + resetMs + forMs + extraResetMs(state.rule, limit, tokens)
    const atOwner = state.rule.leases === undefined ? Math.max(0, decision.remaining - tokens) : 0
    const issued = { tokens, forMs, owner, limit, fullAtMs, atOwner }
    this.#leases.add(state.rule.name, key.hi, key.lo, issued, askedMs, nowMs)
  }

  /** A key that owes tokens loses its leases. */
  onAdjusted({ state, key }: RemoteCheck, { type }: Decision): void {
    if (type === 'refused') this.#leases.remove(state.rule.name, key.hi, key.lo)
  }

  /** Called when limits may have changed. */
  clear(nowMs: number): void {
    this.#clearedMs = nowMs
    this.#leases.clear()
  }

  #mayLease(state: RuleState): boolean {
    return state.allowsLeases && this.#modifiers.percentOf(state) === 100
  }

  spend({ state, key, cost, owner }: RemoteCheck, nowMs: number): Decision | undefined {
    if (!this.#mayLease(state)) return undefined
    const { rule } = state
    const spent = this.#leases.spend(rule.name, key.hi, key.lo, cost, owner, nowMs)
    if (spent === undefined) return undefined
    const { limit, fullAtMs } = spent
    // The owner may have other rules: see `fromForwardedDecision`.
    const { burst } = rule.limits[limit] as Rule['limits'][number]
    const remaining = Math.min(spent.remaining, burst)
    return { type: 'allowed', limit, remaining, resetMs: Math.max(0, fullAtMs - nowMs), delayMs: 0 }
  }
}

/** Additional time until a bucket is full again if `tokens` more are in use. 0 for windows. */
function extraResetMs({ limits }: Rule, index: number, tokens: number): number {
  const { algorithm, rate } = limits[index] as Rule['limits'][number]
  const isTokenBucket = (algorithm?.type ?? 'token-bucket') === 'token-bucket'
  return isTokenBucket ? Math.ceil((tokens * rate.periodMs) / rate.count) : 0
}
