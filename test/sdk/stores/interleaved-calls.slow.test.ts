import { RateLimiterRes } from 'rate-limiter-flexible'
import { expect, test, vi } from 'vitest'
import type { Random } from '../../../cluster/random.ts'
import { mixedStream } from '../../../sim/engine/seeded-values.ts'
import type { Check } from '../../../src/sdk/client/index.ts'
import { RateLimiterWeir } from '../../../src/sdk/stores/rate-limiter-flexible.ts'
import type { StoreLimiter } from '../../../src/sdk/stores/store-client.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { mainCases } from '../../support/main-cases.ts'
import { RULES } from './documented-rules.ts'
import { virtualClient } from './virtual-client.ts'

const SEEDS = 20
const PROCESSES = 3
const CALLS = 30

type Client = StoreLimiter

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

/** Most calls are quick and a few are slow, so they overtake each other. */
function withDelays(client: Client, random: Random): Client {
  const delayed =
    <Answer>(call: (check: Check) => Promise<Answer>) =>
    (check: object) =>
      sleep(50 * (random.nextInt(100) / 100) ** 4).then(() => call(check as Check))
  return {
    check: delayed(client.check),
    refund: delayed(client.refund),
    penalty: delayed(client.penalty),
  }
}

test.each([
  { blockDuration: 10 },
  { blockDuration: 0, customDuration: 10 },
  { blockDuration: 10, customDuration: 10 },
  { blockDuration: 30, customDuration: 600 },
  { blockDuration: 600, customDuration: 10 },
  { blockDuration: 30, setSeconds: 600 },
  { blockDuration: 30, setSeconds: 30 },
])('processes admit 5 in any order of calls: %j', async (settings) => {
  const { blockDuration, setSeconds, ...options } = settings
  const cluster = await MemoryCluster.start(1, RULES)
  for (let seed = 0; seed < SEEDS; seed++) {
    const random = mixedStream(seed, 'delays')
    const open = (client: Client) =>
      new RateLimiterWeir({ client, points: 5, duration: 60, blockDuration })
    const direct = open(virtualClient(cluster, 0))
    if (setSeconds !== undefined) await direct.set(seed, 0, setSeconds)
    const calls = Array.from({ length: PROCESSES }, () =>
      open(withDelays(virtualClient(cluster, 0), random)),
    ).flatMap((limiter) =>
      Array.from({ length: CALLS / PROCESSES }, async () => {
        await sleep(random.nextInt(300))
        return limiter.consume(seed, 1, options).then(
          ({ consumedPoints }) => [consumedPoints],
          (refusal: unknown) => (refusal instanceof RateLimiterRes ? [] : Promise.reject(refusal)),
        )
      }),
    )
    await cluster.pause(3_000)
    const admitted = (await Promise.all(calls)).flat().sort()
    expect(admitted, `seed ${seed}`).toEqual([1, 2, 3, 4, 5])
  }
})

const BLOCKING = { points: 5, duration: 60, blockDuration: 30 }

test('a long block stays if a usual one replaces a custom count at the same time', async () => {
  const cluster = await MemoryCluster.start(1, RULES)
  const client = virtualClient(cluster, 0)
  const refund: Client['refund'] = (check) => sleep(100).then(() => client.refund(check))
  const slow = new RateLimiterWeir({ ...BLOCKING, client: { ...client, refund } })
  const quick = new RateLimiterWeir({ ...BLOCKING, client })
  await quick.consume('ann', 5, { customDuration: 600 })
  const blocks = [slow.block('ann', 30), sleep(50).then(() => quick.block('ann', 3_600))]
  await cluster.pause(90_000)
  await Promise.all(blocks)
  expect((await quick.get('ann'))?.msBeforeNext).toBeGreaterThan(3_500_000)
})

// Replicated counts only grow, and have room for 4,096 writes of a length.
test('a key that is blocked again and again writes its custom duration once', async () => {
  const cluster = await MemoryCluster.start(1, RULES)
  const client = virtualClient(cluster, 0)
  const check = vi.spyOn(client, 'check')
  const limiter = new RateLimiterWeir({ ...BLOCKING, client })
  for (let round = 0; round < 3; round++) {
    await limiter.consume('ann', 5, { customDuration: 600 })
    await limiter.block('ann', 30)
    await cluster.pause(31_000)
  }
  const steps = check.mock.calls.flatMap(([call]) => ('all' in call ? call.all : []))
  expect(steps.filter((step) => `${step?.key}`.startsWith('length:') && step?.cost)).toHaveLength(1)
})

