import { createLimit } from '../../../src/core/limiter/limit.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'

/**
 * The maximum time for which counts are kept, n·w. The slices of a calendar differ in length, and
 * none is longer than the rate's period.
 */
export function countRetentionMs(policy: LimitPolicy, gossipIntervalMs: number): number {
  const { slices, sliceMs, calendar } = createLimit(policy, gossipIntervalMs)
  return slices * (calendar === undefined ? sliceMs : policy.rate.periodMs)
}
