import { beforeAll, describe, expect, test } from 'vitest'
import { admitted, askedSeconds, load, type Seen, spanSeconds } from '../../support/load/load.ts'
import { repeatIfLate } from '../../support/processes/late-owners.ts'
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
    await repeatIfLate(cluster.nodes, async () => {
      const log = await load({ ...hot, urls: urls(), key: freshKey() })
      const seconds = spanSeconds(log)
      const accepted = admitted(log)
      report('healthy', log)
      expect(log.every((seen) => seen.status === 200)).toBe(true)
      expect(accepted).toBeLessThanOrEqual(BURST + RATE * seconds + 1)
      expect(accepted).toBeGreaterThanOrEqual(0.98 * (BURST + RATE * askedSeconds(log)))
    })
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
