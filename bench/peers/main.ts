import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readSection, replaceSection } from '../../sim/command/output/markdown-section.ts'
import { bundleFloor } from '../floor/bundle-floor.ts'
import { BackgroundLoad } from '../harness/background-load.ts'
import { cores } from '../harness/cores.ts'
import {
  backgroundLoadText,
  busyMachineWarning,
  machineText,
  reportHeading,
} from '../harness/machine.ts'
import { parseArgumentsOrPrintUsage, parseBenchFlags } from '../harness/parse-arguments.ts'
import { findProgram, versionOf } from '../harness/program.ts'
import { TestBed } from '../harness/test-bed.ts'
import { type Accuracy, accuracyOf, KEYS, LIMIT, TIMES_THE_LIMIT } from './accuracy.ts'
import { application } from './application/comparison.ts'
import { typical } from './application/typical.ts'
import { renderComparisonChart } from './chart.ts'
import type { Comparison, ComparisonScale } from './comparison.ts'
import type { Competitor } from './competitor.ts'
import { COMPETITORS } from './competitors.ts'
import { gateways } from './gateway/comparison.ts'
import { gubernatorComparison } from './gubernator/comparison.ts'
import { pythonClients } from './python/comparison.ts'
import { redisClients } from './redis-clients/comparison.ts'
import { EQUAL_RATE, type Failures, measureSpeeds } from './speed.ts'
import { type CompetitorResult, tableOf } from './table.ts'

/** Those with a table of their own. */
const COMPARISONS: readonly Comparison[] = [
  typical,
  application,
  gubernatorComparison,
  gateways,
  redisClients,
  pythonClients,
]
const COMPARISON_NAMES = COMPARISONS.map(({ name }) => name)

/** The place of the main table in a document, and its picture beside the document. */
const MARK = 'peers'
const PICTURE = '../images/peers.svg'
const TARGETS_FILE = 'bench/README.md'

const USAGE = `npm run bench:peers -- [--only <limiter>]... [--quick] [--json] [--floor] [--write <file>]

  --only   these limiters, and no others: ${COMPETITORS.map(({ name }) => name).join(', ')}.
           With tables of their own: ${COMPARISON_NAMES.join(', ')}
  --quick  shorter rounds: some minutes, and less to rely on
  --json   one line of JSON on standard output, everything else on standard error
  --floor  measures the smallest program with Weir's packages instead: for gubernator
  --write  puts the table between its marks in this Markdown file, and the picture beside it; needs all limiters, or only tables of their own.
           Targets go into ${TARGETS_FILE}`

/**
 * A turn is a second: the first moments after a rest are slow, and with so many contenders the
 * rests are long.
 */
const FULL: ComparisonScale = {
  rounds: 9,
  roundMs: 1_000,
  warmUpMs: 8_000,
  times: 3,
  settleMs: 5_000,
  durationMs: 5_300,
}
const QUICK: ComparisonScale = {
  rounds: 3,
  roundMs: 200,
  warmUpMs: 500,
  times: 1,
  settleMs: 1_000,
  durationMs: 2_300,
}

interface BenchOptions {
  readonly peers: readonly Competitor[]
  readonly comparisons: readonly Comparison[]
  readonly scale: ComparisonScale
  readonly json: boolean
  readonly floor: boolean
  readonly write: string | undefined
}

/** @throws Error that says what is wrong. */
function parseOptions(args: readonly string[]): BenchOptions | 'help' {
  const { only, quick, json, floor, write, help } = parseBenchFlags(args)
  if (help) return 'help'
  const hasAll = only.length === 0
  if (write !== undefined) {
    if (!hasAll && only.some((name) => !COMPARISON_NAMES.includes(name))) {
      const names = COMPARISON_NAMES.join(' or ')
      throw new Error(`--write needs all limiters: leave out --only, or use it with ${names}`)
    }
    // Throws before the measurement if the document has no place for a table.
    const marks = hasAll ? [MARK, ...COMPARISON_NAMES] : only
    for (const mark of marks) readSection(readFileSync(write, 'utf8'), mark)
  }
  const known = [...COMPETITORS.map(({ name }) => name), ...COMPARISON_NAMES]
  const unknown = only.find((name) => !known.includes(name))
  if (unknown !== undefined) {
    throw new Error(`--only ${unknown}: there is no such limiter. There are: ${known.join(', ')}.`)
  }
  const peers = COMPETITORS.filter(({ name }) => hasAll || only.includes(name))
  const comparisons = COMPARISONS.filter(({ name }) => hasAll || only.includes(name))
  return { peers, comparisons, scale: quick ? QUICK : FULL, json, floor, write }
}

/**
 * A program that is not here costs its limiters their rows; anything else that goes wrong is in
 * `failures`, too.
 */
async function measure(
  peers: readonly Competitor[],
  scale: ComparisonScale,
  failures: Failures,
): Promise<readonly CompetitorResult[]> {
  const missing = new Map(peers.map(({ name, programs }) => [name, whyMissing(programs)]))
  const present = peers.filter(({ name }) => missing.get(name) === undefined)
  console.error(`measuring the speed of ${present.length} limiters ...`)
  const found = await measureSpeeds(present, scale, failures)
  const accuracies = new Map<string, Accuracy>()
  for (const peer of present) {
    console.error(`measuring the accuracy of ${peer.title} ...`)
    try {
      accuracies.set(peer.name, await accuracyOf(peer, scale))
    } catch (error) {
      failures.set(peer.name, error)
    }
  }
  return peers.map((peer) => ({
    peer,
    speeds: found.filter((speed) => speed.peer === peer.name),
    accuracy: accuracies.get(peer.name),
    skipped: missing.get(peer.name) ?? (failures.has(peer.name) ? 'it failed' : undefined),
  }))
}

