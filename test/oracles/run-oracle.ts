import { expect } from 'vitest'
import { Coverage } from '../model/features.ts'
import { type Model, playModel } from '../model/random-sequences.ts'
import type { HasSteps } from '../model/shortest-sequence.ts'

/** The least share of the answers that each oracle compares with one exact value, in percent. */
const JUDGED_PERCENT_MIN = { sum: 70, 'equal runs': 100, ledger: 17 }
type OracleName = keyof typeof JUDGED_PERCENT_MIN

/** Further failures are only named, because each takes long to shorten. */
const SHORTENED_MAX = 3
export const TIMEOUT_MS = 60 * 60_000

interface Seeds {
  readonly firstSeed: number
  readonly sequences: number
}

/** Plays all sequences, and fails if one differs. */
export async function runOracle<Played extends HasSteps>(
  name: OracleName,
  model: Model<Played>,
  { firstSeed, sequences }: Seeds,
): Promise<Coverage> {
  const coverage = new Coverage()
  const failures: string[] = []
  for (let seed = firstSeed; seed < firstSeed + sequences; seed++) {
    const run = { firstSeed: seed, sequences: 1, isBrief: failures.length >= SHORTENED_MAX }
    failures.push(...(await playModel(model, run, coverage)).failures)
  }
  print(`${name}: from seed ${firstSeed}, ${failures.length} of ${sequences} sequences differ`)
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
  expect(percent, `the share that "${name}" judges`).toBeGreaterThanOrEqual(
    JUDGED_PERCENT_MIN[name],
  )
}

function print(text: string): void {
  process.stdout.write(`${text}\n`)
}
