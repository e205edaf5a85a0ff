import { expect } from 'vitest'
import { playRandomSequences, type RunOptions, type RunResult } from './random-sequences.ts'

/** New seeds in each run. `MODEL_SEED` repeats those of another run. */
const FIRST_SEED = Number(process.env.MODEL_SEED ?? Math.floor(Date.now() / 1_000) % 1_000_000_000)

/** Plays sequences with new seeds, and prints the figures of the run. */
export async function expectNoDifference(
  title: string,
  run: Omit<RunOptions, 'firstSeed'>,
): Promise<RunResult> {
  const result = await playRandomSequences({ ...run, firstSeed: FIRST_SEED })
  const { failures, degraded, coverage } = result
  console.log(
    `${title}: MODEL_SEED=${FIRST_SEED}, ${run.sequences} sequences, ${degraded} ended early, ` +
      `${coverage.requests} answers compared, ${failures.length} differences`,
  )
  expect(failures.join('\n\n')).toBe('')
  return result
}
