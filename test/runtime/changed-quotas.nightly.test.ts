import { describe, expect, test } from 'vitest'
import { deliverToAll } from '../oracles/sum/operator.ts'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'
import { skipTo } from '../support/in-process/plans.ts'

function rulesOf(rate: string, more: object = {}, name = 'api'): object {
  return { version: 1, rules: [{ name, limits: [{ rate, ...more }] }] }
}

const ACME = { rule: 'api', key: 'acme' }

async function use(cluster: MemoryCluster, cost: number): Promise<number | undefined> {
  return (await cluster.check({ ...ACME, cost, usage: true })).used
}

/** From Monday, 1 March, to the 10th. */
async function useTenADay(rules: object, afterDay?: (cluster: MemoryCluster) => Promise<void>) {
  const cluster = await MemoryCluster.startWithDisks(4, rules)
  for (let day = 1; day <= 10; day++) {
    await skipTo(cluster, Date.UTC(2027, 2, day, 9))
    await use(cluster, 10)
    await afterDay?.(cluster)
  }
  return cluster
}

describe.each(['at-once', 'rolling', 'replace', 'disk'] as const)('arrival %s', (arrival) => {
  test('a used-up month outlasts a renamed rule and new nodes', async () => {
    const cluster = await MemoryCluster.startWithDisks(3, rulesOf('10/month'))
    await use(cluster, 10)
    const renamed = rulesOf('10/month', {}, 'apj')
    await deliverToAll(cluster, renamed, arrival)
    await cluster.pause(12_000)
    await deliverToAll(cluster, renamed, 'replace')
    await expect(use(cluster, 1)).rejects.toThrow('apj')
    await deliverToAll(cluster, rulesOf('10/month'), arrival)
    expect(await cluster.check(ACME)).toMatchObject({ allowed: false })
  })

  test('use of the 1st is not that of a later week after a restart', async () => {
    const cluster = await MemoryCluster.startWithDisks(3, rulesOf('300/month'))
    await skipTo(cluster, '2027-03-01T09:00Z')
    await use(cluster, 100)
    await skipTo(cluster, '2027-03-10T09:00Z')
    await deliverToAll(cluster, rulesOf('70/week'), arrival)
    await skipTo(cluster, '2027-03-17T09:00Z')
    await use(cluster, 1)
    await deliverToAll(cluster, rulesOf('70/week'), 'rolling')
    expect(await use(cluster, 1)).toBe(2)
  })

  test('a day that replaces a month counts the use of today', async () => {
    const cluster = await useTenADay(rulesOf('300/month'))
    await deliverToAll(cluster, rulesOf('20/day'), arrival)
    expect(await cluster.check({ ...ACME, cost: 10 })).toMatchObject({
      allowed: true,
      remaining: 0,
    })
  })
})

test.each([
  ['a bucket', {}],
  ['a sliding window', { algorithm: 'sliding-window' }],
  ['a fixed window', { algorithm: 'fixed-window' }],
])('%s of one day counts only the last day of a month', async (_, more) => {
  const cluster = await useTenADay(rulesOf('300/month'))
  await deliverToAll(cluster, rulesOf('20/d', more), 'replace')
  expect(await use(cluster, 0)).toBe(10)
})

test('summaries of former nodes keep the dates', async () => {
  const monthly = rulesOf('300/month')
  const cluster = await useTenADay(monthly, async (one) => {
    // Summaries begin when many former nodes have counts.
    for (const at of one.nodes.keys()) await one.check({ rule: 'api', key: one.keyOf('api', at) })
    await deliverToAll(one, monthly, 'replace')
  })
  await skipTo(cluster, '2027-03-10T15:00Z')
  await cluster.pause(60_000)
  expect(cluster.node().driver.core.limiter.actors.hasSummaries).toBe(true)
  await cluster.reload(rulesOf('20/day'))
  expect(await use(cluster, 0)).toBe(10)
  await cluster.reload(rulesOf('70/week'))
  expect(await use(cluster, 0)).toBe(30)
})

function billed(timezone = 'UTC'): object {
  const limits = [{ rate: '300/month', timezone }]
  return { version: 1, rules: [{ name: 'api', billing_day: '2026-01-22', limits }] }
}

