import type { RateLimiterRes } from 'rate-limiter-flexible'
import { describe, expect, test } from 'vitest'
import type { Check, NodeAnswer, StepsCheck } from '../../../src/sdk/client/index.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { WeirThrottlerStorage } from '../../../src/sdk/stores/nestjs-throttler.ts'
import { RateLimiterWeir } from '../../../src/sdk/stores/rate-limiter-flexible.ts'
import type { StoreLimiter } from '../../../src/sdk/stores/store-client.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { mainCases } from '../../support/main-cases.ts'
import { virtualClient } from './virtual-client.ts'

const HOUR_MS = 3_600_000
const RULE = { name: 'limits', limits: 'unlimited', limits_from_request: true }

type Hit = (key: string) => Promise<{ passes: boolean; hits: number }>

const STORES: Record<string, (client: StoreLimiter, limit: number, windowMs?: number) => Hit> = {
  'express-rate-limit'(client, limit, windowMs = HOUR_MS) {
    const store = new WeirStore({ client })
    store.init({ windowMs, limit })
    return async (key) => {
      const { totalHits } = await store.increment(key)
      return { passes: totalHits <= limit, hits: totalHits }
    }
  },
  NestJS(client, limit, windowMs = HOUR_MS) {
    const storage = new WeirThrottlerStorage({ client })
    return async (key) => {
      const { isBlocked, totalHits } = await storage.increment(key, windowMs, limit, HOUR_MS, 'a')
      return { passes: !isBlocked, hits: totalHits }
    }
  },
  'rate-limiter-flexible'(client, points, windowMs = HOUR_MS) {
    const limiter = new RateLimiterWeir({
      client,
      points,
      duration: windowMs / 1_000,
      blockDuration: 600,
    })
    return (key) =>
      limiter.consume(key).then(
        ({ consumedPoints }) => ({ passes: true, hits: consumedPoints }),
        (refusal: RateLimiterRes) => {
          if (refusal instanceof Error) throw refusal
          return { passes: false, hits: refusal.consumedPoints }
        },
      )
  },
}

const late = async (cluster: MemoryCluster) => cluster.setLatency(1, 150)
async function split(cluster: MemoryCluster) {
  cluster.setCut(0, true)
  await cluster.pause(5_000)
}

describe.each([
  { state: 'a late owner', nodes: 3, fault: late, seen: 'degraded' },
  { state: 'a split', nodes: 3, fault: split, seen: 'partitioned' },
  { state: 'a split of a large cluster', nodes: 10, fault: split, seen: 'no counts' },
  { state: 'overshoot', nodes: 3, overshoot: 5, seen: 'bounded' },
  { state: 'overshoot and a split', nodes: 3, overshoot: 5, fault: split, seen: 'partitioned' },
])('with $state', ({ nodes, overshoot, fault, seen }) => {
  async function start() {
    const rules = [overshoot ? { ...RULE, overshoot } : RULE]
    const cluster = await MemoryCluster.start(nodes, { version: 1, rules })
    await fault?.(cluster)
    const real = virtualClient(cluster, 0)
    const states = new Set<string>()
    const check = async (one: Check | StepsCheck) => {
      const answer = (await real.check(Object.assign({ timeoutMs: 150 }, one))) as NodeAnswer
      states.add(answer.consistency).add(answer.usage ? 'counts' : 'no counts')
      return answer
    }
    return { cluster, states, client: { ...real, check } }
  }
  const users = (name: string | number) => Array.from({ length: 12 }, (_, at) => `${name}-${at}`)

  test.each(Object.entries(STORES))(
    '%s admits new users, and none above the limit',
    async (name, open) => {
      const { cluster, states, client } = await start()
      for (const limit of [5, 1]) {
        const hit = open(client, limit)
        const round = () => cluster.until(Promise.all(users(limit).map(hit)))
        expect(await round()).toEqual(Array(12).fill({ passes: true, hits: 1 }))
        // Only NestJS lets the nodes decide, so the rule grants it the overshoot.
        const hitsMax = limit + (name === 'NestJS' ? (overshoot ?? 0) : 0)
        for (let hits = 1; hits < hitsMax; hits++) await round()
        expect((await round()).filter(({ passes }) => passes)).toEqual([])
      }
      expect(states).toContain(seen)
    },
  )

  test('the check of CL.THROTTLE admits new users once', async () => {
    const { cluster, client } = await start()
    const passes = async (key: string) =>
      (await client.check({ rule: 'limits', key, limits: [{ rate: '1/h', burst: 1 }] })).allowed
    const round = () => cluster.until(Promise.all(users('cell').map(passes)))
    expect(await round()).not.toContain(false)
    expect(await round()).not.toContain(true)
  })

  test('a block that rate-limiter-flexible sets meanwhile lasts for its time', async () => {
    const { cluster, client } = await start()
    const limiter = new RateLimiterWeir({ client, points: 5, duration: 1 })
    const read = () => cluster.until(Promise.all(users('a').map((key) => limiter.get(key))))
    await cluster.until(Promise.all(users('a').map((key) => limiter.block(key, 8))))
    await cluster.pause(5_000)
    expect((await read()).map((state) => state?.remainingPoints)).toEqual(Array(12).fill(0))
    await cluster.pause(4_000)
    expect(await read()).toEqual(Array(12).fill(null))
  })
})

