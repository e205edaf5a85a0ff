import type { Limit } from '../../model/limit.ts'

// The sequences of the sum oracle ask a healthy cluster about a few keys of the rule `main`.

/** None of them returns a token during a sequence. */
export const ALGORITHMS = {
  'token-bucket': (count) => ({ rate: `${count}/30d` }),
  'sliding-window': (count) => ({ algorithm: 'sliding-window', rate: `${count}/30d` }),
  'fixed-window': (count) => ({ algorithm: 'fixed-window', rate: `${count}/30d` }),
  'first-hit': (count) => ({ algorithm: 'fixed-window', opens: 'first-hit', rate: `${count}/30d` }),
  'calendar-window': (count) => ({ algorithm: 'calendar-window', rate: `${count}/month` }),
} as const satisfies Record<string, (count: number) => Limit>
export type Algorithm = keyof typeof ALGORITHMS

/** `replace`: new nodes without data take the place of all. `disk`: all nodes restart at once. */
export const ARRIVALS = [
  'at-once',
  'node-by-node',
  'run-time',
  'rolling',
  'rolling-with-disk',
  'replace',
  'disk',
] as const
export type Arrival = (typeof ARRIVALS)[number]
export const RESTARTS: readonly Arrival[] = ['rolling', 'rolling-with-disk', 'replace', 'disk']

export const TIERS = ['free', 'pro'] as const
export type Tier = (typeof TIERS)[number]
export type TiersCount = 'none' | 'apart' | 'together'

export interface Request {
  /** `use up` takes all that is left, and then asks for one more token. */
  readonly action: 'check' | 'refund' | 'use up'
  readonly key: string
  readonly tier: Tier
  readonly cost: number
  readonly node: number
}

/** Without `limit`, the key loses its own limit, and the tier the one that was set at run time. */
export type Edit =
  | { readonly key: string; readonly limit?: number; readonly expires?: boolean }
  | { readonly tier: Tier; readonly limit?: number }
  | { readonly tiers: TiersCount }

export interface Change {
  readonly action: 'change'
  /** Absent: the nodes get the same file again. */
  readonly edit?: Edit | undefined
  readonly arrival: Arrival
  /** The node that changes first. */
  readonly node: number
  /** Each request is sent when `after` nodes have the change, if it arrives at one after the other. */
  readonly traffic: readonly (Request & { readonly after: number })[]
}

/** The rule is renamed by mistake. The last arrival corrects that, and those before it bring the wrong file. */
export interface Mistake {
  readonly action: 'mistake'
  readonly arrivals: readonly Arrival[]
}

/** `expire`: time passes until all limits with `expires` have ended. */
export type Step = Request | Change | Mistake | { readonly action: 'expire' }

export interface Sequence {
  readonly nodes: number
  readonly algorithm: Algorithm
  /** Whether months begin on a day that each request contains. */
  readonly hasBillingDay: boolean
  /**
   * Whether a limit may fall below the sum. Such a sequence has no restarts and no refunds, after which
   * the manual does not promise to remember the excess.
   */
  readonly mayExceed: boolean
  readonly tiers: TiersCount
  /** A rule without tiers has the limit of `free`. */
  readonly limits: Readonly<Record<Tier, number>>
  readonly steps: readonly Step[]
}
