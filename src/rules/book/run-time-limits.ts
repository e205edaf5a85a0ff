import type { LimitSet } from '../definition.ts'

/**
 * Limits that operators set while the node runs. They have precedence over those of the rules file.
 */
export interface RunTimeLimits {
  /**
   * The limits of single keys of a rule. Undefined if there are none. They can change while rules
   * are in use, so that a change takes the same time for any number of keys.
   */
  keysOf(rule: string): KeyLimits | undefined
  /** Undefined if the rule has had no grants. They can also change while rules are in use. */
  grantsOf?(rule: string): KeyGrants | undefined
  /** The last change of each. Undefined if the rules file determines it. */
  changeOfKey(rule: string, key: string): Change | undefined
  changeOfRule(rule: string): Change | undefined
  changeOfTier(tier: string): Change | undefined
  /** Limits that only some keys of the rule have. `tier`: undefined for a rule without tiers. */
  canaryLimitsOf(rule: string, tier: string | undefined): CanaryLimits | undefined
}

/**
 * New limits of a rule or tier that first apply to some of its keys, the canaries. Their effect is
 * compared with that of the present limits on the other keys.
 */
export interface CanaryLimits {
  readonly limits: LimitSet
  /** Canaries count in the counter of the rule, and not in that of their tier: see `Rollout`. */
  readonly ignoresTiers?: boolean
  groupOf(key: string): KeyGroup
}

/** The canaries, or the keys that they are compared with. */
export interface KeyGroup {
  readonly isCanary: boolean
  /** The id of the rollout. */
  readonly rollout: string
  /** Who changes the limits. */
  readonly change: Change
  /** Called after each check of a key of the group. */
  observe(observation: Observation): void
}

/** What is compared about a check. */
export interface Observation {
  readonly key: string
  /** Also if the rule is in shadow mode and the request was allowed. */
  readonly isRefused: boolean
  /** The owner of the key has not decided in time, or the node was overloaded. */
  readonly isFailed: boolean
  readonly elapsedMs: number
}

/** The limits of single keys of one rule. */
export interface KeyLimits {
  /** `key`: as a request has it. Returns undefined for most keys. */
  find(key: string): KeyLimit | undefined
}

/** The limits of a key. Keys with equal limits can share one object. */
export interface KeyLimit {
  readonly limits: LimitSet
  /** Time in milliseconds since 1970 at which they end. */
  readonly expiresMs: number | undefined
  /** See `OverrideDefinition`. */
  readonly billingDay?: string | undefined
  /** What applies from `expiresMs` on. Absent: the rules file. */
  readonly afterwards?: KeyLimit | undefined
}

/** The grants of the keys of one rule. */
export interface KeyGrants {
  /** `key` and `exactKey`: see `Matched`. Returns undefined for most keys. */
  find(key: string, nowMs: number, exactKey?: string): GrantedTokens | undefined
  /** All grants of the key, also those that have ended. */
  list(key: string, exactKey?: string): readonly TimedGrant[]
}

/** The sum of the grants of a key. */
export interface GrantedTokens {
  /** By the unit of the calendar limit that they raise, such as `month`. */
  readonly byUnit: ReadonlyMap<string, number>
  /** Differs for different sums. */
  readonly name: string
  /** Grants past `expiresMs` that may still apply. They are not in the sum. Absent if there are none. */
  readonly expired?: readonly TimedGrant[]
}

/** A grant ends at `expiresMs`, unless a new billing day lengthens its period. */
export interface TimedGrant {
  readonly per: string
  readonly amount: number
  readonly expiresMs: number
  /** When it ends, as far as this node knows. */
  endMs: number
  /** The counter and the billing day for which `endMs` is certain. */
  knownFor: string | undefined
}

/** Who has changed a limit at run time, when and why. */
export interface Change {
  readonly author: string
  readonly reason: string
  /** In UTC. */
  readonly changed: string
}

export function isInForce({ expiresMs }: Pick<KeyLimit, 'expiresMs'>, nowMs: number): boolean {
  return expiresMs === undefined || nowMs < expiresMs
}
