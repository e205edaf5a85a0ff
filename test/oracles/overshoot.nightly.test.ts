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

test('a check counts once if a pod relays it at the end of its hand-over', () => {
  const { steps, violations } = playOvershoot(532_316_783, 60)
  expect(steps[0]).toBe('deploy 13 at a time')
  expect(violations).toEqual([])
}, 600_000)
