import type { ForwardedCheck } from '../../../../cluster/message.ts'
import {
  type AllotmentReport,
  type AllotmentUpdate,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import { ALLOTMENT_MS, ALLOTMENT_RENEWAL_MS } from '../../../../cluster/regions/resource-limits.ts'
import type { Refused } from '../../limiter/decision.ts'
import { createRuleHasher, type KeyHash } from '../../limiter/key-hash.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'
import { limitsName } from '../../limiter/tables/limits-name.ts'

/** An allotment that this node holds or asks for. `Allotments` renews it. */
export interface HeldAllotment {
  readonly key: KeyHash
  /** When to send the next report. */
  dueMs: number
  /** The request with the last report, until it is answered. Answers to former ones are ignored. */
  requestId: number | undefined
  /** Undefined if the allotment is not needed any more. */
  report(nowMs: number): AllotmentReport | undefined
  onUpdate(update: AllotmentUpdate, askedMs: number, nowMs: number): void
}

/** A key for a `Map`: 53 bits of the hash, which already depends on the rule. */
export function keyNumber({ hi, lo }: KeyHash): number {
  return hi * 2 ** 21 + (lo >>> 11)
}

/** Tokens per millisecond that an allotment with this share refills. 0 for windows. */
export function refillPerMs({ rate, algorithm }: LimitPolicy, share: number): number {
  const isBucket = algorithm === undefined || algorithm.type.endsWith('bucket')
  return isBucket ? (rate.count * share) / (rate.periodMs * WHOLE_SHARE) : 0
}

/** An allotment that has had no check for this time is renewed at this longer interval. */
export const IDLE_RENEWAL_MS = ALLOTMENT_MS / 2

/**
 * A refusal because of allotments. The key may have all its tokens while one allotment is empty.
 * Its `resetMs` would then be 0, so it is raised to `retryAfterMs`: clients expect no reset before
 * the retry.
 */
export function refusal(
  {
    limit,
    remaining,
    resetMs,
  }: { readonly limit: number; readonly remaining: number; readonly resetMs: number },
  retryAfterMs: number,
): Refused {
  return {
    type: 'refused',
    reason: 'over_limit',
    limit,
    remaining,
    resetMs: Math.max(resetMs, retryAfterMs),
    retryAfterMs,
  }
}

/** The wait that the owner names if a key has the tokens of a check, but has allotted them. */
export const ALLOTTED_RETRY_MS = ALLOTMENT_RENEWAL_MS

/** Whether a check may pass once the allotments are back. One that waits for a slot needs no tokens now. */
export function awaitsAllotted(
  { cost, modifiers }: Pick<ForwardedCheck, 'cost' | 'modifiers'>,
  remaining: number,
): boolean {
  return cost > 0 && (cost <= remaining || !!modifiers?.maxWaitMs)
}

/**
 * The counts of holders reach the owner late, so its level may be too high by what refills in this
 * time.
 */
const LATE_COUNTS_MS = 2 * ALLOTMENT_RENEWAL_MS

export function lateTokens(limit: LimitPolicy): number {
  return refillPerMs(limit, WHOLE_SHARE) * LATE_COUNTS_MS
}

/**
 * For each limit, the most tokens that a holder with this share may have: its share of what the key
 * has left. It drops any further tokens.
 */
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

/**
 * The owner does not hand out this share of the tokens that a key has left. It needs them for
 * checks from regions whose allotment is empty or not issued yet.
 */
export const RESERVE_SHARE = 0.25

/** Fewer tokens are not divided: the fractions that holders keep would add up to a large part. */
export const DIVIDED_TOKENS_MIN = 5

/** Whether the limit refills too little for a region to wait for its own share. Windows are slow. */
export function isSlow(limit: LimitPolicy): boolean {
  return lateTokens(limit) < DIVIDED_TOKENS_MIN
}

/** Like `mostTokens`. A slow limit does not refill the owner's reserve, so regions return to it. */
export function mostTokensOfRegion(
  limits: readonly LimitPolicy[],
  left: readonly number[],
  share: number,
): number[] {
  return mostTokens(limits, left, share).map((most, at) =>
    isSlow(limits[at] as LimitPolicy) ? Math.floor(most * (1 - RESERVE_SHARE)) : most,
  )
}

/**
 * Whether an allotment may never have room for a check. This is assumed above half of an equal
 * portion: with 100 tokens and 5 holders, for a cost above 10.
 */
export function needsWholeKey(
  limits: readonly LimitPolicy[],
  { left, holders }: Pick<AllotmentUpdate, 'left' | 'holders'>,
  cost: number,
): boolean {
  return cost > 1 && cost > Math.min(...mostTokens(limits, left)) / (2 * holders)
}

const limitsIds = new WeakMap<readonly LimitPolicy[], number>()
const LIMITS_HASHER = createRuleHasher({ hi: 0, lo: 0 }, 'limits')

/** The `limitsId` of a report. It is never `OTHER_LIMITS`, and later releases must compute the same. */
export function limitsIdOf(limits: readonly LimitPolicy[]): number {
  let id = limitsIds.get(limits)
  if (id === undefined) {
    id = LIMITS_HASHER.hash(limitsName('', limits)).lo || 1
    limitsIds.set(limits, id)
  }
  return id
}

/** The tokens per millisecond that all limits allow in the long run. */
export function slowestRate(limits: readonly LimitPolicy[]): number {
  return Math.min(...limits.map(({ rate }) => rate.count / rate.periodMs))
}

/** Converts a demand to the unit of reports: millionths of the slowest rate. */
export function demandShare(tokensPerMs: number, limits: readonly LimitPolicy[]): number {
  return Math.min(DEMAND_MAX, Math.ceil((tokensPerMs / slowestRate(limits)) * WHOLE_SHARE))
}

/** A million times the limit. */
const DEMAND_MAX = WHOLE_SHARE ** 2
