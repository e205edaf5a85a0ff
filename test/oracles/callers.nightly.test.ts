import { expect, test } from 'vitest'
import { limitOf, playCallers, Tally } from './overshoot/callers.ts'

const ROUTES = ['in turn', 'at random', 'at one node'] as const

test.each(ROUTES)(
  'with a quarter of the burst and 2 to 60 nodes, the headers hold for callers that reach them %s',
  (route) => {
    const tally = new Tally()
    for (const nodes of [2, 3, 5, 8, 10, 24, 40, 60])
      playCallers(nodes, { nodes, callers: 100, overshoot: { percent: 25 }, route }, tally)
    console.log(`25%, ${route}: ${tally}`)
    expect(tally.violations).toEqual([])
    expect(tally.admittedAtOnce).toBeGreaterThan(3_000)
    expect(tally.waits).toBeGreaterThan(1_000)
  },
  1_800_000,
)

test.each(ROUTES)(
  'with 1/node, 10 nodes and a burst of 5, one wait suffices for callers that reach them %s',
  (route) => {
    const only = { limits: [limitOf(20, 60, 5)], cost: 1 }
    const overshoot = { tokens: 1, isPerNode: true } as const
    const tally = playCallers(1, { nodes: 10, callers: 100, overshoot, route, only })
    console.log(`1/node, ${route}: ${tally}`)
    expect([tally.shortWaits, tally.waits]).toEqual([0, 200])
  },
  600_000,
)
