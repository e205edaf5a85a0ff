import { WHOLE_SHARE } from '../../../../cluster/regions/allotment-messages.ts'
import {
  ALLOTMENT_RENEWAL_MS,
  ALLOTMENT_TRANSIT_MS,
} from '../../../../cluster/regions/resource-limits.ts'
import type { EnvoyAllotment } from './envoy-allotment.ts'

/**
 * Envoy refills continuously, at `tokensPerFill / fillSeconds`. All numbers are sent as whole
 * numbers below 2^32: they are rounded down.
 */
export interface TokenBucket {
  readonly burst: number
  readonly tokensPerFill: number
  /** At least 1: Envoy does not limit with less. It ignores a change of only this number. */
  readonly fillSeconds: number
}

/** Envoy enforces `limit` for `forSeconds`, rounded down, after it has read the assignment. */
export interface Assignment {
  readonly type: 'assign'
  readonly forSeconds: number
  readonly limit: TokenBucket | 'allow' | 'deny'
}

/**
 * How long an assignment is valid. With a longer time, an Envoy keeps its limit during a longer
 * silence of its node, but a share takes longer to move to another Envoy.
 */
export const ASSIGNMENT_SECONDS = 3
const SECOND_MS = 1_000
const UINT32_MAX = 0xffff_ffff

/**
 * One token bucket in an Envoy. It has the lowest rate and burst of the allotments of all its
 * rules.
 *
 * No assignment can set the tokens of a bucket. Envoy keeps a bucket equally full when its burst
 * changes, and fills it when it starts: as the first assignment, or after one that denies
 * everything. So the node takes tokens by a smaller burst, and gives tokens by starting the bucket
 * again.
 */
export class EnvoyBucket {
  readonly allotments: readonly EnvoyAllotment[]
  /** The last limit that was sent. */
  limit: TokenBucket | 'deny' | undefined
  #assignedMs = Number.NEGATIVE_INFINITY
  /** The burst before an adaptive limit lowers it. Undefined until the bucket starts. */
  #size: number | undefined
  /** Whether the Envoy has a token bucket, which a start must end first. */
  #isRunning: boolean
  /** Whether a report has arrived whose requests the next updates will know. */
  #isReported = false

  /** `isRunning`: whether the Envoy still has the token bucket of other keys. */
  constructor(allotments: readonly EnvoyAllotment[], isRunning: boolean) {
    this.allotments = allotments
    this.#isRunning = isRunning
  }

  /** The rate per second and the burst of the last assignment. */
  get assigned(): { readonly rate: number; readonly burst: number } {
    const { limit } = this
    if (typeof limit !== 'object') return { rate: 0, burst: 0 }
    return { rate: limit.tokensPerFill / limit.fillSeconds, burst: limit.burst }
  }

  recordUsage(allowed: number, requests: number, elapsedMs: number, nowMs: number): void {
    for (const one of this.allotments) one.recordUsage(allowed, requests, elapsedMs, nowMs)
    this.#isReported = true
  }

  /** The Envoy has dropped the bucket. It starts with the next assignment. */
  forget(): void {
    this.limit = this.#size = undefined
    this.#isRunning = false
  }

