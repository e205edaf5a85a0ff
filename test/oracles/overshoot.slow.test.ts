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

test('reports of keys whose replicas all leave together are not lost', () => {
  const { steps, violations } = playOvershoot(13, 20)
  expect(violations, steps.join('; ')).toEqual([])
}, 120_000)
