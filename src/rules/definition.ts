import type { LimitPolicy, OnPartition, Overshoot } from '../core/limiter/policy.ts'
import type { KeyTemplate } from './matching/key-template.ts'
import type { RequestPattern } from './matching/request-pattern.ts'
import type { Priority } from './priority.ts'

export const RULE_NAME_PATTERN = '^[a-z0-9][a-z0-9._-]*$'

/** The rules of a rules file, with defaults applied. */

/** `shadow`: checks are counted and reported, but never denied. `off`: checks are not counted. */
export const MODES = ['enforce', 'shadow', 'off'] as const
export type Mode = (typeof MODES)[number]

/**
 * Header fields that describe a limit to the client. `draft-11` and `draft-12` are revisions of the
 * IETF draft, with different parameters. `legacy` is `X-RateLimit-*`. `both` is `draft-11` with
 * `legacy`. It breaks clients that mistake the draft field for one of an older draft and then ignore
 * the legacy fields.
 */
export const HEADER_FAMILIES = ['draft-11', 'draft-12', 'legacy', 'both', 'none'] as const
export type HeaderFamily = (typeof HEADER_FAMILIES)[number]

/** The priorities that a rule can set. It can only lower that of a request. */
export const RULE_PRIORITIES = ['low', 'normal'] as const satisfies readonly Priority[]
export type RulePriority = (typeof RULE_PRIORITIES)[number]

/** No limit. Nothing is counted. */
export const UNLIMITED = 'unlimited'

/** One of the limits is 0, so every check is denied. Nothing is counted. */
export const BLOCKED = 'blocked'

export type LimitSet = readonly LimitPolicy[] | typeof UNLIMITED | typeof BLOCKED

/**
 * The limits of a plan whose only 0 is a calendar limit, such as `0/month`. The plan is `BLOCKED`,
 * except for keys whose grants raise that limit. A 0 in the limits of a single key is always a block.
 */
export type ZeroQuota = readonly LimitPolicy[]

export function isZero({ rate, burst }: LimitPolicy): boolean {
  return rate.count === 0 || burst === 0
}

/** How a rule with tiers chooses the tier of a request. */
export interface TierChoice {
  readonly template: KeyTemplate
  /** The tier of requests for which the template gives no defined tier. */
  readonly fallback: string
  /** The rule demands that all tiers share its counter. They do so by default, if they fit into it. */
  readonly countsTogether?: true
  /** Each tier has its own counter. */
  readonly countsApart?: true
  /** A name in another spelling selects no tier: see `previous-release.ts`. */
  readonly isExact?: true
}

/** When the limits of a rule are lowered, and how far. */
export interface AdaptDefinition {
  readonly downToPercent: number
  readonly latencyP95Ms?: number | undefined
  readonly errorsPercent?: number | undefined
  /** Whether nodes only show what they would do. */
  readonly isShadow: boolean
}

export interface RuleDefinition {
  readonly name: string
  readonly description?: string
  readonly mode: Mode
  /** Absent: the option `headers` of the node. */
  readonly headers?: HeaderFamily
  readonly onPartition?: OnPartition
  /** The file names no policy, and `onPartition` replaces a default that the rule cannot have. */
  readonly isPolicyImplied?: true
  /** As it is written; see `overshootOf`. Absent: 0. */
  readonly overshoot?: Overshoot
  /** Whether other nodes can hold leases of hot keys. Absent: small ones, far below the limit. */
  readonly leases?: boolean
  /** See `Rule.regions`. `each`: all limits of the rule are per region. */
  readonly regions?: 'lease' | 'each'
  /** The limits per region, if `limits` has others. They apply to all keys that are counted. */
  readonly regionLimits?: LimitSet
  /** How a check can contain the limits of its key. Absent: it cannot. */
  readonly limitsFromRequest?: {
    /** The algorithm of limits that do not set one. */
    readonly algorithm: string
  }
  /** Cost of a check that does not give one. */
  readonly cost: number
  /**
   * Whether a denied check empties the limits that have denied it, so that a client that does not
   * wait gets nothing.
   */
  readonly drainOnDeny: boolean
  /** How long all checks of a key are denied after a denial. Absent: no block. */
  readonly blockMs?: number
  /** The highest priority that checks of the rule can have. Absent: that of the request. */
  readonly priority?: RulePriority
  /** Absent: the limits apply as they are written. */
  readonly adapt?: AdaptDefinition
  /** Requests to which the rule applies. Absent: all that have a key. */
  readonly match?: RequestPattern
  /** As it is written, for the version of the rules. `match` and `key` have its effect. */
  readonly loosePaths?: boolean
  /** Absent: the rule only applies to checks that name it. */
  readonly key?: KeyTemplate
  /** See `KeyForm`. Only rules of a configuration of envoyproxy/ratelimit have it. */
  readonly hasExactKeys?: true
  readonly onMissingKey: 'deny' | 'skip' | KeyTemplate
  /** Present if the rule ignores a request that also lacks the key of `onMissingKey`. */
  readonly skipsWithoutAnyKey?: true
  /** Gives the day on which the months and years of a key begin. Absent: they follow the calendar. */
  readonly billingDay?: KeyTemplate
  /** Limits, or the choice of a tier. */
  readonly limits: LimitSet | TierChoice
  readonly zeroQuota?: ZeroQuota
}

