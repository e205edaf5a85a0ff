import { expect, test } from 'vitest'
import { Coverage } from '../model/features.ts'
import { expectJudgedShare } from '../oracles/run-oracle.ts'
import { runExperiments } from './experiments.ts'
import { playSequences } from './sequences.ts'
import { PairTable } from './table.ts'

// `npm run pairs` runs this file. It always has the same seeds: `npm run search` plays new ones.

const FIRST_EXPERIMENT = 100_001
const EXPERIMENTS = 8
const TIMEOUT_MS = 600_000

test(
  'each pair of features is refused, or is drawn and answered as the documentation says',
  async () => {
    const coverage = new Coverage()
    // In this order, a change of the simulator does not change which sequences are played.
    const failures = await playSequences(coverage)
    const { judged, requests } = coverage
    const violations = runExperiments(FIRST_EXPERIMENT, EXPERIMENTS, coverage)
    const table = new PairTable(coverage)
    if (process.env.npm_lifecycle_event === 'pairs') process.stdout.write(`${table}\n`)
    expect.soft([...violations, ...failures].join('\n\n')).toBe('')
    expect(table.emptyCells).toEqual([])
    expectJudgedShare('ledger', { judged, requests })
  },
  TIMEOUT_MS,
)
