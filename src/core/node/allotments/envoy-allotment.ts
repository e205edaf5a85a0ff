import {
  type AllotmentReport,
  type AllotmentUpdate,
  type KeyAdjustments,
  MILLITOKENS_PER_TOKEN,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import {
  ALLOTMENT_MS,
  ALLOTMENT_RENEWAL_MS,
  ALLOTMENT_TRANSIT_MS,
} from '../../../../cluster/regions/resource-limits.ts'
import { COUNT_MAX } from '../../../../crdt/sliced-counter.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { LimitPolicy, Rule } from '../../limiter/policy.ts'
import { TOLERANCE } from './division.ts'
import { newsSince } from './envoy-adjustments.ts'
import {
  demandShare,
  type HeldAllotment,
  limitsIdOf,
  mostTokens,
  slowestRate,
} from './held-allotment.ts'

/** Envoy reports its usage this often. */
export const REPORT_MS = 5_000
/**
 * An Envoy without demand keeps this share, so that its first requests need not wait for a report.
 */
const SHARE_MIN = WHOLE_SHARE / 100
/**
 * A demand is measured for at least the time in which the limit refills so many tokens. Envoy loses
 * a fraction of a token with each change, so the shares of a slow limit must change rarely.
 */
const MEASURED_TOKENS = 100
const MEASURED_MS_MIN = 2_000
const COUNTED_REFILL_MS_MIN = 30_000

/**
 * Whether the requests that Envoys report take tokens of the key. A faster limit has refilled most
 * of their tokens by the time the report arrives.
 */
export function countsReports(limit: LimitPolicy): boolean {
  return limit.burst / slowestRate([limit]) >= COUNTED_REFILL_MS_MIN
}

export interface EnvoyAllotmentEvents {
  /**
   * Called after each update. If this update ends a time with too small a share, `followedMs` is the
   * length of that time.
   */
  onUpdate(followedMs: number | undefined): void
  /** How much of an adaptive limit applies. */
  percentOf(allotment: EnvoyAllotment): number
  /** Takes tokens of the key for requests that the Envoy has admitted. */
  count(allotment: EnvoyAllotment, tokens: number, nowMs: number): void
}

/** The allotment of a key that this node holds for one Envoy, which refills it by itself. */
export class EnvoyAllotment implements HeldAllotment {
  /** The rule, with the limits that the key has at this node. */
  rule: Rule
  readonly key: KeyHash
  dueMs: number
  requestId: number | undefined
  /** The last update of the owner. Undefined before the first. */
  update: AllotmentUpdate | undefined
  untilMs = Number.NEGATIVE_INFINITY
  /** The key was reset. The bucket clears this. */
  isReset = false
  /** The Envoy's tokens stem from other limits, or from before an adjustment. The bucket clears this. */
  isOutdated = false
  /** The limits under which the last update was made: those that the owner has. */
  #limits: readonly LimitPolicy[]
  #percent = 100
  #left: readonly number[] = []
  /** The limits of this node in the last report, and in the last one that was answered. */
  #askedLimits: readonly LimitPolicy[]
  #answeredLimitsId: number | undefined
  #adjustments: KeyAdjustments | undefined
  /** An Envoy pays for penalties under a limit that is not counted: it refills nothing until then. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY
  /**
   * Admitted requests that are not counted yet, and how many of them were known at the last report.
   * They wait for its update, because they must not count if the key was reset after them.
   */
  #uncounted = 0
  #askedUncounted = 0
  /**
   * Whether the limits have changed since the Envoy's last report, and since the one before it. Use
   * under other limits fills a bucket at most, and makes no debt.
   */
  #hasNewLimits = false
  #spansLimits = false
  /** If true, the Envoy gets no further assignment, and the allotment is being returned. */
  #isClosed = false
  readonly #envoyNumber: number
  readonly #events: EnvoyAllotmentEvents
  /** Until it is measured, each Envoy may need everything. */
  #demand = WHOLE_SHARE
  #measured = { requests: 0, ms: 0 }
  /**
   * Shares that were sent to the Envoy and have not expired. Envoy does not confirm an assignment,
   * so it may still use any of them.
   */
  #assigned: { readonly share: number; readonly untilMs: number }[] = []
  /** Since when the share is much smaller than it should be. Undefined if it is not. */
  #inNeedMs: number | undefined
  #isReturned = false

  constructor(
    { rule, key, proxy }: { readonly rule: Rule; readonly key: KeyHash; readonly proxy: number },
    events: EnvoyAllotmentEvents,
    nowMs: number,
  ) {
    this.rule = rule
    this.#limits = this.#askedLimits = rule.limits
    this.key = key
    this.#envoyNumber = proxy
    this.#events = events
    this.dueMs = nowMs
  }

  /** The smallest burst of the limits. */
  get burst(): number {
    return Math.min(...this.#limits.map(({ burst }) => burst))
  }

  /** The lowest rate of the limits, in tokens per millisecond. */
  get rate(): number {
    return slowestRate(this.#limits)
  }

  get percent(): number {
    return this.#events.percentOf(this)
  }

  get isCounted(): boolean {
    return this.#limits.some(countsReports)
  }

  /** Number of holders of the key, including this one. */
  get holders(): number {
    return Math.max(1, this.update?.holders ?? 1)
  }

  /** Whether the last update knows the present limits and all reported requests. */
  get isCurrent(): boolean {
    return this.#uncounted === 0 && this.#answeredLimitsId === limitsIdOf(this.rule.limits)
  }

  /** The tokens that the key has left, by the last update. */
  get left(): number {
    return this.#leftAt(100)
  }

  /** Like `left`, within an adaptive limit. */
  get free(): number {
    return this.#leftAt(this.percent)
  }

  #leftAt(percent: number): number {
    const most = mostTokens(this.#limits, this.#left)
    const left = this.#limits.map((limit, at) => {
      if (!countsReports(limit)) return ((most[at] as number) * percent) / 100
      const used = limit.burst - (this.#left[at] ?? 0)
      return Math.max(0, Math.max(1, (limit.burst * percent) / 100) - used)
    })
    return Math.min(...left)
  }

  /** The tokens per millisecond that the Envoy may refill. */
  allottedRate(nowMs: number): number {
    if (nowMs < this.#pausedUntilMs) return 0
    return (this.rate * (this.update?.share ?? 0) * this.percent) / (WHOLE_SHARE * 100)
  }

  /** Other limits need another update. A reload creates new objects for equal limits, too. */
  setRule({ rule }: { readonly rule: Rule }, nowMs: number): void {
    if (limitsIdOf(rule.limits) !== limitsIdOf(this.rule.limits)) this.dueMs = nowMs
    this.rule = rule
  }

  /** `allowed` of all `requests` take tokens of the key. */
  recordUsage(allowed: number, requests: number, elapsedMs: number, nowMs: number): void {
    this.#count(nowMs)
    if (this.isCounted || this.rule.limits.some(countsReports)) this.#uncounted = allowed
    this.#spansLimits = this.#hasNewLimits
    this.#hasNewLimits = false
    if (this.#isClosed) this.#count(nowMs)
    if (this.#uncounted > 0) this.dueMs = nowMs
    const measured = this.#measured
    measured.requests += requests
    measured.ms += elapsedMs
    if (measured.ms < Math.max(MEASURED_MS_MIN, MEASURED_TOKENS / this.rate)) return
    this.#demand = demandShare(measured.requests / measured.ms, this.#limits)
    this.#measured = { requests: 0, ms: 0 }
    this.dueMs = nowMs
  }

  #count(nowMs: number): void {
    const room = this.#spansLimits ? Math.min(this.burst, ...this.#left) : COUNT_MAX
    const tokens = Math.min(this.#uncounted, room)
    this.#uncounted = this.#askedUncounted = 0
    if (tokens > 0) this.#events.count(this, tokens, nowMs)
  }

  /** Records that the present share is sent to the Envoy, and is valid for `forMs`. */
  recordAssignment(forMs: number, nowMs: number): void {
    const untilMs = nowMs + forMs + ALLOTMENT_TRANSIT_MS
    const share = this.update?.share ?? 0
    const larger = this.#assigned.filter((one) => one.untilMs > nowMs && one.share > share)
    this.#assigned = [...larger, { share, untilMs }]
  }

  close(nowMs: number): void {
    this.#count(nowMs)
    this.#isClosed = true
    this.dueMs = nowMs
  }

  report(nowMs: number): AllotmentReport | undefined {
    if (this.#isReturned) return undefined
    this.#assigned = this.#assigned.filter(({ untilMs }) => untilMs > nowMs)
    const issued = this.#isClosed || nowMs >= this.untilMs ? 0 : (this.update?.share ?? 0)
    const share = Math.max(issued, ...this.#assigned.map((one) => one.share))
    this.#isReturned = this.#isClosed && share === 0
    const { name, limits } = this.rule
    this.#askedLimits = limits
    this.#askedUncounted = this.#uncounted
    // The Envoy can have its burst, and what it has admitted since its last report.
    const unreported = (this.rate * REPORT_MS * share) / WHOLE_SHARE
    const tokens = unreported + this.burst / this.holders
    return {
      rule: name,
      hashHi: this.key.hi,
      hashLo: this.key.lo,
      proxy: this.#envoyNumber,
      share,
      tokens: limits.map(() => Math.ceil(tokens * MILLITOKENS_PER_TOKEN)),
      demand: this.#isClosed ? 0 : this.#demand,
      shareMin: this.#isClosed ? 0 : SHARE_MIN,
      limitsId: limitsIdOf(limits),
    }
  }

  onUpdate(update: AllotmentUpdate, askedMs: number, nowMs: number): void {
    this.#followLimits(update.limits ?? this.#askedLimits)
    this.#followAdjustments(update.adjustments, nowMs)
    this.#answeredLimitsId = limitsIdOf(this.#askedLimits)
    const counted = this.#askedUncounted
    this.#left = update.left
    if (counted > 0) this.#count(nowMs)
    this.#left = update.left.map((left) => Math.max(0, left - counted))
    this.update = update
    this.untilMs = askedMs + update.forMs
    // Reports again as soon as a larger assignment expires. Only then can the owner give the
    // difference to another Envoy.
    const larger = this.#assigned.filter(({ share }) => share > update.share)
    // The next report has the new counts, which other holders must know before their buckets start.
    const renewalMs = this.isCurrent && counted === 0 ? askedMs + ALLOTMENT_RENEWAL_MS : nowMs
    this.dueMs = Math.min(renewalMs, ...larger.map(({ untilMs }) => untilMs))
    const isInNeed = update.share < TOLERANCE * Math.min(update.target, this.#demand)
    const sinceMs = this.#inNeedMs
    this.#inNeedMs = isInNeed ? (sinceMs ?? askedMs) : undefined
    this.#events.onUpdate(isInNeed || sinceMs === undefined ? undefined : nowMs - sinceMs)
  }

  /** The demand is a share of the rate, so it changes with the rate. */
  #followLimits(limits: readonly LimitPolicy[]): void {
    const { percent, rate, isCounted } = this
    // A bucket follows the percent by its size. Under a counted limit it then has too few tokens.
    if (isCounted && percent === 100 && this.#percent < 100) this.isOutdated = true
    this.#percent = percent
    if (haveEqualBuckets(limits, this.#limits)) return
    this.#limits = limits
    this.isOutdated = this.#hasNewLimits = this.#spansLimits = true
    this.#pausedUntilMs = Number.NEGATIVE_INFINITY
    if (this.#demand !== WHOLE_SHARE)
      this.#demand = demandShare((this.#demand * rate) / WHOLE_SHARE, limits)
  }

  #followAdjustments(adjustments: KeyAdjustments | undefined, nowMs: number): void {
    // The first update has the tokens that are left after all former adjustments.
    const former = this.update === undefined ? adjustments : this.#adjustments
    const { isReset, isAdjusted, charged } = newsSince(former, adjustments)
    if (adjustments?.sinceMs) this.#adjustments = adjustments
    if (isReset) {
      this.isReset = true
      this.#uncounted = this.#askedUncounted = 0
      this.#pausedUntilMs = Number.NEGATIVE_INFINITY
    }
    if (this.isCounted) {
      this.isOutdated ||= isAdjusted
      return
    }
    // The owner keeps only a part of a very large penalty.
    const owed = adjustments?.owed ?? 0
    const added = isReset ? 0 : Math.min(charged, owed + this.burst + this.rate * ALLOTMENT_MS)
    const addedMs = (100 * added) / (this.rate * this.percent)
    const pausedMs = Math.max(0, this.#pausedUntilMs - nowMs) + addedMs
    this.#pausedUntilMs = nowMs + Math.max(pausedMs, owed / this.rate)
  }
}

/** Whether the limits are the same for an Envoy, which knows no algorithms. */
function haveEqualBuckets(limits: readonly LimitPolicy[], others: readonly LimitPolicy[]): boolean {
  return (
    limits.length === others.length &&
    limits.every(({ rate, burst }, at) => {
      const other = others[at] as LimitPolicy
      const isEqualRate = rate.count === other.rate.count && rate.periodMs === other.rate.periodMs
      return isEqualRate && burst === other.burst
    })
  )
}
