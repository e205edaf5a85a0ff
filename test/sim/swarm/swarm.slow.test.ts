import { describe, expect, test } from 'vitest'
import { ORACLES } from '../../../sim/checkers/all.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import { drawExperiment } from '../../../sim/swarm/draw-experiment.ts'
import { runWithBound } from '../../../sim/swarm/run-with-bound.ts'
import { isNightly } from '../../support/property-runs.ts'

// A few seeds for every change. `npm run sim -- swarm` tests hundreds of others.
const SEEDS = isNightly ? [1, 3, 4, 9, 10, 12, 21, 26, 30] : [1, 9]

describe('random experiments', () => {
  test.each(SEEDS)('with seed %i violate no invariant', (seed) => {
    expect(runWithBound(drawExperiment(seed), ORACLES).result.violations).toEqual([])
  })

  test('give equal runs with and without oracles', () => {
    const experiment = drawExperiment(2, { safetyMs: 10_000 })
    const watched = runWithBound(experiment, ORACLES).result
    expect(runExperiment(experiment).traceHash).toBe(watched.traceHash)
  })
})
