import type { Period } from './calendar.ts'

/** What a check says and asks about the account of its key. */
export interface Account {
  /** See `BillingPeriods.periodAt`. */
  readonly billingDay: number | undefined
  /** Whether the decision has the usage of each limit. With `only`, nothing is decided or changed. */
  readonly usage: (typeof USAGE_REQUESTS)[number]
}

/** The order is on the wire. */
export const USAGE_REQUESTS = ['no', 'also', 'only'] as const

/** The state of one limit of a key. */
export interface UsedLimit {
  /** Whole tokens in use. */
  readonly used: number
  /** When the period ends, or else when all these tokens are back. In milliseconds since 1970. */
  readonly renewsMs: number
  /** Only for a limit of a calendar: the period before the running one. */
  readonly previous?: UsedPeriod | undefined
}

export interface UsedPeriod extends Period {
  readonly used: number
  /** Present if `used` may lack counts for which a table had no room. */
  readonly tableWasFull?: true
}
