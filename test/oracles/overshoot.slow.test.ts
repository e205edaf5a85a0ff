import { expect, test } from 'vitest'
import { mainCases } from '../support/main-cases.ts'
import { playNumbers } from './overshoot/numbers.ts'
import { playOvershoot } from './overshoot/play.ts'
import { ScalingFleet } from './overshoot/scaling.ts'
import { playTotals } from './overshoot/totals.ts'

test.each(mainCases(2, [1, 3, 10, 13, 17, 19]))(
  'greedy customers get exactly the overshoot, and each token counts once: seed %i',
  (seed) => {
    const { setting, steps, violations, largestExcess, admittedAtOnce } = playOvershoot(seed, 12)
    expect(violations, steps.join('; ')).toEqual([])
    expect(largestExcess).toBe(setting.overshoot)
    expect(admittedAtOnce).toBeGreaterThan(500)
  },
  120_000,
)

test.each([
  ['reports of keys whose replicas all leave together are not lost', 13, 20],
  ['a new owner takes over the debt of a bucket', 964_336_814, 4],
])(
  '%s',
  (_, seed, podsMax) => {
    const { steps, violations } = playOvershoot(seed, podsMax)
    expect(violations, steps.join('; ')).toEqual([])
  },
  120_000,
)

test.each(mainCases(1, [3, 4, 6, 13]))(
  'with tokens for each node, greedy customers get exactly the bound while pods are replaced: seed %i',
  (seed) => {
    const { steps, violations, isBoundReached } = playOvershoot(seed, 16, true)
    expect(violations, steps.join('; ')).toEqual([])
    expect(isBoundReached).toBe(true)
  },
  120_000,
)

test.each(Array.from({ length: 16 }, (_, seed) => seed))(
  'the numbers of each answer follow the usage: seed %i',
  (seed) => {
    const { steps, violations, admittedAtOnce } = playNumbers(seed)
    expect(violations, steps.join('; ')).toEqual([])
    // The last seeds have ten nodes, and limits whose numbers only the owner knows.
    expect(admittedAtOnce > 30).toBe(seed < 11)
  },
)

test.each(mainCases(2, [1, 4, 6, 7]))(
  'the parts of a total never add up to more while pods come and go: seed %i',
  (seed) => {
    const { steps, violations, keysAtBound } = playTotals(seed, 14)
    expect(violations, steps.join('; ')).toEqual([])
    expect(keysAtBound).toBeGreaterThan(20)
  },
  120_000,
)

test.each([{ tokens: 1, isPerNode: true }, { tokens: 15 }] as const)(
  'with %j, few checks wait in a deployment, and none within the limit is refused',
  (overshoot) => {
    const scaling = new ScalingFleet(12, overshoot)
    const { waited, refused } = scaling.during((fleet) => fleet.deploy(2))
    expect(waited).toBeLessThan(0.2)
    expect(refused).toBe(0)
  },
  120_000,
)
