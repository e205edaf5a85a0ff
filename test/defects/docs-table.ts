import { replaceSection } from '../../sim/command/output/markdown-section.ts'
import type { Trial } from './examine.ts'
import type { Row } from './report.ts'

// The table of test/defects/README.md that shows which invariant detects each defect.

const MARK = 'defects'
const HEAD = ['| defect | what it breaks | invariant | found in |', '| --- | --- | ---: | --- |']

/**
 * Replaces the table between its markers.
 *
 * @throws Error if the markers are missing.
 */
export function withTable(text: string, rows: readonly Row[]): string {
  return replaceSection(text, MARK, [...HEAD, ...rows.map(lineOf)])
}

/** The trial that has caught a defect when the table was written. */
export function recordedTrial(text: string, defect: string): Trial | undefined {
  const line = text.split('\n').find((one) => one.startsWith(`| \`${defect}\` |`))
  const [, name, seed] = /\| ([^|]+), seed (\d+) \|$/.exec(line ?? '') ?? []
  return name === undefined ? undefined : { name, seed: Number(seed) }
}

const ESCAPED = 'none'

function lineOf({ name, breaks, runs, caught }: Row): string {
  const invariant = caught === undefined ? ESCAPED : caught.invariant
  const where = caught === undefined ? `${runs} runs` : `${caught.by}, seed ${caught.seed}`
  return `| \`${name}\` | ${breaks} | ${invariant} | ${where} |`
}
