import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { createClient } from '../../src/sdk/client/index.ts'
import { keysByOwner, startCluster } from '../harness/cluster.ts'
import { type ServedNode, TestBed } from '../harness/test-bed.ts'
import { WEIR_COMMAND } from '../harness/weir-process.ts'
import { KEYS, NEVER_REFUSED, RULE } from '../load/workload.ts'
import { markdownTable } from '../results/markdown-table.ts'
import { numberText } from '../results/row.ts'

// Counts what one forwarded check causes at three nodes together. Each argument is a build to compare.

type Counts = Record<string, number>
type Check = () => Promise<unknown>

const RUN_MS = 5_000
const POLL_MS = 10

/** Each load returns the number of its checks. Fixed rates keep the share of gossip equal for all builds. */
const LOADS: Readonly<Record<string, (check: Check) => Promise<number>>> = {
  '64 at once, 6,400/s': (check) => play(check, 64, 10),
  '1 at once, 100/s': (check) => play(check, 1, 10),
}

async function play(check: Check, atOnce: number, everyMs: number): Promise<number> {
  const startMs = performance.now()
  const turns = RUN_MS / everyMs
  for (let turn = 1; turn <= turns; turn++) {
    await Promise.all(Array.from({ length: atOnce }, check))
    await delay(Math.max(0, startMs + turn * everyMs - performance.now()))
  }
  return turns * atOnce
}

async function countsOf({ pid, admin }: ServedNode, folder: string): Promise<Counts> {
  const file = join(folder, `${pid}.json`)
  rmSync(file, { force: true })
  process.kill(pid, 'SIGWINCH')
  while (!existsSync(file)) await delay(POLL_MS)
  const metrics = await (await fetch(`${admin}/metrics`)).text()
  const metricOf = (pattern: string) =>
    Number(new RegExp(`^${pattern} (.+)`, 'm').exec(metrics)?.[1])
  return {
    ...(JSON.parse(readFileSync(file, 'utf8')) as Counts),
    'of them gossip, before relays': metricOf('rate_limiter_gossip_bytes_total\\{.*"sent".*\\}'),
    'ticks of the core': metricOf('rate_limiter_event_loop_lag_seconds_count\\S*'),
  }
}

/** The counts of one check, by load. */
async function measure(stand: TestBed): Promise<Counts[]> {
  process.env.HOP_COUNTS = stand.folder
  const limit = { ...NEVER_REFUSED, leases: false }
  const nodes = await startCluster(stand, ['server', 'load', 'load'], { limit })
  const byOwner = await keysByOwner(nodes[0], KEYS)
  const [ofSecond = [], ofThird = []] = [byOwner.get('n2'), byOwner.get('n3')]
  const keys = ofSecond.flatMap((key, at) => [key, ofThird[at] ?? key])
  const client = createClient({ url: nodes[0].url, onFailure: 'closed', deadlineMs: RUN_MS })
  let next = 0
  const check = () => client.check({ rule: RULE, key: keys[next++ % keys.length] as string })
  const read = () => Promise.all(nodes.map((node) => countsOf(node, stand.folder)))
  const sum = (all: Counts[], name: string) => all.reduce((n, one) => n + (one[name] ?? 0), 0)
  const results: Counts[] = []
  for (const load of Object.values(LOADS)) {
    await load(check)
    const before = await read()
    const checks = await load(check)
    const after = await read()
    const perCheck = (name: string) => [name, (sum(after, name) - sum(before, name)) / checks]
    results.push(Object.fromEntries(Object.keys(after[0] ?? {}).map(perCheck)))
  }
  await client.close()
  return results
}

// Storing the compiled code would count as written bytes.
process.env.NODE_DISABLE_COMPILE_CACHE = '1'
process.env.NODE_OPTIONS = `--import=${new URL('counters.js', import.meta.url)}`
for (const program of [...process.argv.slice(2).map((path) => resolve(path)), WEIR_COMMAND]) {
  const results = await TestBed.with(measure, program)
  const rows = Object.keys(results[0] ?? {}).map((name) => [
    name,
    ...results.map((counts) => numberText(counts[name] ?? Number.NaN)),
  ])
  const table = markdownTable(['one forwarded check', ...Object.keys(LOADS)], rows, 1)
  process.stdout.write(`${program}\n\n${table.join('\n')}\n\n`)
}
