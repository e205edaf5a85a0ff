import { readFileSync } from 'node:fs'
import { beforeAll, describe, expect, test } from 'vitest'
import { boundedOracles, ORACLES } from '../../../sim/checkers/all.ts'
import { sumShares } from '../../../sim/checkers/judged-shares.ts'
import { type ExperimentResult, runExperiment } from '../../../sim/engine/run-experiment.ts'
import { findScenario } from '../../../sim/scenarios/all.ts'
import { drawExperiment } from '../../../sim/swarm/draw-experiment.ts'
import { runWithBound } from '../../../sim/swarm/run-with-bound.ts'
import { expectWithinBound } from '../bounds/expect-within-bound.ts'

// A few seeds for every change. `npm run sim -- swarm` tests hundreds of others.
const IN_A_ROW = Array.from({ length: 16 }, (_, index) => 1_001 + index)
/** These add Envoys, regions, rollouts, entries and changes of rules. */
const SPECIAL = [1_024, 1_040, 1_096, 1_136, 1_168]
/** Some oracles judge nothing in so few experiments. Their shares come from these scenarios. */
const SCENARIOS = [
  'leases-steady',
  'rollout-harmless',
  'regions-demand-moves',
  'debt-other-limits',
  'slots-owner-restarts',
  'quotas-demand-moves',
]
const SIZE = { nodes: 3, safetyMs: 20_000 }
const TIMEOUT_MS = 600_000

/** By oracle: nine tenths of the measured percent, because a change of the protocol moves it a little. */
const PERCENTS_MIN: Readonly<Record<string, number>> = JSON.parse(
  readFileSync(new URL('judged-percents-min.json', import.meta.url), 'utf8'),
)

describe('random experiments', () => {
  let results: readonly ExperimentResult[] = []
  beforeAll(() => {
    results = [...IN_A_ROW, ...SPECIAL].map(
      // Many oracles judge nothing beside a wrong clock, so the shares are those without one.
      (seed) => runWithBound(drawExperiment(seed, { ...SIZE, falseSigns: false }), ORACLES).result,
    )
  }, TIMEOUT_MS)

  test('violate no invariant', () => {
    for (const { experiment, violations } of results)
      expect(violations, `seed ${experiment.seed}`).toEqual([])
  })

  test.each([1_002, 1_008, 1_168])(
    'violate none with the firewall or the wrong clock of seed %i',
    (seed) => {
      const experiment = drawExperiment(seed, SIZE)
      expect(experiment).not.toEqual(drawExperiment(seed, { ...SIZE, falseSigns: false }))
      expect(runWithBound(experiment, ORACLES).result.violations).toEqual([])
    },
    TIMEOUT_MS,
  )

  test('let each oracle judge at least its recorded share', { timeout: TIMEOUT_MS }, () => {
    const shares = [
      ...sumShares(results.flatMap(({ judged }) => judged)).filter(({ judged }) => judged > 0),
      ...sumShares(SCENARIOS.flatMap((name) => expectWithinBound(findScenario(name), 1).judged)),
    ]
    for (const [name, percentMin] of Object.entries(PERCENTS_MIN)) {
      const { judged = 0, cases = 1 } = shares.find(({ oracle }) => oracle === name) ?? {}
      expect.soft((100 * judged) / cases, name).toBeGreaterThanOrEqual(percentMin)
    }
  })

  test('have a recorded share for each oracle', () => {
    const recorded = Object.keys(PERCENTS_MIN).map((name) => name.split(':')[0])
    const names = [...ORACLES, ...boundedOracles(() => 0)].map(({ name }) => name)
    expect(Object.values(PERCENTS_MIN)).not.toContain(0)
    expect(new Set(recorded)).toEqual(new Set(names))
  })

  test('give equal runs with and without oracles', () => {
    const experiment = drawExperiment(2, { safetyMs: 10_000 })
    const watched = runWithBound(experiment, ORACLES).result
    expect(runExperiment(experiment).traceHash).toBe(watched.traceHash)
  })
})
