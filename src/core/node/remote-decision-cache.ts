import type { Action, Lease } from '../../../cluster/message.ts'
import type { ReplicaSets } from '../../../cluster/replication/replica-sets.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer, CheckRequest, DecidedBy, Recollection } from '../limiter/check.ts'
import type { Decision } from '../limiter/decision.ts'
import { type KeyHash, keyId } from '../limiter/key-hash.ts'
import type { Rule } from '../limiter/policy.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { DecisionMemory, type RememberedDecision } from './decision-memory.ts'
import { HeardRefusals } from './fair/heard-refusals.ts'
import { LeaseCache } from './lease-cache.ts'
import type { ModifierSource } from './modifier-source.ts'

/** Keys for which a node remembers decisions of their owners. */
const DECISION_SLOTS = 16_384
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
 * Answers checks of remote keys without a forward, from leases and earlier decisions. Both belong to the
 * limits that the check had, and end when the rules of a node or an adaptive limit change.
 *
 * Admissions elsewhere never end a refusal early, so this node repeats it without asking the owner. Tokens
 * that are given back do end it, and this node may not hear of them. So it asks again after `ttlMs`.
 */
export class RemoteDecisionCache {
  readonly heard = new HeardRefusals()
  readonly #decisions = new DecisionMemory(DECISION_SLOTS)
  readonly #ttlMs: number
  readonly #leases = new LeaseCache(LEASE_CACHE_SLOTS)
  readonly #modifiers: Pick<ModifierSource, 'percentOf'>
  readonly #replicaSets: ReplicaSets | undefined
  /** Decisions of checks from this time or before may belong to former limits. */
  #clearedMs = Number.NEGATIVE_INFINITY

  constructor(
    ttlMs: number,
    modifiers: Pick<ModifierSource, 'percentOf'>,
    replicaSets?: ReplicaSets,
  ) {
    this.#replicaSets = replicaSets
    this.#modifiers = modifiers
    this.#ttlMs = ttlMs
  }

  /** Undefined if the check must be forwarded. With `needsOwner`, no refusal is repeated. */
  get(check: RemoteCheck, nowMs: number, needsOwner = false): CachedDecision | undefined {
    const { state, cost } = check
    const leased = this.#mayLease(state) && cost > 0 ? this.#spendLease(check, nowMs) : undefined
    if (leased !== undefined) return { decision: leased, decidedBy: 'lease' }
    if (needsOwner) return undefined
    const last = this.#remembered(check)
    const refusal = last?.decision.type === 'refused' ? repeated(last, nowMs) : undefined
    return refusal ?? this.#usedUp(check, nowMs)
  }

  /** See `Recollection`. Unlike `get`, it spends no lease, and also repeats the answer to cost 0. */
  recall(check: RemoteCheck, nowMs: number): CachedDecision | Exclude<Recollection, Answer> {
    const last = this.#remembered(check)
    if (last === undefined) return undefined
    if (check.cost === 0) return repeated(last, nowMs)
    if (nowMs >= last.expiresMs + this.#ttlMs) return undefined
    if (this.hasLease(check.state, check.key, nowMs)) return undefined
    return repeated(last, nowMs) ?? (nowMs < last.endMs ? 'lacks_room' : 'was_refused')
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
   * Remembers the decision of a check from `askedMs` if it has taken no tokens. Its times count from
   * then and not from `nowMs`: the decision was made in between, so counting from `nowMs` would make a
   * refusal last too long.
   */
  onReply(
    check: RemoteCheck & Pick<CheckRequest, 'account'>,
    decision: Decision,
    askedMs: number,
    nowMs: number,
    { weight, consistency }: Answer,
  ): void {
    const { state, key, cost } = check
    const isRefused = decision.type === 'refused'
    const takesTokens = !isRefused && cost > 0
    // A larger check of the key now has to wait longer.
    if (takesTokens) this.#decisions.end(state.rule.name, key, nowMs)
    if (takesTokens && !state.isFair) return
    if (askedMs <= this.#clearedMs || this.#decisions.isAdjustedSince(key, askedMs)) return
    const percent = this.#modifiers.percentOf(state)
    if (state.isFair && percent === 100)
      this.heard.onReply(state, key, cost, decision, askedMs, weight < 1)
    // The decision of a mere reading of the usage does not describe the key.
    if (takesTokens || check.account?.usage === 'only') return
    if (isRefused && (decision.reason !== 'over_limit' || decision.askAgain !== undefined)) return
    const forMs = isRefused ? decision.retryAfterMs : decision.resetMs || Number.POSITIVE_INFINITY
    this.#decisions.set(state.rule.name, key, {
      cost,
      decision,
      askedMs,
      percent,
      isInexact: consistency === 'degraded' || consistency === 'partitioned',
      endMs: askedMs + forMs,
      expiresMs: nowMs + this.#ttlMs,
    })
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
    const key = { hi: hashHi, lo: hashLo }
    this.#decisions.onAdjustment(rule, key, nowMs)
    this.heard.remove(keyId(key))
  }

  /** Any adjustment outdates the times of a cached refusal. But taking tokens leaves a key at its limit. */
  onAdjustment({ action, state, key }: RemoteCheck, nowMs: number): void {
    this.#decisions.onAdjustment(state.rule.name, key, nowMs)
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
    this.#decisions.clear()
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

  /** The last decision for the same check, if it was made under the present limits. */
  #remembered({ state, key, cost }: RemoteCheck): RememberedDecision | undefined {
    const last = this.#decisions.get(state.rule.name, key, cost)
    return last && last.percent === this.#modifiers.percentOf(state) ? last : undefined
  }
}

/** The same decision with the times that are left. Undefined if it has ended or expired. */
function repeated(last: RememberedDecision, nowMs: number): CachedDecision | undefined {
  if (nowMs >= last.endMs || nowMs >= last.expiresMs) return undefined
  const { limit, remaining, type } = last.decision
  const resetMs = Math.max(0, last.askedMs + last.decision.resetMs - nowMs)
  const retryAfterMs = last.endMs - nowMs
  const decision: Decision =
    type === 'allowed'
      ? { type, limit, remaining, resetMs, delayMs: 0 }
      : { type, reason: 'over_limit', limit, remaining, retryAfterMs, resetMs }
  return { decision, decidedBy: 'cache', isInexact: last.isInexact }
}

/** Additional time until a bucket is full again if `tokens` more are in use. 0 for windows. */
function extraResetMs({ limits }: Rule, index: number, tokens: number): number {
  const { algorithm, rate } = limits[index] as Rule['limits'][number]
  const isTokenBucket = (algorithm?.type ?? 'token-bucket') === 'token-bucket'
  return isTokenBucket ? Math.ceil((tokens * rate.periodMs) / rate.count) : 0
}
