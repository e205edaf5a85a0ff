import { expect, test } from 'vitest'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

// The example of a split in docs/tasks/plans.md.

test.each([
  ['majority', 30, 'partition_share'],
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
