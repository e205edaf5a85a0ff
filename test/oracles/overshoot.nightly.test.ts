import { expect, test } from 'vitest'
import { playOvershoot } from './overshoot/play.ts'
import { ScalingFleet } from './overshoot/scaling.ts'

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

test('with a token for each node, 100 pods that are replaced all the time keep the bound', () => {
  const { steps, violations, mostPods, isBoundReached } = playOvershoot(712, 100, true)
  expect(violations, steps.join('; ')).toEqual([])
  expect([mostPods, isBoundReached]).toEqual([100, true])
}, 1_800_000)

test('among 100 pods, the news of a greedy key spreads before it has used half of the bound', () => {
  expect(new ScalingFleet(100, { tokens: 1, isPerNode: true }).greedyExcess()).toBeLessThan(45)
}, 600_000)
