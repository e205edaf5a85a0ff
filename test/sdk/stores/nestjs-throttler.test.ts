import { expect, test } from 'vitest'
import type { Check, StepsCheck } from '../../../src/sdk/client/index.ts'
import {
  WeirThrottlerStorage,
  type WeirThrottlerStorageOptions,
} from '../../../src/sdk/stores/nestjs-throttler.ts'
import { openClient, startScripted, startServers } from '../../support/http/test-servers.ts'
import { RULES } from './documented-rules.ts'
import { recordWarnings } from './warnings.ts'

const MINUTE_MS = 60_000
const MONTH_MS = 30 * 1_440 * MINUTE_MS

async function startStorage() {
  const { url, node } = await startServers({ rules: RULES })
  const storage = new WeirThrottlerStorage({ client: openClient(url) })
  const hit = ({ ttlMs = MINUTE_MS, limit = 2, blockMs = MINUTE_MS, name = 'default' } = {}) =>
    storage.increment('alice', ttlMs, limit, blockMs, name)
  const pass = (ms: number) => {
    node.nowMs += ms
  }
  return { hit, pass }
}

test('the hit above the limit starts a block, after which the key has its whole limit', async () => {
  const { hit, pass } = await startStorage()
  const short = { blockMs: 10_000 }
  expect(await hit(short)).toMatchObject({ totalHits: 1, timeToExpire: 60, isBlocked: false })
  expect(await hit(short)).toMatchObject({ totalHits: 2, isBlocked: false })
  expect(await hit(short)).toMatchObject({ totalHits: 3, isBlocked: true, timeToBlockExpire: 10 })
  expect(await hit({ ...short, name: 'other' })).toMatchObject({ isBlocked: false })
  pass(9_999)
  expect(await hit(short)).toMatchObject({ isBlocked: true, timeToBlockExpire: 1 })
  pass(1)
  expect(await hit(short)).toMatchObject({ totalHits: 1, isBlocked: false })
})

test.each([1, 3])('%i hits every 1.002 s pass that limit per second', async (limit) => {
  const { hit, pass } = await startStorage()
  for (let round = 0; round < 12; round++) {
    for (let totalHits = 1; totalHits <= limit; totalHits++) {
      const record = await hit({ limit, ttlMs: 1_000, blockMs: 1_000 })
      expect(record).toMatchObject({ totalHits, isBlocked: false })
    }
    pass(1_002)
  }
})

test('without a block, Retry-After is the time until the hit expires', async () => {
  const { hit, pass } = await startStorage()
  const single = { limit: 1, blockMs: 0 }
  await hit(single)
  expect(await hit(single)).toMatchObject({ isBlocked: true, timeToBlockExpire: 60 })
  pass(MINUTE_MS - 1)
  expect(await hit(single)).toMatchObject({ isBlocked: true, timeToBlockExpire: 1 })
  pass(1)
  expect(await hit(single)).toMatchObject({ isBlocked: false })
})

test.each([
  [{ limit: 0 }, [true, true]],
  [{ limit: 1.5, ttlMs: 1_000.5, blockMs: 1_000.5 }, [false, true]],
  [{ limit: Number.POSITIVE_INFINITY, ttlMs: 1_440 * MINUTE_MS }, [false, false]],
  [{ limit: Number.POSITIVE_INFINITY, ttlMs: 24 * MONTH_MS }, [false, false]],
  [{ limit: 1, ttlMs: Number.POSITIVE_INFINITY, blockMs: Number.POSITIVE_INFINITY }, [false, true]],
  [{ limit: 1, blockMs: Number.MAX_SAFE_INTEGER }, [false, true]],
  [{ limit: 1, ttlMs: 0, blockMs: 0 }, [false, false]],
])('takes the unusual numbers %o', async (options, expected) => {
  const { hit } = await startStorage()
  expect([(await hit(options)).isBlocked, (await hit(options)).isBlocked]).toEqual(expected)
})

test('5,000,000 hits in a month pass, in a window that slides', async () => {
  const { url, node } = await startServers({ rules: RULES })
  const client = openClient(url)
  /** Counts as `cost` hits. */
  const hit = (cost: number, blockMs = 0) => {
    const check = (one: Check | StepsCheck) => client.check('all' in one ? one : { ...one, cost })
    const [refund, penalty] = [client.refund.bind(client), client.penalty.bind(client)]
    const storage = new WeirThrottlerStorage({
      client: { check, refund, penalty } as typeof client,
    })
    return storage.increment('alice', MONTH_MS, 5_000_000, blockMs, 'default')
  }
  await hit(1)
  node.nowMs += MONTH_MS / 2
  expect(await hit(4_999_999)).toMatchObject({ totalHits: 5_000_000, isBlocked: false })
  const refused = await hit(1)
  expect(refused.isBlocked).toBe(true)
  expect(refused.timeToBlockExpire).toBeGreaterThanOrEqual(MONTH_MS / 2_000)

  node.nowMs += refused.timeToBlockExpire * 1_000
  expect(await hit(1, MINUTE_MS)).toMatchObject({ totalHits: 5_000_000, isBlocked: false })
  expect(await hit(1, MINUTE_MS)).toMatchObject({ isBlocked: true, timeToBlockExpire: 60 })
  node.nowMs += MINUTE_MS
  expect(await hit(1, MINUTE_MS)).toMatchObject({ totalHits: 1, isBlocked: false })
})

test('a limit that the node rejects is logged, and other routes keep theirs', async () => {
  const warnings = recordWarnings()
  const { hit } = await startStorage()
  for (let turn = 0; turn < 20; turn++) {
    await expect(hit({ limit: Number.NaN })).rejects.toThrow('not configured correctly')
  }
  expect(warnings).toEqual([expect.stringContaining('NaN/60000ms')])
  const hits = [await hit(), await hit(), await hit()]
  expect(hits.map(({ isBlocked }) => isBlocked)).toEqual([false, false, true])
})

test('onFailure decides if the limiter fails', async () => {
  const hit = async (onFailure: 'open' | 'closed') => {
    const client = openClient((await startScripted(() => 'reset')).url, { onFailure })
    return new WeirThrottlerStorage({ client }).increment(
      'alice',
      MINUTE_MS,
      2,
      MINUTE_MS,
      'default',
    )
  }
  expect(await hit('open')).toMatchObject({ isBlocked: false })
  await expect(hit('closed')).rejects.toMatchObject({ statusCode: 503, code: 'unreachable' })
})

test('requires the choice between open and closed', () => {
  const options = { url: 'unix:/run/weir.sock' } as WeirThrottlerStorageOptions
  expect(() => new WeirThrottlerStorage(options)).toThrow('missing option "onFailure"')
})

test('throttlers with one name and different times count alone', async () => {
  const { hit, pass } = await startStorage()
  for (let totalHits = 1; totalHits <= 5; totalHits++) {
    expect(await hit({ ttlMs: 1_000, limit: 2, blockMs: 1_000 })).toMatchObject({ totalHits: 1 })
    expect(await hit({ limit: 5 })).toMatchObject({ totalHits, isBlocked: false })
    pass(2_000)
  }
  expect(await hit({ limit: 5 })).toMatchObject({ isBlocked: true })
})
