import { expect, test } from 'vitest'
import { playDay } from './fleet-day/day.ts'
import { newSeeds, TIMEOUT_MS } from './run-oracle.ts'

const { firstSeed, sequences } = newSeeds(12)
const seeds = Array.from({ length: sequences }, (_, index) => firstSeed + index)

test.each(seeds)(
  'customers notice nothing of a day of up to 60 pods: MODEL_SEED=%i',
  (seed) => {
    const { steps, violations } = playDay(seed, 60)
    expect(violations, steps.join('; ')).toEqual([])
  },
  TIMEOUT_MS,
)
