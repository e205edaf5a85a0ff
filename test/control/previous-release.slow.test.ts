import { expect, test } from 'vitest'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

// A node that calls itself 0.8.0 stands for that release. `test/e2e/upgrade/` runs the real one.

const TIERS = {
  free: { limits: [{ rate: '100/month' }] },
  pro: { limits: [{ rate: '1000/month' }] },
}
const RULE = { name: 'api', tier: '{descriptor.plan}', tier_default: 'free' }
const rulesWith = (more = {}) => ({ tiers: TIERS, rules: [{ ...RULE, ...more }] })

async function take(cluster: MemoryCluster, plan: string, cost: number, node = 0) {
  const check = { rule: 'api', key: 'acme', cost, descriptor: () => plan }
  return (await cluster.check(check, node)).remaining
}

/** The counter of the tier pro at each node. */
function countersOf({ nodes }: MemoryCluster) {
  return nodes.map(({ driver }) => driver.book.named('api', 'acme', () => 'pro', 0)?.counter)
}

async function replace(cluster: MemoryCluster, index: number, release: string): Promise<void> {
  cluster.release = release
  await cluster.replace(index)
  await cluster.pause(1_000)
}

async function startOld(rules: object): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.start(3, rules)
  for (const index of [0, 1, 2]) await replace(cluster, index, '0.8.0')
  return cluster
}

test.each([
  ['a monthly quota', {}],
  ['overshoot', { overshoot: '25%' }],
  ['a billing day', { billing_day: '{descriptor.since}' }],
])('%s keeps its usage while all nodes are replaced, and replaced back', async (_, more) => {
  const cluster = await startOld(rulesWith(more))
  const descriptor = (name: string) => (name === 'plan' ? 'pro' : '2026-01-20')
  let left = 1_000
  const takeAtAll = async () => {
    for (const node of cluster.nodes.keys()) {
      const check = { rule: 'api', key: 'acme', cost: 10, descriptor, usage: true }
      left -= 10
      expect((await cluster.check(check, node)).remaining).toBe(left)
    }
  }
  await takeAtAll()
  const seen: unknown[] = []
  for (const release of ['0.9.0', '0.8.0']) {
    for (const index of [0, 1, 2]) {
      await replace(cluster, index, release)
      seen.push([...new Set(countersOf(cluster))].join())
      await takeAtAll()
    }
  }
  expect(seen).toEqual(['api@pro', 'api@pro', 'api', 'api@pro', 'api@pro', 'api@pro'])
})

test('a plan in another spelling counts in the default tier until the last old node has left, and keeps that usage', async () => {
  const cluster = await startOld(rulesWith())
  await replace(cluster, 0, '0.9.0')
  await replace(cluster, 1, '0.9.0')
  expect(await take(cluster, 'Pro', 90)).toBe(10)
  await replace(cluster, 2, '0.9.0')
  expect(await take(cluster, 'Pro', 1)).toBe(909)
})

test('an old node beyond a split keeps the tiers apart, also at a node that never saw it', async () => {
  const cluster = await startOld(rulesWith())
  await replace(cluster, 0, '0.9.0')
  await replace(cluster, 1, '0.9.0')
  cluster.setCut(2, true)
  await cluster.pause(20_000)
  await cluster.add()
  await cluster.pause(10)
  expect(countersOf(cluster).toSpliced(2, 1)).toEqual(['api@pro', 'api@pro', 'api@pro'])
})

test('a rule that was set at run time follows the old nodes, with the same version', async () => {
  const cluster = await MemoryCluster.start(2, {
    tiers: TIERS,
    rules: [{ ...RULE, name: 'other' }],
  })
  const { limits } = cluster.node().control
  const id = limits.idOf({ kind: 'rule', name: 'api' })
  const write = { id, value: JSON.stringify(RULE) }
  await cluster.until(limits.store.write([write], { author: '', reason: '' }))
  await cluster.pause(1_000)
  expect(await take(cluster, 'pro', 300)).toBe(700)
  expect(countersOf(cluster)).toEqual(['api', 'api'])
  const { version } = cluster.node().driver.book
  await replace(cluster, 1, '0.8.0')
  expect(countersOf(cluster)[0]).toBe('api@pro')
  expect(cluster.node().driver.book.version).toBe(version)
  expect(await take(cluster, 'pro', 1)).toBe(699)
})
