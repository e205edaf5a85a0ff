import { isSameLimit, type Limit } from './limit.ts'

/** A number that the documentation, or the time between request and answer, leaves open. */
export interface Range {
  readonly min: number
  readonly max: number
}

export function exactly(value: number): Range {
  return { min: value, max: value }
}

export function least(ranges: readonly Range[]): Range {
  return {
    min: Math.min(...ranges.map((range) => range.min)),
    max: Math.min(...ranges.map((range) => range.max)),
  }
}

/** 0 if there are no ranges. */
export function most(ranges: readonly Range[]): Range {
  return {
    min: Math.max(0, ...ranges.map((range) => range.min)),
    max: Math.max(0, ...ranges.map((range) => range.max)),
  }
}

/** Something that changed the tokens of a key in use. */
export interface Use {
  readonly id: number
  /** Between the sending of the request and the arrival of its answer. */
  readonly atMs: Range
  /** Negative if tokens were returned. */
  readonly tokens: Range
  /**
   * What limits count that did not apply at that time. They may miss a penalty above the burst, and
   * a refund of tokens that were not in use.
   */
  readonly tokensElsewhere: Range
  /** Those of the tokens that were taken beyond the burst of a bucket. Default: none. */
  readonly debt?: Range
  /** Whether tokens were taken although there may have been no room. */
  readonly isForced: boolean
  /** Which limits of that time it has changed: those of one kind, or one that it has drained. Default: all. */
  readonly only?: 'permits' | 'others' | Limit | undefined
  /** The use that a settlement corrects. */
  readonly reservedId?: number
  /** The limits that applied at that time. */
  readonly limits: readonly Limit[]
}

/** The limits that applied to a key from a time on. */
export interface Period {
  readonly limits: readonly Limit[]
  readonly fromMs: Range
  /** The latest time of the first check or correction under these limits. Absent until then. */
  readonly firstRequestMs?: number
}

/** All that has happened to a key. */
export interface History {
  readonly uses: readonly Use[]
  readonly periods: readonly Period[]
  readonly ofRule: readonly Limit[]
}

/** One way to understand the log where it, or the documentation, allows several. */
export interface Reading {
  /** Which end of each time and number is right. */
  readonly time: 'min' | 'max'
  readonly tokens: 'min' | 'max'
  /**
   * Whether tokens of windows return a slice late, and a refund returns the tokens first that would
   * expire first.
   */
  readonly isStrict: boolean
  /** Whether limits that did not apply at that time count a use a slice late. */
  readonly isLate: boolean
  /** How long they know of uses, as a multiple of the time for which the limits of that time must. */
  readonly memory: number
}

const ENDS = ['min', 'max'] as const
const EITHER = [false, true]
const MEMORIES = [1, 2, Number.POSITIVE_INFINITY]

export const READINGS: readonly Reading[] = ENDS.flatMap((time) =>
  ENDS.flatMap((tokens) =>
    EITHER.flatMap((isStrict) =>
      EITHER.flatMap((isLate) =>
        MEMORIES.map((memory) => ({ time, tokens, isStrict, isLate, memory })),
      ),
    ),
  ),
)

/** The readings that differ for a key whose limits have never changed. */
export const READINGS_WITHOUT_CHANGE = READINGS.filter(
  ({ isLate, memory }) => !isLate && memory === Number.POSITIVE_INFINITY,
)

export function appliedTo(use: Use, limit: Limit): boolean {
  return use.limits.some((other) => isSameLimit(other, limit))
}
