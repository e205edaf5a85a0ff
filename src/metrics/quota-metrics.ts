import { Counter, Gauge, type Registry } from 'prom-client'
import { Histogram, type Observations } from './histogram.ts'

interface QuotaFigures {
  readonly rule: string
  readonly rate: number
  readonly allowed: number
}

/** In seconds. A share moves when the assignment of its former gateway has ended. */
const FOLLOW_BUCKETS = [1, 2, 4, 6, 8, 10, 15, 30]

/** What gateways enforce by themselves, with Envoy's quota protocol. */
export class QuotaMetrics {
  source: () => readonly QuotaFigures[] = () => []
  readonly #requests: Counter
  readonly #dropped: Counter
  readonly #followed: Observations

  constructor(registers: Registry[]) {
    this.#requests = new Counter({
      name: 'rate_limiter_quota_requests_total',
      help: 'Requests that gateways have decided by their quotas.',
      labelNames: ['rule', 'result'],
      registers,
    })
    this.#dropped = new Counter({
      name: 'rate_limiter_quota_dropped_total',
      help: 'Reports of buckets that got no quota, because the node has too many.',
      registers,
    })
    this.#followed = new Histogram({
      name: 'rate_limiter_quota_follow_seconds',
      help: 'Time from the report of a higher demand until the gateway has its share.',
      buckets: FOLLOW_BUCKETS,
      registers,
    }).series()
    const unused: Gauge = new Gauge({
      name: 'rate_limiter_quota_unused_ratio',
      help: 'Share of the assigned rates that gateways have not used in their last reports.',
      labelNames: ['rule'],
      registers,
      collect: () => {
        unused.reset()
        for (const [rule, ratio] of unusedRatios(this.source())) unused.set({ rule }, ratio)
      },
    })
  }

  countRequests(rule: string, allowed: number, denied: number): void {
    this.#requests.inc({ rule, result: 'allowed' }, allowed)
    this.#requests.inc({ rule, result: 'denied' }, denied)
  }

  countDropped(): void {
    this.#dropped.inc()
  }

  observeFollowed(seconds: number): void {
    this.#followed.observe(seconds)
  }
}

function unusedRatios(quotas: readonly QuotaFigures[]): [rule: string, ratio: number][] {
  const sums = new Map<string, { assigned: number; unused: number }>()
  for (const { rule, rate, allowed } of quotas) {
    const { assigned, unused } = sums.get(rule) ?? { assigned: 0, unused: 0 }
    sums.set(rule, { assigned: assigned + rate, unused: unused + Math.max(0, rate - allowed) })
  }
  return [...sums].map(([rule, { assigned, unused }]) => [rule, assigned && unused / assigned])
}