  /**
   * The assignments to send now: one each second, and at once after a change. None if an allotment
   * would end before it.
   */
  takeAssignments(nowMs: number): Assignment[] {
    const { allotments } = this
    const untilMs = Math.min(...allotments.map((one) => one.untilMs)) - ALLOTMENT_TRANSIT_MS
    const forSeconds = Math.min(ASSIGNMENT_SECONDS, Math.floor((untilMs - nowMs) / SECOND_MS))
    const isCurrent = allotments.every((one) => one.isCurrent)
    if (forSeconds < 1 || (!isCurrent && this.limit === undefined)) return []
    const starts = isCurrent && this.#resize()
    const size = this.#size
    const limit = size === undefined ? 'deny' : { burst: this.#burst(size), ...this.#refill(nowMs) }
    const isDue = starts || nowMs - this.#assignedMs >= ALLOTMENT_RENEWAL_MS
    if (!isDue && isSameLimit(limit, this.limit)) return []
    const limits = starts && this.#isRunning ? (['deny', limit] as const) : ([limit] as const)
    for (const one of allotments) one.recordAssignment(forSeconds * SECOND_MS, nowMs)
    this.#assignedMs = nowMs
    this.#isRunning = limit !== 'deny'
    this.limit = limit
    return limits.map((one) => ({ type: 'assign', forSeconds, limit: one }))
  }

  /**
   * Each holder gets an equal portion of the burst. A bucket starts full, so it gets only its
   * portion of the tokens that the key has left. Returns whether it starts.
   *
   * A running bucket does not grow, unless its limits change: 5 of 10 tokens would become 10 of 20,
   * and 5 of them were never issued. Under a counted limit it starts again instead. That waits for
   * a report, because the key's counts lack the requests since the last one.
   */
  #resize(): boolean {
    const { allotments } = this
    const leastOf = (tokensOf: (one: EnvoyAllotment) => number) => {
      return Math.min(...allotments.map(tokensOf))
    }
    const whole = leastOf(({ burst, holders }) => burst / holders)
    const { smallest, lowered } = this.#bursts
    const portion = leastOf(({ free, holders }) => (free * smallest) / lowered / holders)
    const isCounted = allotments.some((one) => one.isCounted)
    const isOutdated = allotments.some((one) => one.isOutdated)
    const size = this.#size
    const isSmall = size !== undefined && this.#burst(portion) >= 2 * this.#burst(size)
    const starts = size === undefined || (isCounted && this.#isReported && (isOutdated || isSmall))
    this.#isReported = false
    if (starts || !isCounted) for (const one of allotments) one.isOutdated = false
    if ((starts || isOutdated) && isCounted && leastOf(({ free }) => free) < 1) {
      this.#size = undefined
      return false
    }
    if (starts) this.#size = Math.min(whole, portion)
    else if (isOutdated && !isCounted) this.#size = whole
    else this.#size = Math.min(size, whole, isOutdated ? portion : whole)
    return starts
  }

  #burst(size: number): number {
    const { smallest, lowered } = this.#bursts
    return Math.max(1, Math.floor((size * lowered) / smallest))
  }

  /** The smallest burst as it is written, and as it applies: an adaptive limit lowers only its rule. */
  get #bursts(): { readonly smallest: number; readonly lowered: number } {
    const { allotments } = this
    return {
      smallest: Math.min(...allotments.map(({ burst }) => burst)),
      lowered: Math.min(...allotments.map(({ burst, percent }) => (burst * percent) / 100)),
    }
  }

  /**
   * Expresses the allotted rate as Envoy needs it: whole tokens per fill interval. The interval is
   * the time in which the full limit refills a million tokens, so that a share, which is in
   * millionths, loses almost nothing by rounding. A quarter of 100/s is 250,000 tokens in 10,000 s.
   * The interval changes only with the limits.
   */
  #refill(nowMs: number): Omit<TokenBucket, 'burst'> {
    const { allotments, limit: former } = this
    const exactSeconds = WHOLE_SHARE / Math.min(...allotments.map((one) => SECOND_MS * one.rate))
    const fillSeconds = Math.min(UINT32_MAX, Math.ceil(exactSeconds))
    const rates = allotments.map((one) => SECOND_MS * one.allottedRate(nowMs))
    const tokens = Math.floor(Math.min(...rates) * fillSeconds)
    // Envoy ignores an assignment in which only the interval differs, so the tokens must differ,
    // too.
    const isIgnored =
      typeof former === 'object' &&
      former.tokensPerFill === tokens &&
      former.fillSeconds !== fillSeconds
    if (!isIgnored) return { tokensPerFill: tokens, fillSeconds }
    return { tokensPerFill: Math.max(0, tokens - 1), fillSeconds }
  }

  /** Gives the allotments back. The owner gets each share when its last assignment has expired. */
  close(nowMs: number): void {
    for (const allotment of this.allotments) allotment.close(nowMs)
  }
}

function isSameLimit(limit: TokenBucket | 'deny', former: EnvoyBucket['limit']): boolean {
  if (typeof limit !== 'object' || typeof former !== 'object') return limit === former
  return limit.burst === former.burst && limit.tokensPerFill === former.tokensPerFill
}
