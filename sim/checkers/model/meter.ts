import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { SlidingSum } from './sliding-sum.ts'

/** Rounding error of levels, which are sums of fractions, in tokens. */
export const ROUNDING = 1e-6

/**
 * An ideal meter of one limit. It does not use Weir's code. Values are tokens, and times are
 * milliseconds that never decrease. The level is, by algorithm:
 *
 * - draining: the tokens taken, minus R for the elapsed time
 * - aligned or calendar window: the tokens taken in the current window
 * - first-hit window: the same. The first tokens open a window if none is open or the last one is empty.
 * - sliding window: the tokens taken in the period that ends now
 *
 * Refunds lower the level, never below 0, and cancel the oldest tokens first. Penalties raise the
 * level, but they are not admissions. A node may cancel any permit, so its level is between that of
 * `meterOf`, which cancels the newest ones, and that of `slicedMeterOf`.
 */
export interface Meter {
  /** Tokens in use: admitted or charged, and neither refunded nor drained. */
  levelAt(atMs: number): number
  /** The same without penalties. Overshoot is computed from this value. */
  admittedAt(atMs: number): number
  /** The highest level in the last `lateMs`, if nothing was refunded since. */
  highestAt(atMs: number, lateMs: number): number
  /** Records an admitted check. Returns `admittedAt(atMs)`. */
  admit(atMs: number, cost: number): number
  /** Records a penalty. */
  penalise(atMs: number, cost: number): void
  refund(atMs: number, cost: number): void
  /** All use until now was under other limits. A sliding window refunds it last. */
  startAnew?(): void
}

export function meterOf(policy: LimitPolicy): Meter {
  const { algorithm, rate } = policy
  switch (algorithm?.type) {
    case undefined:
    case 'token-bucket':
    case 'leaky-bucket':
      return new DrainingMeter(policy)
    case 'sliding-window':
      return new SlidingMeter(rate.periodMs)
    case 'concurrency':
      return new SlidingMeter(rate.periodMs, 1, 'newest')
    case 'fixed-window':
      return new WindowMeter(
        algorithm.opens === 'aligned' ? alignedWindow(policy) : firstHitWindow(policy),
      )
    case 'calendar-window':
      return new WindowMeter((atMs) => algorithm.calendar.at(atMs).startMs)
  }
}

/**
 * A sliding meter that counts every slice as if all its tokens were taken at its end. It includes
 * all slices that the current period overlaps.
 */
export function slicedMeterOf({ rate }: LimitPolicy, sliceMs: number): Meter {
  return new SlidingMeter(rate.periodMs, sliceMs)
}

/** A meter of the tokens taken in the last `periodMs`, for any limit. */
export function slidingMeterOf(periodMs: number): Meter {
  return new SlidingMeter(periodMs)
}

/** Whether the level falls gradually, and not at the end of a window. */
export function isDraining({ algorithm }: LimitPolicy): boolean {
  const type = algorithm?.type ?? 'token-bucket'
  return type === 'token-bucket' || type === 'leaky-bucket'
}

/** Whether a check that may wait can reserve tokens that are not refilled yet. */
export function hasSlots(policies: readonly LimitPolicy[]): boolean {
  const type = policies[0]?.algorithm?.type ?? 'token-bucket'
  return policies.length === 1 && type === 'token-bucket'
}

/** Tokens per millisecond. */
export function ratePerMs({ rate }: LimitPolicy): number {
  return rate.count / rate.periodMs
}

