import {
  type AllotmentGrant,
  type AllotmentReport,
  MILLITOKENS_PER_TOKEN,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import { ALLOTMENT_RENEWAL_MS, ALLOTMENT_TRANSIT_MS } from '../../../../cluster/resource-limits.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { Rule } from '../../limiter/policy.ts'
import { TOLERANCE } from './division.ts'
import { demandShare, type HeldAllotment, mostTokens, slowestRate } from './held-allotment.ts'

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

/** The allotment of a key that this node holds for one Envoy, which refills it by itself. */
export class EnvoyAllotment implements HeldAllotment {
  /** The rule, with the limits that the key has at present. */
  rule: Rule
  readonly key: KeyHash
  dueMs: number
  requestId: number | undefined
  /** The last grant of the owner. Undefined before the first. */
  grant: AllotmentGrant | undefined
  untilMs = Number.NEGATIVE_INFINITY
  /** If true, the Envoy gets no further assignment, and the allotment is being returned. */
  isClosed = false
  readonly #envoyNumber: number
  readonly #onGrant: (followedMs: number | undefined) => void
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

  /**
   * `onGrant` is called after each grant. If this grant ends a time with too small a share,
   * `followedMs` is the length of that time.
   */
  constructor(
    { rule, key, proxy }: { readonly rule: Rule; readonly key: KeyHash; readonly proxy: number },
    onGrant: (followedMs: number | undefined) => void,
    nowMs: number,
  ) {
    this.rule = rule
    this.key = key
    this.#envoyNumber = proxy
    this.#onGrant = onGrant
    this.dueMs = nowMs
  }

  /** The smallest burst of the rule's limits. */
  get burst(): number {
    return Math.min(...this.rule.limits.map(({ burst }) => burst))
  }

  /** Number of holders of the key, including this one. */
  get holders(): number {
    return Math.max(1, this.grant?.holders ?? 1)
  }

  /** The tokens that the key has left, by the last grant. */
  get left(): number {
    return Math.min(...mostTokens(this.rule.limits, this.grant?.left ?? []))
  }

  recordUsage(requests: number, elapsedMs: number, nowMs: number): void {
    const measured = this.#measured
    measured.requests += requests
    measured.ms += elapsedMs
    const { limits } = this.rule
    if (measured.ms < Math.max(MEASURED_MS_MIN, MEASURED_TOKENS / slowestRate(limits))) return
    this.#demand = demandShare(measured.requests / measured.ms, limits)
    this.#measured = { requests: 0, ms: 0 }
    this.dueMs = nowMs
  }

  /** Records that the present share is sent to the Envoy, and is valid for `forMs`. */
  recordAssignment(forMs: number, nowMs: number): void {
    const untilMs = nowMs + forMs + ALLOTMENT_TRANSIT_MS
    const share = this.grant?.share ?? 0
    const larger = this.#assigned.filter((one) => one.untilMs > nowMs && one.share > share)
    this.#assigned = [...larger, { share, untilMs }]
  }

  report(nowMs: number): AllotmentReport | undefined {
    if (this.#isReturned) return undefined
    this.#assigned = this.#assigned.filter(({ untilMs }) => untilMs > nowMs)
    const granted = this.isClosed || nowMs >= this.untilMs ? 0 : (this.grant?.share ?? 0)
    const share = Math.max(granted, ...this.#assigned.map((one) => one.share))
    this.#isReturned = this.isClosed && share === 0
    const { name, limits } = this.rule
    // The Envoy can have its burst, and what it has admitted since its last report.
    const unreported = (slowestRate(limits) * REPORT_MS * share) / WHOLE_SHARE
    const tokens = unreported + this.burst / this.holders
    return {
      rule: name,
      hashHi: this.key.hi,
      hashLo: this.key.lo,
      proxy: this.#envoyNumber,
      share,
      tokens: limits.map(() => Math.ceil(tokens * MILLITOKENS_PER_TOKEN)),
      demand: this.isClosed ? 0 : this.#demand,
      shareMin: this.isClosed ? 0 : SHARE_MIN,
    }
  }

  onGrant(grant: AllotmentGrant, askedMs: number, nowMs: number): void {
    this.grant = grant
    this.untilMs = askedMs + grant.forMs
    // Reports again as soon as a larger assignment expires. Only then can the owner give the
    // difference to another Envoy.
    const larger = this.#assigned.filter(({ share }) => share > grant.share)
    this.dueMs = Math.min(askedMs + ALLOTMENT_RENEWAL_MS, ...larger.map(({ untilMs }) => untilMs))
    const isInNeed = grant.share < TOLERANCE * Math.min(grant.target, this.#demand)
    const sinceMs = this.#inNeedMs
    this.#inNeedMs = isInNeed ? (sinceMs ?? askedMs) : undefined
    this.#onGrant(isInNeed || sinceMs === undefined ? undefined : nowMs - sinceMs)
  }
}
