import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { KeyMeters } from './key-meters.ts'
import type { Meter } from './meter.ts'
import type { TimedCost } from './overshoot.ts'

/**
 * Tokens that a single exact bucket would have admitted, given these checks in order. For checks
 * with limits of their own, it is the bucket of the limit with this index.
 */
export function idealAdmissions(
  checks: readonly TimedCost[],
  policy: LimitPolicy,
  limitIndex = 0,
): number {
  const key = new KeyMeters({ name: '', limits: [policy] })
  let previous: TimedCost['limits']
  let admitted = 0
  for (const { atMs, cost, limits } of checks) {
    if (limits !== previous) {
      previous = limits
      const own = limits?.[Math.min(limitIndex, limits.length - 1)]
      key.change({ limits: own && [own] }, atMs)
    }
    const meter = key.meters[0] as Meter
    if (meter.levelAt(atMs) + cost > (key.policies[0] as LimitPolicy).burst) continue
    meter.admit(atMs, cost)
    admitted += cost
  }
  return admitted
}
