import {
  type AllotmentReport,
  type AllotmentUpdate,
  MILLITOKENS_PER_TOKEN,
  NO_PROXY,
  OTHER_LIMITS,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import {
  ALLOTMENT_IDLE_MS,
  ALLOTMENT_MS,
  ALLOTMENT_RENEWAL_MS,
} from '../../../../cluster/regions/resource-limits.ts'
import { penalise } from '../../limiter/adjustments/penalty.ts'
import type { Decision } from '../../limiter/decision.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import {
  demandShare,
  type HeldAllotment,
  IDLE_RENEWAL_MS,
  limitsIdOf,
  mostTokensOfRegion,
  needsWholeKey,
  refillPerMs,
  refusal,
  slowestRate,
} from './held-allotment.ts'
import { WholeKey } from './whole-key.ts'

/** After this time, about two thirds of the measured demand have decayed. */
const DEMAND_DECAY_MS = 1_000
/** With less than this share of its tokens left, a holder asks for those that the owner has. */
const LOW_SHARE = 0.25
/**
 * A holder that loses more than this share reports it at once. A smaller loss waits for the next
 * renewal.
 */
const RETURNED_SHARE_MIN = WHOLE_SHARE / 100
/** The owner gets a holder's counts at once if the limit needs longer than this to refill them. */
const UNSENT_MS_MAX = 100

/**
 * The allotment by which this node decides checks of a key: a small bucket for each limit.
 *
 * Usually it is the allotment of this node's region. With an Envoy number it is that of an owner
 * which shares the key with Envoys. Then it refills continuously like their buckets, even if the
 * limit is a window.
 */
export class RegionAllotment implements HeldAllotment {
  /** A change of the rules replaces it by one with equal limits, or closes the allotment. */
  state: RuleState
  readonly key: KeyHash
  readonly proxy: number
  /** If true, the next report returns the allotment, and is the last one. */
  isClosed = false
  readonly #wholeKey: WholeKey
  #unsentTokens = 0
  readonly #unsentTokensMax: number
  #isReturned = false
  readonly #limits: readonly LimitPolicy[]
  #update: AllotmentUpdate | undefined
  dueMs: number
  requestId: number | undefined
  #share = 0
  #untilMs = Number.NEGATIVE_INFINITY
  readonly #tokens: number[]
  #tokensMs: number
  #lowTokens = 0
  /**
   * Tokens that are in no allotment, by the last update. While there are some, checks that this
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
    this.#wholeKey = new WholeKey(limits)
    this.#unsentTokensMax = slowestRate(limits) * UNSENT_MS_MAX
    this.state = state
    this.key = key
    this.#tokens = limits.map(() => 0)
    this.dueMs = this.#tokensMs = this.#checkedMs = this.#askedMs = nowMs
  }

  /** The present share, in millionths. 0 after the allotment has ended. */
  share(nowMs: number): number {
    return nowMs < this.#untilMs ? this.#share : 0
  }