function whyMissing(programs: Competitor['programs']): string | undefined {
  const found = programs.map(({ name, versionFlag }) => findProgram(name, versionFlag))
  return found.find((one) => one !== true)
}

/** The machine, and the programs that are no packages of the lockfile. */
function about({ peers, scale }: BenchOptions): string {
  const programs = new Map(peers.flatMap((peer) => peer.programs.map((it) => [it.name, it])))
  const versions = [...programs.values()].map(
    (it) => `${it.name} ${versionOf(it.name, it.versionFlag)}`,
  )
  const { rounds, roundMs, times, durationMs } = scale
  return [
    `${[machineText(), ...versions].join('; ')}.`,
    `Speed: medians of ${rounds} interleaved rounds of ${roundMs / 1_000} s; latency at ${EQUAL_RATE.toLocaleString('en')} requests/s, a tenth of it for batches; ${cores().description}.`,
    `Accuracy: ${LIMIT.perSecond}/s of each of ${KEYS} keys, ${TIMES_THE_LIMIT} times that offered for ${durationMs / 1_000} s, the kill in the middle; ${times === 1 ? 'once' : `medians of ${times} times, the most that failed`}.`,
  ].join('\n')
}

async function main(args: readonly string[]): Promise<void> {
  const options = parseArgumentsOrPrintUsage(parseOptions, args, USAGE)
  if (options === undefined) return
  if (options.floor) TestBed.program = await bundleFloor()
  const print = options.json ? console.error : console.log
  print(`${reportHeading('bench:peers', args, options.scale)}\n`)
  const failures: Failures = new Map()
  const compared = new Map<string, unknown>()
  const compareAll = async (comparisons: readonly Comparison[]) => {
    for (const comparison of comparisons) {
      compared.set(comparison.name, await compare(comparison, options, failures, print))
    }
  }
  // The table of the application comes first.
  await compareAll(options.comparisons.filter((one) => one === application))
  const findings = options.peers.length > 0 ? await comparePeers(options, failures, print) : []
  await compareAll(options.comparisons.filter((one) => one !== application))
  if (options.json) {
    const named = findings.map((finding) => ({ ...finding, peer: finding.peer.name }))
    console.log(JSON.stringify({ findings: named, ...Object.fromEntries(compared) }))
  }
  for (const [name, error] of failures) console.error(`\n${name} failed:`, error)
  if (failures.size > 0) process.exitCode = 1
}

type Print = (text: string) => void

async function comparePeers(
  options: BenchOptions,
  failures: Failures,
  print: Print,
): Promise<readonly CompetitorResult[]> {
  const backgroundLoad = new BackgroundLoad()
  const findings = await measure(options.peers, options.scale, failures)
  const table = tableOf(findings)
  const text = about(options)
  const share = backgroundLoad.share()
  print(resultText(table, text, share))
  if (options.write !== undefined && !options.peers.some(({ name }) => failures.has(name))) {
    const svg = await renderComparisonChart(findings)
    const picture = `![Speed and accuracy of each](${PICTURE})`
    writeSection(options.write, MARK, [
      text,
      ...busyMachineWarning(share),
      '',
      ...table,
      '',
      picture,
    ])
    writeFileSync(join(dirname(options.write), PICTURE), `${svg}\n`)
  }
  return findings
}

/** Returns the findings, or why there are none. */
async function compare(
  { name, subject, measure: measureAll }: Comparison,
  { scale, write }: BenchOptions,
  failures: Failures,
  print: Print,
): Promise<unknown> {
  console.error(`measuring ${subject} ...`)
  const backgroundLoad = new BackgroundLoad()
  try {
    const result = await measureAll(scale)
    if (typeof result === 'string') {
      print(`\n${subject} skipped: ${result}`)
      return result
    }
    const { findings, about: load, table, targets } = result
    const text = `${machineText()}; ${load}`
    const share = backgroundLoad.share()
    print(resultText(targets === undefined ? table : [...table, '', ...targets], text, share))
    if (write !== undefined) {
      writeSection(write, name, [text, ...busyMachineWarning(share), '', ...table])
      if (targets !== undefined) writeSection(TARGETS_FILE, `${name}-targets`, targets)
    }
    return findings
  } catch (error) {
    failures.set(name, error)
    return undefined
  }
}

/** For the terminal. */
function resultText(table: readonly string[], method: string, share: number | undefined): string {
  return ['', ...table, '', method, `While it was measured ${backgroundLoadText(share)}.`].join(
    '\n',
  )
}

function writeSection(file: string, mark: string, lines: readonly string[]): void {
  writeFileSync(file, replaceSection(readFileSync(file, 'utf8'), mark, ['', ...lines, '']))
}

// At a signal, ends all processes that it has started.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

await main(process.argv.slice(2))
