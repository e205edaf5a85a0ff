import { WHOLE_SHARE } from '../../../../cluster/regions/allotment-messages.ts'
import { ALLOTMENT_RENEWAL_MS, ALLOTMENT_TRANSIT_MS } from '../../../../cluster/resource-limits.ts'
import type { Rule } from '../../limiter/policy.ts'
import type { EnvoyAllotment } from './envoy-allotment.ts'
import { slowestRate } from './held-allotment.ts'

/** What an Envoy may admit by itself. It refills `tokensPerFill / fillSeconds` continuously. */
export interface Assignment {
  readonly forSeconds: number
  readonly limit: {
    readonly burst: number
    readonly tokensPerFill: number
    readonly fillSeconds: number
  }
}

/**
 * How long an assignment is valid. With a longer time, an Envoy keeps its limit during a longer
 * silence of its node, but a share takes longer to move to another Envoy.
 */
export const ASSIGNMENT_SECONDS = 3
/** A bucket without requests is forgotten after this time, unless its key has used much. */
export const BUCKET_IDLE_MS = 30_000
const SECOND_MS = 1_000
const UINT32_MAX = 0xffff_ffff

/**
 * One token bucket in an Envoy. It has the lowest rate and burst of the allotments of all its
 * rules.
 */
export class EnvoyBucket {
  readonly allotments: readonly EnvoyAllotment[]
  /** The last assignment that was sent. */
  assignment: Assignment | undefined
  #assignedMs = Number.NEGATIVE_INFINITY
  #usedMs: number
  #burstMax: number | undefined

  constructor(allotments: readonly EnvoyAllotment[], nowMs: number) {
    this.allotments = allotments
    this.#usedMs = nowMs
  }

  /** Tokens per second by the last assignment. */
  get rate(): number {
    const { tokensPerFill = 0, fillSeconds = 1 } = this.assignment?.limit ?? {}
    return tokensPerFill / fillSeconds
  }

  /**
   * `rules` has one rule for each allotment, with the limits that its key has now. A reload creates
   * new objects for unchanged rules, so the bursts are compared: only a new burst lets the bucket
   * grow.
   */
  setRules(rules: readonly Rule[]): void {
    for (const [at, allotment] of this.allotments.entries()) {
      const { burst } = allotment
      allotment.rule = rules[at] ?? allotment.rule
      if (allotment.burst !== burst) this.#burstMax &&= Number.POSITIVE_INFINITY
    }
  }

  recordUsage(requests: number, elapsedMs: number, nowMs: number): void {
    if (requests > 0) this.#usedMs = nowMs
    for (const allotment of this.allotments) allotment.recordUsage(requests, elapsedMs, nowMs)
  }

  /**
   * Whether the Envoy may forget this bucket. A new bucket would start full, so the key must have
   * refilled half of its burst first.
   */
  isIdle(nowMs: number): boolean {
    const hasRoom = ({ left, burst }: EnvoyAllotment) => left >= burst / 2
    return nowMs - this.#usedMs >= BUCKET_IDLE_MS && this.allotments.every(hasRoom)
  }

  /**
   * The assignment to send now: each second, and at once after a change. Undefined if none is due, or
   * if an allotment would end before it. `percentOf`: how much of an adaptive limit applies.
   */
  takeAssignment(
    percentOf: (allotment: EnvoyAllotment) => number,
    nowMs: number,
  ): Assignment | undefined {
    const untilMs =
      Math.min(...this.allotments.map((allotment) => allotment.untilMs)) - ALLOTMENT_TRANSIT_MS
    const forSeconds = Math.min(ASSIGNMENT_SECONDS, Math.floor((untilMs - nowMs) / SECOND_MS))
    if (forSeconds < 1) return undefined
    const limit = { burst: this.#burst(), ...this.#refill(percentOf) }
    const former = this.assignment?.limit
    const isSame = former?.burst === limit.burst && former.tokensPerFill === limit.tokensPerFill
    if (isSame && nowMs - this.#assignedMs < ALLOTMENT_RENEWAL_MS) return undefined
    for (const allotment of this.allotments)
      allotment.recordAssignment(forSeconds * SECOND_MS, nowMs)
    this.#assignedMs = nowMs
    this.#burstMax = limit.burst
    this.assignment = { forSeconds, limit }
    return this.assignment
  }

  /**
   * Expresses the allotted rate as Envoy needs it: whole tokens per fill interval. The interval is
   * the time in which the full limit refills a million tokens, so that a share, which is in
   * millionths, loses almost nothing by rounding. A quarter of 100/s is 250,000 tokens in 10,000 s.
   * The interval changes only with the limits.
   */
  #refill(percentOf: (allotment: EnvoyAllotment) => number): Omit<Assignment['limit'], 'burst'> {
    const perSecond = ({ rule }: EnvoyAllotment) => SECOND_MS * slowestRate(rule.limits)
    const exactSeconds = WHOLE_SHARE / Math.min(...this.allotments.map(perSecond))
    const fillSeconds = Math.min(UINT32_MAX, Math.ceil(exactSeconds))
    const rates = this.allotments.map((allotment) => {
      return (
        (perSecond(allotment) * (allotment.grant?.share ?? 0) * percentOf(allotment)) /
        (WHOLE_SHARE * 100)
      )
    })
    const tokens = Math.floor(Math.min(...rates) * fillSeconds)
    const former = this.assignment?.limit
    // Envoy ignores an assignment in which only the interval differs, so the tokens must differ,
    // too.
    const isIgnored = former?.tokensPerFill === tokens && former.fillSeconds !== fillSeconds
    return { tokensPerFill: isIgnored ? Math.max(0, tokens - 1) : tokens, fillSeconds }
  }

  /**
   * Each holder gets an equal portion of the burst. A new bucket starts full, so it gets only its
   * portion of the tokens that the key has left.
   *
   * Afterwards the burst does not grow, unless the limit changes. Envoy keeps a bucket equally full
   * when its size changes: 5 of 10 tokens would become 10 of 20, and 5 of them were never granted.
   */
  #burst(): number {
    const former = this.#burstMax
    const bursts = this.allotments.map(({ burst, left, holders }) => {
      return Math.floor((former === undefined ? left : burst) / holders)
    })
    return Math.max(1, Math.min(former ?? Number.POSITIVE_INFINITY, ...bursts))
  }

  /** Gives the allotments back. The owner gets each share when its last assignment has expired. */
  close(): void {
    for (const allotment of this.allotments) {
      allotment.isClosed = true
      allotment.dueMs = 0
    }
  }
}