  /**
   * Decides a check and counts it. Undefined if the owner must decide it. `isOwner`: this node owns
   * the key, and has better numbers than its own updates.
   */
  decide(cost: number, nowMs: number, isOwner: boolean): Decision | undefined {
    this.#recordDemand(cost, nowMs)
    this.#refill(nowMs)
    if (this.#update === undefined || nowMs >= this.#untilMs) return undefined
    const least = Math.min(...this.#tokens)
    const isLow = least - cost < this.#lowTokens && this.#spare > 0
    if (isLow && this.requestId === undefined) this.dueMs = nowMs
    if (least >= cost) return this.#admit(cost, nowMs, isOwner)
    if (this.#spare >= cost) {
      this.#spare -= cost
      return undefined
    }
    const retryAfterMs = this.#retryAfterMs(this.#update, cost, nowMs, isOwner)
    if (retryAfterMs === 0) return undefined
    // A refund of 0 tokens only reads the numbers. A check with cost 0 would also remove the key's
    // partition multiplier.
    const counted = this.state.adjust('refund', this.key, 0, nowMs)
    const { limit, resetMs } = counted
    return refusal(
      { limit, remaining: this.#remaining(counted, nowMs, isOwner), resetMs },
      retryAfterMs,
    )
  }

  #admit(cost: number, nowMs: number, isOwner: boolean): Decision {
    // The allotment has decided already. A penalty counts the tokens without deciding again. Like
    // those of a slot they are no debt, even if the level of this node is too high.
    const counted = penalise(this.state.claim(this.key, nowMs), this.key, cost, nowMs, true)
    if (counted.type === 'refused' && counted.reason === 'overloaded') return counted
    const tokens = this.#tokens
    for (let at = 0; at < tokens.length; at++) tokens[at] = (tokens[at] as number) - cost
    this.#wholeKey.take(cost)
    this.#unsentTokens += cost
    const { limit, resetMs } = counted
    const remaining = this.#remaining(counted, nowMs, isOwner)
    return { type: 'allowed', limit, remaining, resetMs, delayMs: 0 }
  }

  /** `counted`: the state of the key by this node's counts, which is exact at the owner. */
  #remaining(counted: Decision, nowMs: number, isOwner: boolean): number {
    if (isOwner) return counted.remaining
    const { remaining } = this.#wholeKey
    if (remaining <= counted.remaining) return remaining
    return this.#wholeKey.remainingBy(this.state.exactUseOf(this.key, nowMs))
  }

  /**
   * When a check passes for which the allotment has no tokens. 0 if only the owner can tell.
   *
   * With a share, the holder waits for its own refill if that comes before the next renewal. Otherwise
   * the owner can get the tokens from other regions sooner. Without a share, it waits for the whole key.
   */
  #retryAfterMs(update: AllotmentUpdate, cost: number, nowMs: number, isOwner: boolean): number {
    if (this.#share === 0) {
      const waitMs = isOwner ? 0 : this.#wholeKey.waitMs(cost, nowMs)
      const isKnown =
        waitMs > 0 && !this.#wholeKey.isOutdated(this.state.exactUseOf(this.key, nowMs))
      return isKnown ? waitMs : 0
    }
    const isTooSmall = this.#share * this.state.costMax < cost * WHOLE_SHARE
    if (isTooSmall || needsWholeKey(this.#limits, update, cost)) return 0
    const waitsMs = this.#limits.map((limit, at) => {
      const missing = cost - (this.#tokens[at] as number)
      return missing > 0 ? Math.ceil(missing / refillPerMs(limit, this.#share)) : 0
    })
    const waitMs = Math.max(...waitsMs)
    return waitMs <= ALLOTMENT_RENEWAL_MS || this.proxy !== NO_PROXY ? waitMs : 0
  }

  /**
   * Whether the owner needs this holder's counts before the next report. It can only give back tokens
   * that it knows, and a refund or a reset can arrive at any node.
   */
  get hasUrgentCounts(): boolean {
    return this.#unsentTokens > this.#unsentTokensMax
  }

  onCountsSent(): void {
    this.#unsentTokens = 0
  }

  /** Tokens of the key were given back, so the owner may have some again. */
  onCredit(): void {
    this.#wholeKey.onCredit()
  }

  /** Gives up the share and the tokens. The owner decides until the next update. */
  end(): void {
    this.#update = undefined
    this.#share = 0
    this.#tokens.fill(0)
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
    this.#wholeKey.refill(elapsedMs)
    for (let at = 0; at < limits.length; at++) {
      const limit = limits[at] as LimitPolicy
      const refilled = (this.#tokens[at] as number) + refillPerMs(limit, share) * elapsedMs
      this.#tokens[at] = Math.min(refilled, (limit.burst * share) / WHOLE_SHARE)
    }
  }

  report(nowMs: number): AllotmentReport | undefined {
    const idleMs = nowMs - this.#checkedMs
    if (this.#isReturned) return undefined
    this.#isReturned = this.isClosed ||= idleMs > ALLOTMENT_IDLE_MS
    if (this.isClosed) this.end()
    this.#refill(nowMs)
    this.#wholeKey.onReport()
    this.onCountsSent()
    this.#askedMs = nowMs
    const { rule, costMax } = this.state
    const cost = this.isClosed || idleMs > ALLOTMENT_MS ? 0 : Math.max(this.#cost, this.#formerCost)
    this.#formerCost = this.#cost || this.#formerCost
    this.#cost = 0
    return {
      rule: rule.name,
      hashHi: this.key.hi,
      hashLo: this.key.lo,
      proxy: this.proxy,
      share: this.share(nowMs),
      tokens: this.#tokens.map((tokens) => Math.ceil(tokens * MILLITOKENS_PER_TOKEN)),
      demand: this.isClosed ? 0 : demandShare(this.#demandAt(nowMs) / DEMAND_DECAY_MS, rule.limits),
      // Among Envoys, large checks need no share of their own: the Envoys pay for them afterwards.
      shareMin: Math.ceil(
        ((this.proxy === NO_PROXY ? cost : Math.min(1, cost)) * WHOLE_SHARE) / costMax,
      ),
      limitsId: this.proxy === NO_PROXY ? limitsIdOf(rule.limits) : undefined,
    }
  }

  onUpdate(update: AllotmentUpdate, askedMs: number, nowMs: number): void {
    const { share, forMs, added, left, spare } = update
    if (this.isClosed || update.limitsId === OTHER_LIMITS) {
      this.end()
      return
    }
    const tokensMax = mostTokensOfRegion(this.#limits, left, share)
    this.#update = update
    this.#refill(nowMs)
    this.#wholeKey.onUpdate(update, this.state.exactUseOf(this.key, nowMs), (nowMs - askedMs) / 2)
    const isSmaller = share < this.share(nowMs) - RETURNED_SHARE_MIN
    this.#share = share
    this.#untilMs = askedMs + forMs
    this.#spare = spare
    for (const [at, tokens] of this.#tokens.entries()) {
      // The fraction of a token is kept. Otherwise a slow allotment would lose it with each update,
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
