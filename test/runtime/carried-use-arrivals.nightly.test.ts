import { readFileSync } from 'node:fs'
import { describe, expect, test, vi } from 'vitest'
import { LimitEditor } from '../../src/control/managed/limit-editor.ts'
import { MemoryCluster } from '../support/in-process/memory-cluster.ts'

// A key gets another counter, and no running node sees the change.

const KEYS = ['a', 'b', 'c', 'd']
const GOSSIP_MS = 600
const MONTHLY = [{ rate: '100/month' }]
const RAISED = [{ rate: '120/month' }]

const overridesOf = (limits?: object[], rule = 'api') =>
  limits ? KEYS.map((key) => ({ rule, key, limits })) : []
const plain = (limits: object[], more: object = {}, own?: object[]) => ({
  rules: [{ name: 'api', limits, ...more }],
  overrides: overridesOf(own),
})
const tiered = (limits: object[], more: object = {}, own?: object[]) => ({
  tiers: { free: { limits: [{ rate: '5/month' }] }, pro: { limits } },
  rules: [
    { name: 'api', tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart', ...more },
  ],
  overrides: overridesOf(own),
})

const FOR_ENVOY = { match: { descriptor: { user: '*', plan: '*' } }, key: '{descriptor.user}' }
const entriesOf = (user: string) => [
  { key: 'user', value: user },
  { key: 'plan', value: 'pro' },
]

function checkOf(cluster: MemoryCluster, key: string, cost: number) {
  const rule = cluster.node().driver.book.definitions[0]?.name ?? ''
  return { rule, key, cost, descriptor: () => 'pro' }
}

/** Each key takes tokens. Returns the different numbers that the keys have left. */
async function take(cluster: MemoryCluster, cost: number, node = 1): Promise<number[]> {
  const left = new Set<number>()
  for (const key of KEYS)
    left.add((await cluster.check(checkOf(cluster, key, cost), node)).remaining)
  await cluster.pause(GOSSIP_MS)
  return [...left]
}

async function rollAll(cluster: MemoryCluster): Promise<void> {
  for (const index of cluster.nodes.keys()) await cluster.roll(index, { keepsDisk: false })
}

describe.each([
  ['a restart from disk', (cluster: MemoryCluster) => cluster.restartAll()],
  ['a rolling restart', rollAll],
])('after %s, 30 of 120 remain if a key has used 90', (_, restart) => {
  test.each([
    ['and gets an override in a rule with tiers', tiered(MONTHLY), tiered(MONTHLY, {}, RAISED)],
    ['and its rule gains tiers', plain(MONTHLY), tiered(RAISED)],
    ['and its rule loses its tiers', tiered(MONTHLY), plain(RAISED)],
    [
      'and its tiers begin to count together',
      tiered(MONTHLY),
      tiered(RAISED, { tiers_count: 'together' }),
    ],
    [
      'and its limit begins to count per region',
      plain(MONTHLY),
      plain([{ ...RAISED[0], per: 'region' }]),
    ],
  ])('%s', async (__, before, after) => {
    const cluster = await MemoryCluster.startWithDisks(3, before)
    for (const cost of [30, 30, 30]) await take(cluster, cost)
    await cluster.reload(after, [])
    await restart(cluster)
    expect(await take(cluster, 0)).toEqual([30])
    expect(await take(cluster, 10, 2)).toEqual([20])
  })
})

test('a single node keeps the use if its rule gains tiers while it is stopped', async () => {
  const cluster = await MemoryCluster.startWithDisks(1, plain(MONTHLY))
  await take(cluster, 90, 0)
  await cluster.reload(tiered(RAISED), [])
  await cluster.restartAll()
  expect(await take(cluster, 10, 0)).toEqual([20])
})

test('a node without a copy of the key finds its use among 18 nodes', async () => {
  const cluster = await MemoryCluster.start(18, plain(MONTHLY))
  await take(cluster, 90)
  await cluster.reload(tiered(RAISED))
  await cluster.pause(3_000)
  expect(await take(cluster, 10, 7)).toEqual([20])
})

describe('10 nodes without disks, and a key with limits that were set at run time', () => {
  const keys = Array.from({ length: 60 }, (_, at) => `key-${at}`)
  async function takeAll(cluster: MemoryCluster, cost: number): Promise<number[]> {
    const left = new Set<number>()
    for (const [at, key] of keys.entries())
      left.add((await cluster.check(checkOf(cluster, key, cost), at % 10)).remaining)
    await cluster.pause(GOSSIP_MS)
    return [...left]
  }
  async function use(cluster: MemoryCluster): Promise<void> {
    const editor = new LimitEditor(cluster.node().control.limits)
    await cluster.until(editor.set({ rule: 'api', key: 'key-0', limits: MONTHLY }, { author: '' }))
    await cluster.pause(GOSSIP_MS)
    await takeAll(cluster, 9)
  }

  test('keep all use while a rolling restart adds tiers', { timeout: 300_000 }, async () => {
    const cluster = await MemoryCluster.start(10, plain(MONTHLY))
    await use(cluster)
    await cluster.reload(tiered(MONTHLY), [])
    await rollAll(cluster)
    expect(await takeAll(cluster, 0)).toEqual([91])
  })

  test('keep all use in an upgrade and its rollback', { timeout: 300_000 }, async () => {
    const cluster = await MemoryCluster.start(10, tiered(MONTHLY, { tiers_count: undefined }))
    const rollTo = (release: string) => rollAll(Object.assign(cluster, { release }))
    await rollTo('0.8.0')
    await use(cluster)
    await rollTo('0.9.0')
    expect(await takeAll(cluster, 1)).toEqual([90])
    await rollTo('0.8.0')
    expect(await takeAll(cluster, 0)).toEqual([90])
  })
})

test('use is carried into a tier whose name is too long for further tables', async () => {
  const name = 'a'.repeat(56)
  const cluster = await MemoryCluster.start(3, plain(MONTHLY, { name }))
  await take(cluster, 90)
  await cluster.reload(tiered(RAISED, { name }))
  expect(await take(cluster, 10)).toEqual([20])
  expect(await take(cluster, 10, 2)).toEqual([10])
})

test('carried tokens keep their time, also at the other nodes', async () => {
  const window = (rate: string) => [{ rate, algorithm: 'sliding-window' }]
  const cluster = await MemoryCluster.start(3, tiered(window('100/16s')))
  await take(cluster, 90)
  await cluster.pause(8_000)
  await cluster.reload(tiered(window('100/16s'), {}, window('120/16s')))
  expect(await take(cluster, 0)).toEqual([30])
  for (const { status } of cluster.nodes)
    for (const key of KEYS)
      expect(status.inspect('api', key)).toMatchObject({ limits: [{ level: 90 }] })
  await cluster.pause(8_000)
  expect(await take(cluster, 0)).toEqual([120])
})

test('the use of a month does not fill a fast limit again when another node is asked', async () => {
  const cluster = await MemoryCluster.start(3, tiered(MONTHLY))
  await take(cluster, 90)
  await cluster.reload(tiered(MONTHLY, {}, [{ rate: '10/s' }]))
  await take(cluster, 0)
  await cluster.pause(5_000)
  expect(await take(cluster, 1, 2)).toEqual([9])
})

test('carried tokens take no permits', async () => {
  const permits = { algorithm: 'concurrency', count: 50, expires: '1h' }
  const cluster = await MemoryCluster.start(3, tiered(MONTHLY))
  await take(cluster, 90)
  await cluster.reload(tiered(MONTHLY, {}, [permits, ...RAISED]))
  expect(await take(cluster, 10)).toEqual([20])
})

test('a replica gives the former counts if their owner has died', async () => {
  const cluster = await MemoryCluster.start(3, tiered(MONTHLY, { on_partition: 'open' }))
  await take(cluster, 90)
  await cluster.reload(tiered(MONTHLY, { on_partition: 'open' }, RAISED))
  cluster.kill(2)
  expect(await take(cluster, 10)).toEqual([20])
})

test('a check that cannot wait for the former counts uses the copies at its node, and is not exact', async () => {
  const cluster = await MemoryCluster.start(3, tiered(MONTHLY))
  await take(cluster, 90)
  await cluster.reload(tiered(MONTHLY, {}, RAISED))
  const owner = cluster.nodes.find(({ status, driver }) => {
    const inspection = status.inspect('api', 'a')
    return 'owners' in inspection && inspection.owners[0] === driver.name
  })
  const limits = owner?.driver.book.inEachTier('api', 'a', 0)[0]?.limits
  const answer = await cluster.until(
    owner?.driver.check({ rule: 'api', key: 'a', cost: 0, limits, timeoutMs: 2 }),
  )
  expect(answer).toMatchObject({ remaining: 30, consistency: 'degraded', overshootBound: 120 })
  await cluster.pause(10)
  expect(await take(cluster, 0)).toEqual([30])
})

// Release 0.1.0 has a counter for each override. It wrote the samples with these rules and with the secrets
// and the start time of `MemoryCluster`, after each key had taken 30 tokens.
test.each(['month', '30d'])(
  'an override of 100/%s keeps what release 0.1.0 has counted',
  async (unit) => {
    const rules = plain([{ rate: '10/h' }], {}, [{ rate: `100/${unit}` }])
    const cluster = await MemoryCluster.startWithDisks(3, rules)
    await cluster.restartAll(
      readFileSync(new URL(`samples/overrides-0.1.0-${unit}.bin`, import.meta.url)),
    )
    expect(await take(cluster, 1)).toEqual([69])
    expect(await take(cluster, 1, 2)).toEqual([68])
  },
)

test.each([
  ['an override begins', tiered(MONTHLY), tiered(MONTHLY, {}, RAISED)],
  ['an override ends', tiered(RAISED, {}, MONTHLY), tiered(RAISED)],
  ['tiers come', plain(MONTHLY), tiered(RAISED)],
  ['tiers go', tiered(MONTHLY), plain(RAISED)],
  ['tiers begin to count together', tiered(MONTHLY), tiered(RAISED, { tiers_count: 'together' })],
])('a settlement returns carried tokens after %s', async (_, before, after) => {
  const cluster = await MemoryCluster.start(3, before)
  const { checks } = cluster.node()
  const reserved = await cluster.until(
    Promise.all(KEYS.map((key) => checks.reserve(checkOf(cluster, key, 50)))),
  )
  await cluster.reload(after)
  await take(cluster, 1)
  for (const { id } of reserved as { id: string }[]) await cluster.until(checks.settle(id, 10))
  await cluster.pause(GOSSIP_MS)
  expect(await take(cluster, 0, 2)).toEqual([109])
})

test.each(['month', '30d'])(
  'use per %s counts once if both sides of a split carry it',
  async (unit) => {
    const rulesWith = (own?: object[]) =>
      tiered([{ rate: `100/${unit}` }], { on_partition: 'open' }, own)
    const cluster = await MemoryCluster.start(3, rulesWith())
    await take(cluster, 50)
    await cluster.reload(rulesWith([{ rate: `120/${unit}` }]))
    await cluster.pause(3_000)
    cluster.setCut(2, true)
    for (const node of [0, 2]) expect(await take(cluster, 1, node)).toEqual([69])
    cluster.setCut(2, false)
    await cluster.pause(5_000)
    expect(await take(cluster, 0)).toEqual([68])
  },
)

const WITH_REQUESTS = { limits_from_request: true }

test.each([
  ['tiers come', plain(MONTHLY, WITH_REQUESTS)],
  ['an override ends', tiered(RAISED, WITH_REQUESTS, MONTHLY)],
])('use moves into a tier beside limits in requests when %s', async (_, before) => {
  const cluster = await MemoryCluster.start(3, before)
  await take(cluster, 90)
  await cluster.reload(tiered(RAISED, WITH_REQUESTS))
  expect(await take(cluster, 1)).toEqual([29])
  for (const key of KEYS)
    await cluster.until(cluster.node(1).checks.adjust('refund', checkOf(cluster, key, 10)))
  expect(await take(cluster, 1, 2)).toEqual([38])
})

test('a refund in a new tier leaves the use of checks that contain their limits', async () => {
  const cluster = await MemoryCluster.start(3, plain(MONTHLY, WITH_REQUESTS))
  await cluster.reload(tiered(RAISED, WITH_REQUESTS))
  const withLimits = { ...checkOf(cluster, 'a', 20), limits: [{ rate: '500/month' }] }
  await cluster.check(withLimits)
  await cluster.check(checkOf(cluster, 'a', 50))
  await cluster.until(cluster.node().checks.adjust('refund', checkOf(cluster, 'a', 50)))
  await cluster.pause(GOSSIP_MS)
  expect(await cluster.check({ ...withLimits, cost: 0 })).toMatchObject({ remaining: 480 })
})

test('a new limit per region does not take the use of a month for that of the last second', async () => {
  const cluster = await MemoryCluster.start(3, plain(MONTHLY))
  await cluster.reload(plain([...MONTHLY, { rate: '10/s', per: 'region' }]))
  for (let round = 0; round < 12; round++) await take(cluster, 5, 0)
  expect(await take(cluster, 1, 1)).toEqual([9])
})

test('a thousand first checks at once all find their use', async () => {
  const cluster = await MemoryCluster.start(3, plain(MONTHLY))
  const takeAll = async (cost: number) => {
    const checks = Array.from({ length: 1_000 }, (_, key) => checkOf(cluster, `${key}`, cost))
    const results = await cluster.until(cluster.node().checks.checkAll(checks))
    return [
      ...new Set(
        results.map((one) => one.type === 'answer' && `${one.remaining} ${one.consistency}`),
      ),
    ]
  }
  await takeAll(90)
  await cluster.reload(tiered(RAISED))
  expect(await takeAll(10)).toEqual(['20 exact'])
})

test.each([0, 1, 2])(
  'negative hits of Envoy at node %i count before the checks of their call, also after an override',
  async (node) => {
    const cluster = await MemoryCluster.start(3, tiered(MONTHLY, FOR_ENVOY))
    await take(cluster, 100)
    await cluster.reload(tiered(MONTHLY, FOR_ENVOY, RAISED))
    await take(cluster, 20)
    for (const value of KEYS) {
      const entries = entriesOf(value)
      const descriptors = [
        { entries, hitsAddend: 10, isNegativeHits: true },
        { entries, hitsAddend: 3 },
      ]
      const call = { domain: 'shop', descriptors, hitsAddend: 0 }
      const response = await cluster.until(cluster.node(node).envoy.shouldRateLimit(call))
      expect(response).toMatchObject({ overallCode: 'OK', statuses: [{}, { limitRemaining: 7 }] })
    }
  },
)

test('a call of Envoy keeps its deadline if a former counter does not answer its refund', async () => {
  const cluster = await MemoryCluster.start(1, tiered(MONTHLY, FOR_ENVOY))
  const { driver, envoy } = cluster.node()
  vi.spyOn(driver.ordered, 'returnCopies').mockReturnValue(
    new Promise((resolve) => setTimeout(resolve, 150)),
  )
  const descriptors = [{ entries: entriesOf('a'), hitsAddend: 10, isNegativeHits: true }]
  const startMs = Date.now()
  await cluster.until(envoy.shouldRateLimit({ domain: 'shop', descriptors, hitsAddend: 0 }, 12))
  expect(Date.now() - startMs).toBeLessThan(12)
})
