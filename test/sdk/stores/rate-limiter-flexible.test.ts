import { RateLimiterMemory, RateLimiterRes } from 'rate-limiter-flexible'
import { expect, onTestFinished, test } from 'vitest'
import {
  RateLimiterWeir,
  type RateLimiterWeirOptions,
} from '../../../src/sdk/stores/rate-limiter-flexible.ts'
import { openClient, startScripted, startServers } from '../../support/http/test-servers.ts'
import { NO_IDS, ObjectId } from '../client/sample-ids.ts'
import { RULES } from './documented-rules.ts'
import { recordWarnings } from './warnings.ts'

const LIMIT = { points: 2, duration: 60 }

/** `other` is the same limiter in another process. */
async function start(options: object = {}, rules = RULES) {
  const { url, node } = await startServers({ rules })
  const open = () => new RateLimiterWeir({ storeClient: openClient(url), ...LIMIT, ...options })
  return { node, limiter: open(), other: open() }
}

test.each([10, 900])('after a blockDuration of %i s, a key has all points', async (seconds) => {
  const { node, limiter, other } = await start({ blockDuration: seconds })
  for (let round = 0; round < 3; round++) {
    expect(await limiter.consume('ann', 2)).toMatchObject({ consumedPoints: 2 })
    await expect(limiter.consume('ann')).rejects.toBeInstanceOf(RateLimiterRes)
    node.nowMs += seconds * 1_000 - 1
    await expect(other.consume('ann')).rejects.toMatchObject({ consumedPoints: 4, msBeforeNext: 1 })
    node.nowMs += 1
  }
})

test('another process sees blocks of more lengths than a rule has windows', async () => {
  const { node, limiter, other } = await start()
  for (const seconds of [...Array.from({ length: 66 }, (_, at) => 61 * at + 1), 86_400 * 365, 5]) {
    await limiter.block('ann', seconds)
    node.nowMs += 500
    expect((await other.get('ann'))?.msBeforeNext).toBe(seconds * 1_000 - 500)
  }
  node.nowMs += 4_500
  expect(await other.get('ann')).toBeNull()
})

test('a block of a fraction of seconds is over after the wait that it reports', async () => {
  const { node, limiter, other } = await start()
  node.nowMs += (await limiter.block('ann', 1.5)).msBeforeNext
  expect(await other.consume('ann')).toMatchObject({ consumedPoints: 1 })
})

test('a block of 0 seconds lasts until the key is deleted', async () => {
  const { node, limiter, other } = await start()
  await limiter.block('ann', 0)
  node.nowMs += 86_400_000
  await expect(other.consume('ann')).rejects.toMatchObject({ msBeforeNext: -1 })
  await other.delete('ann')
  expect(await limiter.consume('ann')).toMatchObject({ consumedPoints: 1 })
})

test('calls that nothing waits for keep their order', async () => {
  const { limiter } = await start()
  void limiter.block('ann', 5)
  void limiter.delete('ann')
  expect(await limiter.consume('ann')).toMatchObject({ consumedPoints: 1 })
})

test('a reward stops at 0 points', async () => {
  const { limiter } = await start()
  await limiter.consume('ann')
  expect(await limiter.reward('ann', 5)).toMatchObject({ consumedPoints: 0, remainingPoints: 2 })
  expect(await limiter.get('ann')).toBeNull()
})

test('counts billions of points', async () => {
  const { limiter } = await start({ points: 4e9 })
  expect(await limiter.consume('ann', 3e9)).toMatchObject({ remainingPoints: 1e9 })
  await expect(limiter.consume('ann', 2e9)).rejects.toBeInstanceOf(RateLimiterRes)
  await expect(limiter.consume('bob', 9e9)).rejects.toBeInstanceOf(RateLimiterRes)
})

