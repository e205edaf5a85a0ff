import { setTimeout as after } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { RefusalList } from '../../../src/insight/keys/refusals/cluster-refusals.ts'
import type { TopList, TopOfRule } from '../../../src/insight/keys/top/cluster-top-keys.ts'
import type { TopOrder } from '../../../src/insight/keys/top/top-keys.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { checkAll } from '../../support/limits/rollouts.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'
import { seededFractions } from '../../support/seeded-fractions.ts'

const KEYS = 1_000_000
const BATCHES = 600
const BATCH_KEYS = 1_000
const LIMIT = 50
const CLIENTS = ['n1', 'n2', 'n3'].map((name) => `client of ${name} at ${name}`).join()
const RULES = `version: 1
rules:
  - name: per-user
    limits: [{ rate: ${LIMIT}/d, burst: ${LIMIT} }]
`

const random = seededFractions()
const cluster = temporaryCluster(3, RULES)

/** Keys by Zipf's law: the one of rank r has a share that is proportional to 1 / r. */
function drawKeys(): string[] {
  return Array.from({ length: BATCH_KEYS }, () => `user-${Math.floor(KEYS ** random())}`)
}

test('the top keys of a skewed load of a million keys are those that were refused', async () => {
  const counts = { refused: new Map<string, number>(), used: new Map<string, number>() }
  for (let batch = 0; batch < BATCHES; batch++) {
    const keys = drawKeys()
    const node = cluster.nodes[batch % cluster.nodes.length] as RealNode
    const { allowed } = await checkAll(node, 1, keys)
    for (const [index, key] of keys.entries()) {
      const numbers = allowed[index] ? counts.used : counts.refused
      numbers.set(key, (numbers.get(key) ?? 0) + 1)
    }
  }
  const summaryOf = async (order: TopOrder) => {
    const path = `/api/v1/top?rule=per-user&sort=${order}&limit=50`
    const list = await within(30_000, async () => {
      const top = await fetchJson<TopList>(`${cluster.nodes[0]?.admin}${path}`)
      return top.missing.length === 0 && top
    })
    return compare(list.rules[0] as TopOfRule, counts[order])
  }
  const refused = await summaryOf('refused')
  const used = await summaryOf('used')
  console.log(JSON.stringify({ distinct: counts.used.size, refused, used }))
  expect(refused.total).toBe(sumOf(counts.refused))
  expect(refused.first10).toBe(10)
  expect(refused.withinError).toBeGreaterThanOrEqual(45)
  expect(used.total).toBe(sumOf(counts.used))
}, 300_000)

test('refusals of all nodes are listed by each', async () => {
  // The load above has used up what its last second can list.
  await after(1_000)
  for (const node of cluster.nodes) {
    await checkAll(node, 1, new Array(2 * LIMIT).fill(`client of ${node.name}`))
  }
  for (const { admin } of cluster.nodes) {
    await within(PATIENCE_MS, async () => {
      const { refusals } = await fetchJson<RefusalList>(`${admin}/api/v1/refusals`)
      const seen = refusals.filter(({ key }) => key?.startsWith('client of '))
      const texts = seen.map(({ node, key }) => `${key} at ${node}`)
      return texts.sort().join() === CLIENTS
    })
  }
})

function compare({ total, keys }: TopOfRule, counts: ReadonlyMap<string, number>) {
  const ranking = [...counts].sort(([, a], [, b]) => b - a)
  const names = keys.map(({ key }) => key)
  const trueCount = (key = '') => counts.get(key) ?? 0
  const errors = keys.map(({ key, count }) => Math.abs(count - trueCount(key)) / trueCount(key))
  return {
    total,
    first10: ranking.slice(0, 10).filter(([key]) => names.includes(key)).length,
    first50: ranking.slice(0, 50).filter(([key]) => names.includes(key)).length,
    withinError: keys.filter(({ key, count, error }) => {
      return Math.abs(count - trueCount(key)) <= error
    }).length,
    largestError: Math.max(...errors),
    lowest: keys.at(-1),
  }
}

function sumOf(counts: ReadonlyMap<string, number>): number {
  return [...counts.values()].reduce((sum, count) => sum + count, 0)
}
