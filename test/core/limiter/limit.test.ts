import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  createLimit,
  GOSSIP_INTERVALS_RETAINED,
  SLICE_MS_MIN,
  SLICES_MIN,
} from '../../../src/core/limiter/limit.ts'
import { policyOf } from '../../support/core/policies.ts'

const SECOND_MS = 1_000
const MINUTE_MS = 60 * SECOND_MS
const DAY_MS = 24 * 60 * MINUTE_MS

describe('a limit', () => {
  it.each([
    // rate, burst                 tokenUnits  drainPerMs
    [policyOf(7, MINUTE_MS, 7), 60_000, 7],
    [policyOf(100, SECOND_MS, 100), 10, 1],
    [policyOf(1_000, 30 * DAY_MS, 1_000), 2_592_000, 1],
    [policyOf(1, SECOND_MS, 1), 1_000, 1],
    [policyOf(5_000, 10 * SECOND_MS, 50), 2, 1],
    [policyOf(3_000, SECOND_MS, 10), 1, 3],
    [policyOf(999_983, DAY_MS, 1), 86_400_000, 999_983],
  ])(
    'converts %j into integer units: a token is %d, of which %d drain per ms',
    (policy, units, drain) => {
      const limit = createLimit(policy, 500)
      expect(limit.tokenUnits).toBe(units)
      expect(limit.drainPerMs).toBe(drain)
      expect(limit.capacityUnits).toBe(policy.burst * units)
    },
  )

  it.each([
    // rate, burst                        gossip  sliceMs    slices
    [policyOf(100, SECOND_MS, 100), 500, 125, 18],
    [policyOf(100, SECOND_MS, 40), 500, 50, 41],
    [policyOf(100, SECOND_MS, 1), 500, 50, 41],
    [policyOf(100, SECOND_MS, 1), 100, 50, 18],
    [policyOf(7, MINUTE_MS, 7), 500, 7_500, 18],
    [policyOf(1_000, 30 * DAY_MS, 1_000), 500, 324_000_000, 18],
    [policyOf(100, SECOND_MS, 100), 10_000, 125, 321],
    [policyOf(7, SECOND_MS, 3), 500, 54, 39],
  ])(
    'divides time for %j and gossip every %d ms into slices of %d ms, of which %d are kept',
    (policy, gossipMs, sliceMs, slices) => {
      const limit = createLimit(policy, gossipMs)
      expect([limit.sliceMs, limit.slices]).toEqual([sliceMs, slices])
    },
  )

  it('is exact and keeps counts long enough, for any rate, burst and gossip interval', async () => {
    const policies = fc
      .tuple(
        fc.integer({ min: 1, max: 1_000_000 }),
        fc.integer({ min: 1, max: 30 * DAY_MS }),
        fc.integer({ min: 1, max: 1_000_000 }),
      )
      .map(([count, periodMs, burst]) => policyOf(count, periodMs, burst))
    const sound = fc.property(
      policies,
      fc.integer({ min: 10, max: 60_000 }),
      (policy, gossipMs) => {
        const { tokenUnits, drainPerMs, capacityUnits, sliceMs, slices } = createLimit(
          policy,
          gossipMs,
        )
        const { count, periodMs } = policy.rate
        for (const number of [tokenUnits, drainPerMs, capacityUnits, sliceMs, slices]) {
          expect(Number.isSafeInteger(number)).toBe(true)
        }
        expect(BigInt(drainPerMs) * BigInt(periodMs)).toBe(BigInt(tokenUnits) * BigInt(count))
        expect(sliceMs).toBeGreaterThanOrEqual(SLICE_MS_MIN)
        expect(slices).toBeGreaterThanOrEqual(SLICES_MIN)
        const keptMs = (slices - 1) * sliceMs
        expect(keptMs * drainPerMs).toBeGreaterThanOrEqual(2 * capacityUnits)
        expect(keptMs).toBeGreaterThanOrEqual(GOSSIP_INTERVALS_RETAINED * gossipMs)
      },
    )
    await fc.assert(sound, { numRuns: 500 })
  })
})
