import type { Feature } from '../../../src/rules/validation/feature-pairs.ts'
import type { Limit } from '../../model/limit.ts'
import { BLOCK_MS, LOWERED_SHARE, OVERSHOOT, PERIOD_DAYS, type Properties } from './sequence.ts'

// How a rules file asks for a feature.

export const PERIOD = `${PERIOD_DAYS}d`

export function monthly(count: number): Limit {
  return { algorithm: 'calendar-window', rate: `${count}/month` }
}

export const ALGORITHMS: Partial<Record<Feature, (count: number) => Limit>> = {
  token_bucket: (count) => ({ rate: `${count}/${PERIOD}` }),
  leaky_bucket: (count) => ({ algorithm: 'leaky-bucket', rate: `${count}/${PERIOD}` }),
  sliding_window: (count) => ({ algorithm: 'sliding-window', rate: `${count}/${PERIOD}` }),
  fixed_window: (count) => ({ algorithm: 'fixed-window', rate: `${count}/${PERIOD}` }),
  first_hit_window: (count) => {
    return { algorithm: 'fixed-window', opens: 'first-hit', rate: `${count}/${PERIOD}` }
  },
  calendar_window: monthly,
  billing_day: monthly,
  concurrency: (count) => ({ algorithm: 'concurrency', count, expires: PERIOD }),
}

export const PROPERTIES: Partial<Record<Feature, Properties>> = {
  tiers: { tier: '{descriptor.plan}' },
  tiers_together: { tier: '{descriptor.plan}', tiers_count: 'together' },
  billing_day: { billing_day: '{descriptor.since}' },
  request_limits: { limits_from_request: true },
  shadow: { mode: 'shadow' },
  block: { block: `${BLOCK_MS}ms` },
  drain: { drain_on_deny: true },
  adapt: { adapt: { down_to: `${100 * LOWERED_SHARE}%`, when: { errors: '5%' } } },
  overshoot: { overshoot: OVERSHOOT },
  leases: { leases: true },
  regions: { regions: 'lease' },
  fair: { on_partition: 'fair' },
}
