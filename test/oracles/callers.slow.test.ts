import { expect, test } from 'vitest'
import { limitOf, playCallers } from './overshoot/callers.ts'

const QUARTER = { percent: 25 }

test('under an exact rule, no caller that behaves well is refused', () => {
  const tally = playCallers(1, { nodes: 3, callers: 40, overshoot: undefined, route: 'in turn' })
  expect(tally).toMatchObject({ violations: [], refusals: 0, shortWaits: 0 })
  expect(tally.waits).toBeGreaterThan(40)
}, 120_000)

test.each([
  [3, 'in turn'],
  [10, 'in turn'],
  [10, 'at random'],
] as const)(
  'with a quarter of the burst and %i nodes, the headers hold for callers that reach them %s',
  (nodes, route) => {
    const tally = playCallers(nodes, { nodes, callers: 60, overshoot: QUARTER, route })
    expect(tally.violations).toEqual([])
    expect(tally.admittedAtOnce).toBeGreaterThan(200)
    expect(tally.waits).toBeGreaterThan(60)
  },
  120_000,
)

test('with 1/node and a small burst, one wait suffices although the header can be wrong', () => {
  const only = { limits: [limitOf(20, 60, 5)], cost: 1 }
  const overshoot = { tokens: 1, isPerNode: true } as const
  const tally = playCallers(1, { nodes: 10, callers: 20, overshoot, route: 'in turn', only })
  expect([tally.shortWaits, tally.waits]).toEqual([0, 40])
  expect(tally.refusals).toBeGreaterThan(0)
}, 120_000)
