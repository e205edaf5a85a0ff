import { describe, expect, test } from 'vitest'
import { READY_MS } from '../../../sim/engine/experiment.ts'
import { replay } from '../../../sim/engine/replay.ts'
import { START_MS } from '../../../sim/engine/simulation.ts'
import { findScenario } from '../../../sim/scenarios/all.ts'
import { AT_MS, SPLIT_MS } from '../../../sim/scenarios/cut-off-clients.ts'

/**
 * The share of checks that were refused while the clients could not reach the owner. The demand is
 * below the limit, so an ideal limiter would refuse none.
 */
function wronglyRefused(name: string, seed: number): number {
  const { experiment, setting } = findScenario(name)
  const world = replay(experiment(seed, setting), AT_MS + SPLIT_MS)
  const fromMs = START_MS + READY_MS + AT_MS
  const during = world.answers.filter(({ answeredMs }) => answeredMs >= fromMs)
  const refused = during.filter(({ answer }) => answer.type !== 'answer' || !answer.allowed)
  expect(during.length).toBeGreaterThan(1_500)
  return refused.length / during.length
}

describe.each([
  ['clients-cut-off-3', 0.5],
  ['clients-cut-off-10', 0.4],
])('%s: if a split separates all clients from the owner', (name, atLeast) => {
  test.each([1, 2, 3])(
    'share refuses many checks within the limit, and fair none, seed %d',
    (seed) => {
      expect(wronglyRefused(`${name}-share`, seed)).toBeGreaterThan(atLeast)
      expect(wronglyRefused(`${name}-fair`, seed)).toBe(0)
    },
  )
})
