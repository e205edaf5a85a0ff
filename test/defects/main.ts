import { readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { parseArgumentsOrPrintUsage } from '../../bench/harness/parse-arguments.ts'
import { DEFECTS } from './all.ts'
import { Build } from './build.ts'
import { type Defect, planted } from './defect.ts'
import { recordedTrial, withTable } from './docs-table.ts'
import type { Hunted } from './hunt.ts'
import { measureRates } from './rates/detection-rates.ts'
import type { SeedsToRun } from './rates/run-seeds.ts'
import { controlText, type Result, type Row, resultText, rowOf, summary, table } from './report.ts'

const USAGE = `npm run defects -- [--only <name>]... [--seeds <n>] [--control <n>] [--json] [--write]
npm run defects -- --rates <first seed> [--seeds <n>] [--invariant <n>]...

  --only     test only these defects
  --seeds    number of seeds per defect (default: 200)
  --control  number of seeds for the core without a defect, which is tested first (default: 20)
  --json     print one line of JSON on standard output, everything else on standard error
  --write    write the table into test/defects/README.md; requires all defects
  --rates    print how many random experiments detect each gross error
  --invariant  with --rates: use only the checkers of these invariants`

const RESULTS = 'test/defects/README.md'
const WORKERS = 2

interface Wish {
  readonly defects: readonly Defect[]
  readonly seeds: number
  readonly control: number
  readonly json: boolean
  readonly write: boolean
}

/**
 * @throws Error that says what is wrong.
 */
function wishOf(args: readonly string[]): Wish | SeedsToRun | 'help' {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', multiple: true, default: [] },
      seeds: { type: 'string', default: '200' },
      control: { type: 'string', default: '20' },
      json: { type: 'boolean', default: false },
      write: { type: 'boolean', default: false },
      rates: { type: 'string' },
      invariant: { type: 'string', multiple: true, default: [] },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  if (values.help) return 'help'
  const { only, json, write } = values
  if (write && only.length > 0) throw new Error('--write requires all defects: remove --only')
  const seeds = wholeOf('--seeds', values.seeds)
  if (values.rates !== undefined) {
    if (json || write || only.length > 0)
      throw new Error('--rates allows only --seeds and --invariant')
    const first = wholeOf('--rates', values.rates)
    const invariants = values.invariant.map((text) => wholeOf('--invariant', text))
    return { seeds: Array.from({ length: seeds }, (_, at) => first + at), invariants }
  }
  if (values.invariant.length > 0) throw new Error('--invariant requires --rates')
  const control = wholeOf('--control', values.control)
  const defects = defectsCalled(only)
  // Fails immediately, and not after minutes of searching for other defects.
  for (const defect of defects) planted(defect, process.cwd())
  return { defects, seeds, control, json, write }
}

function wholeOf(option: string, text: string): number {
  const number = Number(text)
  if (!Number.isInteger(number) || number < 0) throw new Error(`${option} is not a number: ${text}`)
  return number
}

function defectsCalled(names: readonly string[]): readonly Defect[] {
  if (names.length === 0) return DEFECTS
  return names.map((name) => {
    const defect = DEFECTS.find((one) => one.name === name)
    if (defect !== undefined) return defect
    const known = DEFECTS.map((one) => one.name).join(', ')
    throw new Error(`there is no defect ${JSON.stringify(name)} (known: ${known})`)
  })
}

/** Processes the items in order, a few at a time. */
async function inTurn<Item>(items: readonly Item[], work: (item: Item) => Promise<void>) {
  const waiting = [...items]
  const worker = async () => {
    for (let item = waiting.shift(); item !== undefined; item = waiting.shift()) await work(item)
  }
  await Promise.all(Array.from({ length: WORKERS }, worker))
}

async function hunted(defect: Defect, seeds: number, sound: Build): Promise<Result> {
  const startedMs = performance.now()
  const build = await sound.with(defect)
  try {
    const { scenarios: likely, invariant } = defect
    const first = recordedTrial(readFileSync(RESULTS, 'utf8'), defect.name)
    const wish = { first, likely, seeds, invariant, sound: sound.examineUrl }
    const found = await build.hunt(wish)
    return { defect, hunted: found, tookMs: performance.now() - startedMs }
  } finally {
    build.remove()
  }
}

/** Returns whether all defects were caught and the build without defects has no violation. */
async function run({ defects, seeds, control, json, write }: Wish): Promise<boolean> {
  const say = json ? console.error : console.log
  const sound = await Build.of(process.cwd())
  try {
    const controlled: Hunted = await sound.hunt({ likely: [], seeds: control })
    say(controlText(controlled, control))
    const results = new Map<string, Result>()
    await inTurn(defects, async (defect) => {
      const result = await hunted(defect, seeds, sound)
      results.set(defect.name, result)
      say(resultText(result))
    })
    const rows: Row[] = defects.map(({ name }) => rowOf(results.get(name) as Result))
    say(`\n${table(rows)}\n\n${summary(rows)}`)
    if (json) console.log(JSON.stringify({ control: controlled, rows }))
    if (write) writeFileSync(RESULTS, withTable(readFileSync(RESULTS, 'utf8'), rows))
    return controlled.found.length === 0 && rows.every(({ caught }) => caught !== undefined)
  } finally {
    sound.remove()
  }
}

const wish = parseArgumentsOrPrintUsage(wishOf, process.argv.slice(2), USAGE)
if (wish !== undefined) {
  const isMet = await ('defects' in wish ? run(wish) : measureRates(wish, WORKERS, console.log))
  if (!isMet) process.exitCode = 1
}