export interface TierDefinition {
  readonly name: string
  readonly limits: LimitSet
  readonly zeroQuota?: ZeroQuota
}

/**
 * Different limits for some keys of a rule. An exact key has precedence over a pattern, and a
 * longer pattern over a shorter one.
 */
export interface OverrideDefinition {
  readonly rule: string
  /** `*` matches any text. */
  readonly key: string
  readonly limits: LimitSet
  /** Time in milliseconds since 1970 at which the override ends. Absent: never. */
  readonly expiresMs?: number | undefined
  /** As it is written. It has precedence over that of a check. */
  readonly billingDay?: string | undefined
  readonly reason?: string
}

/** All definitions of a rules file. */
export interface RulesDefinition {
  readonly rules: readonly RuleDefinition[]
  readonly tiers: readonly TierDefinition[]
  readonly overrides: readonly OverrideDefinition[]
  /** Which rules count the descriptors of Envoy. */
  readonly descriptorLimits?: DescriptorLimits
}

/** Limits from the configuration of another rate limit service; see `src/rules/envoy/descriptor-tree.ts`. */
export interface DescriptorLimits {
  /** A hash of the whole configuration, including settings that rules cannot express. */
  readonly version: string
  /** Where it has limits. They name the series of its metrics. */
  readonly paths?: readonly { readonly domain: string; readonly path: readonly string[] }[]
}

export function isTiered(limits: RuleDefinition['limits']): limits is TierChoice {
  return typeof limits === 'object' && 'template' in limits
}

/** Whether the rule has tiers that only choose the limits: a key keeps its use in another tier. */
export function countsTiersTogether({ limits }: RuleDefinition): boolean {
  return isTiered(limits) && limits.countsApart !== true
}

/** Whether the rule has a counter for each tier. */
export function countsTiersApart(rule: RuleDefinition): boolean {
  return isTiered(rule.limits) && !countsTiersTogether(rule)
}

/** Whether the rule applies to requests by the address of their client. */
export function usesAddress({ match, key, onMissingKey, limits }: RuleDefinition): boolean {
  if (key === undefined) return false
  const templates = [key, onMissingKey, isTiered(limits) ? limits.template : undefined]
  const parts = templates.flatMap((one) => (typeof one === 'object' ? one.parts : []))
  const usesVariable = parts.some((part) => typeof part === 'object' && part.type === 'ip')
  return usesVariable || match?.client !== undefined
}

export function hasDenyActions({ drainOnDeny, blockMs }: RuleDefinition): boolean {
  return drainOnDeny || blockMs !== undefined
}

/** The overshoot in force. Deny actions leave none, because other nodes would admit a punished key. */
export function overshootOf(rule: RuleDefinition): Overshoot | undefined {
  return hasDenyActions(rule) ? undefined : rule.overshoot
}

/** Where the tokens of a key are counted, and by which limits. */
export interface Counting {
  /**
   * The counter that counts the key. Absent: nothing is counted, because the key is unlimited or
   * blocked, or the rule is off.
   */
  readonly counter?: string | undefined
  /** The limits of the key. Absent: those of `counter`. */
  readonly limits?: readonly LimitPolicy[] | undefined
  /** Every check of the key is denied. */
  readonly isBlocked?: true | undefined
  /** How a blocked key is counted if it has a grant. */
  readonly zeroQuota?: { readonly counter: string; readonly limits: ZeroQuota } | undefined
}

/** What happens to a key after a denial, for one counter. */
export interface Consequence {
  /** Whether a denied check takes all remaining tokens. */
  readonly drains: boolean
  /** The counter that holds blocked keys for the time of the block. */
  readonly block?: string
}
