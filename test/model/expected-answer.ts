import { algorithmOf, ROUNDING } from './algorithms.ts'
import { usesFor } from './changed-limits.ts'
import { areSameLimits, burstOf, isPermits, isSameLimit, type Limit, rateOf } from './limit.ts'
import {
  appliedTo,
  exactly,
  type History,
  least,
  most,
  type Period,
  type Range,
  READINGS,
  READINGS_WITHOUT_CHANGE,
  type Use,
} from './usage-log.ts'

/** The fields of an answer that the model knows. */
export interface Answer {
  readonly allowed: boolean
  readonly rule: string
  readonly limit: number
  readonly remaining: number
  readonly retryAfterMs: number
  readonly resetMs: number
  readonly reason: string
  readonly delayMs?: number
}

/** What one limit says about a check that is decided between two times. */
export interface LimitState {
  readonly limit: Limit
  readonly remaining: Range
  /** Until the check is allowed. */
  readonly retryAfterMs: Range
  readonly resetMs: Range
}

/**
 * Computes the state of a limit. Uses with the same `atMs` belong to the request that is answered,
 * so they have the time of the answer.
 */
export function stateOf(limit: Limit, history: History, cost: number, atMs: Range): LimitState {
  const burst = burstOf(limit)
  const uses = history.uses.flatMap((use) => asSeenBy(limit, use, history))
  const readings = history.periods.length > 1 ? READINGS : READINGS_WITHOUT_CHANGE
  const levels = [...new Set([atMs.min, atMs.max])].flatMap((nowMs) => {
    const timed = uses.map((use) => (use.atMs === atMs ? { ...use, atMs: exactly(nowMs) } : use))
    return readings.flatMap((reading) => {
      const counted = usesFor(limit, { ...history, uses: timed }, reading, nowMs)
      return algorithmOf(limit)(limit, counted, nowMs, reading)
    })
  })
  const spanMs = Math.max(
    ...[atMs, ...uses.map((use) => use.atMs)].map(({ min, max }) => max - min),
  )
  return {
    limit,
    remaining: rangeOf(
      levels.map(({ tokens }) => Math.max(0, Math.floor(burst - tokens + ROUNDING))),
    ),
    retryAfterMs: widen(rangeOf(levels.map((level) => level.waitMs(burst - cost))), spanMs),
    resetMs: widen(rangeOf(levels.map((level) => level.waitMs(0))), spanMs),
  }
}

/**
 * A use may change only some limits of its time. Later limits may see it or not. A refund may also
 * return tokens that former limits have admitted, and all limits count those. As permits, these may
 * count again after a further change.
 */
function asSeenBy(limit: Limit, use: Use, { uses, periods }: History): readonly Use[] {
  if (use.only === undefined) return [use]
  const hasSameLimits = periods.every(({ fromMs }) => fromMs.min <= use.atMs.min)
  if (typeof use.only === 'object') {
    if (hasSameLimits && areSameLimits(use.limits, (periods.at(-1) as Period).limits))
      return isSameLimit(limit, use.only) ? [use] : []
  } else if (appliedTo(use, limit)) {
    const isFormer = ({ id, limits }: Use) => id < use.id && !areSameLimits(limits, use.limits)
    const mayReturnFormer = use.tokens.min < 0 && uses.some(isFormer)
    const isChanged = isPermits(limit) === (use.only === 'permits')
    if (!mayReturnFormer) return isChanged ? [use] : []
    if (isChanged && hasSameLimits) return [use]
  }
  const tokens = { min: Math.min(0, use.tokens.min), max: Math.max(0, use.tokens.max) }
  return [{ ...use, tokens, tokensElsewhere: tokens }]
}

/** While an answer was late, a window may have ended, and another one begun, at any time. */
function widen({ min, max }: Range, spanMs: number): Range {
  return {
    min: min === 0 ? 0 : Math.max(1, min - spanMs),
    max: max === 0 ? 0 : max + spanMs,
  }
}

/** Whether a limit of 0 blocks the key. */
export function isBlocked(limits: readonly Limit[]): boolean {
  return limits.some((limit) => burstOf(limit) === 0 || rateOf(limit).count === 0)
}

/**
 * Compares `remaining`, `limit` and `resetMs` with the states of the limits after the answer.
 * `blockMs` is the rest of a block.
 */
export function differencesOfNumbers(
  answer: Answer,
  states: readonly LimitState[],
  blockMs: Range,
): readonly string[] {
  const remaining = least(states.map((state) => state.remaining))
  return [
    ...differenceOf('remaining', answer.remaining, remainingOf(states, blockMs)),
    ...differenceOfTightest(answer, states, remaining, blockMs),
  ]
}

export function remainingOf(states: readonly LimitState[], blockMs: Range): Range {
  const { min, max } = least(states.map((state) => state.remaining))
  return { min: blockMs.max > 0 ? 0 : min, max: blockMs.min > 0 ? 0 : max }
}

/** `limit` and `resetMs` describe the limit with the fewest tokens left, or one of several. */
function differenceOfTightest(
  answer: Answer,
  states: readonly LimitState[],
  remaining: Range,
  blockMs: Range,
): readonly string[] {
  // A blocked key has no tokens left of any limit.
  const isTightest = (state: LimitState) => state.remaining.min <= remaining.max
  const tightest = blockMs.max > 0 ? states : states.filter(isTightest)
  const described = tightest.filter(({ limit }) => burstOf(limit) === answer.limit)
  if (described.length === 0) {
    const limits = tightest.map(({ limit }) => burstOf(limit))
    return [`limit: ${answer.limit}, expected ${limits.join(' or ')}`]
  }
  const differences = described.map(({ resetMs }) =>
    differenceOf('resetMs', answer.resetMs, most([resetMs, blockMs])),
  )
  return differences.some((difference) => difference.length === 0) ? [] : (differences[0] ?? [])
}

export function differenceOf(
  name: string,
  actual: number | undefined,
  { min, max }: Range,
): string[] {
  if (actual !== undefined && actual >= min && actual <= max) return []
  return [`${name}: ${actual}, expected ${min === max ? min : `${min} to ${max}`}`]
}

function rangeOf(values: readonly number[]): Range {
  return { min: Math.min(...values), max: Math.max(...values) }
}
