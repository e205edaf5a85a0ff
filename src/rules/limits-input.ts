import type { Rate } from '../core/limiter/policy.ts'

/** A limit as in a rules file; see `docs/reference/rules.md`. 0 blocks the key. */
export interface LimitInput {
  /** Tokens per time, such as `5000/m`. */
  readonly rate?: string | Rate
  /** Tokens that can be taken at once. Default: the count of the rate. */
  readonly burst?: number
  /** Default: that of the rules file, otherwise `token-bucket`. */
  readonly algorithm?: string
  /** For fixed windows: `aligned` or `first-hit`. */
  readonly opens?: string
  /** For calendar windows. */
  readonly timezone?: string
  /** For `concurrency`: the number of permits, and when a permit expires. */
  readonly count?: number
  readonly expires?: string
}

/** The limits of a key, sent with a check. */
export type LimitsInput = readonly LimitInput[] | 'unlimited'
