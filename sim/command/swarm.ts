import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CommandError, type ExitCode } from '../../src/base/terminal/exit-code.ts'
import { alignColumns } from '../../src/base/terminal/table.ts'
import { formatBoundShare } from '../charts/format-number.ts'
import { boundedOracles, ORACLES } from '../checkers/all.ts'
import { type JudgedShare, sumShares } from '../checkers/judged-shares.ts'
import type { Violation } from '../checkers/oracle.ts'
import { COVERAGE_POINTS, type CoverageCounts, sumCoverage } from '../engine/coverage.ts'
import { errorMessage } from '../report/write-error.ts'
import {
  type DrawOptions,
  drawExperiment,
  drawLargeSize,
  MIXED_EVERY,
  safetyMsIn,
} from '../swarm/draw-experiment.ts'
import { type Regression, regressionName } from '../swarm/regression.ts'
import type { CommandContext } from './context.ts'
import { formatCount, formatTokens } from './output/format-number.ts'
import { ProgressReporter } from './output/progress.ts'
import { failureLines, formatViolation, runSummaryOf, worstRun } from './output/run-summary.ts'
import { type SwarmSize, swarmCommand } from './repeat.ts'
import type { RunRow } from './workers/job.ts'
import { WorkerPool } from './workers/worker-pool.ts'

export interface SwarmCommandOptions extends SwarmSize {
  readonly seed: number
  readonly seeds: number
  /** Runs as many seeds as possible in this time. */
  readonly minutes?: number
  readonly json?: boolean
  /**
   * Folder for failing experiments. Default: the repository's regressions, if the command runs in
   * it.
   */
  readonly save?: string
}

/** With fewer seeds some states may not occur by chance. */
const FULL_COVERAGE_SEEDS = 2_000
const REGRESSIONS_FOLDER = 'test/sim/regressions'
/** Maximum kinds of violations to shrink, with one experiment each. */
const VIOLATION_KINDS_SHRUNK_MAX = 5

/** Runs random experiments, one per seed. */
export async function runSwarm(
  options: SwarmCommandOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context
  const pool = new WorkerPool(context.threads)
  const progress = new ProgressReporter(context.screen, () => pool.inProgress)
  try {
    const repeat = (row: RunRow) =>
      swarmCommand(context.caller, row.seed, sizeOf(row.seed, options))
    const onRow = (row: RunRow) => {
      progress.add(row)
      if (row.violations.length === 0) return
      context.screen.clear()
      for (const line of failureLines(row, repeat(row))) terminal.printError(line)
    }
    const rows = await runSeeds(options, context, pool, progress, onRow)
    const coverage = sumCoverage(rows.map((row) => row.coverage))
    const judged = sumShares(rows.flatMap((row) => row.judged))
    if (options.json) {
      const worst = worstRun(rows)
      const violations = rows.flatMap((row) => row.violations)
      const verdict = runSummaryOf(worst, repeat(worst))
      terminal.print(
        JSON.stringify({ ...verdict, seeds: rows.length, coverage, judged, violations }),
      )
    } else {
      for (const line of summaryLines(rows, coverage, judged, progress)) terminal.print(line)
    }
    const violating = rows.filter(({ violations }) => violations.length > 0)
    await shrinkAndSave(violating, options, context, pool)
    const missing = options.regions ? [] : missingCoverage(rows.length, coverage)
    if (missing.length > 0) {
      terminal.printError(`no run of ${rows.length} seeds reached: ${missing.join(', ')}`)
    }
    return violating.length + missing.length === 0 ? 'ok' : 'failure'
  } finally {
    progress.end()
    await pool.close()
  }
}

/**
 * Without `--nodes`, four seeds have the default size, the next four a large cluster, and so on. Each
 * group has all kinds of experiments. Groups count from the first seed, so a single seed has the default.
 */
export function sizeOf(seed: number, options: SwarmSize & { readonly seed: number }): SwarmSize {
  const group = Math.floor((seed - options.seed) / MIXED_EVERY)
  if (options.nodes !== undefined || group % 2 === 0) return options
  return { ...options, nodes: drawLargeSize(seed) }
}

export function drawOptionsOf({ nodes, seconds, regions }: SwarmSize): DrawOptions {
  const safetyMs = seconds === undefined ? undefined : safetyMsIn(seconds * 1_000)
  return { nodes, safetyMs, regions }
}

