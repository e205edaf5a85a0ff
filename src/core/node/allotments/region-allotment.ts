import {
  type AllotmentGrant,
  type AllotmentReport,
  MILLITOKENS_PER_TOKEN,
  NO_PROXY,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import {
  ALLOTMENT_IDLE_MS,
  ALLOTMENT_MS,
  ALLOTMENT_RENEWAL_MS,
} from '../../../../cluster/resource-limits.ts'
import type { Decision } from '../../limiter/decision.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import {
  demandShare,
  type HeldAllotment,
  IDLE_RENEWAL_MS,
  mostTokens,
  needsWholeKey,
  refillPerMs,
  refusal,
} from './held-allotment.ts'

/** After this time, about two thirds of the measured demand have decayed. */
const DEMAND_DECAY_MS = 1_000
/** With less than this share of its tokens left, a holder asks for those that the owner has. */
const LOW_SHARE = 0.25
/**
 * A holder that loses more than this share reports it at once. A smaller loss waits for the next
 * renewal.
 */
const RETURNED_SHARE_MIN = WHOLE_SHARE / 100

/**
 * The allotment by which this node decides checks of a key: a small bucket for each limit.
 *
 * Usually it is the allotment of this node's region. With an Envoy number it is that of an owner
 * which shares the key with Envoys. Then it refills continuously like their buckets, even if the
 * limit is a window.
 */
export class RegionAllotment implements HeldAllotment {
  readonly state: RuleState
  readonly key: KeyHash
  readonly proxy: number
  readonly #limits: readonly LimitPolicy[]
  #grant: AllotmentGrant | undefined
  dueMs: number
  requestId: number | undefined
  #share = 0
  #untilMs = Number.NEGATIVE_INFINITY
  readonly #tokens: number[]
  #tokensMs: number
  #lowTokens = 0
  /**
   * Tokens that are in no allotment, by the last grant. While there are some, checks that this
   * allotment has no tokens for go to the owner.
   */
  #spare = 0
  #demand = 0
  /**
   * The highest cost since the last report. `#formerCost` is that of the last interval with checks.
   */
  #cost = 0
  #formerCost = 0
  #checkedMs: number
  #askedMs: number

  constructor(state: RuleState, key: KeyHash, proxy: number, nowMs: number) {
    const { limits } = state.rule
    this.proxy = proxy
    this.#limits = proxy === NO_PROXY ? limits : limits.map(({ rate, burst }) => ({ rate, burst }))
    this.state = state
    this.key = key
    this.#tokens = limits.map(() => 0)
    this.dueMs = this.#tokensMs = this.#checkedMs = this.#askedMs = nowMs
  }

  /** The present share, in millionths. 0 after the allotment has ended. */
  share(nowMs: number): number {
    return nowMs < this.#untilMs ? this.#share : 0
  }