test.each([0, 1, 2])('a block that three processes set at once outlasts node %i', async (index) => {
  const cluster = await MemoryCluster.start(3, { version: 1, rules: [RULE] })
  const at = (node: number) =>
    new RateLimiterWeir({ client: virtualClient(cluster, node % 3), points: 5, duration: 1 })
  await cluster.until(Promise.all([0, 1, 2].map((node) => at(node).block('ann', 10))))
  await cluster.pause(1_000)
  cluster.kill(index)
  await cluster.pause(8_000)
  expect(await cluster.until(at(index + 1).get('ann'))).toMatchObject({ remainingPoints: 0 })
  await cluster.pause(2_000)
  expect(await cluster.until(at(index + 1).get('ann'))).toBeNull()
})

test.each([
  [3_600, 10],
  [3_600, 7_200],
  [0, 10],
])(
  'five points pass in a flood with a duration of %i s and a block of %i s',
  async (duration, blockDuration) => {
    const cluster = await MemoryCluster.start(3, { version: 1, rules: [RULE] })
    const options = { points: 5, duration, blockDuration }
    const limiters = [0, 1, 2].map(
      (at) => new RateLimiterWeir({ client: virtualClient(cluster, at), ...options }),
    )
    const hits: Promise<unknown>[] = []
    for (let turn = 0; turn < 40; turn++) {
      hits.push(...limiters.map((limiter) => limiter.consume('ann').catch(() => false)))
      await cluster.pause(1)
    }
    expect((await cluster.until(Promise.all(hits))).filter(Boolean)).toHaveLength(5)
  },
)

describe.each(Object.entries(STORES))('in a split, %s', (_, open) => {
  test.each([
    { nodes: 2, policy: 'share', limit: 10, before: 0, sides: [5, 5] },
    { nodes: 2, policy: 'share', limit: 10, before: 4, sides: [3, 3] },
    { nodes: 2, policy: 'share', limit: 10, before: 3, sides: [3, 3] },
    { nodes: 2, policy: 'share', limit: 1, before: 0, sides: [1, 1] },
    { nodes: 2, policy: 'open', limit: 10, before: 4, sides: [6, 6] },
    { nodes: 2, policy: 'fair', limit: 10, before: 4, sides: [6, 6] },
    { nodes: 3, policy: 'share', limit: 10, before: 0, sides: [3, 6] },
    { nodes: 3, policy: 'share', limit: 12, before: 3, sides: [3, 6] },
    { nodes: 3, policy: 'fair', limit: 10, before: 0, sides: [10, 10] },
    { nodes: 10, policy: 'share', limit: 20, before: 0, sides: [2, 18] },
  ])(
    'admits $sides of $limit after $before hits, with $nodes nodes and $policy',
    async ({ nodes, policy, limit, before, sides }) => {
      const rules = [{ ...RULE, on_partition: policy }]
      const cluster = await MemoryCluster.start(nodes, { version: 1, rules })
      const keys = ['ann', 'bob', 'cy', 'dee']
      async function passing(node: number, key: string, hits: number) {
        const hit = open(virtualClient(cluster, node), limit)
        let passed = 0
        for (let sent = 0; sent < hits; sent++) if ((await cluster.until(hit(key))).passes) passed++
        return passed
      }
      for (const key of keys) await passing(0, key, before)
      await cluster.pause(2_000)
      await split(cluster)
      await cluster.pause(12_000)
      for (const key of keys)
        expect([await passing(0, key, limit + 1), await passing(1, key, limit + 1)]).toEqual(sides)
    },
  )

  test('starts no block for a key that has used only its share', async () => {
    const cluster = await MemoryCluster.start(2, { rules: [{ ...RULE, on_partition: 'share' }] })
    const hit = open(virtualClient(cluster, 0), 6)
    const passes = async () => (await cluster.until(hit('ann'))).passes
    await split(cluster)
    for (const expected of [true, true, true, false]) expect(await passes()).toBe(expected)
    cluster.setCut(0, false)
    await cluster.pause(10_000)
    expect(await passes()).toBe(true)
  })
})

