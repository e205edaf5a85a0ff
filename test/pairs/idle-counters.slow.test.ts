import { expect, test } from 'vitest'
import { countersInUse } from '../support/in-process/counters-in-use.ts'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

// Nodes restart while a rule is off.

function rulesWith(mode: string, otherRate = '5/s') {
  const main = { name: 'main', mode, limits: [{ rate: '60/30d' }] }
  return { version: 1, rules: [main, { name: 'other', limits: [{ rate: otherRate }] }] }
}

async function startWithUse(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.start(3, rulesWith('enforce'))
  await cluster.check({ rule: 'main', key: 'key', cost: 45 })
  return cluster
}

test.each([
  ['the same file', '5/s'],
  ['another file', '6/s'],
])('use stays if all nodes restart in turn with %s', async (_, rate) => {
  const cluster = await startWithUse()
  await cluster.reload(rulesWith('off'))
  await cluster.reload(rulesWith('off', rate), [])
  for (const node of [0, 1, 2]) await cluster.restart(node)
  await cluster.reload(rulesWith('enforce', rate))
  expect((await cluster.check({ rule: 'main', key: 'key', cost: 1 })).remaining).toBe(14)
})

test('a restarted owner leaves its keys to a node that has switched the rule on', async () => {
  const cluster = await startWithUse()
  const check = { rule: 'main', key: cluster.keyOf('main', 1), cost: 1 }
  await cluster.reload(rulesWith('off'))
  await cluster.restart(1)
  expect(countersInUse(cluster.node(1))).toEqual(['other'])
  await cluster.reload(rulesWith('enforce'), [0])
  const allowed: boolean[] = []
  for (let sent = 0; sent < 3; sent++) allowed.push((await cluster.check(check)).allowed)
  expect(allowed).toEqual([true, true, true])
})
