import type { Logger } from 'pino'
import type { EnvoyBucket } from '../../../core/node/allotments/envoy-bucket.ts'
import { slowestRate } from '../../../core/node/allotments/held-allotment.ts'
import { FEATURES, type Feature, REFUSALS } from '../../../rules/validation/feature-pairs.ts'
import { featureOfLimit } from '../../../rules/validation/pair-errors.ts'
import type { BucketLimits } from './bucket-limits.ts'

const REFUSED = new Map(
  REFUSALS.filter(({ feature }) => feature === 'envoy_quotas').flatMap((refusal) => {
    return refusal.others.map((other) => [other, refusal] as const)
  }),
)

/** Says which features of a bucket's rules do not work with quotas, and what applies instead. */
export function findUnsupported(
  { limits: keys, matched, shadowed }: BucketLimits,
  bucket: EnvoyBucket | undefined,
): string[] {
  const warnings = new Set<string>()
  const add = (feature: Feature, rule: string) => {
    const refusal = REFUSED.get(feature)
    if (refusal !== undefined) warnings.add(refusal.message(FEATURES[feature], rule))
  }
  for (const one of matched) {
    const { name, blockMs, drainOnDeny, billingDay, overshoot } = one.rule
    if (shadowed.includes(one)) add('shadow', name)
    if (shadowed.includes(one) || one.counter === undefined) continue
    if (blockMs !== undefined) add('block', name)
    if (drainOnDeny) add('drain', name)
    if (overshoot !== undefined) add('overshoot', name)
    if (billingDay !== undefined) add('billing_day', name)
  }
  if (typeof keys === 'string' || bucket === undefined) return [...warnings]
  const limits = bucket.allotments.flatMap(({ rule }, at) => {
    return rule.limits.map((limit) => ({ limit, rule: keys[at]?.name ?? rule.name }))
  })
  for (const { limit, rule } of limits) add(featureOfLimit(limit), rule)
  const policies = limits.map(({ limit }) => limit)
  const smallest = Math.min(...policies.map(({ burst }) => burst))
  const slowest = limits.filter(({ limit }) => slowestRate([limit]) === slowestRate(policies))
  if (slowest[0] !== undefined && slowest.every(({ limit }) => limit.burst > smallest)) {
    const { rule } = slowest[0]
    const isOwn = limits.some((one) => one.rule === rule && one.limit.burst === smallest)
    add(isOwn ? 'several_limits' : 'several_rules', rule)
  }
  return [...warnings]
}

/** The value itself may be secret. */
export function describeRawBytes(domain: string, key: string): string {
  return `a bucket of domain ${domain} has no quota, because its value of ${key} is not UTF-8, and Envoy cannot receive such an id: encode the value in Envoy, as deploy/proxies/envoy-quota.yaml does`
}

/** The log has at most this many different warnings. `weir quotas` shows the present ones. */
const LOGGED_MAX = 256

/** Returns a function that logs each warning once. */
export function warnOnce(log: Logger): (warning: string) => void {
  const logged = new Set<string>()
  return (warning) => {
    if (logged.has(warning) || logged.size >= LOGGED_MAX) return
    logged.add(warning)
    log.warn({ event: 'quota_unsupported' }, warning)
  }
}
