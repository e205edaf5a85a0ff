import type { LimitEntry, Target } from '../../src/control/managed/limit-entry.ts'
import type { Adjustment } from '../../src/core/limiter/check.ts'
import type { Descriptor } from '../../src/protocols/envoy/protocol.ts'
import type { BucketUsage } from '../../src/protocols/envoy/quota-protocol.ts'
import type { JointCheck, RuleCheck } from '../../src/rules/evaluation/rule-answer.ts'
import type { Feature } from '../../src/rules/validation/feature-pairs.ts'

// All that users can write, and the feature to which it belongs. Something new must be entered here. If
// it changes how a key is counted or decided, it is a feature and needs a row in the table of pairs.

/** A feature, or why the input is none. */
type Meaning =
  | Feature
  /** It selects rules and keys, before anything is counted. */
  | 'selection'
  /** A number or a list that all algorithms have. */
  | 'amount'
  /** It has no effect on counts and verdicts. */
  | 'description'
  /** It acts only while a node is overloaded or late. */
  | 'overload'
  /** A value that turns a feature off. */
  | 'default'

type Meanings<Name extends string = string> = Readonly<Record<Name, Meaning>>
type KeysOfAll<Union> = Union extends unknown ? keyof Union : never

/** The properties of a rules file, and their words. The properties of a limit all begin with `limits`. */
export const RULES_FILE: Meanings = {
  version: 'description',
  defaults: 'selection',
  rules: 'several_rules',
  name: 'selection',
  description: 'description',
  match: 'selection',
  'match.method': 'selection',
  'match.path': 'selection',
  'match.except_path': 'selection',
  'match.host': 'selection',
  'match.ip': 'selection',
  'match.domain': 'envoy_budgets',
  'match.descriptor': 'selection',
  loose_paths: 'selection',
  key: 'selection',
  on_missing_key: 'selection',
  cost: 'amount',
  limits: 'several_limits',
  'limits.rate': 'amount',
  'limits.burst': 'amount',
  'limits.timezone': 'calendar_window',
  'limits.count': 'concurrency',
  'limits.expires': 'concurrency',
  'limits.opens: aligned': 'fixed_window',
  'limits.opens: first-hit': 'first_hit_window',
  'limits.per: region': 'per_region',
  'algorithm: token-bucket': 'token_bucket',
  'algorithm: leaky-bucket': 'leaky_bucket',
  'algorithm: sliding-window': 'sliding_window',
  'algorithm: fixed-window': 'fixed_window',
  'algorithm: calendar-window': 'calendar_window',
  'algorithm: concurrency': 'concurrency',
  tiers: 'tiers',
  tier: 'tiers',
  tier_default: 'tiers',
  'tiers_count: apart': 'tiers',
  'tiers_count: together': 'tiers_together',
  overrides: 'overrides',
  'overrides.rule': 'overrides',
  'overrides.key': 'overrides',
  'overrides.expires': 'overrides',
  'overrides.reason': 'description',
  billing_day: 'billing_day',
  'overrides.billing_day': 'billing_day',
  limits_from_request: 'request_limits',
  overshoot: 'overshoot',
  adapt: 'adapt',
  'adapt.down_to': 'adapt',
  'adapt.when': 'adapt',
  'adapt.when.latency_p95': 'adapt',
  'adapt.when.errors': 'adapt',
  'adapt.mode: enforce': 'adapt',
  'adapt.mode: shadow': 'description',
  'mode: enforce': 'default',
  'mode: shadow': 'shadow',
  'mode: off': 'selection',
  'headers: draft-11': 'description',
  'headers: draft-12': 'description',
  'headers: legacy': 'description',
  'headers: both': 'description',
  'headers: none': 'description',
  'priority: low': 'overload',
  'priority: normal': 'overload',
  'on_partition: share': 'on_partition',
  'on_partition: open': 'on_partition',
  'on_partition: closed': 'on_partition',
  'on_partition: fair': 'fair',
  leases: 'leases',
  'regions: owner': 'default',
  'regions: lease': 'regions',
  drain_on_deny: 'drain',
  block: 'block',
}

