import { beforeAll, describe, expect, test } from 'vitest'
import { admitted, askedSeconds, load, type Seen, spanSeconds } from '../../support/load/load.ts'
import { admittedBy } from '../../support/processes/node-requests.ts'
import { inspectionOf } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

// Three real processes under real load. What clients saw is the only evidence.
// `faults.nightly.test.ts` kills and stops nodes under load.

const RATE = 100
const BURST = 100
const DURATION_MS = 3_000
const hot = { rule: 'demo', durationMs: DURATION_MS, workers: 5, connections: 20 }

const cluster = temporaryCluster(3)
let keys = 0

beforeAll(async () => {
  // Let every process compile its hot path first: a cold start is not what is measured.
  await load({ ...hot, urls: urls(), key: freshKey(), durationMs: 1_500 })
})

function urls(): string[] {
  return cluster.nodes.map((node) => node.url)
}

function freshKey(): string {
  keys += 1
  return `hot-${keys}`
}

describe('three nodes, one key at 100/s with burst 100, a hundred clients on all nodes', () => {
  test('admit what one bucket would, no more and no less', async () => {
    const log = await load({ ...hot, urls: urls(), key: freshKey() })
    const seconds = spanSeconds(log)
    const accepted = admitted(log)
    report('healthy', log)
    expect(log.every((seen) => seen.status === 200)).toBe(true)
    expect(accepted).toBeLessThanOrEqual(BURST + RATE * seconds + 1)
    expect(accepted).toBeGreaterThanOrEqual(0.98 * (BURST + RATE * askedSeconds(log)))
  })
})

describe('three nodes', () => {
  test('hold equal replicas on all nodes within 1.5 s of the last check', async () => {
    const key = freshKey()
    await admittedBy(cluster.nodes, 'slow', key, 30)
    const lastMs = performance.now()
    const counts = async (node: RealNode) =>
      (await inspectionOf(node, 'slow', key)).limits.flatMap((limit) => limit.counts)
    const total = (held: Awaited<ReturnType<typeof counts>>) =>
      held.reduce((sum, { tokens }) => sum + tokens, 0)
    let held = await Promise.all(cluster.nodes.map(counts))
    while (!held.every((one) => total(one) === 30) && performance.now() - lastMs < 1_500) {
      await new Promise((resume) => setTimeout(resume, 20))
      held = await Promise.all(cluster.nodes.map(counts))
    }
    expect(performance.now() - lastMs).toBeLessThan(1_500)
    expect(total(held[0] as (typeof held)[number])).toBe(30)
    expect(held[1]).toEqual(held[0])
    expect(held[2]).toEqual(held[0])
  })
})

/** The figures behind the verdict, for the log. */
function report(name: string, log: readonly Seen[]): void {
  const seconds = spanSeconds(log)
  const by = new Map<string, number>()
  for (const { decidedBy, status } of log) {
    const word = status === 200 ? decidedBy : `status ${status}`
    by.set(word, (by.get(word) ?? 0) + 1)
  }
  console.info(
    `${name}: admitted ${admitted(log)} of ${log.length} in ${seconds.toFixed(2)} s, ideal ${(BURST + RATE * seconds).toFixed(0)};`,
    [...by].map(([word, count]) => `${word} ${count}`).join(', '),
  )
}
