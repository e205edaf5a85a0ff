import { alignColumns, renderTable } from '../../../src/base/terminal/table.ts'
import type { Terminal } from '../../../src/base/terminal/terminal.ts'
import { formatBoundShare } from '../../charts/format-number.ts'
import type { Violation } from '../../checkers/oracle.ts'
import type { RunRow } from '../workers/job.ts'
import { formatTokens } from './format-number.ts'

/** A run as `--json` prints it. */
export interface RunSummary extends Omit<RunRow, keyof RunDetails> {
  /** The command that repeats this run. */
  readonly repeat: string
}

type RunDetails = Pick<RunRow, 'violations' | 'coverage' | 'events' | 'virtualMs'>

export function runSummaryOf(row: RunRow, repeat: string): RunSummary {
  const { violations, coverage, events, virtualMs, ...summary } = row
  return { ...summary, repeat }
}

/** Whether the run violated no invariant and stayed within its bound. */
export function hasPassed({ withinBound, violations }: RunRow): boolean {
  return withinBound && violations.length === 0
}

/**
 * The run with the largest excess above its bound, or the smallest margin below it. If several are
 * equal, the first one.
 */
export function worstRun(rows: readonly RunRow[]): RunRow {
  return rows.reduce((worst, row) =>
    row.overshoot - row.bound > worst.overshoot - worst.bound ? row : worst,
  )
}

/** All runs of one scenario. */
export interface ScenarioRuns {
  readonly formula: string
  /** In order of seeds; at least one. */
  readonly rows: readonly RunRow[]
}

const TABLE_HEADER = [
  'SCENARIO',
  'FORMULA',
  'BOUND',
  'WORST',
  'TIGHT',
  'SEED',
  'OF',
  'VERDICT',
] as const

export function scenarioTable(
  results: readonly ScenarioRuns[],
  terminal: Pick<Terminal, 'bold' | 'columns'>,
): string[] {
  const notes = unreachedLimitNotes(results).flatMap((note) =>
    alignColumns([[note]], terminal.columns),
  )
  const table = renderTable(TABLE_HEADER, results.map(tableCells), terminal)
  return notes.length === 0 ? table : [...table, '', ...notes]
}

/** A sentence about the scenarios that stay within their bound for lack of demand, if there are any. */
export function unreachedLimitNotes(results: readonly ScenarioRuns[]): string[] {
  const names = results
    .filter(({ rows }) => rows.every(({ limitReached }) => !limitReached))
    .map(({ rows }) => worstRun(rows).scenario)
  if (names.length === 0) return []
  return [
    `${names.join(', ')}: the demand reaches no limit, so the result does not show how well a limit holds. To see that, give the workload more checks for each key, or lower the limits.`,
  ]
}

function tableCells({ formula, rows }: ScenarioRuns): string[] {
  const worst = worstRun(rows)
  const { scenario, bound, overshoot, seed } = worst
  const tightness = bound > 0 ? formatBoundShare(overshoot / bound) : '-'
  return [
    scenario,
    formula,
    formatTokens(bound),
    formatTokens(overshoot),
    tightness,
    `${seed}`,
    `${rows.length}`,
    formatVerdict(rows),
  ]
}

function formatVerdict(rows: readonly RunRow[]): string {
  const aboveCount = rows.filter((row) => !row.withinBound).length
  const violatingCount = rows.filter((row) => row.violations.length > 0).length
  if (aboveCount + violatingCount === 0) return 'within'
  const parts = [
    aboveCount > 0 ? `ABOVE in ${aboveCount} of ${rows.length}` : '',
    violatingCount > 0 ? `VIOLATED in ${violatingCount} of ${rows.length}` : '',
  ]
  return parts.filter((word) => word !== '').join(', ')
}

/** Describes all violations of a run, with the command that repeats it. */
export function failureLines(row: RunRow, repeat: string): string[] {
  const { scenario, seed, overshoot, bound, violations } = row
  const excess = `the overshoot is ${formatTokens(overshoot)}, the bound ${formatTokens(bound)}`
  const hidden = violations.length - VIOLATIONS_SHOWN_MAX
  const failures = [
    ...(row.withinBound ? [] : [excess]),
    ...violations.slice(0, VIOLATIONS_SHOWN_MAX).map(formatViolation),
    ...(hidden > 0 ? [`${hidden} more violations`] : []),
  ]
  return [...failures.map((text) => `${scenario}, seed ${seed}: ${text}`), `  repeat: ${repeat}`]
}

const VIOLATIONS_SHOWN_MAX = 3

export function formatViolation({ invariant, oracle, atMs, what }: Violation): string {
  return `at ${atMs} ms: invariant ${invariant} (${oracle}): ${what}`
}
