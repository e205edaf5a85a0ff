import { expect, test } from 'vitest'
import { ALLOTMENT_MS } from '../../cluster/regions/resource-limits.ts'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

// A check that its node answers at once can leave a message for another region. A node with few
// checks sleeps between its ticks, so that message must not wait for the next one.

const [OWNER, HOLDER] = [0, 1]
/** Enough for a round trip, and far less than a node sleeps. */
const ROUND_TRIP_MS = 5

async function withAllotment() {
  const rules = [{ name: 'api', regions: 'lease', limits: [{ rate: '240/month' }] }]
  const cluster = await MemoryCluster.start(2, { version: 1, rules }, (name) => `region-${name}`)
  await cluster.pause(ALLOTMENT_MS)
  const request = { rule: 'api', key: cluster.keyOf('api', OWNER) }
  await cluster.check({ ...request, cost: 3 }, HOLDER)
  // Both nodes are between two ticks then.
  await cluster.pause(2_030)
  return { cluster, request }
}

test.each([
  ['reset', 0],
  ['refund', 5],
] as const)('a %s returns what another region has just admitted', async (action, cost) => {
  const { cluster, request } = await withAllotment()
  const admitted = await cluster.check({ ...request, cost: 2 }, HOLDER)
  expect(admitted).toMatchObject({ decidedBy: 'region', remaining: 235 })
  await cluster.pause(ROUND_TRIP_MS)
  await cluster.until(cluster.node(OWNER).checks.adjust(action, { ...request, cost }))
  await cluster.pause(1_000)
  expect(await cluster.check({ ...request, cost: 0 }, OWNER)).toMatchObject({ remaining: 240 })
})

test('an owner that needs the whole key has it after one round trip', async () => {
  const { cluster, request } = await withAllotment()
  const takeAll = () => cluster.node(OWNER).driver.check({ ...request, cost: 237 })
  expect(takeAll()).toMatchObject({ allowed: false })
  await cluster.pause(ROUND_TRIP_MS)
  expect(takeAll()).toMatchObject({ allowed: true })
})
