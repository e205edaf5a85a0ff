import { expect, test } from 'vitest'
import { playOvershoot } from './overshoot/play.ts'

test.each([1, 3, 10, 13, 17, 19])(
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