/** For those that let the nodes decide by one limit. */
const plainCheck =
  (algorithm: object): (typeof STORES)[string] =>
  (client, limit, windowMs = HOUR_MS) =>
  async (key) => {
    const limits = [{ rate: `${limit}/${windowMs}ms`, ...algorithm }]
    const { allowed, remaining } = (await client.check({
      rule: 'limits',
      key,
      limits,
    })) as NodeAnswer
    return { passes: allowed, hits: limit - remaining }
  }

const ALL_STORES = Object.entries({
  ...STORES,
  'the check of CL.THROTTLE': plainCheck({}),
  'the fixed window of Python': plainCheck({ algorithm: 'fixed-window', opens: 'first-hit' }),
})

describe.each(ALL_STORES)('with fair, %s', (_, open) => {
  /** Eight users keep to the node that will be cut off, and eight to another one. */
  async function start(nodes: number, windowMs: number) {
    const rules = [{ ...RULE, on_partition: 'fair' }]
    const cluster = await MemoryCluster.start(nodes, { version: 1, rules })
    const hits = [0, 1].flatMap((node) => {
      const hit = open(virtualClient(cluster, node), 10, windowMs)
      return Array.from({ length: 8 }, (_, at) => () => hit(`user-${node}-${at}`))
    })
    async function expectRounds(rounds: number, passes: boolean, gapMs: number) {
      for (let round = 0; round < rounds; round++) {
        const results = await cluster.until(Promise.all(hits.map((hit) => hit())))
        expect(
          results.map((one) => one.passes),
          `round ${round}`,
        ).toEqual(hits.map(() => passes))
        await cluster.pause(gapMs)
      }
    }
    return { cluster, expectRounds }
  }

  test.each(mainCases(2, [2, 3, 10]))(
    'admits exactly the limit across a split of %i nodes',
    async (nodes) => {
      const { cluster, expectRounds } = await start(nodes, HOUR_MS)
      await expectRounds(2, true, 1_000)
      cluster.setCut(0, true)
      await expectRounds(6, true, 2_000)
      cluster.setCut(0, false)
      await expectRounds(2, true, 8_000)
      await expectRounds(1, false, 0)
    },
  )

  test.each(mainCases(1, [2, 10]))(
    'admits steady users whose windows end in a split of %i nodes',
    async (nodes) => {
      const { cluster, expectRounds } = await start(nodes, 6_000)
      for (const isCut of [false, true, false]) {
        cluster.setCut(0, isCut)
        await expectRounds(22, true, 700)
      }
    },
  )

  test.each(mainCases(1, [3, 10]))(
    'refuses used-up users during and after a split of %i nodes',
    async (nodes) => {
      const { cluster, expectRounds } = await start(nodes, HOUR_MS)
      await expectRounds(10, true, 0)
      for (const isCut of [false, true, false]) {
        cluster.setCut(0, isCut)
        await expectRounds(4, false, 3_000)
      }
    },
  )
})

test('a store forgets that a user was used up when it sees a lower count', async () => {
  const rules = [{ ...RULE, on_partition: 'fair' }]
  const cluster = await MemoryCluster.start(10, { version: 1, rules })
  const at = (node: number) =>
    new RateLimiterWeir({ client: virtualClient(cluster, node), points: 5, duration: 3_600 })
  const [own, other] = [at(0), at(1)]
  const forAll = (call: (key: string) => Promise<unknown>) =>
    cluster.until(Promise.all(['ann', 'bob', 'cy', 'dee'].map(call)))
  await forAll((key) => own.penalty(key, 6))
  await forAll((key) => other.delete(key))
  await forAll((key) => own.consume(key))
  await cluster.pause(10_000)
  await split(cluster)
  await expect(forAll((key) => own.consume(key))).resolves.toHaveLength(4)
})
