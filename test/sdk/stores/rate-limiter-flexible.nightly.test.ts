import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import {
  BurstyRateLimiter,
  RateLimiterQueue,
  RateLimiterRedis,
  RateLimiterRes,
  RateLimiterUnion,
  RLWrapperBlackAndWhite,
  RLWrapperTimeouts,
} from 'rate-limiter-flexible'
import { expect, onTestFinished, test, vi } from 'vitest'
import { findRedis } from '../../../bench/harness/redis-server.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { RateLimiterWeir } from '../../../src/sdk/stores/rate-limiter-flexible.ts'
import { openClient } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

const nodes = nodesToClose()
const RULES = [{ name: 'limits', limits: 'unlimited', limits_from_request: true }] as const

type Open = (options?: object) => RateLimiterRedis
type Calls = (open: Open) => (() => Promise<unknown>)[]

const times = <Item>(count: number, item: Item): Item[] => Array(count).fill(item)

/**
 * Two processes call all methods. Two documented differences are not drawn: a reward down to 0 points,
 * and a hit with a duration on a key that never expires.
 */
const randomCalls =
  (options: Record<string, unknown>): Calls =>
  (open) => {
    const random = seededRandom(1)
    const pick = <Item>(...items: Item[]) => items[random.nextInt(items.length)] as Item
    const [longest, customDuration] = options.duration === 0 ? [0, 0] : [864_000, 1_200]
    const limiters = [open(options), open(options)]
    return times(250, () => {
      const [limiter, key] = [pick(...limiters), pick<string | number>('ann', 42)]
      return pick<() => Promise<unknown>>(
        ...times(5, () => limiter.consume(key, pick(1, 1, 2))),
        ...times(3, () => limiter.delete(key)),
        () => limiter.get(key),
        () => limiter.consume(key, 1, { customDuration }),
        () => limiter.penalty(key, pick(1, 5)),
        () => limiter.penalty(key, 3).then(() => limiter.reward(key, 2)),
        () => limiter.block(key, pick(longest, 600, 7_200, 86_400)),
        () => limiter.set(key, pick(0, 2, 9), pick(longest, 600, 3_600)),
      )()
    })
  }

const CASES: Record<string, Calls> = {
  plain: randomCalls({}),
  forever: randomCalls({ duration: 0 }),
  noPoints: randomCalls({ points: 0 }),
  shortBlock: randomCalls({ blockDuration: 600 }),
  longBlock: randomCalls({ blockDuration: 7_200, keyPrefix: '' }),
  lateBlock: randomCalls({ blockDuration: 7_200, blockOnConsumed: 6 }),
  inMemory: randomCalls({ inMemoryBlockOnConsumed: 4, inMemoryBlockDuration: 1_800 }),
  union(open) {
    const union = new RateLimiterUnion(open(), open({ keyPrefix: 'second', points: 1 }))
    return times(5, () => union.consume('ann'))
  },
  bursty(open) {
    const bursty = new BurstyRateLimiter(open(), open({ keyPrefix: 'burst', points: 2 }))
    return times(7, () => bursty.consume('ann'))
  },
  queue(open) {
    const queue = new RateLimiterQueue(open({ points: 1, duration: 1 }))
    return times(3, () => queue.removeTokens(1))
  },
  lists(open) {
    const lists = new RLWrapperBlackAndWhite({
      limiter: open(),
      whiteList: ['a'],
      blackList: ['b'],
    })
    return ['a', 'b', 'c'].flatMap((key) => times(4, () => lists.consume(key)))
  },
  timeouts(open) {
    const wrapper = new RLWrapperTimeouts({ limiter: open(), timeoutMs: PATIENCE_MS })
    return times(4, () => wrapper.consume('ann'))
  },
}

/** All durations but that of the queue are multiples of ten minutes. Tests in virtual time check milliseconds. */
function shown(value: unknown): unknown {
  if (value instanceof Error) throw value
  if (value instanceof RateLimiterRes) {
    const { msBeforeNext: ms, ...rest } = value.toJSON()
    return { minutes: ms < 0 ? ms : 10 * Math.ceil(ms / 600_000), ...rest }
  }
  if (typeof value !== 'object' || value === null) return value
  return Object.entries(value).map(([name, one]) => [name, shown(one)])
}

async function startRedis(): Promise<Redis> {
  const { folder } = folderOfTest()
  const socket = join(folder, 'redis.sock')
  const options = ['--port', '0', '--unixsocket', socket, '--dir', folder, '--save', '']
  const server = spawn('redis-server', options, { stdio: 'ignore' })
  const redis = new Redis(socket, { lazyConnect: true })
  onTestFinished(async () => {
    redis.disconnect()
    server.kill()
    await once(server, 'exit')
  })
  await vi.waitFor(() => expect(existsSync(socket)).toBe(true), { timeout: PATIENCE_MS })
  return redis
}

test('all methods and wrappers answer as with Redis', { timeout: 120_000 }, async ({ skip }) => {
  skip(findRedis() !== true, 'redis-server is not installed')
  const redis = await startRedis()
  const node = await nodes.create({ rules: RULES })
  const client = openClient(await node.listen('127.0.0.1:0'))
  for (const [keyPrefix, calls] of Object.entries(CASES)) {
    const common = { points: 3, duration: 3_600, keyPrefix }
    const play = async (open: Open) => {
      const results: unknown[] = []
      for (const call of calls(open)) {
        results.push(await call().then(shown, (refusal) => ({ refused: shown(refusal) })))
      }
      return results
    }
    const [actual, expected] = await Promise.all([
      play((options) => new RateLimiterWeir({ client, ...common, ...options })),
      play((options) => new RateLimiterRedis({ storeClient: redis, ...common, ...options })),
    ])
    expect.soft(actual, keyPrefix).toEqual(expected)
  }
})