/** Whether a limit has windows that begin at any time. */
export function isSliding({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type === 'sliding-window' || algorithm?.type === 'concurrency'
}

export function isPermits({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type === 'concurrency'
}

/** A change of a key. An `undo` takes back a check. */
export type Change = 'admitted' | 'penalty' | 'refund' | 'undo'

/**
 * Whether a change applies to `policy`, one of `policies`. Beside other limits, only permits are
 * refunded, and no penalty takes them.
 */
export function appliesTo(
  change: Change,
  policy: LimitPolicy,
  policies: readonly LimitPolicy[],
): boolean {
  if (change === 'admitted' || change === 'undo' || !hasBothKinds(policies)) return true
  return isPermits(policy) === (change === 'refund')
}

export function hasBothKinds(policies: readonly LimitPolicy[]): boolean {
  return policies.some(isPermits) && !policies.every(isPermits)
}

export function opensOnFirstHit({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type === 'fixed-window' && algorithm.opens === 'first-hit'
}

/**
 * A leaky bucket: it drains at R and rises by the tokens taken.
 *
 *     X(t) = sup over s ≤ t of [ tokens taken in (s, t] - R·(t - s) ]⁺
 */
class DrainingMeter implements Meter {
  readonly #perMs: number
  #level = 0
  #admitted = 0
  #lastMs = 0

  constructor({ rate }: LimitPolicy) {
    this.#perMs = rate.count / rate.periodMs
  }

  levelAt(atMs: number): number {
    return Math.max(0, this.#level - Math.max(0, atMs - this.#lastMs) * this.#perMs)
  }

  admittedAt(atMs: number): number {
    return Math.max(0, this.#admitted - Math.max(0, atMs - this.#lastMs) * this.#perMs)
  }

  highestAt(atMs: number, lateMs: number): number {
    return this.levelAt(atMs) + this.#perMs * lateMs
  }

  admit(atMs: number, cost: number): number {
    this.#change(atMs, cost, cost)
    return this.#admitted
  }

  penalise(atMs: number, cost: number): void {
    this.#change(atMs, cost, 0)
  }

  refund(atMs: number, cost: number): void {
    this.#change(atMs, -cost, -cost)
  }

  #change(atMs: number, level: number, admitted: number): void {
    this.#level = Math.max(0, this.levelAt(atMs) + level)
    this.#admitted = Math.max(0, this.admittedAt(atMs) + admitted)
    this.#lastMs = atMs
  }
}

/** Returns the start of the window that contains a time, if the last window opened at `openMs`. */
type WindowStart = (atMs: number, openMs: number) => number

/** The tokens taken in the current window. */
class WindowMeter implements Meter {
  readonly #windowStartMs: WindowStart
  #currentStartMs = NO_WINDOW_MS
  #level = 0
  #admitted = 0
  /** The start of the previous window. */
  #previousStartMs = NO_WINDOW_MS
  #previousLevel = 0

  constructor(openedMs: WindowStart) {
    this.#windowStartMs = openedMs
  }

  levelAt(atMs: number): number {
    return this.#isOpen(atMs, this.#currentStartMs) ? this.#level : 0
  }

  admittedAt(atMs: number): number {
    return this.#isOpen(atMs, this.#currentStartMs) ? this.#admitted : 0
  }

  highestAt(atMs: number, lateMs: number): number {
    const sinceMs = atMs - lateMs
    const before = this.#isOpen(sinceMs, this.#previousStartMs) ? this.#previousLevel : 0
    return Math.max(
      before,
      this.#isOpen(sinceMs, this.#currentStartMs) ? this.#level : this.levelAt(atMs),
    )
  }

  admit(atMs: number, cost: number): number {
    this.#openWindow(atMs)
    this.#level += cost
    this.#admitted += cost
    return this.#admitted
  }

  penalise(atMs: number, cost: number): void {
    this.#openWindow(atMs)
    this.#level += cost
  }

  refund(atMs: number, cost: number): void {
    if (!this.#isOpen(atMs, this.#currentStartMs)) return
    this.#level = Math.max(0, this.#level - cost)
    this.#admitted = Math.max(0, this.#admitted - cost)
    if (this.#level === 0) this.#currentStartMs = NO_WINDOW_MS
  }

  #isOpen(atMs: number, openMs: number): boolean {
    return openMs !== NO_WINDOW_MS && this.#windowStartMs(atMs, openMs) === openMs
  }

  #openWindow(atMs: number): void {
    if (this.#isOpen(atMs, this.#currentStartMs)) return
    this.#previousLevel = this.#level
    this.#previousStartMs = this.#currentStartMs
    this.#currentStartMs = this.#windowStartMs(atMs, NO_WINDOW_MS)
    this.#level = 0
    this.#admitted = 0
  }
}

const NO_WINDOW_MS = Number.NEGATIVE_INFINITY

function alignedWindow({ rate }: LimitPolicy): WindowStart {
  return (atMs) => Math.floor(atMs / rate.periodMs) * rate.periodMs
}

/** The first tokens after the end of a window open the next one. */
function firstHitWindow({ rate }: LimitPolicy): WindowStart {
  return (atMs, openMs) => (atMs < openMs + rate.periodMs ? openMs : atMs)
}

/** The tokens taken in the period that ends now. */
class SlidingMeter implements Meter {
  readonly #sliceMs: number
  readonly #used: SlidingSum
  /** The same object as `#used` until there is a penalty. */
  #admitted: SlidingSum

  constructor(periodMs: number, sliceMs = 1, refundsFirst: 'oldest' | 'newest' = 'oldest') {
    this.#sliceMs = sliceMs
    this.#used = new SlidingSum(periodMs, refundsFirst)
    this.#admitted = this.#used
  }

  levelAt(atMs: number): number {
    return this.#used.levelAt(atMs)
  }

  admittedAt(atMs: number): number {
    return this.#admitted.levelAt(atMs)
  }

  highestAt(atMs: number, lateMs: number): number {
    return this.#used.highestSince(atMs, lateMs)
  }

  admit(atMs: number, cost: number): number {
    const endMs = this.#sliceEndMs(atMs)
    this.#used.add(atMs, endMs, cost)
    if (this.#admitted !== this.#used) this.#admitted.add(atMs, endMs, cost)
    return this.#admitted.levelAt(atMs)
  }

  penalise(atMs: number, cost: number): void {
    if (this.#admitted === this.#used) this.#admitted = this.#used.copy()
    this.#used.add(atMs, this.#sliceEndMs(atMs), cost)
  }

  refund(atMs: number, cost: number): void {
    this.#used.refund(atMs, cost)
    if (this.#admitted !== this.#used) this.#admitted.refund(atMs, cost)
  }

  startAnew(): void {
    this.#used.startAnew()
    if (this.#admitted !== this.#used) this.#admitted.startAnew()
  }

  #sliceEndMs(atMs: number): number {
    return this.#sliceMs === 1 ? atMs : (Math.floor(atMs / this.#sliceMs) + 1) * this.#sliceMs - 1
  }
}
