import { expect, test } from 'vitest'
import { playDay } from './fleet-day/day.ts'

test.each([1, 2, 3, 4])(
  'customers notice nothing of day %i of up to 16 pods',
  (seed) => {
    const { steps, violations } = playDay(seed, 16)
    expect(violations, steps.join('; ')).toEqual([])
  },
  120_000,
)

test('a pod that joins 7 others just after a deployment fetches the keys of leavers', () => {
  const { steps, violations } = playDay(8, 20)
  expect(steps.slice(-2)).toEqual(['deploy to 7', 'in to 2'])
  expect(violations).toEqual([])
}, 120_000)
