import {
  type AllotmentUpdate,
  MICROTOKENS_PER_TOKEN,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'
import { refillPerMs } from './held-allotment.ts'

/**
 * What a holder knows about the tokens that all regions together have in use. It has two sources:
 *
 * - The last update has the owner's level, but lacks what other regions have admitted since.
 * - The holder's own counts get these admissions by gossip. But their level can be too high, because
 *   counts have slices. Each update shows by how much.
 */
export class WholeKey {
  readonly #limits: readonly LimitPolicy[]
  /** For each limit: the owner's level, and what this region has admitted since. */
  readonly #used: number[]
  /** For each limit: by how much the level of the counts was above the owner's. */
  readonly #excess: number[]
  #sinceReport = 0
  /** Whether the update had the exact level, and no tokens have returned since. */
  #isExact = false

  constructor(limits: readonly LimitPolicy[]) {
    this.#limits = limits
    this.#used = limits.map(() => 0)
    this.#excess = limits.map(() => 0)
  }

  refill(elapsedMs: number): void {
    const used = this.#used
    for (let at = 0; at < used.length; at++) {
      const refilled = refillPerMs(this.#limits[at] as LimitPolicy, WHOLE_SHARE) * elapsedMs
      used[at] = Math.max(0, (used[at] as number) - refilled)
    }
  }

  take(cost: number): void {
    const used = this.#used
    for (let at = 0; at < used.length; at++) used[at] = (used[at] as number) + cost
    this.#sinceReport += cost
  }

  onReport(): void {
    this.#sinceReport = 0
  }

  /** `counted`: the tokens in use by the holder's own counts. `ageMs`: the time since the owner's answer. */
  onUpdate({ used, left }: AllotmentUpdate, counted: readonly number[], ageMs: number): void {
    this.#isExact = used !== undefined
    for (const [at, limit] of this.#limits.entries()) {
      const sent = used ? (used[at] ?? 0) / MICROTOKENS_PER_TOKEN : limit.burst - (left[at] ?? 0)
      const atOwner = Math.max(0, sent - refillPerMs(limit, WHOLE_SHARE) * ageMs)
      this.#used[at] = atOwner + this.#sinceReport
      this.#excess[at] = Math.max(0, (counted[at] as number) - atOwner - this.#sinceReport)
    }
  }

  /** Tokens have returned. Only the counts know how many. */
  onCredit(): void {
    this.#isExact = false
    this.#used.fill(0)
  }

  /** The tokens that the key has left by the last update. */
  get remaining(): number {
    let least = Number.POSITIVE_INFINITY
    for (let at = 0; at < this.#used.length; at++) {
      least = Math.min(least, (this.#limits[at] as LimitPolicy).burst - (this.#used[at] as number))
    }
    return Math.max(0, Math.floor(least))
  }

  /** The same by both sources. */
  remainingBy(counted: readonly number[]): number {
    let least = this.remaining
    for (let at = 0; at < counted.length; at++) {
      const used = (counted[at] as number) - (this.#excess[at] as number)
      least = Math.min(least, (this.#limits[at] as LimitPolicy).burst - used)
    }
    return Math.max(0, Math.floor(least))
  }

  /**
   * The time until the key has room for `cost`, by the owner's level. 0 if only the owner knows it.
   * That includes a key with a debt, which a reset or a settlement often ends.
   */
  waitMs(cost: number, nowMs: number): number {
    const isOwing = this.#limits.some(({ burst }, at) => (this.#used[at] as number) > burst)
    if (!this.#isExact || isOwing) return 0
    const waitsMs = this.#limits.map((limit, at) => {
      const missing = (this.#used[at] as number) + cost - limit.burst
      const perMs = refillPerMs(limit, WHOLE_SHARE)
      if (missing <= 0) return 0
      return perMs > 0 ? Math.ceil(missing / perMs) : windowEndMs(limit, nowMs) - nowMs
    })
    return Math.max(...waitsMs)
  }

  /** Whether the counts have tokens that the update did not have. */
  isOutdated(counted: readonly number[]): boolean {
    return counted.some((tokens, at) => {
      return tokens - (this.#excess[at] as number) - (this.#used[at] as number) >= 1 / 2
    })
  }
}

function windowEndMs({ algorithm, rate }: LimitPolicy, nowMs: number): number {
  if (algorithm?.type === 'calendar-window') return algorithm.calendar.at(nowMs).endMs
  return (Math.floor(nowMs / rate.periodMs) + 1) * rate.periodMs
}
