import { expect, test } from 'vitest'
import { playDay } from './fleet-day/day.ts'
import { TIMEOUT_MS } from './run-oracle.ts'

test.each([1, 2, 3, 4])(
  'customers notice nothing of day %i of up to 60 pods',
  (seed) => {
    const { steps, violations } = playDay(seed, 60)
    expect(violations, steps.join('; ')).toEqual([])
  },
  TIMEOUT_MS,
)

test('no summary contains a pod that has replaced another one behind a split', () => {
  const { steps, violations, hasSummaries } = playDay(90_200_067, 60)
  expect(steps.join('; ')).toContain('blue-green to 7; blue-green to 7; heal; deploy to 14')
  expect({ violations, hasSummaries }).toEqual({ violations: [], hasSummaries: true })
}, 240_000)

test('after a split, a pod learns within one round of its peers which pods have left', () => {
  const { steps, violations } = playDay(519_105_266, 60)
  expect(steps.join('; ')).toContain('deploy to 49; blue-green to 3; heal')
  expect(violations).toEqual([])
}, 600_000)

test('a pod that joins after the loss of a zone soon learns that the lost pods are outvoted', () => {
  const { steps, violations } = playDay(814_507_233, 60, 7)
  expect(steps.join('; ')).toContain('n80,n92; out to 55')
  expect(violations).toEqual([])
}, 600_000)
