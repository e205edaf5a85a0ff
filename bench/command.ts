import { readFileSync, writeFileSync } from 'node:fs'
import { readSection } from '../sim/command/output/markdown-section.ts'
import { bundleFloor } from './floor/bundle-floor.ts'
import { BackgroundLoad } from './harness/background-load.ts'
import {
  backgroundLoadText,
  busyMachineWarning,
  machineText,
  reportHeading,
} from './harness/machine.ts'
import { parseArgumentsOrPrintUsage, parseBenchFlags } from './harness/parse-arguments.ts'
import { TestBed } from './harness/test-bed.ts'
import { jsonLine, type Result, summary, table, withTables } from './results/report.ts'
import { type Benchmark, FULL, QUICK, type Row, type Scale, skipped } from './results/row.ts'

const FLAGS = `[--only <row or subject>]... [--quick] [--json] [--floor] [--write <file>]

  --only   measure these rows only; a subject stands for all its rows
  --quick  shorter rounds: some minutes in all, and less to rely on
  --json   the report on standard error, and one line of JSON on standard output
  --floor  measures the smallest program with Weir's packages instead: for weight and workers
  --write  puts the tables of fleet or sizing between their marks in this Markdown file`

interface BenchOptions {
  readonly scale: Scale
  readonly json: boolean
  readonly floor: boolean
  readonly write: string | undefined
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
  const rows = only.length === 0 ? all : only.flatMap((name) => metricsNamed(benchmarks, name, all))
  if (write !== undefined) assertPlaces(benchmarks, write, rows)
  return { scale: quick ? QUICK : FULL, json, floor, write, rows: new Set(rows) }
}

/**
 * Said before anything is measured. @throws Error if no row has a table, or the document no place
 * for one.
 */
function assertPlaces(
  benchmarks: readonly Benchmark[],
  file: string,
  names: readonly string[],
): void {
  const rows = benchmarks.flatMap((subject) => subject.rows)
  const marks = rows.filter(({ name }) => names.includes(name)).flatMap(({ mark }) => mark ?? [])
  if (marks.length === 0)
    throw new Error('--write needs rows with a table: --only fleet or --only sizing')
  for (const mark of marks) readSection(readFileSync(file, 'utf8'), mark)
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
  { scale, rows }: BenchOptions,
): Promise<Result[]> {
  const results: Result[] = []
  const isWanted = (row: Row) => rows.has(row.name)
  for (const subject of benchmarks) {
    const wanted = subject.rows.filter(isWanted)
    if (wanted.length === 0) continue
    const startMs = performance.now()
    const readings = await TestBed.with((stand) => subject.measure(stand, scale, isWanted))
    console.error(
      `measured ${subject.name} in ${Math.round((performance.now() - startMs) / 1_000)} s`,
    )
    for (const row of wanted) {
      const reading = typeof readings === 'string' ? skipped(readings) : readings[row.name]
      if (reading === undefined) throw new Error(`${row.name} was not measured`)
      results.push({ row, reading })
    }
  }
  return results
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
  const backgroundShare = bystanders.share()
  const meanwhile = backgroundLoadText(backgroundShare)
  print(`\n${table(results)}\n\n${summary(results)}; meanwhile ${meanwhile}`)
  if (wish.json) console.log(jsonLine(results))
  if (wish.write !== undefined) {
    const about = [`${machineText()}.`, ...busyMachineWarning(backgroundShare)].join('\n')
    const text = readFileSync(wish.write, 'utf8')
    writeFileSync(wish.write, withTables(text, results, about))
  }
}
