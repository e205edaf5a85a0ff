import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { Pool } from 'undici'
import { RealCluster } from '../../test/support/processes/real-cluster.ts'
import { root } from '../harness/weir-process.ts'
import {
  type Benchmark,
  countText,
  createFigure,
  numberText,
  type Results,
  type Row,
  skipped,
} from '../results/row.ts'

/** Each of the other tenants has one connection for every 50 of the greedy one, or fewer. */
const OTHERS = 4
const OTHER_CONNECTIONS = 10
const OTHER_INTERVAL_MS = 10
const SETTLE_MS = 2_500
const MEASURE_MS = 4_000

function requestOf(tenant: string, keyCount: number): string {
  const keys = Array.from({ length: keyCount }, (_, index) => `user-${index}`)
  const body = JSON.stringify({ rule: 'demo', keys })
  const head = `host: a\r\nx-tenant: ${tenant}\r\ncontent-type: application/json`
  return `POST /v1/check HTTP/1.1\r\n${head}\r\ncontent-length: ${body.length}\r\n\r\n${body}`
}

/** Sends checks of the other tenants at a fixed rate. Returns their times, and how many failed. */
async function askAsOthers(pool: Pool, forMs: number) {
  const sent: Promise<number>[] = []
  let rejected = 0
  const ask = async (tenant: string) => {
    const startMs = performance.now()
    const path = `/v1/gate?rule=demo&key=${tenant}`
    const response = await pool.request({ method: 'GET', path, headers: { 'x-tenant': tenant } })
    await response.body.dump()
    if (response.statusCode === 503) rejected += 1
    return performance.now() - startMs
  }
  for (const endMs = performance.now() + forMs; performance.now() < endMs;) {
    sent.push(ask(`other-${sent.length % OTHERS}`))
    await after(OTHER_INTERVAL_MS)
  }
  const timesMs = (await Promise.all(sent)).sort((a, b) => a - b)
  return {
    p99Ms: timesMs[Math.floor(timesMs.length * 0.99)] ?? Number.NaN,
    rejectedPercent: (100 * rejected) / sent.length,
  }
}

/** Without `isQueued`, the greedy connections carry another tenant first, and so are not queued. */
async function overload(connections: number, keys: number, isQueued: boolean) {
  const cluster = new RealCluster()
  await cluster.prepare()
  const { url } = await cluster.launch('n1', [], ['--tenant-key', '{header.x-tenant}'])
  const pool = new Pool(url, { connections: OTHERS * OTHER_CONNECTIONS })
  const counts = new Int32Array(new SharedArrayBuffer(8))
  const workerData = {
    port: Number(new URL(url).port),
    connections,
    counts,
    first: requestOf(isQueued ? 'greedy' : 'first', 1),
    request: requestOf('greedy', keys),
  }
  const worker = new Worker(join(root, 'bench/scenarios/greedy-worker.mjs'), {
    workerData,
  })
  try {
    await once(worker, 'message')
    await askAsOthers(pool, SETTLE_MS)
    counts.fill(0)
    const startMs = performance.now()
    const { p99Ms, rejectedPercent } = await askAsOthers(pool, MEASURE_MS)
    const seconds = (performance.now() - startMs) / 1_000
    const [answers, rejections] = [...counts].map((count) => Math.round(count / seconds))
    const note = `p99 ${numberText(p99Ms)} ms, greedy ${answers} answers/s and ${rejections} rejections/s`
    return { p99Ms, rejectedPercent, rejections, note }
  } finally {
    await worker.terminate()
    await pool.destroy()
    await cluster.stop()
  }
}

const CASES = [
  { name: 'batches', connections: 1_500, keys: 200 },
  { name: 'checks', connections: 3_000, keys: 1 },
].map(({ name, connections, keys }) => {
  const delay: Row = {
    name: `retries-${name}-delay`,
    measures: `p99 of other tenants while ${countText(connections)} connections with ${name} ignore Retry-After: queued ÷ not queued`,
    unit: '×',
    target: { atMost: 0.33 },
  }
  const rejected: Row = {
    name: `retries-${name}-rejected`,
    measures: 'rejected checks of the other tenants while these connections are queued',
    unit: '%',
    target: { atMost: 5 },
  }
  return { connections, keys, delay, rejected }
})

export const earlyRetries: Benchmark = {
  name: 'retries',
  rows: CASES.flatMap(({ delay, rejected }) => [delay, rejected]),
  async measure(_stand, _scale, wanted) {
    const results: Results = {}
    for (const { connections, keys, delay, rejected } of CASES) {
      if (!wanted(delay) && !wanted(rejected)) continue
      const plain = await overload(connections, keys, false)
      const queued = await overload(connections, keys, true)
      const idle =
        plain.rejections === 0 ? skipped('the load does not overload the node') : undefined
      results[delay.name] =
        idle ??
        createFigure(
          [queued.p99Ms / plain.p99Ms],
          `queued: ${queued.note}; not queued: ${plain.note}`,
        )
      results[rejected.name] =
        idle ??
        createFigure([queued.rejectedPercent], `not queued: ${numberText(plain.rejectedPercent)} %`)
    }
    return results
  },
}