/** The routes that take a body, and the fields of their bodies. */
export const HTTP: Meanings = {
  '/v1/check': 'amount',
  '/v1/refund': 'debts',
  ageMs: 'debts',
  '/v1/penalty': 'debts',
  '/v1/reserve': 'reservations',
  '/v1/settle': 'reservations',
  '/v1/reset': 'reset',
  '/v1/report': 'adapt',
  '/api/v1/adaptive-limits': 'adapt',
  '/api/v1/rate-limits': 'run_time_limits',
  '/api/v1/rate-limits/{id}': 'run_time_limits',
  ...alike('run_time_limits', ['/api/v1/grants', '/api/v1/grants/revoke']),
  ...alike('run_time_limits', ['id', 'amount', 'per', 'afterwards']),
  '/api/v1/rollouts': 'rollouts',
  '/api/v1/cluster/forget': 'on_partition',
  '/api/v1/cluster/join': 'on_partition',
  ...alike('selection', ['rule', 'key', 'keys', 'key_hash', 'name', 'checks']),
  ...alike('selection', ['method', 'path', 'host', 'ip', 'headers', 'domain']),
  ...alike('description', ['/v1/usage', 'usage', 'includeBlocked', 'explain', 'compare', 'reason']),
  ...alike('description', ['/v1/failures', 'untrustedProxy']),
  ...alike('reservations', ['forMs', 'reservation', 'costs']),
  ...alike('adapt', ['requests', 'latencyMs', 'count', 'errors', 'order', 'for']),
  ...alike('on_partition', ['node', 'address']),
  cost: 'amount',
  all: 'several_rules',
  descriptors: 'tiers',
  tier: 'tiers',
  limits: 'request_limits',
  maxWaitMs: 'waiting',
  expires: 'run_time_limits',
  billing_day: 'billing_day',
  observe: 'rollouts',
}

/** The fields of a check in the library. The compiler requires all of them. */
export const CHECK: Meanings<keyof RuleCheck | keyof JointCheck | Adjustment> = {
  rule: 'selection',
  key: 'selection',
  cost: 'amount',
  all: 'several_rules',
  descriptor: 'tiers',
  limits: 'request_limits',
  maxWaitMs: 'waiting',
  wait: 'waiting',
  signal: 'waiting',
  isSettlement: 'reservations',
  ageMs: 'debts',
  timeoutMs: 'overload',
  priority: 'adapt',
  traceparent: 'description',
  compare: 'description',
  usage: 'description',
  refund: 'debts',
  penalise: 'debts',
  undo: 'several_rules',
  reset: 'reset',
}

/** The kinds of limits that are set at run time, and their fields besides those of a rule. */
export const ENTRIES: Meanings<Target['kind'] | KeysOfAll<Exclude<LimitEntry, { name: string }>>> =
  {
    key: 'run_time_limits',
    rule: 'run_time_limits',
    tier: 'run_time_limits',
    key_hash: 'selection',
    limits: 'several_limits',
    expires: 'run_time_limits',
    afterwards: 'run_time_limits',
    billing_day: 'billing_day',
  }

/** The fields of Envoy's calls and reports. */
export const ENVOY: Meanings<keyof Descriptor | keyof BucketUsage> = {
  entries: 'selection',
  limit: 'request_limits',
  hitsAddend: 'envoy_budgets',
  isNegativeHits: 'envoy_budgets',
  bucket: 'selection',
  elapsedMs: 'envoy_quotas',
  allowed: 'envoy_quotas',
  denied: 'envoy_quotas',
}

function alike(meaning: Meaning, names: readonly string[]): Meanings {
  return Object.fromEntries(names.map((name) => [name, meaning]))
}
