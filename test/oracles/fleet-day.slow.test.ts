import { expect, test } from 'vitest'
import { mainCases, runsAllCases } from '../support/main-cases.ts'
import { playDay } from './fleet-day/day.ts'
import { playLargeTables } from './fleet-day/large-tables.ts'
import { scarcityOf } from './fleet-day/scarcity.ts'

test.each(mainCases(1, [1, 2, 3, 4]))(
  'customers notice nothing of day %i of up to 16 pods',
  (seed) => {
    const { steps, violations } = playDay(seed, 16)
    expect(violations, steps.join('; ')).toEqual([])
  },
  120_000,
)

test.each(
  mainCases(1, [
    { seed: 2, overshoot: 3 },
    { seed: 4, overshoot: 20 },
  ]),
)(
  'day $seed keeps the bounds of an overshoot of $overshoot',
  ({ seed, overshoot }) => {
    const { steps, violations, admittedAtOnce } = playDay(seed, 16, overshoot)
    expect(violations, steps.join('; ')).toEqual([])
    expect(admittedAtOnce).toBeGreaterThan(100)
  },
  120_000,
)

if (runsAllCases()) {
  test('the counts of pods that were replaced in a split last if the other side returns in two waves', () => {
    const { steps, violations } = playDay(739_813_821, 20)
    expect(steps.join('; ')).toContain('deploy to 12; blue-green to 10; heal')
    expect(violations).toEqual([])
  }, 240_000)
}

test('a token counts once if the history of its bucket arrives before its count', () => {
  const { steps, violations } = playDay(248_894_307, 9, 1)
  expect(violations, steps.join('; ')).toEqual([])
}, 120_000)

if (runsAllCases()) {
  test('a token counts once if the level of its bucket arrives before its count', () => {
    const { steps, violations } = playDay(565_523_769, 20, 16)
    expect(violations, steps.join('; ')).toEqual([])
  }, 120_000)

  test('deployments in a split lose only the reports that the split has cut off', () => {
    const { steps, violations } = playDay(704_691_000, 60, 13)
    expect(steps.join('; ')).toContain('split off 7 with stale DNS; deploy to 7; deploy to 8; heal')
    expect(violations).toEqual([])
  }, 240_000)
}

test.each(
  mainCases(1, [
    { seed: 1, overshoot: 0 },
    { seed: 2, overshoot: 0 },
    { seed: 18, overshoot: 15 },
  ]),
)(
  'customers notice nothing of the scarce day $seed with an overshoot of $overshoot',
  ({ seed, overshoot }) => {
    const { steps, violations } = playDay(seed, 20, overshoot, scarcityOf(seed))
    expect(violations, steps.join('; ')).toEqual([])
  },
  240_000,
)

if (runsAllCases()) {
  test('a new pod gets no check before the end of the long turn in which it becomes active', () => {
    const { steps, violations } = playDay(201_161_693, 6, 0, scarcityOf(201_161_693))
    expect(steps.join('; ')).toContain('start 6; kill n2,n5; out to 7')
    expect(violations).toEqual([])
  }, 120_000)

  test('checks do not wait for the hand-overs and repairs of large tables', () => {
    expect(playLargeTables(1)).toEqual([])
  }, 240_000)
}