/** Returns rows in order of seeds. */
async function runSeeds(
  options: SwarmCommandOptions,
  { threads }: CommandContext,
  pool: WorkerPool,
  progress: ProgressReporter,
  onRow: (row: RunRow) => void,
): Promise<RunRow[]> {
  const { seed, seeds, minutes } = options
  const untilMs = minutes === undefined ? Number.POSITIVE_INFINITY : minutes * 60_000
  const seedsMax = minutes === undefined ? seeds : Number.POSITIVE_INFINITY
  progress.setCompletedShare(() => Math.max(progress.done / seedsMax, progress.elapsedMs / untilMs))
  const rows: RunRow[] = []
  let started = 0
  const runNext = async () => {
    while (started < seedsMax && progress.elapsedMs < untilMs) {
      const index = started++
      const row = await pool.run({
        type: 'swarm',
        seed: seed + index,
        options: drawOptionsOf(sizeOf(seed + index, options)),
      })
      rows[index] = row
      onRow(row)
    }
  }
  await Promise.all(Array.from({ length: threads }, runNext))
  progress.end()
  return rows
}

/** Shrinks and saves the first failure of each kind. */
async function shrinkAndSave(
  rows: readonly RunRow[],
  options: SwarmCommandOptions,
  { terminal, caller }: CommandContext,
  pool: WorkerPool,
): Promise<void> {
  const draw = (seed: number) => drawExperiment(seed, drawOptionsOf(sizeOf(seed, options)))
  const failuresByKind = new Map<string, { readonly row: RunRow; readonly violated: Violation }>()
  for (const row of rows) {
    for (const violated of row.violations) {
      const kind = `${violated.invariant} ${violated.oracle}`
      if (!failuresByKind.has(kind)) failuresByKind.set(kind, { row, violated })
    }
  }
  const failures = [...failuresByKind.values()].slice(0, VIOLATION_KINDS_SHRUNK_MAX)
  if (failures.length === 0) return
  terminal.printError(`shrinking ${failures.length === 1 ? 'the failure' : 'the failures'} …`)
  const jobs = failures.map(({ row, violated }) =>
    pool.run({ type: 'shrink', experiment: draw(row.seed), violated }),
  )
  for (const job of jobs) {
    const { experiment, violated } = await job
    const file = saveRegression({ experiment, violated }, options.save)
    const { faults, workload, nodes } = experiment
    terminal.printError(
      `${file}: ${formatCount(faults.length)} faults, ${workload.length} flows, ${nodes} nodes; ${formatViolation(violated)}`,
    )
    terminal.printError(`  repeat: ${caller} run ${file}`)
  }
}

function saveRegression(regression: Regression, saveFolder: string | undefined): string {
  const folder = saveFolder ?? (existsSync(REGRESSIONS_FOLDER) ? REGRESSIONS_FOLDER : '.')
  const file = join(folder, regressionName(regression))
  try {
    mkdirSync(folder, { recursive: true })
    writeFileSync(file, `${JSON.stringify(regression, null, 2)}\n`)
  } catch (cause) {
    const why = errorMessage(cause)
    throw new CommandError(`cannot save ${file}: ${why}`, { exit: 'configuration', cause })
  }
  return file
}

function missingCoverage(seeds: number, coverage: CoverageCounts): string[] {
  if (seeds < FULL_COVERAGE_SEEDS) return []
  return COVERAGE_POINTS.filter((point) => coverage[point] === 0)
}

function judgedLines(shares: readonly JudgedShare[]): string[] {
  const idle = [...ORACLES, ...boundedOracles(() => 0)].filter(({ name }) => {
    return !shares.some(({ oracle }) => oracle.split(':')[0] === name)
  })
  return alignColumns([
    ['invariant', 'oracle', 'cases', 'judged'],
    ...shares.map(({ invariant, oracle, cases, judged }) => {
      return [`${invariant}`, oracle, formatCount(cases), `${Math.floor((100 * judged) / cases)} %`]
    }),
    ...idle.map(({ invariant, name }) => [`${invariant}`, name, '0', '-']),
  ])
}

function summaryLines(
  rows: readonly RunRow[],
  coverage: CoverageCounts,
  judged: readonly JudgedShare[],
  progress: ProgressReporter,
): string[] {
  const bounded = rows.filter(({ bound }) => bound > 0)
  const tightest = bounded.reduce((max, row) => Math.max(max, row.overshoot / row.bound), 0)
  const highest = rows.reduce((max, row) => Math.max(max, row.overshoot), 0)
  const seeds = `seeds ${rows[0]?.seed} to ${rows.at(-1)?.seed}`
  return [
    ...alignColumns(COVERAGE_POINTS.map((point) => [point, formatCount(coverage[point])])),
    '',
    ...judgedLines(judged),
    '',
    seeds,
    `${formatCount(rows.filter(({ violations }) => violations.length > 0).length)} of ${formatCount(rows.length)} seeds violated an invariant`,
    `highest overshoot ${formatTokens(highest)} tokens, at most ${formatBoundShare(tightest)} of a bound`,
    progress.summary,
  ]
}
