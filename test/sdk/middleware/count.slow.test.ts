import { EventEmitter, once } from 'node:events'
import type { IncomingHttpHeaders } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import express from 'express'
import { describe, expect, test } from 'vitest'
import { rateLimit as limitExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import type { Count } from '../../../src/sdk/middleware/limit-options.ts'
import type { Source } from '../../../src/sdk/middleware/limiter-adapter.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { openClient, serveHttp, startServers } from '../../support/http/test-servers.ts'
import { createFastify, serveFastify, statuses } from './apps.ts'
import { collectWarnings } from './warnings.ts'

const warnings = collectWarnings()

interface Options {
  readonly count: Count<{ readonly headers: IncomingHttpHeaders }, unknown>
  readonly cost?: number
}

const RULES = { rules: [{ name: 'login', limits: [{ rate: '5/h' }] }] }

/** Emits `begin` for each request that is handled. */
const handled = new EventEmitter()

async function startFastify(source: Source, options: Options): Promise<string> {
  const app = createFastify()
  await app.register(limitFastify, { ...source, rule: 'login', key: () => 'a', ...options })
  app.get('/', async ({ headers }, reply) => {
    await handle(headers)
    return reply.code(Number(headers['x-status'] ?? 200)).send('done')
  })
  return serveFastify(app)
}

async function startExpress(source: Source, options: Options): Promise<string> {
  const app = express()
  app.use(limitExpress({ ...source, rule: 'login', key: () => 'a', ...options }))
  app.get('/', async ({ headers }, response) => {
    await handle(headers)
    response.status(Number(headers['x-status'] ?? 200)).send('done')
  })
  return serveHttp(app)
}

/** Waits as long as `x-wait` says. */
async function handle(headers: IncomingHttpHeaders): Promise<void> {
  handled.emit('begin')
  await delay(Number(headers['x-wait'] ?? 0))
}

/** A busy limiter gets tokens back some time after the response. */
const SETTLE_MS = 20

async function embedded(): Promise<Source> {
  const { library: node } = buildServers({ rules: RULES })
  const settle: typeof node.settle = async (...settlement) => {
    await delay(SETTLE_MS)
    return node.settle(...settlement)
  }
  const { book } = node
  const slowNode = { book, check: node.check.bind(node), reserve: node.reserve.bind(node), settle }
  return { node: slowNode }
}

async function sidecar(): Promise<Source> {
  const { url } = await startServers({ rules: RULES })
  const client = openClient(url, { onFailure: 'closed' })
  const settle: typeof client.settle = async (...settlement) => {
    await delay(SETTLE_MS)
    return client.settle(...settlement)
  }
  return {
    client: {
      check: (check) => client.check(check),
      reserve: (check) => client.reserve(check),
      settle,
    },
  }
}

/** Time in which tokens would come back. */
const SETTLED_MS = 50
const FAILED = { 'x-status': '401' }

describe.each([
  ['Fastify with a node in this process', startFastify, embedded],
  ['Fastify with a sidecar', startFastify, sidecar],
  ['Express with a node in this process', startExpress, embedded],
  ['Express with a sidecar', startExpress, sidecar],
])('%s counts', (_framework, startApp, source) => {
  const start = async (options: Options) => startApp(await source(), options)

  test('only failed requests', async () => {
    const url = await start({ count: 'failed' })
    expect(await statuses(url, 3, FAILED)).toEqual([401, 401, 401])
    expect(await statuses(url, 10, {})).toEqual(Array(10).fill(200))
    expect(await statuses(url, 3, FAILED)).toEqual([401, 401, 429])
  })

  test('no successful request, even if each needs the tokens of the one before', async () => {
    const url = await start({ count: 'failed', cost: 5 })
    expect(await statuses(url, 20, {})).toEqual(Array(20).fill(200))
  })

  test('requests and sends the fields of the limit', async () => {
    const url = await start({ count: 'failed' })
    const { headers } = await fetch(url)
    expect(headers.get('ratelimit')).toBe('"login";r=4;t=720')
  })

  test('only successful requests', async () => {
    const url = await start({ count: 'successful' })
    expect(await statuses(url, 10, FAILED)).toEqual(Array(10).fill(401))
    expect(await statuses(url, 6, {})).toEqual([200, 200, 200, 200, 200, 429])
  })

  test('not more failed requests than the limit, even if they are sent at once', async () => {
    const url = await start({ count: 'failed' })
    const headers = { ...FAILED, 'x-wait': '50' }
    const replies = await Promise.all(Array.from({ length: 30 }, () => fetch(url, { headers })))
    const received = replies.map(({ status }) => status).sort()
    expect(received).toEqual([...Array(5).fill(401), ...Array(25).fill(429)])
  })

  test('attempts whose client disconnects before the response', async () => {
    const url = await start({ count: 'failed' })
    for (let sent = 0; sent < 5; sent++) {
      const abort = new AbortController()
      const begun = once(handled, 'begin')
      const reply = fetch(url, { headers: { ...FAILED, 'x-wait': '10' }, signal: abort.signal })
      await begun
      abort.abort()
      await expect(reply).rejects.toThrow()
    }
    await delay(SETTLED_MS)
    expect(await statuses(url, 1, FAILED)).toEqual([429])
  })

  test('the tokens that a request has used', async () => {
    const url = await start({ cost: 5, count: ({ headers }) => Number(headers['x-used']) })
    expect(await statuses(url, 3, { 'x-used': '1' })).toEqual([200, 429, 429])
  })

  test('a request fully if the function fails', async () => {
    const count = () => {
      throw new Error('broken')
    }
    const url = await start({ cost: 5, count })
    expect(await statuses(url, 2, {})).toEqual([200, 429])
    expect(await warnings.read()).toEqual(['A request keeps its tokens. Error: broken'])
  })
})

const failure = { code: 'unreachable', detail: 'broken', mayBeCounted: false }

test('warns if the limiter cannot return tokens', async () => {
  const answer = await buildServers({ rules: RULES }).library.check({ rule: 'login', key: 'a' })
  const client = {
    check: () => undefined,
    reserve: async () => ({ ...answer, reservation: 'a' }),
    settle: async () => ({ failure }),
  }
  const url = await startExpress({ client } as never, { count: 'failed' })
  expect(await statuses(url, 1, {})).toEqual([200])
  await expect.poll(warnings.read).toEqual(['A request keeps its tokens. Error: broken'])
})
