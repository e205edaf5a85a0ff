import type { NodeId } from '../../../crdt/node-id.ts'
import type { TokenBucket } from '../../../src/core/node/allotments/envoy-bucket.ts'
import type { QuotaAction, QuotaUsage } from '../../../src/core/node/allotments/envoy-quota.ts'

/** An assignment that an Envoy has read. */
export interface HeldAssignment {
  readonly limit: TokenBucket | 'allow' | 'deny'
  /** The node that has sent it. */
  readonly node: NodeId
  readonly untilMs: number
}

/**
 * One bucket of Envoy's quota filter, as `test/e2e/envoy/envoy-quota-filter.nightly.test.ts` records it. It
 * allows requests before its first assignment, and denies them after an expired one.
 */
export class EnvoyFilter {
  /** When the present token bucket was filled, or the bucket was dropped or denied. */
  startedMs = 0
  #usage: { allowed: number; denied: number; sinceMs: number } | undefined
  #assignment: HeldAssignment | undefined
  #tokens = 0
  #tokensMs = 0

  /** Whether it has had a request since it has forgotten the bucket. */
  get hasBucket(): boolean {
    return this.#usage !== undefined
  }

  /** What it enforces at present. */
  assignment(nowMs: number): HeldAssignment | undefined {
    return nowMs < (this.#assignment?.untilMs ?? 0) ? this.#assignment : undefined
  }

  /** `unassigned`: the request has passed before the first assignment. */
  decide(nowMs: number): 'allowed' | 'unassigned' | 'denied' {
    this.#usage ??= { allowed: 0, denied: 0, sinceMs: nowMs }
    const { limit = 'deny' } = this.assignment(nowMs) ?? {}
    this.#refill(nowMs)
    const hasToken = typeof limit === 'object' && this.#tokens >= 1
    if (hasToken) this.#tokens -= 1
    const isUnassigned = this.#assignment === undefined
    const isAllowed = isUnassigned || hasToken || limit === 'allow'
    this.#usage[isAllowed ? 'allowed' : 'denied'] += 1
    if (isUnassigned) return 'unassigned'
    return isAllowed ? 'allowed' : 'denied'
  }

  takeUsage(nowMs: number): QuotaUsage | undefined {
    if (this.#usage === undefined) return undefined
    const { allowed, denied, sinceMs } = this.#usage
    this.#usage = { allowed: 0, denied: 0, sinceMs: nowMs }
    return { allowed, denied, elapsedMs: Math.floor((nowMs - sinceMs) / 1_000) * 1_000 }
  }

  forget(nowMs: number): void {
    this.#usage = this.#assignment = undefined
    this.startedMs = nowMs
  }

  /** Returns the tokens that the bucket gains by the action, and whether it starts with them. */
  apply(action: QuotaAction, node: NodeId, nowMs: number): { tokens: number; isStart: boolean } {
    if (action.type === 'abandon') this.forget(nowMs)
    if (action.type === 'abandon' || this.#usage === undefined) return NO_GAIN
    const { limit, forSeconds } = action
    const former = this.assignment(nowMs)?.limit
    const untilMs = nowMs + forSeconds * 1_000
    this.#refill(nowMs)
    this.#assignment = { limit, node, untilMs }
    if (typeof limit !== 'object' || typeof former !== 'object') {
      this.startedMs = nowMs
      this.#tokens = typeof limit === 'object' ? limit.burst : 0
      return { tokens: this.#tokens, isStart: typeof limit === 'object' }
    }
    if (former.burst === limit.burst && former.tokensPerFill === limit.tokensPerFill) {
      this.#assignment = { limit: former, node, untilMs }
      return NO_GAIN
    }
    const before = this.#tokens
    this.#tokens = Math.floor((limit.burst * before) / former.burst)
    return { tokens: Math.max(0, this.#tokens - before), isStart: false }
  }

  #refill(nowMs: number): void {
    const limit = this.#assignment?.limit
    if (typeof limit === 'object') {
      const refilled = (nowMs - this.#tokensMs) * ratePerMs(limit)
      this.#tokens = Math.min(limit.burst, this.#tokens + refilled)
    }
    this.#tokensMs = nowMs
  }
}

const NO_GAIN = { tokens: 0, isStart: false }

export function ratePerMs(limit: HeldAssignment['limit'] | undefined): number {
  return typeof limit === 'object' ? limit.tokensPerFill / limit.fillSeconds / 1_000 : 0
}
