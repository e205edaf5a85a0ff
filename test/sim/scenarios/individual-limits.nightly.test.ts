import { test } from 'vitest'
import type { Experiment } from '../../../sim/engine/experiment.ts'
import { keyNames } from '../../../sim/engine/workload/workload.ts'
import { SCENARIOS } from '../../../sim/scenarios/all.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { expectWithinBound } from '../bounds/expect-within-bound.ts'

// A key with limits of its own has the same bounds as one with equal limits of its rule.

const NODES_MAX = 10
/** The nightly suite runs one of so many scenarios, and the release tests run all. */
const ONE_OF = 7
const SCENARIO_TIMEOUT_MS = 300_000

const chosen = SCENARIOS.filter(({ setting, experiment }) => {
  const { limitChanges, rollouts } = experiment(1, setting)
  // A rollout changes only the limits of its rule.
  const haveOthers = limitChanges !== undefined || rollouts !== undefined
  return setting.nodes <= NODES_MAX && !haveOthers
})

/** The same experiment. The limits belong to the keys and not to the rules. */
function withIndividualLimits(experiment: Experiment): Experiment {
  const { rules, workload, faults } = experiment
  const keys = [
    ...workload.flatMap(({ rule, keys }) => keyNames(keys).map((key) => ({ rule, key }))),
    ...faults.flatMap((fault) => (fault.type === 'targeted-crash' ? [fault] : [])),
  ]
  return {
    ...experiment,
    rules: rules.map((rule) => ({ ...rule, acceptsLimits: true })),
    limitChanges: keys.map(({ rule, key }) => {
      const limits = rules.find(({ name }) => name === rule)?.limits ?? []
      return { atMs: 0, rule, key, limits }
    }),
  }
}

test.each(chosen.filter((_, at) => runsAllCases() || at % ONE_OF === 0))(
  '$name has its bound for keys with limits of their own',
  { timeout: SCENARIO_TIMEOUT_MS },
  (scenario) => {
    const experiment = withIndividualLimits(scenario.experiment(1, scenario.setting))
    expectWithinBound({ ...scenario, experiment: () => experiment }, 1)
  },
)
