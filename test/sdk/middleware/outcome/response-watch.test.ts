import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { rateLimit } from '../../../../src/sdk/middleware/express.ts'
import {
  ResponseWatch,
  SILENCE_MS,
  WORK_SILENCE_MS,
} from '../../../../src/sdk/middleware/outcome/response-watch.ts'
import { buildServers } from '../../../support/http/http-servers.ts'
import { openClient, startServers } from '../../../support/http/test-servers.ts'

const RULES = [
  { name: 'tokens', limits: [{ rate: '20000/d' }] },
  { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 3, expires: '10m' }] },
]

beforeEach(() => vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }))
afterEach(() => vi.useRealTimers())

/** Lets this time pass, and all callbacks run. */
async function pass(ms = 0): Promise<void> {
  await vi.advanceTimersByTimeAsync(ms)
  await new Promise(setImmediate)
}

/** One request without a connection. */
function prepare() {
  const { library: node } = buildServers({ rules: { rules: RULES } })
  const request = new IncomingMessage(new Socket())
  const response = new ServerResponse(request)
  const next = vi.fn()
  const limit = (options: object) =>
    rateLimit({ node, key: () => 'ann', ...options } as never)(request, response, next)
  const taken = async (rule: string) => {
    await pass()
    const answer = await node.check({ rule, key: 'ann', cost: 0 })
    return answer.failure === undefined && answer.limit - answer.remaining
  }
  return { node, request, response, next, limit, taken, leave: () => response.emit('close') }
}

test.for([
  ['has not begun its response', false, undefined, WORK_SILENCE_MS],
  ['has begun its response', true, undefined, SILENCE_MS],
  ['has a pending promise', true, () => new Promise(() => undefined), WORK_SILENCE_MS],
  ['has returned', false, () => Promise.resolve(), SILENCE_MS],
] as const)('a silent handler that %s keeps its permit for a time', async ([, writes, run, ms]) => {
  const { response, limit, taken, leave } = prepare()
  limit({ rule: 'jobs' })
  await pass()
  if (run) ResponseWatch.of(response)?.followHandler(run(), () => true)
  if (writes) response.write('text')
  await pass(2 * WORK_SILENCE_MS)
  leave()
  await pass(ms - 1)
  expect(await taken('jobs')).toBe(1)
  await pass(1)
  expect(await taken('jobs')).toBe(0)
})

test('a handler that goes on writing keeps its permit', async () => {
  const { response, limit, taken, leave } = prepare()
  limit({ rule: 'jobs' })
  await pass()
  leave()
  for (let writes = 0; writes < 3; writes++) {
    response.write('text')
    await pass(SILENCE_MS - 1)
  }
  expect(await taken('jobs')).toBe(1)
})

test('a stream that only pauses pays for all its tokens, and returns its permit once', async () => {
  const { node, response, limit, taken, leave } = prepare()
  await node.check({ rule: 'jobs', key: 'ann' })
  let used = 20
  limit({ rule: 'jobs' })
  limit({ rule: 'tokens', cost: 1_000, count: () => used })
  await pass()
  response.write('text')
  leave()
  await pass(SILENCE_MS)
  expect([await taken('jobs'), await taken('tokens')]).toEqual([1, 1_000])
  used = 9_000
  response.end()
  expect([await taken('jobs'), await taken('tokens')]).toEqual([1, 9_000])
})

test('a permit returns if the app has answered before the limiter', async () => {
  const { response, next, limit, taken } = prepare()
  limit({ rule: 'jobs', key: async () => 'ann' })
  response.end()
  expect([await taken('jobs'), next.mock.calls]).toEqual([0, []])
})

test('a comparison keeps no permit', async () => {
  const { node, limit, taken, leave } = prepare()
  const check = vi.spyOn(node, 'check')
  limit({ rule: 'jobs', compare: 429 })
  leave()
  await pass()
  expect([check.mock.calls.length, await taken('jobs')]).toEqual([1, 0])
})

test('a waiting request is not handled if its connection closes without an event', async () => {
  const { request, next, limit, taken } = prepare()
  limit({ rule: 'jobs', maxWaitMs: 1_000 })
  request.socket.destroy()
  expect([await taken('jobs'), next.mock.calls]).toEqual([0, []])
})

test.for(['node', 'client'])(
  'with a %s, a request that outlasts its permit frees no other',
  async (kind) => {
    vi.useRealTimers()
    const { node, library, url } = await startServers({ rules: { rules: RULES } })
    const source = kind === 'node' ? { node: library } : { client: openClient(url) }
    const response = new ServerResponse(new IncomingMessage(new Socket()))
    const job = { rule: 'jobs', key: 'ann' }
    await new Promise((next) =>
      rateLimit({ ...source, rule: 'jobs', key: () => 'ann' })(response.req, response, next),
    )
    const now = performance.now.bind(performance)
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + 700_000)
    onTestFinished(() => clock.mockRestore())
    node.nowMs += 700_000
    await node.check(job)
    const refund = vi.spyOn(source.client ?? library, 'refund')
    response.end()
    await expect.poll(() => refund.mock.calls.length).toBe(1)
    await refund.mock.results[0]?.value
    expect(await node.check({ ...job, cost: 0 })).toMatchObject({ remaining: 2 })
  },
)
