import { expect } from 'vitest'
import { Coverage } from '../model/features.ts'
import { type Model, playModel } from '../model/random-sequences.ts'
import type { HasSteps } from '../model/shortest-sequence.ts'

/** The least share of the answers that each oracle compares with one exact value, in percent. */
const JUDGED_PERCENT_MIN = { sum: 70, 'equal runs': 100, ledger: 17 }
type OracleName = keyof typeof JUDGED_PERCENT_MIN

/** The share of fewer answers depends on chance. */
const ANSWERS_MIN = 1_000
export const TIMEOUT_MS = 60 * 60_000

interface Seeds {
  readonly firstSeed: number
  readonly sequences: number
}

/** `MODEL_SEED` repeats the seeds of another run, and `MODEL_SEQUENCES=1` only one. */
export function newSeeds(sequences: number): Seeds {
  const { MODEL_SEED = Date.now() % 1_000_000_000, MODEL_SEQUENCES = sequences } = process.env
  return { firstSeed: Number(MODEL_SEED), sequences: Number(MODEL_SEQUENCES) }
}

/** Plays all sequences, and fails if one differs. The first `MODEL_SHORTEN` of these are shortened. */
export async function runOracle<Played extends HasSteps>(
  name: OracleName,
  model: Model<Played>,
  { firstSeed, sequences }: Seeds,
): Promise<Coverage> {
  const shortenedMax = Number(process.env.MODEL_SHORTEN ?? 3)
  const coverage = new Coverage()
  const failures: string[] = []
  for (let seed = firstSeed; seed < firstSeed + sequences; seed++) {
    const run = { firstSeed: seed, sequences: 1, isBrief: failures.length >= shortenedMax }
    failures.push(...(await playModel(model, run, coverage)).failures)
  }
  print(`${name}: MODEL_SEED=${firstSeed}, ${failures.length} of ${sequences} sequences differ`)
  for (const failure of failures) print(failure)
  expect.soft(failures.length, 'sequences that differ').toBe(0)
  return coverage
}

/** Prints the share of the answers that the oracle has judged exactly, and fails if it has fallen. */
export function expectJudgedShare(
  name: OracleName,
  { judged, requests }: Pick<Coverage, 'judged' | 'requests'>,
): void {
  const percent = (100 * judged) / requests
  print(`${name}: ${percent.toFixed(1)} % of ${requests} answers judged exactly`)
  if (requests < ANSWERS_MIN && process.env.MODEL_SEQUENCES !== undefined) return
  expect(percent, `the share that "${name}" judges`).toBeGreaterThanOrEqual(
    JUDGED_PERCENT_MIN[name],
  )
}

function print(text: string): void {
  process.stdout.write(`${text}\n`)
}
