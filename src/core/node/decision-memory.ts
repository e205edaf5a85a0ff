import type { Decision } from '../limiter/decision.ts'
import type { KeyHash } from '../limiter/key-hash.ts'
import { ruleOfLimitsName } from '../limiter/tables/limits-name.ts'

/** The costs for which a key keeps a decision. A flood with more costs than these is forwarded in part. */
const COSTS_MAX = 8
const NO_DECISIONS: readonly RememberedDecision[] = []

/** A decision of another node that has taken no tokens: a refusal, or the answer to cost 0. */
export interface RememberedDecision {
  readonly cost: number
  readonly decision: Decision
  /** The times of the decision count from here. */
  readonly askedMs: number
  /** How much of an adaptive limit has applied. */
  readonly percent: number
  readonly isInexact: boolean
  /** When it is no longer true: the wait is over, or this node has seen the key change. */
  endMs: number
  /** It is not repeated after this time, even if it has not ended. */
  readonly expiresMs: number
}

interface Slot {
  readonly rule: string
  /** Signed, because V8 stores small signed integers inline: comparing them reads no more memory. */
  readonly hashHi: number
  readonly hashLo: number
  /** The newest first. */
  readonly decisions: RememberedDecision[]
}

/**
 * The last decision for each cost of a key that another node owns. A decision for one cost does not
 * answer another: a smaller cost may be allowed, and a larger one has a longer wait.
 *
 * The memory is direct-mapped and has a fixed size. Two keys with the same slot evict each other,
 * which only costs a forward.
 */
export class DecisionMemory {
  readonly #slots: (Slot | undefined)[]
  /** When a key in each slot was adjusted last. */
  readonly #adjustedMs: Float64Array
  #lastAdjustedMs = Number.NEGATIVE_INFINITY

  /** `slots` must be a power of two. */
  constructor(slots: number) {
    this.#slots = new Array<Slot | undefined>(slots).fill(undefined)
    this.#adjustedMs = new Float64Array(slots).fill(Number.NEGATIVE_INFINITY)
  }

  /** The decision may have ended or expired. */
  get(rule: string, key: KeyHash, cost: number): RememberedDecision | undefined {
    const slot = this.#find(key)
    if (slot?.rule === rule) for (const one of slot.decisions) if (one.cost === cost) return one
    return undefined
  }

  set(rule: string, key: KeyHash, remembered: RememberedDecision): void {
    const slot = this.#find(key)
    const decisions = [remembered]
    // After a refusal, an earlier answer that the key has room is out of date.
    for (const one of slot?.rule === rule ? slot.decisions : NO_DECISIONS) {
      const isKept = one.cost !== remembered.cost && one.decision.type === 'refused'
      if (isKept && decisions.length < COSTS_MAX) decisions.push(one)
    }
    this.#slots[this.#indexOf(key)] = { rule, hashHi: key.hi | 0, hashLo: key.lo | 0, decisions }
  }

  /** The key has got or lost tokens. That ends its decisions, whichever of its limits have made them. */
  end(rule: string, key: KeyHash, nowMs: number): void {
    const slot = this.#find(key)
    if (slot === undefined) return
    if (slot.rule !== rule && ruleOfLimitsName(slot.rule) !== ruleOfLimitsName(rule)) return
    for (const one of slot.decisions) one.endMs = Math.min(one.endMs, nowMs)
  }

  /** Like `end`. An adjustment also outdates the decisions that are still on their way. */
  onAdjustment(rule: string, key: KeyHash, nowMs: number): void {
    this.#adjustedMs[this.#indexOf(key)] = nowMs
    this.#lastAdjustedMs = Math.max(this.#lastAdjustedMs, nowMs)
    this.end(rule, key, nowMs)
  }

  /** Whether the key may have been adjusted since `askedMs`. */
  isAdjustedSince(key: KeyHash, askedMs: number): boolean {
    if (this.#lastAdjustedMs < askedMs) return false
    return (this.#adjustedMs[this.#indexOf(key)] as number) >= askedMs
  }

  clear(): void {
    this.#slots.fill(undefined)
  }

  #find(key: KeyHash): Slot | undefined {
    const slot = this.#slots[this.#indexOf(key)]
    return slot?.hashLo === (key.lo | 0) && slot.hashHi === (key.hi | 0) ? slot : undefined
  }

  #indexOf({ lo }: KeyHash): number {
    return lo & (this.#slots.length - 1)
  }
}
