import { setTimeout as delay } from 'node:timers/promises'
import { postJson, startCluster } from '../harness/cluster.ts'
import type { ServedNode } from '../harness/test-bed.ts'
import { LatencyHistogram } from '../load/latency-histogram.ts'
import { keyText, RULE } from '../load/workload.ts'
import { markdownTable } from '../results/markdown-table.ts'
import { type Benchmark, createFigure, numberText, type Results, type Row } from '../results/row.ts'

const OF_KEY: Row = {
  name: 'limits-of-key',
  measures: 'POST /api/v1/rate-limits for a key, until all of five nodes answer by the new limit',
  unit: 'ms',
  mark: 'limits',
}
const OF_RULE: Row = { name: 'limits-of-rule', measures: 'the same for a rule', unit: 'ms' }

const CHANGES_PER_ROUND = 20
/** Changes follow each other at any time between two gossip rounds. */
const PAUSE_MS_MAX = 20
const TIMEOUT_MS = 10_000

/** How soon a changed limit is enforced everywhere. */
export const limits: Benchmark = {
  name: 'limits',
  rows: [OF_KEY, OF_RULE],
  async measure(stand, { rounds }, wanted) {
    const nodes = await startCluster(stand, ['server', 'server', 'load', 'load', 'load'])
    const results: Results = {}
    for (const row of [OF_KEY, OF_RULE].filter(wanted)) {
      const latencies = new LatencyHistogram()
      const timesMs: number[] = []
      for (let change = 0; change < rounds * CHANGES_PER_ROUND; change++) {
        const key = keyText(change)
        const timeMs = await timeToChange(nodes, key, row === OF_KEY ? { key } : {}, 1_001 + change)
        latencies.add(timeMs)
        timesMs.push(timeMs)
        await delay(change % PAUSE_MS_MAX)
      }
      const p99Ms = latencies.percentile(0.99) / 1_000
      const note = `p99 ${numberText(p99Ms)} ms of ${timesMs.length} changes`
      const figure = createFigure(timesMs, note)
      const table = markdownTable(
        ['p50, ms', 'p99, ms'],
        [[figure.median, p99Ms].map(numberText)],
        0,
      )
      results[row.name] = { ...figure, table }
    }
    return results
  },
}

/** Changes the burst at one node. Resolves when every node has answered by it. */
async function timeToChange(
  nodes: readonly ServedNode[],
  key: string,
  target: { readonly key?: string },
  burst: number,
): Promise<number> {
  const { admin } = nodes[burst % nodes.length] as ServedNode
  const startMs = performance.now()
  const change = { rule: RULE, ...target, limits: [{ rate: '1000/s', burst }] }
  const enforced = nodes.map(async ({ url }) => {
    while ((await post(`${url}/v1/check`, { rule: RULE, key, cost: 0 })).limit !== burst) {
      if (performance.now() - startMs > TIMEOUT_MS) throw new Error(`${url} has the former limit`)
      await delay(1)
    }
  })
  await Promise.all([post(`${admin}/api/v1/rate-limits`, change), ...enforced])
  return performance.now() - startMs
}

async function post(url: string, value: object): Promise<{ readonly limit?: number }> {
  const response = await postJson(url, value)
  const text = await response.text()
  if (!response.ok) throw new Error(`${url} was answered ${response.status}: ${text}`)
  return JSON.parse(text) as { limit?: number }
}
