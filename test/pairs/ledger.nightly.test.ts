import { test } from 'vitest'
import { expectJudgedShare, newSeeds, runOracle, TIMEOUT_MS } from '../oracles/run-oracle.ts'
import { LEDGER } from './ledger/ledger-model.ts'

test(
  'three nodes answer as the ledger says, with any mix of features',
  async () => {
    expectJudgedShare('ledger', await runOracle('ledger', LEDGER, newSeeds(110)))
  },
  TIMEOUT_MS,
)