test.each([
  { blockDuration: 0, seconds: 86_400 },
  { blockDuration: 0, seconds: 0 },
  { blockDuration: 86_400, seconds: 86_400 },
])('hits that are under way do not bring a deleted block back: %j', async (settings) => {
  const { blockDuration, seconds } = settings
  const cluster = await MemoryCluster.start(1, RULES)
  const open = (client: Client) => new RateLimiterWeir({ ...BLOCKING, blockDuration, client })
  const direct = open(virtualClient(cluster, 0))
  for (let seed = 0; seed < SEEDS; seed++) {
    const random = mixedStream(seed, 'delays')
    const busy = open(withDelays(virtualClient(cluster, 0), random))
    await direct.block(seed, seconds)
    // A penalty is a hit that starts no block.
    const hit = () => sleep(random.nextInt(300)).then(() => busy.penalty(seed))
    const calls = [
      ...Array.from({ length: CALLS }, hit),
      sleep(150).then(() => direct.delete(seed)),
    ]
    await cluster.pause(61_000)
    await Promise.all(calls)
    expect(await direct.get(seed), `seed ${seed}`).toBeNull()
  }
})

test.each(['set', 'consume'])(
  'a count that %s starts right after a delete rises',
  async (start) => {
    const cluster = await MemoryCluster.start(1, RULES)
    const limiter = new RateLimiterWeir({ ...BLOCKING, client: virtualClient(cluster, 0) })
    await limiter.block('ann', 30)
    await limiter.delete('ann')
    if (start === 'set') await limiter.set('ann', 1, 600)
    else await limiter.consume('ann', 1, { customDuration: 600 })
    await limiter.consume('ann')
    expect((await limiter.get('ann'))?.consumedPoints).toBe(2)
  },
)

test.each(
  mainCases(1, [
    { blockDuration: 900, seconds: 900 },
    { blockDuration: 900, seconds: 86_400 },
    { blockDuration: 0, seconds: 86_400 },
  ]),
)('the limit holds after a block is deleted under steady traffic: %j', async (settings) => {
  const { blockDuration, seconds } = settings
  const callers = 8
  const cluster = await MemoryCluster.start(1, RULES)
  const open = (client: Client) => new RateLimiterWeir({ ...BLOCKING, blockDuration, client })
  const direct = open(virtualClient(cluster, 0))
  for (let seed = 0; seed < 3; seed++) {
    const random = mixedStream(seed, 'delays')
    await direct.block(seed, seconds)
    let admitted = 0
    let isBusy = true
    const loops = Array.from({ length: callers }, async () => {
      const limiter = open(withDelays(virtualClient(cluster, 0), random))
      while (isBusy) {
        await limiter.consume(seed).then(
          () => admitted++,
          (refusal: unknown) => expect(refusal).toBeInstanceOf(RateLimiterRes),
        )
      }
    })
    await cluster.pause(200)
    await direct.delete(seed)
    await cluster.pause(5_000)
    isBusy = false
    await cluster.pause(1_000)
    await Promise.all(loops)
    expect(admitted, `seed ${seed}`).toBeGreaterThan(0)
    // Each caller can have one hit under way during the delete.
    expect(admitted, `seed ${seed}`).toBeLessThanOrEqual(BLOCKING.points + callers)
    const leftMs = (await direct.get(seed))?.msBeforeNext
    expect(leftMs, `seed ${seed}`).toBeLessThanOrEqual((blockDuration || BLOCKING.duration) * 1_000)
  }
})

test.each([30, 3_600])(
  'a delete that has failed can be repeated: block of %d s',
  async (seconds) => {
    const cluster = await MemoryCluster.start(1, RULES)
    const client = virtualClient(cluster, 0)
    const limiter = new RateLimiterWeir({ ...BLOCKING, client })
    const refund = () => Promise.reject(new Error('no node answers'))
    await limiter.block('ann', seconds)
    const failing = new RateLimiterWeir({ ...BLOCKING, client: { ...client, refund } })
    await expect(failing.delete('ann')).rejects.toThrow()
    await limiter.delete('ann')
    await cluster.pause(5_000)
    expect(await limiter.get('ann')).toBeNull()
  },
)
