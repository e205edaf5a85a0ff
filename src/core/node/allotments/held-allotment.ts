import {
  type AllotmentGrant,
  type AllotmentReport,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import { ALLOTMENT_MS, ALLOTMENT_RENEWAL_MS } from '../../../../cluster/resource-limits.ts'
import type { Decision } from '../../limiter/decision.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'

/** A part that this node holds or asks for. `Allotments` renews it. */
export interface HeldAllotment {
  readonly key: KeyHash
  /** When to send the next report. */
  dueMs: number
  /** The request with the last report, until it is answered. Answers to former ones are ignored. */
  requestId: number | undefined
  /** Undefined if the part is not needed any more. */
  report(nowMs: number): AllotmentReport | undefined
  onGrant(grant: AllotmentGrant, askedMs: number, nowMs: number): void
}

/** 53 bits of the hash, which includes the rule. */
export function keyNumber({ hi, lo }: KeyHash): number {
  return hi * 2 ** 21 + (lo >>> 11)
}

/** How fast a part gets tokens by itself. Windows do not refill. */
export function refillPerMs({ rate, algorithm }: LimitPolicy, share: number): number {
  const isBucket = algorithm === undefined || algorithm.type.endsWith('bucket')
  return isBucket ? (rate.count * share) / (rate.periodMs * WHOLE_SHARE) : 0
}

/** A part without a check for this time is renewed only this often. */
export const IDLE_RENEWAL_MS = ALLOTMENT_MS / 2

/** The key may be full while a part is empty, but no client expects a reset before its retry. */
export function refusal(
  {
    limit,
    remaining,
    resetMs,
  }: { readonly limit: number; readonly remaining: number; readonly resetMs: number },
  retryAfterMs: number,
): Decision {
  const numbers = { limit, remaining, resetMs: Math.max(resetMs, retryAfterMs), retryAfterMs }
  return { type: 'refused', reason: 'over_limit', ...numbers }
}

/** Counts arrive late, so a level may be too high by what refills in this time. */
const LATE_COUNTS_MS = 2 * ALLOTMENT_RENEWAL_MS

export function lateTokens(limit: LimitPolicy): number {
  return refillPerMs(limit, WHOLE_SHARE) * LATE_COUNTS_MS
}

/** For each limit, the most tokens that holders with this share may have. They return the rest. */
export function mostTokens(
  limits: readonly LimitPolicy[],
  left: readonly number[],
  share = WHOLE_SHARE,
): number[] {
  return limits.map((limit, at) => {
    const divided = Math.min(limit.burst, (left[at] ?? 0) + lateTokens(limit))
    return Math.max(0, Math.floor((divided * share) / WHOLE_SHARE))
  })
}

/** Whether the key has room for a check, but its parts may never have: the owner must decide it. */
export function needsWholeKey(
  limits: readonly LimitPolicy[],
  { left, holders }: Pick<AllotmentGrant, 'left' | 'holders'>,
  cost: number,
): boolean {
  if (cost === 1 || cost > Math.min(...left)) return false
  return cost > Math.min(...mostTokens(limits, left)) / (2 * holders)
}

/** The tokens per millisecond that all limits allow in the long run. */
export function slowestRate(limits: readonly LimitPolicy[]): number {
  return Math.min(...limits.map(({ rate }) => rate.count / rate.periodMs))
}

/** A demand as `AllotmentReport.demand`. */
export function demandShare(tokensPerMs: number, limits: readonly LimitPolicy[]): number {
  return Math.min(DEMAND_MAX, Math.ceil((tokensPerMs / slowestRate(limits)) * WHOLE_SHARE))
}

/** A million times the limit. */
const DEMAND_MAX = WHOLE_SHARE ** 2
