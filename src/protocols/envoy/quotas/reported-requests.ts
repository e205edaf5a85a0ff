import type { EnvoyBucket } from '../../../core/node/allotments/envoy-bucket.ts'
import type { QuotaUsage } from '../../../core/node/allotments/envoy-quota.ts'
import type { KeyInsight } from '../../../insight/keys/key-insight.ts'
import type { Matched } from '../../../rules/book/find-limits.ts'
import type { QuotaMetrics } from '../../../telemetry/metrics/quota-metrics.ts'
import type { BucketLimits } from './bucket-limits.ts'

export interface RequestObservers {
  readonly metrics: Pick<QuotaMetrics, 'countRequests'>
  /** Default: operators see no keys. */
  readonly keyInsight?: Pick<KeyInsight, 'observeReported'> | undefined
}

/** A rollout sees at most so many requests of one report, with the same share of refusals. */
const OBSERVED_MAX = 10_000

/**
 * Shows the requests of a report to the metrics, to `weir top` and `weir usage`, and to rollouts.
 * Like a check, a denied request counts only for the rule that has refused it.
 */
export function observeRequests(
  { metrics, keyInsight }: RequestObservers,
  found: BucketLimits,
  bucket: EnvoyBucket | undefined,
  { allowed, denied }: QuotaUsage,
  nowMs: number,
): void {
  const refusing = refusingRule(found, bucket, nowMs)
  for (const one of found.matched) {
    const { rule, counter } = one
    const refused = rule.name === refusing ? denied : 0
    const isLimited = bucket !== undefined && counter !== undefined && !found.shadowed.includes(one)
    if (isLimited) metrics.countRequests(rule.name, allowed, denied)
    keyInsight?.observeReported(one, allowed, refused)
    reportToGroup(one, allowed, refused)
  }
}

/** The rule that blocks the bucket, or else the one that gives it the lowest rate. */
function refusingRule(
  { limits: keys, matched, shadowed }: BucketLimits,
  bucket: EnvoyBucket | undefined,
  nowMs: number,
): string | undefined {
  if (typeof keys === 'string')
    return matched.find((one) => one.isBlocked && !shadowed.includes(one))?.rule.name
  const rates = bucket?.allotments.map((one) => (one.free < 1 ? -1 : one.allottedRate(nowMs))) ?? []
  return keys[rates.indexOf(Math.min(...rates))]?.name
}

function reportToGroup({ key, group }: Matched, allowed: number, refused: number): void {
  if (group === undefined) return
  const scale = Math.min(1, OBSERVED_MAX / (allowed + refused))
  for (let at = 0; at < (allowed + refused) * scale; at++) {
    group.observe({ key, isRefused: at < refused * scale, isFailed: false, elapsedMs: 0 })
  }
}
