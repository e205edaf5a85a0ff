import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  limitFraction,
  overshootBound,
  type PartitionPolicy,
  partitionLimit,
} from '../../../cluster/partition/partition-policy.ts'
import { PARTITION_HOLD_MS } from '../../../cluster/timing.ts'

const POLICIES: PartitionPolicy[] = ['majority', 'share', 'open', 'closed']
const before = PARTITION_HOLD_MS - 1
const after = PARTITION_HOLD_MS

function fractionOf(
  policy: PartitionPolicy,
  reached: number,
  members: number,
  partitionedForMs: number,
) {
  return limitFraction(partitionLimit(policy, { reached, members, partitionedForMs }))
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
    ['majority', 2, 3, before, 2 / 3],
    ['majority', 2, 3, after, 1],
    ['majority', 1, 3, after, 1 / 3],
    ['majority', 5, 10, after, 1 / 2],
    ['share', 2, 3, after, 2 / 3],
    ['open', 1, 3, after, 1],
    ['closed', 2, 3, before, 1],
    ['closed', 1, 3, after, 0],
    ['closed', 5, 10, after, 0],
  ] as const)(
    '%s: %d of %d members after %d ms may admit %d',
    (policy, reached, members, ms, weight) => {
      expect(fractionOf(policy, reached, members, ms)).toBeCloseTo(weight)
    },
  )

  test('admits at most one limit together with all others, under share, and under majority until the hold (invariant 14)', () => {
    const sides = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 2, maxLength: 8 })
    fc.assert(
      fc.property(sides, (sizes) => {
        const members = sizes.reduce((sum, size) => sum + size, 0)
        for (const [policy, ms] of [
          ['share', after],
          ['majority', before],
        ] as const) {
          const sum = sizes.reduce((all, size) => all + fractionOf(policy, size, members, ms), 0)
          expect(sum).toBeLessThanOrEqual(1 + 1e-9)
        }
        const held = sizes.reduce(
          (all, size) => all + fractionOf('majority', size, members, after),
          0,
        )
        expect(held).toBeLessThan(1.5)
      }),
    )
  })

  test('may always admit something, except under closed (invariant 15)', () => {
    for (const policy of ['majority', 'share', 'open'] as const) {
      expect(fractionOf(policy, 1, 100, after)).toBeGreaterThan(0)
    }
  })
})

describe('the overshoot bound of a partition', () => {
  const rate = { tokensPerMs: 0.1, burst: 100 }

  test('does not grow with time under share and closed, and grows by half the rate under majority', () => {
    const at = (policy: PartitionPolicy, partitionedForMs: number) =>
      overshootBound(policy, { reached: 2, members: 3, partitionedForMs }, rate, 500)
    expect(at('share', 60_000)).toBe(275)
    expect(at('closed', 60_000)).toBe(275)
    expect(at('majority', 10_000)).toBe(275)
    expect(at('majority', 30_000)).toBe(1_275)
    expect(at('open', 30_000)).toBe(3_100)
  })
})
