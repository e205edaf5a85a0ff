import { expect, test } from 'vitest'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

// The example of a split in docs/tasks/plans.md.

test.each([
  ['share', 30, 'partition_share'],
  ['open', 90, 'over_limit'],
  ['fair', 90, 'over_limit'],
])('with %s, a cut-off node admits %i of the last 90 requests', async (policy, share, reason) => {
  const rules = [{ name: 'api', on_partition: policy, limits: [{ rate: '1000/month' }] }]
  const cluster = await MemoryCluster.start(3, { rules })
  const check = { rule: 'api', key: 'acme' }
  await cluster.check({ ...check, cost: 910 })
  await cluster.pause(5_000)
  cluster.setCut(2, true)
  await cluster.pause(3_000)

  for (let count = 0; count < share; count++)
    expect(await cluster.check(check, 2)).toMatchObject({ allowed: true })
  expect(await cluster.check(check, 2)).toMatchObject({ allowed: false, reason })
})

test('without a policy, a customer who sends 24 of 30/h to a cut-off node gets 24', async () => {
  const rules = [{ name: 'api', limits: [{ rate: '30/h' }] }]
  const cluster = await MemoryCluster.start(3, { rules })
  const keys = [0, 2].map((owner) => cluster.keyOf('api', owner))
  cluster.setCut(2, true)
  await cluster.pause(15_000)

  for (const key of keys) expect(await admitted(cluster, { rule: 'api', key }, 24, 2)).toBe(24)
})

/** How many of `count` checks the node with the index admits. */
async function admitted(
  cluster: MemoryCluster,
  check: { readonly rule: string; readonly key: string },
  count: number,
  index = 0,
): Promise<number> {
  let passed = 0
  for (let sent = 0; sent < count; sent++)
    if ((await cluster.check(check, index)).allowed) passed += 1
  return passed
}
