import { describe, test } from 'vitest'
import { SCENARIOS } from '../../../sim/scenarios/all.ts'
import { expectWithinBound } from './expect-within-bound.ts'

/** Larger clusters take minutes each: `npm run sim -- all` runs them, and more seeds. */
const NODES_MAX = 26

const scenarios = SCENARIOS.filter(({ setting }) => setting.nodes <= NODES_MAX)

describe('every scenario keeps its bound and all invariants', () => {
  test.each(scenarios)('$name', (scenario) => {
    expectWithinBound(scenario, 1)
  })
})
