import { bundleFloor } from './floor/bundle-floor.ts'
import { BackgroundLoad } from './harness/background-load.ts'
import { backgroundLoadText, reportHeading } from './harness/machine.ts'
import { parseArgumentsOrPrintUsage, parseBenchFlags } from './harness/parse-arguments.ts'
import { TestBed } from './harness/test-bed.ts'
import { Documents } from './results/documents.ts'
import { jsonLine, type Result, summary, table, tablesOf } from './results/report.ts'
import { type Benchmark, FULL, QUICK, type Row, type Scale, skipped } from './results/row.ts'

const FLAGS = `[--only <row or subject>]... [--quick] [--json] [--floor] [--write]

  --only   measure these rows only; a subject stands for all its rows
  --quick  shorter rounds: some minutes in all, and less to rely on
  --json   the report on standard error, and one line of JSON on standard output
  --floor  measures the smallest program with Weir's packages instead: for weight and workers
  --write  puts the tables into the documents, if the machine was quiet. Without --only: all subjects with a table`

interface BenchOptions {
  readonly scale: Scale
  readonly json: boolean
  readonly floor: boolean
  readonly write: boolean
  readonly rows: ReadonlySet<string>
}

/** @throws Error that says what is wrong and which rows there are. */
function parseOptions(
  benchmarks: readonly Benchmark[],
  args: readonly string[],
): BenchOptions | 'help' {
  const { only, quick, json, floor, write, help } = parseBenchFlags(args)
  if (help) return 'help'
  const all = benchmarks.flatMap(({ rows }) => rows.map((row) => row.name))
  const withTables = benchmarks.filter(({ rows }) => rows.some(({ mark }) => mark !== undefined))
  const names = only.length > 0 ? only : (write ? withTables : benchmarks).map(({ name }) => name)
  const rows = names.flatMap((name) => metricsNamed(benchmarks, name, all))
  if (write) assertWritable(withTables, rows)
  return { scale: quick ? QUICK : FULL, json, floor, write, rows: new Set(rows) }
}

/** @throws Error if no row has a table, or the documents are from another machine. */
function assertWritable(withTables: readonly Benchmark[], names: readonly string[]): void {
  const rows = withTables.flatMap((subject) => subject.rows)
  if (!rows.some(({ name, mark }) => mark !== undefined && names.includes(name))) {
    const subjects = withTables.map(({ name }) => name).join(', ')
    throw new Error(`--write needs a subject with a table: ${subjects}`)
  }
  new Documents().assertSameMachine()
}

function metricsNamed(
  benchmarks: readonly Benchmark[],
  name: string,
  all: readonly string[],
): readonly string[] {
  const rows = benchmarks.find((subject) => subject.name === name)?.rows.map((row) => row.name)
  if (rows !== undefined) return rows
  if (all.includes(name)) return [name]
  const subjects = benchmarks.map((subject) => subject.name)
  throw new Error(
    `--only ${name}: there is no such row. Subjects: ${subjects.join(', ')}. Rows: ${all.join(', ')}.`,
  )
}

async function measure(
  benchmarks: readonly Benchmark[],
  { scale, rows, write }: BenchOptions,
): Promise<Result[]> {
  const results: Result[] = []
  const isWanted = (row: Row) => rows.has(row.name)
  for (const subject of benchmarks) {
    const wanted = subject.rows.filter(isWanted)
    if (wanted.length === 0) continue
    const startMs = performance.now()
    const bystanders = new BackgroundLoad()
    const readings = await TestBed.with((stand) => subject.measure(stand, scale, isWanted))
    console.error(
      `measured ${subject.name} in ${Math.round((performance.now() - startMs) / 1_000)} s`,
    )
    const own = wanted.map((row): Result => {
      const reading = typeof readings === 'string' ? skipped(readings) : readings[row.name]
      if (reading === undefined) throw new Error(`${row.name} was not measured`)
      return { row, reading }
    })
    if (write) writeTables(subject.name, own, bystanders.share())
    results.push(...own)
  }
  return results
}

/** A failure sets the exit code, and the other subjects are still measured. */
function writeTables(name: string, results: readonly Result[], share: number | undefined): void {
  try {
    const tables = tablesOf(results)
    const missing = results.find(({ row: { mark } }) => mark !== undefined && !(mark in tables))
    if (missing !== undefined) throw new Error(`${missing.row.name} has no table to write`)
    new Documents().write(tables, share)
  } catch (error) {
    console.error(`${name}: ${error instanceof Error ? error.message : error}`)
    process.exitCode = 1
  }
}

/** Measures the rows that the command line selects, and prints them. `script` is the name for npm. */
export async function runCommand(
  script: string,
  benchmarks: readonly Benchmark[],
  { hasRounds = true } = {},
): Promise<void> {
  // `exit` ends all processes that a benchmark has started.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))
  const args = process.argv.slice(2)
  const usage = `npm run ${script} -- ${FLAGS}`
  const wish = parseArgumentsOrPrintUsage((words) => parseOptions(benchmarks, words), args, usage)
  if (wish === undefined) return
  if (wish.floor) TestBed.program = await bundleFloor()
  const print = wish.json ? console.error : console.log
  print(`${reportHeading(script, args, hasRounds ? wish.scale : undefined)}\n`)
  const bystanders = new BackgroundLoad()
  const results = await measure(benchmarks, wish)
  const meanwhile = backgroundLoadText(bystanders.share())
  for (const lines of Object.values(tablesOf(results))) print(`\n${lines.join('\n')}`)
  print(`\n${table(results)}\n\n${summary(results)}; meanwhile ${meanwhile}`)
  if (wish.json) console.log(jsonLine(results))
}
