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
