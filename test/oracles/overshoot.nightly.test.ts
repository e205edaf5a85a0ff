import { expect, test } from 'vitest'
import { playOvershoot } from './overshoot/play.ts'

test.each([103, 116, 121])(
  'greedy customers of a large fleet get exactly the overshoot: seed %i',
  (seed) => {
    const { setting, steps, violations, largestExcess, mostPods } = playOvershoot(seed, 60)
    expect(violations, steps.join('; ')).toEqual([])
    expect(largestExcess).toBe(setting.overshoot)
    expect(mostPods).toBeGreaterThan(40)
  },
  600_000,
)
