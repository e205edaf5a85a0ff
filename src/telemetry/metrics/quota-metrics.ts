import type { Counter } from 'prom-client'
import type { Observations } from './histogram.ts'
import type { MetricRegistry } from './metric-registry.ts'

interface QuotaFigures {
  readonly rule: string
  readonly rate: number
  readonly allowed: number
}

/**
 * In seconds. An Envoy gets a higher share only after the assignment of the Envoy that had this
 * share has ended, which takes some seconds.
 */
const FOLLOW_BUCKETS = [1, 2, 4, 6, 8, 10, 15, 30]

/** Metrics of the quotas that Envoys enforce by themselves, with Envoy's quota protocol. */
export class QuotaMetrics {
  readonly #requests: Counter
  readonly #dropped: Counter
  readonly #followed: Observations

  constructor(registry: MetricRegistry) {
    this.#requests = registry.counter('rate_limiter_quota_requests_total', ['rule', 'result'])
    this.#dropped = registry.counter('rate_limiter_quota_dropped_total')
    this.#followed = registry
      .histogram('rate_limiter_quota_follow_seconds', FOLLOW_BUCKETS)
      .series()
  }

  countRequests(rule: string, allowed: number, denied: number): void {
    this.#requests.inc({ rule, result: 'allowed' }, allowed)
    this.#requests.inc({ rule, result: 'denied' }, denied)
  }

  removeRule(rule: string): void {
    for (const result of ['allowed', 'denied']) this.#requests.remove({ rule, result })
  }

  countDropped(): void {
    this.#dropped.inc()
  }

  observeFollowed(seconds: number): void {
    this.#followed.observe(seconds)
  }
}

/** How much of their quotas Envoys leave unused. `source` is read when the metrics are collected. */
export function registerUnusedQuotas(
  registry: MetricRegistry,
  source: () => readonly QuotaFigures[],
): void {
  registry.collectGauge('rate_limiter_quota_unused_ratio', ['rule'], (gauge) => {
    for (const [rule, ratio] of unusedRatios(source())) gauge.set({ rule }, ratio)
  })
}

function unusedRatios(quotas: readonly QuotaFigures[]): [rule: string, ratio: number][] {
  const sums = new Map<string, { assigned: number; unused: number }>()
  for (const { rule, rate, allowed } of quotas) {
    const { assigned, unused } = sums.get(rule) ?? { assigned: 0, unused: 0 }
    sums.set(rule, { assigned: assigned + rate, unused: unused + Math.max(0, rate - allowed) })
  }
  return [...sums].map(([rule, { assigned, unused }]) => [rule, assigned && unused / assigned])
}
