import type { Action } from '../../../cluster/message.ts'
import type { ReplicaSets } from '../../../cluster/replication/replica-sets.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer, CheckRequest, Recollection } from '../limiter/check.ts'
import type { Decision } from '../limiter/decision.ts'
import { type KeyHash, keyId } from '../limiter/key-hash.ts'
import type { RuleState } from '../limiter/tables/rule-state.ts'
import { DecisionMemory, type RememberedDecision } from './decision-memory.ts'
import { HeardRefusals } from './fair/heard-refusals.ts'
import type { ModifierSource } from './modifier-source.ts'

/** Keys for which a node remembers decisions of their owners. */
const DECISION_SLOTS = 16_384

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
  /** Whether the decision that it repeats may have lacked counts. */
  readonly isInexact?: boolean | undefined
}

/**
 * Answers checks of remote keys without a forward, from earlier decisions. These belong to the
 * limits that the check had, and end when the rules of a node or an adaptive limit change.
 *
 * Admissions elsewhere never end a refusal early, so this node repeats it without asking the owner. Tokens
 * that are given back do end it, and this node may not hear of them. So it asks again after `ttlMs`.
 */
export class RemoteDecisionCache {
  readonly heard = new HeardRefusals()
  readonly #decisions = new DecisionMemory(DECISION_SLOTS)
  readonly #ttlMs: number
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

  /** The refusal that this node may repeat. Undefined if the check must be forwarded. */
  get(check: RemoteCheck, nowMs: number): CachedDecision | undefined {
    const last = this.#remembered(check)
    const refusal = last?.decision.type === 'refused' ? repeated(last, nowMs) : undefined
    return refusal ?? this.#usedUp(check, nowMs)
  }

  /** See `Recollection`. Unlike `get`, it also repeats the answer to cost 0. */
  recall(check: RemoteCheck, nowMs: number): CachedDecision | Exclude<Recollection, Answer> {
    const last = this.#remembered(check)
    if (last === undefined) return undefined
    if (check.cost === 0) return repeated(last, nowMs)
    if (nowMs >= last.expiresMs + this.#ttlMs) return undefined
    return repeated(last, nowMs) ?? (nowMs < last.endMs ? 'lacks_room' : 'was_refused')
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

  /** Called when limits may have changed. */
  clear(nowMs: number): void {
    this.#clearedMs = nowMs
    this.#decisions.clear()
  }

  /** Under `on_partition: fair`, a side without a copy of a used-up key repeats what it has last heard. */
  #usedUp({ state, key, cost }: RemoteCheck, nowMs: number): CachedDecision | undefined {
    const refusal = state.isFair && cost > 0 ? this.heard.refusalOf(state, key, nowMs) : undefined
    if (!refusal || this.#replicaSets?.reachesCopy(key.hi, nowMs) !== false) return undefined
    return { decision: refusal, isInexact: true }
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
  return { decision, isInexact: last.isInexact }
}
