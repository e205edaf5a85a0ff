import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RateLimiterWeir } from '../../../src/sdk/stores/rate-limiter-flexible.ts'
import { firstHitWindow } from '../../../src/sdk/stores/store-client.ts'
import { clientWithoutNode, openClient, startServers } from '../../support/http/test-servers.ts'
import { RULES } from './documented-rules.ts'

const LIMIT = { points: 5, duration: 60 }

test.each([
  [[10, 10, 10], 0],
  [[600, 600, 600], 0],
  [[10, 12, 600], 0],
  [[10, 10, 10], 10],
  [[600, 600, 600], 30],
])(
  'three processes admit 5 with customDuration %j and blockDuration %i',
  { timeout: 30_000 },
  async (durations, blockDuration) => {
    const { url, node } = await startServers({ rules: RULES })
    const processes = durations.map((customDuration) => {
      const limiter = new RateLimiterWeir({ client: openClient(url), ...LIMIT, blockDuration })
      return () => limiter.consume('ann', 1, { customDuration })
    })
    for (let round = 0; round < 6; round++) {
      const calls = [...processes, ...processes, ...processes, ...processes]
      const results = await Promise.allSettled(
        calls.map((consume, index) => sleep(index * round).then(consume)),
      )
      const admitted = results.flatMap((one) => ('value' in one ? one.value.consumedPoints : []))
      expect(admitted.sort()).toEqual([1, 2, 3, 4, 5])
      node.nowMs += Math.max(...durations) * 1_000
    }
  },
)

test('a count that was deleted or replaced does not come back', async () => {
  const { url, node } = await startServers({ rules: RULES })
  const limiter = new RateLimiterWeir({ client: openClient(url), ...LIMIT, blockDuration: 30 })
  const consume = () => limiter.consume('ann', 3, { customDuration: 600 })
  await consume()
  for (const seconds of [undefined, 30, 5]) {
    await (seconds === undefined ? limiter.delete('ann') : limiter.block('ann', seconds))
    node.nowMs += 30_000
    expect(await limiter.get('ann')).toBeNull()
    expect(await consume()).toMatchObject({ consumedPoints: 3, msBeforeNext: 600_000 })
  }
})

test('the lock of a process that has died expires', async () => {
  const { url, node } = await startServers({ rules: RULES })
  const client = openClient(url)
  await client.check({ rule: 'limits', key: 'lock:rlflx:ann', limits: firstHitWindow(9, 4_000) })
  const result = new RateLimiterWeir({ client, ...LIMIT }).consume('ann', 1, { customDuration: 9 })
  expect(await Promise.race([result, sleep(100, 'waits')])).toBe('waits')
  node.nowMs += 4_000
  expect(await result).toMatchObject({ consumedPoints: 1, msBeforeNext: 9_000 })
})

test('onFailure: open also admits calls with customDuration', async () => {
  const limiter = new RateLimiterWeir({ client: (await clientWithoutNode()) as never, ...LIMIT })
  const result = await limiter.consume('ann', 1, { customDuration: 9 })
  expect(result).toMatchObject({ consumedPoints: 1, msBeforeNext: 9_000 })
})
