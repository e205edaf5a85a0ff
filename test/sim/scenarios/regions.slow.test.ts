import { expect, test } from 'vitest'
import { bucketSafety } from '../../../sim/checkers/counters/acting-owner-bucket.ts'
import { READY_MS } from '../../../sim/engine/experiment.ts'
import { replay } from '../../../sim/engine/replay.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import { START_MS } from '../../../sim/engine/simulation.ts'
import { findScenario } from '../../../sim/scenarios/all.ts'
import { R } from '../../../sim/scenarios/scenario.ts'

/** Runs a scenario, and returns the tokens that each region admits per second in this time. */
function ratesOf(name: string, fromMs: number, untilMs: number): number[] {
  const scenario = findScenario(name)
  const experiment = scenario.experiment(1, scenario.setting)
  const rates = new Map<string | undefined, number>()
  const world = replay(experiment, untilMs)
  for (const { node, answer, answeredMs } of world.answers) {
    const atMs = answeredMs - START_MS - READY_MS
    if (atMs < fromMs || atMs >= untilMs || answer.type !== 'answer' || !answer.allowed) continue
    const region = experiment.regions?.names[world.nodeIds.indexOf(node)]
    rates.set(region, (rates.get(region) ?? 0) + 1_000 / (untilMs - fromMs))
  }
  return [...rates.values()]
}

test.each([
  ['keep their allotments', 7_000, 11_000, 0.15],
  ['then each have the share of their side', 15_000, 27_000, 0.02],
])('regions that are cut off %s', (_, fromMs, untilMs, tolerance) => {
  const rates = ratesOf('regions-cut', fromMs, untilMs)
  expect(rates).toHaveLength(2)
  for (const rate of rates) expect(Math.abs(rate / R - 0.5)).toBeLessThan(tolerance)
})

test('two regions on a side of a split have only the share of this side', () => {
  const rates = ratesOf('regions-cut-pairs', 17_000, 27_000)
  expect(rates).toHaveLength(4)
  const sum = rates.reduce((total, rate) => total + rate)
  expect(sum).toBeGreaterThan(0.9 * R)
  expect(sum).toBeLessThan(1.02 * R)
})

test('the region of a holder without power has its share again after 3 s', () => {
  // The others count the silent node as one of four on another side.
  const rates = ratesOf('regions-holder-dies', 10_000, 13_000)
  expect(rates).toHaveLength(2)
  for (const rate of rates) expect(rate).toBeGreaterThan(0.3 * R)
})

test.each([24, 92])(
  'a level misses no count of a holder while it is transferred: seed %i',
  (seed) => {
    const scenario = findScenario('regions-restart')
    const experiment = scenario.experiment(seed, scenario.setting)
    expect(runExperiment(experiment, [bucketSafety]).violations).toEqual([])
  },
)
