import { expect, test } from 'vitest'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

const KEY = { rule: 'api', key: 'a' }
const rulesOf = (name: string) => ({
  rules: [{ name, limits: [{ rate: '3/d', per: 'region' }], block: '1h' }],
})

test('a reset passes a silent node, and names a region in which all are silent', async () => {
  const cluster = await MemoryCluster.start(3, rulesOf('api'), (name) =>
    name === 'n1' ? 'us' : 'eu',
  )
  const reset = () => cluster.until(cluster.node().checks.regionResets.elsewhere(KEY))
  // A node without the rule does not answer.
  const silence = (index: number) =>
    cluster.until(cluster.node(index).control.reloader.reload(rulesOf('other')))
  expect(await reset()).toEqual({ counted: false, missingRegions: [] })
  for (const cost of [3, 1]) await cluster.check({ ...KEY, cost }, 2)
  expect(await reset()).toEqual({ counted: true, missingRegions: [] })
  expect(await cluster.check(KEY, 2)).toMatchObject({ allowed: true, remaining: 2 })
  await silence(1)
  expect(await reset()).toMatchObject({ missingRegions: [] })
  await silence(2)
  expect(await reset()).toEqual({ counted: false, missingRegions: ['eu'] })
})
