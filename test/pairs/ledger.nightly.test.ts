import { expect, test } from 'vitest'
import { playModel } from '../model/random-sequences.ts'
import { LEDGER } from './ledger/ledger-model.ts'

/** New seeds in each run. `MODEL_SEED` repeats those of another run, and `MODEL_SEQUENCES=1` only one. */
const firstSeed = Number(process.env.MODEL_SEED ?? Math.floor(Date.now() / 1_000) % 1_000_000_000)
const sequences = Number(process.env.MODEL_SEQUENCES ?? 1_500)
const TIMEOUT_MS = 30 * 60_000

test(
  'three nodes answer as the ledger says, with any mix of features',
  async () => {
    const { failures, coverage } = await playModel(LEDGER, { firstSeed, sequences })
    console.log(
      `ledger: MODEL_SEED=${firstSeed}, ${sequences} sequences, ` +
        `${coverage.requests} answers compared, ${failures.length} differences`,
    )
    expect(failures.join('\n\n')).toBe('')
  },
  TIMEOUT_MS,
)
