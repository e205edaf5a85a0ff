import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  limitFraction,
  overshootBound,
  type PartitionPolicy,
  partitionLimit,
} from '../../../cluster/partition/partition-policy.ts'

const POLICIES: PartitionPolicy[] = ['fair', 'share', 'open', 'closed']

/** For a key that has run into its limit. */
function fractionOf(policy: PartitionPolicy, reached: number, members: number) {
  return limitFraction(partitionLimit(policy, { reached, members, partitionedForMs: 0 }), true)
}

describe('one side of a partition', () => {
  test('has no limitation while all members are reachable', () => {
    for (const policy of POLICIES) {
      expect(partitionLimit(policy, { reached: 3, members: 3, partitionedForMs: 0 })).toEqual({
        type: 'unpartitioned',
      })
    }
  })

  test.each([
    ['fair', 2, 3, 1],
    ['fair', 1, 3, 1 / 3],
    ['fair', 6, 10, 3 / 5],
    ['share', 2, 3, 2 / 3],
    ['open', 1, 3, 1],
    ['closed', 2, 3, 1],
    ['closed', 1, 3, 0],
    ['closed', 5, 10, 0],
  ] as const)('%s: %d of %d members may admit %d', (policy, reached, members, weight) => {
    expect(fractionOf(policy, reached, members)).toBeCloseTo(weight)
  })

  test('admits at most one limit together with all others, under share (invariant 14)', async () => {
    const sides = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 2, maxLength: 8 })
    await fc.assert(
      fc.property(sides, (sizes) => {
        const members = sizes.reduce((sum, size) => sum + size, 0)
        const sum = sizes.reduce((all, size) => all + fractionOf('share', size, members), 0)
        expect(sum).toBeLessThanOrEqual(1 + 1e-9)
      }),
    )
  })

  test('may always admit something, except under closed (invariant 15)', () => {
    for (const policy of ['fair', 'share', 'open'] as const) {
      expect(fractionOf(policy, 1, 100)).toBeGreaterThan(0)
    }
  })
})

describe('the overshoot bound of a partition', () => {
  const rate = { tokensPerMs: 0.1, burst: 100 }

  test('does not grow with time under share and closed, and grows by the rate under fair and open', () => {
    const at = (policy: PartitionPolicy, partitionedForMs: number) =>
      overshootBound(policy, { reached: 2, members: 3, partitionedForMs }, rate, 500)
    expect(at('share', 60_000)).toBe(275)
    expect(at('closed', 60_000)).toBe(275)
    expect(at('fair', 30_000)).toBe(3_100)
    expect(at('open', 30_000)).toBe(3_100)
  })
})
