import { describe, expect, test, vi } from 'vitest'
import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

const REGIONS = ['eu', 'eu', 'us', 'asia']
const [OWNER, NEIGHBOUR, US, ASIA] = [0, 1, 2, 3]
const rule = 'demo'

/** `regions`: how many have used the key. `pauseMs`: the time since then. */
const HISTORIES = [
  { regions: 1, pauseMs: 0 },
  { regions: 1, pauseMs: 3_700 },
  { regions: 2, pauseMs: 3_700 },
]
const CASES = [OWNER, NEIGHBOUR, US, ASIA]
  .flatMap((node) => [1, 160, 400, 800, 997].map((cost) => ({ node, cost })))
  .flatMap((one) => HISTORIES.map((history) => ({ ...one, ...history })))
  .flatMap((one) => [false, true].map((usage) => ({ ...one, usage })))

async function startRegions(limit: object, latencyMs: number): Promise<MemoryCluster> {
  const rules = { rules: [{ name: rule, limits: [limit], regions: 'lease' }] }
  const regionOf = (name: string) => REGIONS[Number(name.slice(1)) - 1]
  const cluster = await MemoryCluster.start(REGIONS.length, rules, regionOf)
  for (const far of [US, ASIA]) cluster.setLatency(far, latencyMs)
  await cluster.pause(ALLOTMENT_MS)
  return cluster
}

/** A key of `OWNER` that has used 3 tokens in `US`, which holds an allotment of it. */
async function dividedKey(cluster: MemoryCluster): Promise<string> {
  const key = cluster.keyOf(rule, OWNER)
  await cluster.check({ rule, key }, US)
  await cluster.check({ rule, key }, US)
  expect(await cluster.check({ rule, key }, US)).toMatchObject({ decidedBy: 'region' })
  return key
}

describe('a check whose tokens are in the allotment of a region', () => {
  test.each([
    [{ rate: '1000/d' }, 150],
    [{ rate: '1000/d', algorithm: 'fixed-window' }, 40],
    [{ rate: '1000/month' }, 1],
    [{ rate: '1000/m' }, 40],
    [{ rate: '1000/s' }, 150],
    [{ rate: '10000/s', burst: 1_000 }, 40],
  ])('is allowed under %o at any cost and node, %i ms apart', async (limit, latencyMs) => {
    const cluster = await startRegions(limit, latencyMs)
    const { checks } = cluster.node(US)
    const attempts = CASES.map(async ({ node, cost, pauseMs, usage, regions }, index) => {
      const key = cluster.keyOf(rule, OWNER, `case-${index}`)
      await cluster.node(regions === 1 ? US : ASIA).checks.check({ rule, key })
      await checks.check({ rule, key })
      await checks.check({ rule, key })
      await new Promise((resolve) => setTimeout(resolve, pauseMs))
      const answer = await cluster.node(node).checks.check({ rule, key, cost, usage })
      return answer.type === 'answer' && answer.allowed && answer.consistency === 'exact'
    })
    const isAllowed = await cluster.until(Promise.all(attempts))
    const refused = CASES.filter((_, index) => !isAllowed[index])
    expect(refused.map((one) => JSON.stringify(one))).toEqual([])
  })

  test('is counted once, and leaves no cached refusal', async () => {
    const cluster = await startRegions({ rate: '1000/d' }, 40)
    const check = { rule, key: await dividedKey(cluster), cost: 800 }
    const answer = await cluster.check({ ...check, usage: true }, NEIGHBOUR)
    expect(answer).toMatchObject({ allowed: true, used: 803 })
    expect(await cluster.check(check, NEIGHBOUR)).toMatchObject({ allowed: false, remaining: 197 })
  })

  test('competes with other such checks for the same tokens', async () => {
    const cluster = await startRegions({ rate: '1000/d' }, 40)
    const check = { rule, key: await dividedKey(cluster), cost: 800 }
    const asked = cluster.nodes.map(({ checks }) => checks.check(check))
    const answers = await cluster.until(Promise.all(asked))
    expect(answers.filter((answer) => answer.type === 'answer' && answer.allowed)).toHaveLength(1)
  })

  test.each([
    [OWNER, 20],
    [ASIA, 180],
  ])('is refused in time at node %i if its client waits only %i ms', async (node, timeoutMs) => {
    const cluster = await startRegions({ rate: '1000/d' }, 40)
    const check = { rule, key: await dividedKey(cluster), cost: 800, timeoutMs }
    const startMs = Date.now()
    const answer = await cluster.check(check, node)
    expect(Date.now() - startMs).toBeLessThan(timeoutMs)
    expect(answer).toMatchObject({ allowed: false, decidedBy: 'owner', retryAfterMs: 1_000 })
    expect(answer).not.toHaveProperty('askAgain')
    await cluster.pause(answer.retryAfterMs)
    expect(await cluster.check(check, node)).toMatchObject({ allowed: true })
  })

  test('is refused within a second if the region does not return them', async () => {
    const cluster = await startRegions({ rate: '1000/d' }, 40)
    const key = await dividedKey(cluster)
    cluster.setLatency(US, 5_000)
    const startMs = Date.now()
    expect(await cluster.check({ rule, key, cost: 800 }, OWNER)).toMatchObject({ allowed: false })
    expect(Date.now() - startMs).toBeLessThan(1_000)
  })
})

describe('a check that waits for a slot', () => {
  async function startUsedUp(rate: string) {
    const limits = [{ rate, burst: 1 }]
    const cluster = await MemoryCluster.start(3, [{ name: rule, limits, on_partition: 'open' }])
    const check = { rule, key: cluster.keyOf(rule, OWNER) }
    await cluster.check(check, OWNER)
    return { cluster, check }
  }

  test.each([1, 2])('gets it at node %i although its owner has just vanished', async (node) => {
    const { cluster, check } = await startUsedUp('6/m')
    await cluster.pause(1_000)
    cluster.setCut(OWNER, true)
    const asked = vi.spyOn(cluster.node(node).driver, 'check')
    const answer = await cluster.check({ ...check, maxWaitMs: 20_000 }, node)
    expect(answer).toMatchObject({ allowed: true })
    expect(asked.mock.calls.length).toBeGreaterThan(1)
  })

  test('is refused at once if its wait happens to be that of allotted tokens', async () => {
    const { cluster, check } = await startUsedUp('1/s')
    const answer = cluster.node(OWNER).checks.check({ ...check, maxWaitMs: 500 })
    expect(answer).toMatchObject({ allowed: false, retryAfterMs: 1_000 })
  })
})
