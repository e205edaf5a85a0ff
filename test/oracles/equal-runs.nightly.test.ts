import { test } from 'vitest'
import { equalRunsModel } from './equal-runs/equal-runs-model.ts'
import { expectJudgedShare, newSeeds, runOracle, TIMEOUT_MS } from './run-oracle.ts'

test(
  'runs that must be equal have the same answers',
  async () => {
    expectJudgedShare('equal runs', await runOracle('equal runs', equalRunsModel(), newSeeds(150)))
  },
  TIMEOUT_MS,
)
