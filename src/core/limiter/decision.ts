/**
 * The limiter's decision about one check. A refusal is a value, never an error.
 *
 * If a rule has several limits, the numbers describe the one with the fewest remaining tokens.
 */
export type Decision = Allowed | Refused

interface LimitNumbers {
  /** The limit of the rule that the numbers describe. */
  readonly limit: number
  /** Whole tokens that are available now. */
  readonly remaining: number
  /** Milliseconds until the full burst is available again if nothing more is taken. */
  readonly resetMs: number
}

export interface Allowed extends LimitNumbers {
  readonly type: 'allowed'
  /** For limits that shape traffic: how long to wait before starting the work. Otherwise 0. */
  readonly delayMs: number
}

export interface Refused extends LimitNumbers {
  readonly type: 'refused'
  /**
   * Milliseconds after which all limits allow the same check, if no other check takes tokens.
   */
  readonly retryAfterMs: number
  readonly reason: RefusalReason
  readonly askAgain?: AskAgain | undefined
}

/**
 * Why a refusal ends in a moment, so that the asked node repeats the check before it answers:
 *
 * - `allotted`: the key has the tokens, but they are in the allotments of regions. The owner is taking them back.
 * - `slots_unknown`: the check could get a slot in time, but members have just become unreachable. They may
 *   have reserved slots that the deciding node has not heard of yet.
 */
export type AskAgain = 'allotted' | 'slots_unknown'

/**
 * - `over_limit`: the limit itself refuses the check.
 * - `partition_share`: the full limit would allow the check, but this side's share of it does not.
 * - `partition_closed`: this side of a partition may admit nothing.
 * - `overloaded`: the key is not in the key table, and the table is full of keys that are being
 *   refused.
 */
export type RefusalReason = 'over_limit' | 'partition_share' | 'partition_closed' | 'overloaded'