  /** Decides a check and counts it. Undefined if the owner must decide it. */
  decide(cost: number, nowMs: number): Decision | undefined {
    this.#recordDemand(cost, nowMs)
    this.#refill(nowMs)
    // The burst of this allotment is too small for the check, or nothing is granted yet.
    if (this.share(nowMs) * this.state.costMax < cost * WHOLE_SHARE) return undefined
    const least = Math.min(...this.#tokens)
    const isLow = least - cost < this.#lowTokens && this.#spare > 0
    if (isLow && this.requestId === undefined) this.dueMs = nowMs
    if (least >= cost) return this.#admit(cost, least, nowMs)
    if (this.#grant && needsWholeKey(this.#limits, this.#grant, cost)) return undefined
    if (this.#spare < cost) return this.#refuse(cost, least, nowMs)
    this.#spare -= cost
    return undefined
  }

  #admit(cost: number, least: number, nowMs: number): Decision {
    // The allotment has decided already. A penalty counts the tokens without deciding again.
    const counted = this.state.adjust('penalise', this.key, cost, nowMs)
    if (counted.type === 'refused' && counted.reason === 'overloaded') return counted
    const tokens = this.#tokens
    for (let at = 0; at < tokens.length; at++) tokens[at] = (tokens[at] as number) - cost
    const { limit, resetMs } = counted
    const remaining = Math.min(counted.remaining, Math.floor(least - cost) + this.#spare)
    return { type: 'allowed', limit, remaining, resetMs, delayMs: 0 }
  }

  /**
   * A bucket waits until it has refilled the missing tokens. A window that is used up waits for its
   * end. Any other window waits for the next renewal, which may bring more tokens.
   */
  #refuse(cost: number, least: number, nowMs: number): Decision {
    // A refund of 0 tokens only reads the numbers. A check with cost 0 would also remove the key's
    // partition multiplier.
    const { limit, remaining, resetMs } = this.state.adjust('refund', this.key, 0, nowMs)
    const waits = this.#limits.map((policy, at) => {
      const missing = cost - (this.#tokens[at] as number)
      const perMs = refillPerMs(policy, this.#share)
      if (missing <= 0) return 0
      if (perMs > 0) return Math.ceil(missing / perMs)
      return at === limit && remaining < cost ? resetMs : ALLOTMENT_RENEWAL_MS
    })
    return refusal({ limit, remaining: Math.floor(least), resetMs }, Math.max(...waits))
  }

  #recordDemand(cost: number, nowMs: number): void {
    this.#demand = this.#demandAt(nowMs) + cost
    this.#checkedMs = nowMs
    this.#cost = Math.max(this.#cost, cost)
    this.dueMs = Math.min(this.dueMs, this.#askedMs + ALLOTMENT_RENEWAL_MS)
  }

  #demandAt(nowMs: number): number {
    return this.#demand * Math.exp(Math.min(0, this.#checkedMs - nowMs) / DEMAND_DECAY_MS)
  }

  /**
   * The tokens of an allotment that has ended are lost, because the owner may have given them away.
   */
  #refill(nowMs: number): void {
    const elapsedMs = Math.max(0, nowMs - this.#tokensMs)
    const share = this.share(nowMs)
    const limits = this.#limits
    this.#tokensMs += elapsedMs
    for (let at = 0; at < limits.length; at++) {
      const limit = limits[at] as LimitPolicy
      const refilled = (this.#tokens[at] as number) + refillPerMs(limit, share) * elapsedMs
      this.#tokens[at] = Math.min(refilled, (limit.burst * share) / WHOLE_SHARE)
    }
  }

  report(nowMs: number): AllotmentReport | undefined {
    const idleMs = nowMs - this.#checkedMs
    if (idleMs > ALLOTMENT_IDLE_MS) return undefined
    this.#refill(nowMs)
    this.#askedMs = nowMs
    const { rule, costMax } = this.state
    const cost = idleMs > ALLOTMENT_MS ? 0 : Math.max(this.#cost, this.#formerCost)
    this.#formerCost = this.#cost || this.#formerCost
    this.#cost = 0
    return {
      rule: rule.name,
      hashHi: this.key.hi,
      hashLo: this.key.lo,
      proxy: this.proxy,
      share: this.share(nowMs),
      tokens: this.#tokens.map((tokens) => Math.ceil(tokens * MILLITOKENS_PER_TOKEN)),
      demand: demandShare(this.#demandAt(nowMs) / DEMAND_DECAY_MS, rule.limits),
      shareMin: Math.ceil((cost * WHOLE_SHARE) / costMax),
    }
  }

  onGrant(grant: AllotmentGrant, askedMs: number, nowMs: number): void {
    const { share, forMs, added, left, spare } = grant
    const tokensMax = mostTokens(this.#limits, left, share)
    this.#grant = grant
    this.#refill(nowMs)
    const isSmaller = share < this.share(nowMs) - RETURNED_SHARE_MIN
    this.#share = share
    this.#untilMs = askedMs + forMs
    this.#spare = spare
    for (const [at, tokens] of this.#tokens.entries()) {
      // The fraction of a token is kept. Otherwise a slow allotment would lose it with each grant,
      // and never reach a whole token.
      this.#tokens[at] = Math.min(tokens + (added[at] ?? 0), (tokensMax[at] ?? 0) + (tokens % 1))
    }
    this.#lowTokens = LOW_SHARE * Math.min(...this.#tokens)
    const isIdle = nowMs - this.#checkedMs > IDLE_RENEWAL_MS
    const renewalMs = askedMs + Math.min(forMs, isIdle ? IDLE_RENEWAL_MS : ALLOTMENT_RENEWAL_MS)
    // A lost share is reported at once: the owner gives it to another holder only when it knows
    // that this one has stopped using it.
    this.dueMs = isSmaller ? nowMs : renewalMs
  }
}
