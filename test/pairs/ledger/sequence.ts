import type { Limit } from '../../model/limit.ts'

// The sequences of the ledger ask three complete nodes about one key of the rule `main`. Some requests
// also name the rule `other`.

export const NODES = 3
/** The period of the slow limits. */
export const PERIOD_DAYS = 30
export const BLOCK_MS = 2_000
export const WAIT_MS = 10_000
/** The share of its limits that a lowered rule has. */
export const LOWERED_SHARE = 0.5
/** A fifth of the smallest slow burst, so a key that is far from its limits has room for it. */
export const OVERSHOOT = 12
/** What a grant adds to each limit per month. */
export const GRANTED = 40

/** The only limit that refills during a sequence. It gives held checks something to wait for. */
export const PACE = { rate: '30/s' } as const satisfies Limit

export type Limits = readonly Limit[]
export const TIERS = ['free', 'pro'] as const
export type Tier = (typeof TIERS)[number]

/** The properties of the rule `main`, as they are written in the file. */
export interface Properties {
  readonly mode?: 'shadow'
  readonly block?: string
  readonly drain_on_deny?: true
  readonly limits_from_request?: true
  readonly overshoot?: number
  readonly leases?: true
  readonly regions?: 'lease'
  readonly adapt?: object
  readonly tier?: string
  readonly tiers_count?: 'together'
  readonly billing_day?: string
  readonly on_partition?: 'share' | 'open' | 'closed' | 'fair'
}

export const SUSPENSIONS = ['unlimited', 'blocked', 'off'] as const
export type Suspension = (typeof SUSPENSIONS)[number]

export interface RulesFile {
  readonly properties: Properties
  /** A rule without tiers has the limits of `free`. */
  readonly limits: Readonly<Record<Tier, Limits>>
  readonly override?: Limits | undefined
  readonly other: Limits
}

interface Request {
  readonly node: number
  /** Whether it is also for the rule `other`. */
  readonly isJoint?: boolean
  /** This node is cut off from the others, from some seconds before the request until its answer. */
  readonly cut?: number
}

export interface Check extends Request {
  readonly action: 'check' | 'reserve'
  readonly cost: number
  readonly isHeld?: boolean
  readonly asksUsage?: boolean
}

/** Checks in quick succession, so that nodes get leases and allotments. */
export interface Series extends Request {
  readonly action: 'series'
  readonly cost: number
  readonly times: number
  readonly gapMs: number
}

/** Envoy reports a cost. 0 only asks, and a negative cost is returned. */
export interface Budget extends Request {
  readonly action: 'budget'
  readonly cost: number
}

/** An Envoy gets a quota, admits up to `cost` requests, reports them and leaves. */
export interface Quota extends Request {
  readonly action: 'quota'
  readonly cost: number
}

export interface Correction {
  /** `settle` is for the last reservation. */
  readonly action: 'refund' | 'penalty' | 'settle'
  readonly cost: number
  readonly node: number
}

/**
 * Changes the limits, or removes those of the source. `file`, `set rule` and rollouts change the present
 * tier if the rule has tiers. `send`: all further requests contain the limits.
 */
export type Change =
  | { readonly action: 'file'; readonly limits: Limits }
  | { readonly action: 'override' | 'send'; readonly limits?: Limits }
  | { readonly action: 'set key' | 'set rule'; readonly limits?: Limits; readonly node: number }
  | { readonly action: 'rollout'; readonly limits: Limits; readonly node: number }
  | { readonly action: 'promote' | 'abort' | 'lower' | 'restore'; readonly node: number }
  /** The key has at most one grant at a time. */
  | { readonly action: 'grant' | 'revoke'; readonly node: number }
  /** For a moment, the key or its rule is unlimited or blocked, or the rule is off. */
  | { readonly action: 'suspend'; readonly what: 'key' | 'rule'; readonly as: Suspension }
  /** The file adds or removes a property of the rule. */
  | {
      readonly action: 'toggle'
      readonly property: 'mode' | 'leases' | 'regions' | 'overshoot'
    }
  | { readonly action: 'tier'; readonly tier: Tier }

export type Step =
  | Check
  | Series
  | Budget
  | Quota
  | Correction
  | Change
  /** `read`: a check with cost 0 in a quiet cluster. `use up`: a patient client takes all that is left. */
  | { readonly action: 'read'; readonly node: number; readonly asksUsage?: boolean }
  | { readonly action: 'use up' | 'reset' | 'restart'; readonly node: number }
  | { readonly action: 'pause'; readonly ms: number }

export interface Sequence {
  readonly key: string
  readonly file: RulesFile
  readonly steps: readonly Step[]
}

/** Nodes have regions only if the rule needs them. */
export function regionOf({ properties, limits }: RulesFile, node: number): string | undefined {
  const hasRegions = properties.regions !== undefined || limits.free.some(({ per }) => per)
  return hasRegions ? ['eu', 'us', 'eu'][node] : undefined
}

export function rulesOf({ properties, limits, override, other }: RulesFile, key: string): object {
  const selection = (name: string) => {
    return { name, match: { descriptor: { [name]: '*' } }, key: `{descriptor.${name}}` }
  }
  const hasTiers = properties.tier !== undefined
  const own = hasTiers
    ? { tier_default: 'free', tiers_count: properties.tiers_count ?? 'apart' }
    : { limits: limits.free }
  return {
    version: 1,
    ...(hasTiers && { tiers: { free: { limits: limits.free }, pro: { limits: limits.pro } } }),
    defaults: { on_partition: 'share' },
    rules: [
      { ...selection('main'), ...properties, ...own },
      { ...selection('other'), limits: other },
    ],
    ...(override && { overrides: [{ rule: 'main', key, limits: override }] }),
  }
}

/** As in a rules file, without quotes. */
export function describe(value: object): string {
  const text = JSON.stringify(value, (_, part) => (part === false ? undefined : part))
  return text.replaceAll('"', '').replaceAll(/[,:]/g, '$& ')
}
