import { expect } from 'vitest'
import { ORACLES, scenarioOracles } from '../../../sim/checkers/all.ts'
import { isWithinBound } from '../../../sim/checkers/model/within-bound.ts'
import { type ExperimentResult, runExperiment } from '../../../sim/engine/run-experiment.ts'
import type { Scenario } from '../../../sim/scenarios/scenario.ts'

/** Runs a scenario with one seed and expects its bound and all invariants to hold. */
export function expectWithinBound(scenario: Scenario, seed: number): ExperimentResult {
  const { setting } = scenario
  const bound = scenario.bound(setting)
  const oracles = [...ORACLES, ...scenarioOracles(bound)]
  const result = runExperiment(scenario.experiment(seed, setting), oracles)
  const { worst, violations } = result
  expect(violations).toEqual([])
  expect(worst.overshoot, `the bound is ${bound}`).toSatisfy((tokens: number) =>
    isWithinBound(tokens, bound),
  )
  return result
}
