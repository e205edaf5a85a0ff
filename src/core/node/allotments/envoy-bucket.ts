import { WHOLE_SHARE } from '../../../../cluster/regions/allotment-messages.ts'
import { ALLOTMENT_RENEWAL_MS, ALLOTMENT_TRANSIT_MS } from '../../../../cluster/resource-limits.ts'
import type { Rule } from '../../limiter/policy.ts'
import type { EnvoyAllotment } from './envoy-allotment.ts'
import { slowestRate } from './held-allotment.ts'

/** What a proxy may admit by itself. It refills `tokensPerFill / fillSeconds` continuously. */
export interface Assignment {
  readonly forSeconds: number
  readonly limit: {
    readonly burst: number
    readonly tokensPerFill: number
    readonly fillSeconds: number
  }
}

/** Longer: a proxy outlasts a longer silence of its node, but a share moves later to another one. */
export const ASSIGNMENT_SECONDS = 3
/** A bucket without requests is forgotten after this time, unless its key has used much. */
export const BUCKET_IDLE_MS = 30_000
const SECOND_MS = 1_000
const UINT32_MAX = 0xffff_ffff

/** One token bucket in a proxy. It has the lowest rate and burst of the parts of all its rules. */
export class EnvoyBucket {
  readonly parts: readonly EnvoyAllotment[]
  /** The last one that was sent. */
  assignment: Assignment | undefined
  #assignedMs = Number.NEGATIVE_INFINITY
  #usedMs: number
  #burstMax: number | undefined

  constructor(parts: readonly EnvoyAllotment[], nowMs: number) {
    this.parts = parts
    this.#usedMs = nowMs
  }

  /** Tokens per second by the last assignment. */
  get rate(): number {
    const { tokensPerFill = 0, fillSeconds = 1 } = this.assignment?.limit ?? {}
    return tokensPerFill / fillSeconds
  }

  /** `rules`: for each part, with the limits that its key has now. A reload creates equal ones anew. */
  setRules(rules: readonly Rule[]): void {
    for (const [at, part] of this.parts.entries()) {
      const { burst } = part
      part.rule = rules[at] ?? part.rule
      if (part.burst !== burst) this.#burstMax &&= Number.POSITIVE_INFINITY
    }
  }

  recordUsage(requests: number, elapsedMs: number, nowMs: number): void {
    if (requests > 0) this.#usedMs = nowMs
    for (const part of this.parts) part.recordUsage(requests, elapsedMs, nowMs)
  }

  /** A new bucket starts full, so the key must have refilled before the proxy may forget this one. */
  isIdle(nowMs: number): boolean {
    const hasRoom = ({ left, burst }: EnvoyAllotment) => left >= burst / 2
    return nowMs - this.#usedMs >= BUCKET_IDLE_MS && this.parts.every(hasRoom)
  }

  /**
   * The assignment to send now: each second, and at once after a change. Undefined if none is due, or
   * if a part would end before it. `percentOf`: how much of an adaptive limit applies.
   */
  takeAssignment(
    percentOf: (part: EnvoyAllotment) => number,
    nowMs: number,
  ): Assignment | undefined {
    const untilMs = Math.min(...this.parts.map((part) => part.untilMs)) - ALLOTMENT_TRANSIT_MS
    const forSeconds = Math.min(ASSIGNMENT_SECONDS, Math.floor((untilMs - nowMs) / SECOND_MS))
    if (forSeconds < 1) return undefined
    const limit = { burst: this.#burst(), ...this.#refill(percentOf) }
    const former = this.assignment?.limit
    const isSame = former?.burst === limit.burst && former.tokensPerFill === limit.tokensPerFill
    if (isSame && nowMs - this.#assignedMs < ALLOTMENT_RENEWAL_MS) return undefined
    for (const part of this.parts) part.recordAssignment(forSeconds * SECOND_MS, nowMs)
    this.#assignedMs = nowMs
    this.#burstMax = limit.burst
    this.assignment = { forSeconds, limit }
    return this.assignment
  }

  /** In the time of one fill, the whole limit refills a million tokens. It changes only with the limits. */
  #refill(percentOf: (part: EnvoyAllotment) => number): Omit<Assignment['limit'], 'burst'> {
    const perSecond = ({ rule }: EnvoyAllotment) => SECOND_MS * slowestRate(rule.limits)
    const exactSeconds = WHOLE_SHARE / Math.min(...this.parts.map(perSecond))
    const fillSeconds = Math.min(UINT32_MAX, Math.ceil(exactSeconds))
    const rates = this.parts.map((part) => {
      return (perSecond(part) * (part.grant?.share ?? 0) * percentOf(part)) / (WHOLE_SHARE * 100)
    })
    const tokens = Math.floor(Math.min(...rates) * fillSeconds)
    const former = this.assignment?.limit
    // Envoy ignores a change of only the time.
    const isIgnored = former?.tokensPerFill === tokens && former.fillSeconds !== fillSeconds
    return { tokensPerFill: isIgnored ? Math.max(0, tokens - 1) : tokens, fillSeconds }
  }

  /**
   * An equal part of the burst, and at first of what the key has left. It grows only with the limit: Envoy keeps the
   * ratio of its tokens, so it would get new ones.
   */
  #burst(): number {
    const former = this.#burstMax
    const bursts = this.parts.map(({ burst, left, holders }) => {
      return Math.floor((former === undefined ? left : burst) / holders)
    })
    return Math.max(1, Math.min(former ?? Number.POSITIVE_INFINITY, ...bursts))
  }

  /** Returns the parts when the last assignment has ended. */
  close(): void {
    for (const part of this.parts) {
      part.isClosed = true
      part.dueMs = 0
    }
  }
}