test.each([
  [[{ rate: '0/s' }], 'rejected'],
  ['unlimited', 'fulfilled'],
])('an override with the limits %j applies', async (limits, status) => {
  const overrides = [{ rule: 'limits', key: 'points:rlflx:ann', limits }]
  const { limiter } = await start({ blockDuration: 5 }, { ...RULES, overrides })
  const results = await Promise.allSettled([1, 2, 3].map(() => limiter.consume('ann')))
  const result = {
    status,
    [status === 'rejected' ? 'reason' : 'value']: expect.any(RateLimiterRes),
  }
  expect(results).toEqual([result, result, result])
})

test('if the limiter fails, insuranceLimiter or onFailure decides', async () => {
  const { url } = await startScripted(() => 'reset')
  const open = (options: object) => {
    const limiter = new RateLimiterWeir({ url, ...LIMIT, ...options })
    onTestFinished(() => limiter.close())
    return limiter
  }
  await expect(open({}).consume('ann')).rejects.toMatchObject({ status: 503 })
  const lenient = open({ onFailure: 'open' })
  expect(await lenient.consume('ann')).toMatchObject({ remainingPoints: 1 })
  await expect(lenient.block('ann', 5)).rejects.toMatchObject({ status: 503 })
  const insured = open({ insuranceLimiter: new RateLimiterMemory(LIMIT) })
  await insured.block('ann', 5)
  await expect(insured.consume('ann')).rejects.toBeInstanceOf(RateLimiterRes)
  expect(await insured.delete('ann')).toBe(true)
})

test.each([
  [{ storeClient: {} }, 'missing option "url"'],
  [{ client: {}, customIncrTtlLuaScript: '' }, 'unknown option "customIncrTtlLuaScript"'],
  [{ client: {}, blockduration: 5 }, 'did you mean "blockDuration"'],
  [{ client: {}, prefix: 'a' }, 'use "keyPrefix"'],
  [{ client: {}, points: 2 ** 32 }, 'count in a larger unit'],
])('the options %o are an error', (options, message) => {
  expect(() => new RateLimiterWeir({ ...LIMIT, ...options } as RateLimiterWeirOptions)).toThrow(
    message,
  )
})

test('ignores the options that Redis ignores', async () => {
  const { url } = await startServers({ rules: RULES })
  const ignored = { errorMessage: 'Slow down', clearExpiredByTimeout: true }
  const client = openClient(url)
  for (const source of [{ url, deadlineMs: 10_000 }, { client }, { storeClient: client }]) {
    const limiter = new RateLimiterWeir({ points: 3, duration: 60, ...source, ...ignored })
    expect(await limiter.consume('ann')).toBeInstanceOf(RateLimiterRes)
    await limiter.close()
  }
})

test('a negative count is set as 0, with a warning', async () => {
  const warnings = recordWarnings()
  const { limiter } = await start()
  await limiter.set('ann', -5, 3_600)
  expect(await limiter.get('ann')).toMatchObject({ consumedPoints: 0 })
  expect(warnings).toEqual([expect.stringContaining('negative')])
})

test.each([
  [{}, {}],
  [{}, { points: 100 }],
  [{ keyPrefix: 'login' }, { keyPrefix: 'login', duration: 3_600 }],
])('limiters with the options %o and %o stop the start', async (one, other) => {
  const client = openClient((await startServers({ rules: RULES })).url)
  new RateLimiterWeir({ client, ...LIMIT, ...one })
  expect(() => new RateLimiterWeir({ client, ...LIMIT, ...other })).toThrow('its own "keyPrefix"')
})

test('an id counts as its text, and other keys are errors', async () => {
  const { limiter } = await start()
  await limiter.consume(new ObjectId('7') as never)
  expect(await limiter.consume(7n as never)).toMatchObject({ consumedPoints: 2 })
  for (const key of [undefined, Promise.resolve('a'), ...NO_IDS]) {
    await expect(limiter.consume(key as never)).rejects.toThrow('invalid_key')
  }
})