test('a refund reaches the billing period of the former time zone', async () => {
  const cluster = await MemoryCluster.start(1, billed('Europe/Berlin'))
  await skipTo(cluster, '2028-01-04')
  await use(cluster, 50)
  await cluster.reload(billed())
  await use(cluster, 4)
  await cluster.until(cluster.node().checks.adjust('refund', { ...ACME, cost: 40 }))
  expect(await use(cluster, 0)).toBe(14)
})

test('a billing month that returns counts what a daily limit has admitted', async () => {
  const cluster = await useTenADay(billed())
  await cluster.reload(rulesOf('20/day'))
  expect(await use(cluster, 5)).toBe(15)
  await deliverToAll(cluster, billed(), 'replace')
  expect(await use(cluster, 0)).toBe(105)
})

test('a refund under a daily limit is one of this month when the month returns', async () => {
  const cluster = await MemoryCluster.start(1, rulesOf('300/month'))
  await cluster.reload(rulesOf('20/day'))
  await use(cluster, 10)
  await skipTo(cluster, '2027-02-02')
  await use(cluster, 10)
  await cluster.until(cluster.node().checks.adjust('refund', { ...ACME, cost: 4 }))
  await cluster.reload(rulesOf('300/month'))
  expect(await use(cluster, 0)).toBe(6)
})

test('a refund under a weekly limit reaches its days in the month before', async () => {
  const cluster = await MemoryCluster.start(1, rulesOf('300/month'))
  await skipTo(cluster, '2027-06-30T09:00Z')
  await use(cluster, 30)
  await skipTo(cluster, '2027-07-02T09:00Z')
  await cluster.reload(rulesOf('70/week'))
  await cluster.until(cluster.node().checks.adjust('refund', { ...ACME, cost: 20 }))
  expect(await use(cluster, 0)).toBe(10)
})

test('penalties have dates', async () => {
  const cluster = await useTenADay(rulesOf('300/month'))
  await cluster.until(cluster.node().checks.adjust('penalise', { ...ACME, cost: 5 }))
  await deliverToAll(cluster, rulesOf('20/day'), 'replace')
  expect(await use(cluster, 0)).toBe(15)
})

test('use that was carried into a tier keeps its dates', async () => {
  const tiered = (rate: string) => ({
    version: 1,
    tiers: { free: { limits: [{ rate }] } },
    rules: [{ name: 'api', tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart' }],
  })
  const cluster = await useTenADay(rulesOf('300/month'))
  await cluster.reload(tiered('300/month'))
  expect(await use(cluster, 1)).toBe(101)
  await deliverToAll(cluster, tiered('20/day'), 'replace')
  expect(await use(cluster, 0)).toBe(11)
})

test('the tables of a missing rule go when its counts have expired, those of a fast one at once', async () => {
  const rules = [
    { name: 'api', limits: [{ rate: '10/day' }] },
    { name: 'fast', limits: [{ rate: '10/s' }] },
  ]
  const cluster = await MemoryCluster.start(2, { version: 1, rules })
  for (const { name } of rules) await cluster.check({ rule: name, key: 'acme' })
  await cluster.reload(rulesOf('1/s', {}, 'other'))
  const missing = () =>
    cluster.nodes.flatMap(({ driver }) => {
      return driver.core.limiter.rules.flatMap(({ rule }) => (rule.isMissing ? rule.name : []))
    })
  await cluster.pause(1_000)
  expect(missing()).toEqual(['api', 'api'])
  await skipTo(cluster, '2027-01-19')
  await cluster.pause(10_000)
  expect(missing()).toEqual([])
})

test.each(['10/month', '10/d'])(
  'a rule with %s keeps its counts if it is missing again right after its return',
  async (rate) => {
    const renamed = rulesOf(rate, {}, 'apj')
    const cluster = await MemoryCluster.startWithDisks(2, rulesOf(rate))
    await use(cluster, 7)
    // After this restart the nodes have the counts without their limits, in a table of their own.
    await deliverToAll(cluster, renamed, 'disk')
    await cluster.reload(rulesOf(rate))
    await cluster.reload(renamed)
    await cluster.pause(12_000)
    await cluster.reload(rulesOf(rate))
    expect(await use(cluster, 1)).toBe(8)
  },
)
