import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { bundleFloor } from '../floor/bundle-floor.ts'
import { BackgroundLoad } from '../harness/background-load.ts'
import { cores } from '../harness/cores.ts'
import { backgroundLoadText, reportHeading } from '../harness/machine.ts'
import { parseArgumentsOrPrintUsage, parseBenchFlags } from '../harness/parse-arguments.ts'
import { findProgram, versionOf } from '../harness/program.ts'
import { TestBed } from '../harness/test-bed.ts'
import { root } from '../harness/weir-process.ts'
import { Documents, type Sections } from '../results/documents.ts'
import { type Accuracy, accuracyOf, KEYS, LIMIT, TIMES_THE_LIMIT } from './accuracy.ts'
import { application } from './application/comparison.ts'
import { typical } from './application/typical.ts'
import { renderComparisonChart } from './chart.ts'
import type { Comparison, ComparisonResult, ComparisonScale } from './comparison.ts'
import type { Competitor } from './competitor.ts'
import { COMPETITORS } from './competitors.ts'
import { gateways } from './gateway/comparison.ts'
import { gubernatorComparison } from './gubernator/comparison.ts'
import { pythonClients } from './python/comparison.ts'
import { rateguard } from './rateguard.ts'
import { redisClients } from './redis-clients/comparison.ts'
import { sentinel } from './sentinel/comparison.ts'
import { EQUAL_RATE, type Failures, measureSpeeds } from './speed.ts'
import { type CompetitorResult, tableOf } from './table.ts'

/** Those with a table of their own. */
const COMPARISONS: readonly Comparison[] = [
  typical,
  sentinel,
  application,
  gubernatorComparison,
  rateguard,
  gateways,
  redisClients,
  pythonClients,
]
const COMPARISON_NAMES = COMPARISONS.map(({ name }) => name)

/** Stands for all of `COMPETITORS`: in `--only`, and at the place of their table. */
const LIMITERS = 'limiters'
const PICTURE = 'bench/peers/peers.svg'

const USAGE = `npm run bench:peers -- [--only <limiter>]... [--quick] [--json] [--floor] [--write]

  --only   these limiters, and no others: ${COMPETITORS.map(({ name }) => name).join(', ')}; all of them: ${LIMITERS}.
           With tables of their own: ${COMPARISON_NAMES.join(', ')}
  --quick  shorter rounds: some minutes, and less to rely on
  --json   one line of JSON on standard output, everything else on standard error
  --floor  measures the smallest program with Weir's packages instead: for gubernator
  --write  puts the tables into the documents, if the machine was quiet. Without --only: all that have a place there`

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
  readonly write: boolean
}

/** @throws Error that says what is wrong. */
function parseOptions(args: readonly string[]): BenchOptions | 'help' {
  const { only, quick, json, floor, write, help } = parseBenchFlags(args)
  if (help) return 'help'
  const known = [...COMPETITORS.map(({ name }) => name), LIMITERS, ...COMPARISON_NAMES]
  const unknown = only.find((name) => !known.includes(name))
  if (unknown !== undefined) {
    throw new Error(`--only ${unknown}: there is no such limiter. There are: ${known.join(', ')}.`)
  }
  const possible = write ? writableOf(known) : known
  if (only.some((name) => !possible.includes(name))) {
    throw new Error(`--write needs a table that a document has: ${possible.join(', ')}`)
  }
  const names = only.length > 0 ? only : possible
  const peers = COMPETITORS.filter(({ name }) => names.includes(LIMITERS) || names.includes(name))
  const comparisons = COMPARISONS.filter(({ name }) => names.includes(name))
  return { peers, comparisons, scale: quick ? QUICK : FULL, json, floor, write }
}

/** @throws Error if the documents are from another machine. */
function writableOf(names: readonly string[]): string[] {
  const documents = new Documents()
  documents.assertSameMachine()
  return names.filter((name) => documents.has(name))
}

/** There are many limiters, and they differ by large factors. */
function limitersScale(scale: ComparisonScale): ComparisonScale {
  const [rounds, warmUpMs] = [Math.min(scale.rounds, 5), Math.min(scale.warmUpMs, 5_000)]
  return { ...scale, rounds, warmUpMs, times: 1 }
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

/** The method, and the programs that are no packages of the lockfile. */
function about(peers: readonly Competitor[], scale: ComparisonScale): string {
  const programs = new Map(peers.flatMap((peer) => peer.programs.map((it) => [it.name, it])))
  const versions = [...programs.values()].map(
    (it) => `${it.name} ${versionOf(it.name, it.versionFlag)}`,
  )
  const { rounds, roundMs, durationMs } = scale
  return [
    ...(versions.length > 0 ? [`${versions.join('; ')}.`] : []),
    `Speed: medians of ${rounds} interleaved rounds of ${roundMs / 1_000} s; latency at ${EQUAL_RATE.toLocaleString('en')} requests/s; ${cores().description}.`,
    `Accuracy: ${LIMIT.perSecond}/s of each of ${KEYS} keys, ${TIMES_THE_LIMIT} times that offered for ${durationMs / 1_000} s, the kill in the middle; one run.`,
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
  for (const comparison of options.comparisons) {
    compared.set(comparison.name, await compare(comparison, options, failures, print))
  }
  const findings = options.peers.length > 0 ? await comparePeers(options, failures, print) : []
  if (options.json) {
    const named = findings.map((finding) => ({ ...finding, peer: finding.peer.name }))
    console.log(JSON.stringify({ findings: named, ...Object.fromEntries(compared) }))
  }
  for (const [name, error] of failures) console.error(`\n${name} failed:`, error)
  if (failures.size > 0) process.exitCode = 1
}

type Print = (text: string) => void

async function comparePeers(
  { peers, scale: fullScale, write }: BenchOptions,
  failures: Failures,
  print: Print,
): Promise<readonly CompetitorResult[]> {
  const scale = limitersScale(fullScale)
  const backgroundLoad = new BackgroundLoad()
  const findings = await measure(peers, scale, failures)
  const share = backgroundLoad.share()
  const result = { findings, table: tableOf(findings), about: about(peers, scale) }
  const sections = sectionsOf(LIMITERS, result)
  print(resultText(sections, share))
  if (!write) return findings
  try {
    const skipped = findings.find((finding) => finding.skipped !== undefined)
    if (skipped !== undefined) throw new Error(`nothing is written without ${skipped.peer.title}`)
    const svg = await renderComparisonChart(findings)
    new Documents().write(sections, share)
    writeFileSync(join(root, PICTURE), `${svg}\n`)
  } catch (error) {
    failures.set(LIMITERS, error)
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
      if (write) throw new Error(`nothing is written: ${result}`)
      print(`\n${subject} skipped: ${result}`)
      return result
    }
    const share = backgroundLoad.share()
    const sections = sectionsOf(name, result)
    print(resultText(sections, share))
    if (write) new Documents().write(sections, share)
    return result.findings
  } catch (error) {
    failures.set(name, error)
    return undefined
  }
}

function sectionsOf(name: string, { table, details, about }: ComparisonResult): Sections {
  return { [name]: table, [`${name}-method`]: [about, ...(details ? ['', ...details] : [])] }
}

/** For the terminal. */
function resultText(sections: Sections, share: number | undefined): string {
  const lines = Object.values(sections).flatMap((section) => ['', ...section])
  return [...lines, '', `While it was measured ${backgroundLoadText(share)}.`].join('\n')
}

// At a signal, ends all processes that it has started.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

await main(process.argv.slice(2))
