import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Failure, ORACLE_NAMES, type OracleName } from './oracle.ts'

export interface SavedFailure extends Failure {
  readonly oracle: OracleName
  /** The command that plays this file. */
  readonly replay: string
}

export function saveFailure(folder: string, oracle: OracleName, failure: Failure): SavedFailure {
  const file = join(folder, `${oracle}-${failure.seed}.json`)
  const word = /^[\w./-]+$/.test(file) ? file : JSON.stringify(file)
  const saved = { oracle, replay: `npm run search -- --replay ${word}`, ...failure }
  mkdirSync(folder, { recursive: true })
  writeFileSync(file, `${JSON.stringify(saved, null, 2)}\n`)
  return saved
}

/** @throws Error if the search has not written this file. */
export function readFailure(file: string): SavedFailure {
  try {
    const saved = JSON.parse(readFileSync(file, 'utf8')) as SavedFailure
    if (ORACLE_NAMES.includes(saved.oracle) && 'experiment' in saved) return saved
    throw new Error('it lacks the oracle or the experiment')
  } catch (cause) {
    const why = (cause as Error).message
    throw new Error(`cannot replay ${file}: ${why}. Name a file that the search has saved`, {
      cause,
    })
  }
}

export function formatFailure({ oracle, seed, steps = [], wrong, replay }: SavedFailure): string {
  const lines = [...steps, 'wrong:', ...wrong.map((line) => `  ${line}`), `replay: ${replay}`]
  return [`FAILED: ${oracle}, seed ${seed}`, ...lines].join('\n  ')
}
