import { once } from 'node:events'
import { setTimeout as after } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { Pool } from 'undici'
import { expect, test } from 'vitest'
import { RealCluster } from '../support/real-cluster.ts'

/** Each of the other tenants has one connection for every 50 of the greedy one, or fewer. */
const OTHERS = 4
const OTHER_CONNECTIONS = 10
const OTHER_INTERVAL_MS = 10
const SETTLE_MS = 2_500
const MEASURE_MS = 4_000
/** One in twenty checks of the others. */
const REJECTED_MAX = MEASURE_MS / OTHER_INTERVAL_MS / 20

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
  for (const endMs = performance.now() + forMs; performance.now() < endMs; ) {
    sent.push(ask(`other-${sent.length % OTHERS}`))
    await after(OTHER_INTERVAL_MS)
  }
  const timesMs = (await Promise.all(sent)).sort((a, b) => a - b)
  return { p99Ms: timesMs[Math.floor(timesMs.length * 0.99)] ?? Number.NaN, rejected }
}

/** Without `isQueued`, the greedy connections carry another tenant first, and so are not queued. */
async function measure(connections: number, keys: number, isQueued: boolean): Promise<number> {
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
  const worker = new Worker(new URL('../support/greedy-worker.mjs', import.meta.url), {
    workerData,
  })
  try {
    await once(worker, 'message')
    await askAsOthers(pool, SETTLE_MS)
    counts.fill(0)
    const startMs = performance.now()
    const { p99Ms, rejected } = await askAsOthers(pool, MEASURE_MS)
    const seconds = (performance.now() - startMs) / 1_000
    const [answers, rejections] = [...counts].map((count) => Math.round(count / seconds))
    process.stdout.write(
      `${connections} connections, ${keys} keys, ${isQueued ? 'queued' : 'not queued'}: others p99 ${p99Ms.toFixed(1)} ms, ${rejected} rejected; greedy ${answers} answers/s, ${rejections} rejections/s\n`,
    )
    if (isQueued) expect(rejected, 'rejected checks of others').toBeLessThan(REJECTED_MAX)
    else expect(rejections, 'the load must overload the node').toBeGreaterThan(0)
    return p99Ms
  } finally {
    await worker.terminate()
    await pool.destroy()
    await cluster.stop()
  }
}

test.each([
  [1_500, 200],
  [3_000, 1],
])('%i connections that ignore Retry-After (%i keys) delay others less', async (count, keys) => {
  const beforeMs = await measure(count, keys, false)
  expect(await measure(count, keys, true)).toBeLessThan(beforeMs / 3)
})
