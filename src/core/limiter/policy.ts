import type { Calendar } from '../../../crdt/calendar.ts'

/** A rule as its author wrote it. Pure data; `limit.ts` derives the arithmetic. */

export type { Calendar, CalendarUnit } from '../../../crdt/calendar.ts'

/** `count` tokens every `periodMs` milliseconds; both are positive integers. */
export interface Rate {
  readonly count: number
  readonly periodMs: number
}

/**
 * How a limit counts. Each algorithm is a different fold of the same replicated counts.
 *
 * - `token-bucket`: refills at the rate, up to the burst.
 * - `leaky-bucket`: the same arithmetic, but an admission also says how long to wait, so that work
 *   runs at the rate.
 * - `sliding-window`: at most `count` in any period of `periodMs`.
 * - `fixed-window`: at most `count` in each window of `periodMs`. Windows follow each other from
 *   1970 on (`aligned`), or each opens with the first admission after the previous one has closed
 *   (`first-hit`).
 * - `calendar-window`: at most `count` in each unit of a calendar.
 * - `concurrency`: at most `count` in use at the same time. A token that is not given back becomes
 *   free after `periodMs`.
 */
export type Algorithm =
  | { readonly type: 'token-bucket' | 'leaky-bucket' | 'sliding-window' | 'concurrency' }
  | { readonly type: 'fixed-window'; readonly opens: 'aligned' | 'first-hit' }
  | { readonly type: 'calendar-window'; readonly calendar: Calendar }

export interface LimitPolicy {
  /** For a calendar window, `periodMs` is the length of the longest unit. */
  readonly rate: Rate
  /**
   * Tokens that may be taken at once after a pause: a positive integer. For windows, the count of
   * the rate.
   */
  readonly burst: number
  /** Default: the token bucket. */
  readonly algorithm?: Algorithm
  /** For a sliding window: also the tokens of the last use count until their slice has left it. */
  readonly keepsWholeSlices?: true
}

/** What one side of a network partition may admit; see `cluster/partition/partition-policy.ts`. */
export type OnPartition = 'fair' | 'share' | 'open' | 'closed'

export const DEFAULT_ON_PARTITION = 'fair' satisfies OnPartition

/**
 * How many tokens a key may get above its limits: a number, or a percentage of its smallest burst. With
 * `isPerNode`, each node other than the owner may admit that number.
 */
export type Overshoot =
  { readonly tokens: number; readonly isPerNode?: true } | { readonly percent: number }

/**
 * A named group of limits. A check of the rule is allowed if all limits allow it, and then takes
 * tokens from all of them.
 */
export interface Rule {
  readonly name: string
  readonly limits: readonly LimitPolicy[]
  /** Default: `fair`. */
  readonly onPartition?: OnPartition
  /**
   * Whether the owner of a hot key issues leases to other nodes. Default: automatic ones, which are
   * small, while a fast limit is far from being reached.
   */
  readonly leases?: boolean
  /**
   * `lease`: each region holds an allotment, a share of a key's limits. `each`: each region has all
   * of them, and counts by itself. Default: one owner decides for all regions.
   */
  readonly regions?: 'lease' | 'each'
  /** Lets the asked node admit at once while a key is far from its limits. Default: the owner decides. */
  readonly overshoot?: Overshoot
  /** Only with `overshoot`: customers do not see the numbers of an answer, so they may be estimates. */
  readonly hasNoHeaders?: true
  /** Only with `overshoot`: those of the `individualLimits` that belong to tiers. */
  readonly tierLimits?: readonly (readonly LimitPolicy[])[]
  /**
   * Limits that some keys have instead of the rule's own. A check contains the limits of its key.
   */
  readonly individualLimits?: readonly (readonly LimitPolicy[])[]
  /** Whether a check may also contain other limits. Default: no. */
  readonly acceptsLimits?: boolean
  /** Keys change between the `individualLimits` in daily use, as customers change their plans. */
  readonly hasPlans?: true
  /** A rule that Weir itself uses. No request may name it. */
  readonly isInternal?: true
  /** No check uses it at present. It keeps its counts, and passes them to nodes that join. */
  readonly isIdle?: true
  /** The rules lack this idle rule altogether. It keeps its counts, but nothing can name it. */
  readonly isMissing?: true
  /** The node has only the counts of this idle rule from its peers. `limits` are a placeholder. */
  readonly hasUnknownLimits?: true
}
