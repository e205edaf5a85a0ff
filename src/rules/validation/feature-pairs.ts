import { errorAt, type Path, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import type { DiagnosticCode } from '../../base/documents/diagnostic-code.ts'
import { ALLOTMENT_BURST_MIN } from '../../core/limiter/leasing.ts'

/**
 * The features that can meet in one key, with their names in messages and docs. Each pair of them
 * works and is drawn by random tests, or it is in `REFUSALS`.
 */
export const FEATURES = {
  token_bucket: 'token-bucket',
  leaky_bucket: 'leaky-bucket',
  sliding_window: 'sliding-window',
  fixed_window: 'fixed-window',
  first_hit_window: 'opens: first-hit',
  calendar_window: 'calendar-window',
  billing_day: 'billing_day',
  concurrency: 'concurrency',
  several_limits: 'several limits',
  several_rules: 'several rules',
  tiers: 'tier',
  tiers_together: 'tiers_count: together',
  overrides: 'overrides',
  request_limits: 'limits_from_request',
  run_time_limits: 'limits at run time',
  rollouts: 'weir rollout',
  shadow: 'mode: shadow',
  block: 'block',
  drain: 'drain_on_deny',
  reservations: 'reservations',
  debts: 'debts',
  reset: 'reset',
  waiting: 'waiting',
  adapt: 'adapt',
  leases: 'leases: true',
  regions: 'regions: lease',
  per_region: 'per: region',
  on_partition: 'on_partition',
  envoy_budgets: 'calls of Envoy',
  envoy_quotas: 'quotas of Envoy',
  overshoot: 'overshoot',
  fair: 'on_partition: fair',
} as const

export type Feature = keyof typeof FEATURES

/** The log event for a pair with quotas. */
export const QUOTA_EVENT = 'quota_unsupported'

/** A feature that does not work together with some others. */
export interface Refusal {
  readonly feature: Feature
  readonly others: readonly Feature[]
  /** Present if the pairs work otherwise, and are refused only in this case. */
  readonly only?: Condition
  /** That of an error, or of a warning if a release has accepted the pair or it does no harm. */
  readonly code: DiagnosticCode | typeof QUOTA_EVENT
  readonly reason: string
  /** What applies after a warning. Absent for errors. */
  readonly instead?: string
  /** `other`: the other feature, as the user has written it. */
  message(other: string, rule: string): string
}

/** What a conditional refusal depends on. */
export const CONDITIONS = {
  small_burst: `with a burst below ${ALLOTMENT_BURST_MIN}`,
  all_per_region: 'if all limits of the rule are per region',
  some_per_region: 'beside limits for all regions',
  tiers_apart: 'unless the tiers count together',
  no_strictest: 'unless one limit has both the lowest rate and the smallest burst',
} as const

export type Condition = keyof typeof CONDITIONS

const OWNER_DECIDES = 'the owner decides each check of such keys'

/** `weir rules check`, reloads and the API report these pairs. docs/reference/rules.md lists the errors. */
export const REFUSALS: readonly Refusal[] = [
  {
    feature: 'billing_day',
    others: ['leases', 'regions', 'per_region', 'adapt'],
    code: 'needs_an_owner',
    reason:
      'only the owner of a key knows when its period ends, and a quota that is sold stays whole',
    message: (other) =>
      `billing_day needs an owner that decides each check by the whole quota, so it does not work with ${other}: move the quota into a rule of its own`,
  },
  {
    feature: 'overshoot',
    others: ['regions', 'per_region', 'adapt'],
    code: 'needs_an_owner',
    reason: 'its bound needs one owner that decides by the written limits',
    message: (other) =>
      `overshoot needs one owner that decides by the written limits, so it does not work with ${other}: remove one of the two`,
  },
  {
    feature: 'overshoot',
    others: ['block', 'drain'],
    code: 'overshoot_unused',
    reason: 'other nodes would continue to admit a punished key',
    instead: OWNER_DECIDES,
    message: (other) =>
      `overshoot has no effect with ${other}, so the owner decides each check: remove one of the two`,
  },
  {
    feature: 'overshoot',
    others: ['leaky_bucket', 'concurrency'],
    code: 'overshoot_unused',
    reason: 'only the owner can give a delay or a permit',
    instead: OWNER_DECIDES,
    message: (other) =>
      `overshoot has no effect for keys with ${other}, whose owner decides each check: choose another algorithm, or remove overshoot`,
  },
  {
    feature: 'fair',
    others: ['regions', 'per_region'],
    code: 'needs_an_owner',
    reason: 'one node of each side must see all refusals of a key',
    message: (other) =>
      `on_partition: fair needs one owner that sees all refusals of a key, so it does not work with ${other}: remove one of the two`,
  },
  {
    feature: 'on_partition',
    others: ['per_region'],
    only: 'all_per_region',
    code: 'partition_policy_unused',
    reason: 'a region does not divide its own limits',
    instead: 'in a split inside a region, each side has the whole limit',
    message: () =>
      'the policy for splits has no effect on limits per region, of which each side of a split has the whole: remove it',
  },
  {
    feature: 'per_region',
    others: ['tiers', 'tiers_together'],
    code: 'per_region_misplaced',
    reason: 'only the limits of a rule itself can be per region',
    message: () =>
      'per: region is possible only in the limits of a rule itself, not in tiers or for single keys: move the limit to a rule',
  },
  {
    feature: 'per_region',
    others: ['concurrency'],
    only: 'some_per_region',
    code: 'algorithm_mismatch',
    reason: 'a settlement returns permits to only one counter',
    message: () =>
      'concurrency per region needs a rule of its own: move the other limits to another rule',
  },
  {
    feature: 'request_limits',
    others: ['tiers'],
    only: 'tiers_apart',
    code: 'limits_beside_tiers',
    reason: 'a check that contains its limits has no tier',
    instead: 'such checks count apart from those of the tiers',
    message: () =>
      'checks that contain their limits have no tier, so they count apart from the other checks of their key: remove tiers_count: apart or limits_from_request, or send limits with every check and remove the tier',
  },
  {
    feature: 'leases',
    others: ['leaky_bucket', 'first_hit_window', 'concurrency'],
    code: 'leases_not_granted',
    reason: 'their answers depend on the time of each single check',
    instead: OWNER_DECIDES,
    message: (other) =>
      `leases: true has no effect for keys with ${other}, whose owner decides each check: choose another algorithm, or remove leases`,
  },
  {
    feature: 'leases',
    others: ['per_region'],
    only: 'all_per_region',
    code: 'leases_not_granted',
    reason: 'such keys have no owner that could grant a lease',
    instead: 'one node of each region decides each check',
    message: () =>
      'leases: true has no effect on limits per region, where one node of each region decides each check: remove leases',
  },
  {
    feature: 'regions',
    others: ['block', 'drain'],
    code: 'regions_not_leased',
    reason: 'a punished key could continue to use its allotments',
    instead: OWNER_DECIDES,
    message: () =>
      'regions: lease has no effect with block or drain_on_deny, so the owner decides each check: remove them, or remove regions',
  },
  {
    feature: 'regions',
    others: ['leaky_bucket', 'sliding_window', 'first_hit_window', 'concurrency'],
    code: 'regions_not_leased',
    reason: 'an allotment must refill at a rate, or end with an aligned window',
    instead: OWNER_DECIDES,
    message: cannotBeDivided,
  },
  {
    feature: 'regions',
    others: ['token_bucket', 'fixed_window', 'calendar_window'],
    only: 'small_burst',
    code: 'regions_not_leased',
    reason: 'there are too few whole tokens to divide',
    instead: OWNER_DECIDES,
    message: cannotBeDivided,
  },
  {
    feature: 'regions',
    others: ['per_region'],
    only: 'all_per_region',
    code: 'regions_not_leased',
    reason: 'there is no common limit to divide',
    instead: 'each region has the whole limits',
    message: () =>
      'regions: lease has no effect, because each region has the whole limits: add a limit for all regions, or remove regions',
  },
  {
    feature: 'envoy_budgets',
    others: ['leaky_bucket'],
    code: 'delay_not_sent',
    reason: 'the answer to Envoy has no delay',
    instead: 'the limit works like a token bucket',
    message: (limit) =>
      `Envoy cannot delay a request, so ${limit} works like a token bucket: choose that algorithm`,
  },
  withQuotas(
    [
      'leaky_bucket',
      'sliding_window',
      'fixed_window',
      'first_hit_window',
      'calendar_window',
      'concurrency',
    ],
    'Envoy has only token buckets',
    'a token bucket with the same count and period applies',
  ),
  {
    ...withQuotas(
      ['several_limits', 'several_rules'],
      'Envoy has one bucket for a request',
      'the lowest rate applies with the smallest burst',
    ),
    only: 'no_strictest',
  },
  withQuotas(['billing_day'], 'Envoy has only token buckets', 'the billing day has no effect'),
  withQuotas(['shadow'], 'Envoy enforces every quota', 'the rule does not limit the bucket'),
  withQuotas(
    ['block', 'drain'],
    'Envoy refuses by itself and reports only sums',
    'its refusals neither block nor drain, and a block does not reach it',
  ),
  withQuotas(['overshoot'], 'only the owner knows the shares of Envoys', OWNER_DECIDES),
]

/** A file does not show that a rule is used for quotas, so the node warns when a bucket arrives. */
function withQuotas(others: readonly Feature[], reason: string, instead: string): Refusal {
  const message = (other: string, rule: string) =>
    `${other} of rule ${rule} does not work with quotas, because ${reason}: ${instead}`
  return { feature: 'envoy_quotas', others, code: QUOTA_EVENT, reason, instead, message }
}

function cannotBeDivided(limit: string): string {
  return `regions: lease has no effect for keys with ${limit}, whose owner decides each check: choose a token bucket or an aligned window with at least ${ALLOTMENT_BURST_MIN} tokens`
}

/** Why two features never work together. Undefined if they do, at least in some cases. */
export function findRefusal(one: Feature, other: Feature): Refusal | undefined {
  return REFUSALS.find(({ feature, others, only }) => {
    if (only !== undefined) return false
    return feature === one ? others.includes(other) : feature === other && others.includes(one)
  })
}

/** The error or warning of a refusal, for a file or a change at run time. */
export function refusalAt(
  { code }: Refusal,
  path: Path,
  at: UnlocatedError['at'],
  message: string,
): UnlocatedError {
  if (code === QUOTA_EVENT) throw new Error('only a running node finds a pair with quotas')
  return errorAt(code, path, at, message)
}
