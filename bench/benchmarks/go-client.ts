import { spawnSync } from 'node:child_process'
import { copyFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { cpuSeconds, totalCpuSeconds } from '../harness/cpu-time.ts'
import { freePort } from '../harness/program.ts'
import { findRedis, startRedis } from '../harness/redis-server.ts'
import type { TestBed } from '../harness/test-bed.ts'
import { CONNECTIONS, KEYS, NEVER_REFUSED, RULE } from '../load/workload.ts'
import { interleave, median, ratios, ratioText } from '../results/interleave.ts'
import { markdownTable } from '../results/markdown-table.ts'
import { type Benchmark, createFigure, type Figure, numberText, type Row } from '../results/row.ts'

const root = dirname(createRequire(import.meta.url).resolve('weir/package.json'))

const MODULES = [
  'github.com/go-redis/redis_rate/v10 v10.0.1',
  'github.com/redis/go-redis/v9 v9.24.1',
]

const ROWS = [CONNECTIONS, 1].map((inFlight): Row & { inFlight: number } => ({
  name: `go-${inFlight}`,
  measures: `a check from Go / with redis_rate and Redis, ${inFlight} at once: processor time of all processes`,
  unit: '×',
  ...(inFlight > 1 && { target: { atMost: 1.2 }, mark: 'go' }),
  inFlight,
}))

/** Microseconds of processor time for one check. */
interface Cost {
  readonly applicationUs: number
  readonly totalUs: number
}

/** What a check costs an application in Go. */
export const goClient: Benchmark = {
  name: 'go',
  rows: ROWS,
  async measure(stand, scale) {
    if (cpuSeconds(process.pid) === undefined) return 'this system has no processor times'
    const redisFound = findRedis()
    const built = redisFound === true ? build(stand) : redisFound
    if (built !== true) return built
    const redis = await startRedis(stand, 'server')
    const node = await stand.singleNode()
    const port = await freePort()
    const application = await stand.listener('load', port, [
      ...[join(stand.folder, 'program'), `-listen=127.0.0.1:${port}`, `-weir=${node.url}`],
      ...[`-redis=127.0.0.1:${redis.port}`, `-rule=${RULE}`, `-keys=${KEYS}`],
      ...[`-per-second=${NEVER_REFUSED.perSecond}`, `-connections=${CONNECTIONS}`],
    ])
    const figures: [name: string, Figure][] = []
    const rows: string[][] = []
    for (const { name, inFlight } of ROWS) {
      const url = `http://127.0.0.1:${port}/?inFlight=${inFlight}`
      const { Weir, Redis } = await interleave(scale, {
        Weir: (ms) => costOf(`${url}&limiter=weir&ms=${ms}`, application, node.pid),
        Redis: (ms) => costOf(`${url}&limiter=redis&ms=${ms}`, application, redis.pid),
      })
      const note = `Weir ${costText(Weir)}; redis_rate ${costText(Redis)}`
      const [weir, redisRate] = [totals(Weir), totals(Redis)]
      figures.push([name, createFigure(ratios(weir, redisRate), note)])
      const weirText = `${numberText(median(weir))} ${ratioText(weir, redisRate)}`
      rows.push([`${inFlight}`, weirText, numberText(median(redisRate))])
    }
    const table = markdownTable(
      ['checks at once', 'Weir, µs', 'redis_rate with Redis, µs'],
      rows,
      0,
    )
    return Object.fromEntries(figures.map(([name, figure]) => [name, { ...figure, table }]))
  },
}

/** Returns true, or why the program cannot be built. */
function build(stand: TestBed): true | string {
  const replace = `replace weir => ${JSON.stringify(join(root, 'clients/go'))}`
  const required = MODULES.map((module) => `require ${module}`)
  stand.write('go.mod', ['module bench', replace, ...required, ''].join('\n'))
  copyFileSync(join(root, 'bench/processes/go-client/main.go'), join(stand.folder, 'main.go'))
  for (const words of [
    ['mod', 'tidy'],
    ['build', '-o', 'program', '.'],
  ]) {
    const { status, error, stderr } = spawnSync('go', words, { cwd: stand.folder })
    if (status !== 0) return `go ${words[0]} fails: ${error?.message ?? `${stderr}`.trim()}`
  }
  return true
}

async function costOf(url: string, application: number, server: number): Promise<Cost> {
  const ownBefore = totalCpuSeconds([application])
  const allBefore = totalCpuSeconds([application, server])
  const response = await fetch(url)
  const text = await response.text()
  if (!response.ok) throw new Error(`the application in Go fails: ${text}`)
  const usPerCheck = (seconds: number) => (seconds * 1e6) / Number(text)
  return {
    applicationUs: usPerCheck(totalCpuSeconds([application]) - ownBefore),
    totalUs: usPerCheck(totalCpuSeconds([application, server]) - allBefore),
  }
}

function totals(costs: readonly Cost[]): number[] {
  return costs.map(({ totalUs }) => totalUs)
}

function costText(costs: readonly Cost[]): string {
  const own = median(costs.map(({ applicationUs }) => applicationUs))
  return `${numberText(median(totals(costs)))} µs, ${numberText(own)} µs in the application`
}
