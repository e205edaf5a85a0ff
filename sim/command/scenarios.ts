import type { ExitCode } from '../../src/base/terminal/exit-code.ts'
import { barChart } from '../charts/bar-chart.ts'
import { roundTo } from '../charts/format-number.ts'
import { type Report, tableOf } from '../charts/report.ts'
import { findScenario, SCENARIOS } from '../scenarios/all.ts'
import type { ClusterSetting } from '../scenarios/scenario.ts'
import { type CommandContext, commandLine } from './context.ts'
import { formatCount } from './output/format-number.ts'
import { ProgressReporter } from './output/progress.ts'
import { assertWritable, writeReportFiles } from './output/report-folder.ts'
import {
  failureLines,
  hasPassed,
  runSummaryOf,
  type ScenarioRuns,
  scenarioTable,
  unreachedLimitNotes,
  worstRun,
} from './output/run-summary.ts'
import { assertTableWritable, writeTable } from './output/scenario-table.ts'
import { scenarioCommand } from './repeat.ts'
import { scenarioExperiment } from './run-file.ts'
import type { RunRow } from './workers/job.ts'
import { WorkerPool } from './workers/worker-pool.ts'

export interface ScenarioCommandOptions {
  /** Undefined runs all scenarios. */
  readonly name: string | undefined
  /** The first seed. */
  readonly seed: number
  readonly seeds: number
  readonly setting: Partial<ClusterSetting>
  readonly json?: boolean
  readonly report?: string
  /** A Markdown file. The results replace the lines of its scenario table. */
  readonly write?: string
}

/** Runs scenarios with consecutive seeds. Any violation makes the command fail. */
export async function runScenarios(
  options: ScenarioCommandOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal } = context
  if (options.report !== undefined) await assertWritable(options.report)
  if (options.write !== undefined) await assertTableWritable(options.write)
  const names = options.name === undefined ? SCENARIOS.map(({ name }) => name) : [options.name]
  for (const name of names) scenarioExperiment(name, options.seed, options.setting)
  const repeat = (row: RunRow) =>
    scenarioCommand(context.caller, row.scenario, row.seed, options.setting)
  // Prints failures immediately, so that an interrupted command has reported them.
  const printFailures = (row: RunRow) => {
    if (hasPassed(row)) return
    context.screen.clear()
    for (const line of failureLines(row, repeat(row))) terminal.printError(line)
  }
  const { results, summary } = await runAll(names, options, context, printFailures)
  if (options.json) {
    const summaries = results
      .map(({ rows }) => worstRun(rows))
      .map((row) => runSummaryOf(row, repeat(row)))
    terminal.print(
      JSON.stringify(options.name === undefined ? { scenarios: summaries } : summaries[0]),
    )
  } else {
    for (const line of scenarioTable(results, terminal)) terminal.print(line)
    terminal.print('', summary)
  }
  if (options.write !== undefined) await writeTable(options.write, results)
  if (options.report !== undefined) {
    await writeReportFiles(scenarioReport(results, commandLine(context)), options.report, terminal)
  }
  return results.every(({ rows }) => rows.every(hasPassed)) ? 'ok' : 'failure'
}

async function runAll(
  names: readonly string[],
  options: ScenarioCommandOptions,
  { threads, screen }: CommandContext,
  onRow: (row: RunRow) => void,
): Promise<{ readonly results: readonly ScenarioRuns[]; readonly summary: string }> {
  const { seed, setting } = options
  const seedsOf = (name: string) =>
    options.name === undefined ? seedsFor(name, options.seeds) : options.seeds
  const runs = names.reduce((sum, name) => sum + seedsOf(name), 0)
  const pool = new WorkerPool(Math.min(threads, runs))
  const progress = new ProgressReporter(screen, () => pool.inProgress)
  progress.setCompletedShare(() => progress.done / runs)
  const runScenario = async (name: string): Promise<ScenarioRuns> => {
    const rows = Array.from({ length: seedsOf(name) }, async (_, index) => {
      const row = await pool.run({ type: 'scenario', name, seed: seed + index, setting })
      progress.add(row)
      onRow(row)
      return row
    })
    return { formula: findScenario(name).formula, rows: await Promise.all(rows) }
  }
  try {
    const results = await Promise.all(names.map(runScenario))
    return { results, summary: progress.summary }
  } finally {
    progress.end()
    await pool.close()
  }
}

/** In clusters above this size one seed takes as long as a hundred in small ones. */
const LARGE_NODES = 20
const LARGE_CLUSTER_SEED_SHARE = 1 / 20

/** When all scenarios run, those of large clusters get a twentieth of the seeds. */
function seedsFor(name: string, seeds: number): number {
  const { setting } = findScenario(name)
  return setting.nodes > LARGE_NODES ? Math.ceil(seeds * LARGE_CLUSTER_SEED_SHARE) : seeds
}

/** The scenarios as a report: each worst run with its bound. */
function scenarioReport(results: readonly ScenarioRuns[], command: string): Report {
  const rows = results.flatMap((result) => result.rows)
  const failed = rows.filter((row) => !hasPassed(row)).length
  const seeds = results[0]?.rows.length ?? 0
  const bars = results.map(({ rows: runs }) => {
    const { scenario: name, overshoot: value, bound } = worstRun(runs)
    return { name, value, bound }
  })
  const runs = `${results.length} ${results.length === 1 ? 'scenario' : 'scenarios'} with ${seeds} ${seeds === 1 ? 'seed' : 'seeds'} each`
  return {
    title: 'Measured overshoot and its bounds',
    lead: `${runs}, in virtual time. The overshoot is the number of tokens that the whole cluster admitted above the limit of one exact bucket. Each scenario has a bound for it, and all invariants are checked. ${failed === 0 ? 'All runs stayed within their bounds and violated no invariant.' : `${failed} of ${rows.length} runs exceeded their bound or violated an invariant.`}`,
    findings: unreachedLimitNotes(results).map((text) => ({ text })),
    command,
    facts: [
      { label: 'runs', value: formatCount(rows.length) },
      { label: 'events', value: formatCount(rows.reduce((sum, row) => sum + row.events, 0)) },
      { label: 'runs without violations', value: formatCount(rows.length - failed) },
    ],
    figures: [
      {
        id: 'bounds',
        title: 'Highest overshoot of each scenario, and its bound',
        caption:
          'The bar shows the highest overshoot of all seeds, the mark shows the bound. The bar must end before the mark.',
        spec: barChart(bars, { title: 'overshoot, tokens', scale: 'log' }),
      },
    ],
    tables: [
      tableOf({ title: 'Scenarios' }, results, {
        scenario: ({ rows: [first] }) => first?.scenario ?? '',
        'what happens': ({ rows: [first] }) => findScenario(first?.scenario ?? '').description,
        bound: ({ formula }) => formula,
        tokens: (result) => roundTo(worstRun(result.rows).bound, 1),
        worst: (result) => roundTo(worstRun(result.rows).overshoot, 1),
        'of seed': (result) => worstRun(result.rows).seed,
        verdict: (result) => (result.rows.every(hasPassed) ? 'within' : 'violated'),
      }),
    ],
  }
}
