import { randomUUID } from 'node:crypto'
import express from 'express'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  type ClientOptions,
  createClient,
  type Handler,
  type RateLimitOptions,
  type RequestContext,
  rateLimit,
} from '../../../src/sdk/fetch/index.ts'
import { rateLimit as expressLimit } from '../../../src/sdk/middleware/express.ts'
import { serveHttp, startScripted } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

const cluster = temporaryCluster(
  1,
  `version: 1
rules:
  - { name: three, limits: [{ rate: 3/d }] }
  - { name: tokens, limits: [{ rate: 100/d }] }
  - { name: blocked, limits: [{ rate: 0/s }] }
  - { name: shaped, limits: [{ rate: 5/s, burst: 5, algorithm: leaky-bucket }] }
  - { name: permits, limits: [{ algorithm: concurrency, count: 1, expires: 10m }] }
  - { name: both, limits: [{ algorithm: concurrency, count: 1, expires: 10m }, { rate: 100/d }] }
`,
)

const ok = () => new Response('ok')

function setUp(
  options: Omit<RateLimitOptions, 'client' | 'node'>,
  ofClient?: Partial<ClientOptions>,
) {
  const { url } = cluster.named('n1')
  const client = createClient({ url, onFailure: 'open', deadlineMs: PATIENCE_MS, ...ofClient })
  const key = randomUUID()
  const guard = rateLimit({ client, key: () => key, ...options })
  const send = (handler: Handler = ok, init?: RequestInit, context?: RequestContext) =>
    guard(new Request('http://app.test/', init), handler, context)
  const remaining = async (of: string = key) => {
    const answer = await client.check({ rule: options.rule, key: of, cost: 0 })
    return answer.failure ?? answer.remaining
  }
  return { client, key, send, remaining }
}

/** A response whose body the test ends. */
function openBody() {
  const { readable, writable } = new TransformStream<Uint8Array>()
  return { handler: () => new Response(readable), writer: writable.getWriter() }
}

function captureWarnings() {
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  return warn.mock.calls
}

describe('a denial is the same as that of the middleware', () => {
  async function factsOf(response: Response) {
    const names = ['content-type', 'ratelimit', 'ratelimit-policy', 'retry-after']
    const fields = names.map((name) => response.headers.get(name))
    // Times differ between two requests.
    return [response.status, `${fields} ${await response.text()}`.replaceAll(/\d{3,}/g, 'n')]
  }

  test.each([
    ['a used limit', 429, { rule: 'three', cost: 3 }],
    ['a limit of zero', 429, { rule: 'blocked' }],
    ['a cost above the limit', 429, { rule: 'three', cost: 4 }],
    ['no key', 400, { rule: 'three', key: () => undefined }],
    ['a failure', 503, { rule: 'three' }],
  ])('%s', async (_, status, options) => {
    captureWarnings()
    const failing = await startScripted(() => ({ status: 404, body: '' }))
    const ofClient = status === 503 ? ({ url: failing.url, onFailure: 'closed' } as const) : {}
    const { client, key, send } = setUp(options, ofClient)
    const url = await serveHttp(express().use(expressLimit({ client, key: () => key, ...options })))
    await send()
    const handler = vi.fn(ok)
    const facts = await factsOf(await send(handler))
    expect([facts[0], handler.mock.calls]).toEqual([status, []])
    expect(facts).toEqual(await factsOf(await fetch(url)))
  })
})

test('adds the fields of each limit, also to a response that cannot be changed', async () => {
  const inner = setUp({ rule: 'three' })
  const redirect = () => Response.redirect('http://app.test/next', 302)
  const { status, headers } = await setUp({ rule: 'tokens' }).send(() => inner.send(redirect))
  expect([status, headers.get('location')]).toEqual([302, 'http://app.test/next'])
  expect(headers.get('ratelimit')).toMatch(/^"three";r=2;t=\d+, "tokens";r=99;/)
})

test('counts an address under its key, also if the option returns it', async () => {
  const address = '::ffff:203.0.113.7'
  const { client, send, remaining } = setUp({ rule: 'three', key: () => address })
  const byDefault = rateLimit({ client, rule: 'three' })
  const request = new Request('http://app.test/')
  await send(ok, {}, { address })
  await byDefault(request, ok, { address })
  expect(await remaining('203.0.113.7/32')).toBe(1)
  expect(await byDefault(request, ok, { address: 'unknown' })).toHaveProperty('status', 400)
  await expect(byDefault(request, ok)).rejects.toThrow('pass { address }')
})

test('lets skipped requests and preflights pass', async () => {
  const headers = { origin: 'http://a.test', 'access-control-request-method': 'GET' }
  const responses = await Promise.all([
    setUp({ rule: 'blocked', skip: () => true }).send(),
    setUp({ rule: 'blocked', key: () => null, onMissingKey: 'skip' }).send(),
    setUp({ rule: 'three', key: () => null }).send(ok, { method: 'OPTIONS', headers }),
  ])
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200])
})

test('calls onDenied and onUnavailable, and leaves the log of a failure to the client', async () => {
  const warnings = captureWarnings()
  const onDenied = (_: Request, { status }: Response) => new Response('later', { status })
  expect(await (await setUp({ rule: 'blocked', onDenied }).send()).text()).toBe('later')
  const { url } = await startScripted(() => 'reset')
  const onUnavailable = vi.fn()
  const { send } = setUp({ rule: 'three', onUnavailable }, { url })
  expect([await send(), await send()]).toMatchObject([{ status: 200 }, { status: 200 }])
  expect(onUnavailable).toHaveBeenCalledTimes(2)
  expect(warnings.filter(([text]) => !text.includes('Weir fails open'))).toEqual([])
})

test('throws for a rejected check and for invalid options', async () => {
  await expect(setUp({ rule: 'three', cost: () => 0.5 }).send()).rejects.toThrow('invalid_cost')
  expect(() => setUp({ rule: 'three', count: 'faild' as never })).toThrow('"count" must be')
})

describe.each([['all'], ['successful'], [(): number => 1], [(): number => 5]] as const)(
  'with count %s a permit',
  (count) => {
    const start = () => setUp({ rule: 'permits', count })

    test('returns before the response is complete', async () => {
      const { send, remaining } = start()
      const sized = () => new Response('ok', { headers: { 'content-length': '2' } })
      for (const handler of [ok, sized, () => new Response(null, { status: 204 })]) {
        await (await send(handler)).text()
        expect(await remaining()).toBe(1)
      }
      await send(ok, { method: 'HEAD' })
      await expect(send(() => Promise.reject(new Error('broken')))).rejects.toThrow('broken')
      expect(await remaining()).toBe(1)
    })

    test('returns if the handler throws at once, and stays while it outlasts its client', async () => {
      const { send, remaining } = start()
      await expect(send(() => JSON.parse('{'))).rejects.toThrow(SyntaxError)
      const left = new AbortController()
      const outlast = async () => {
        left.abort()
        expect(await send()).toHaveProperty('status', 429)
        throw left.signal.reason
      }
      await expect(send(outlast, { signal: left.signal })).rejects.toThrow('aborted')
      expect(await remaining()).toBe(1)
    })

    test.each(['ends', 'breaks', 'is cancelled', 'loses its client'])(
      'stays until the body %s',
      async (how) => {
        const { send, remaining } = start()
        const { handler, writer } = openBody()
        const left = new AbortController()
        const work: Promise<unknown>[] = []
        const waitUntil = (promise: Promise<unknown>) => work.push(promise)
        const response = await send(handler, { signal: left.signal }, { waitUntil })
        expect(await send()).toHaveProperty('status', 429)
        if (how === 'ends') await writer.close()
        else if (how === 'breaks') await writer.abort()
        else if (how === 'is cancelled') await response.body?.cancel()
        else left.abort()
        await Promise.all(work)
        expect(await remaining()).toBe(1)
      },
    )
  },
)

test('counts only failed requests, also if the handler throws', async () => {
  const { send, remaining } = setUp({ rule: 'three', count: 'failed' })
  await send()
  await send(() => new Response(null, { status: 401 }))
  await expect(send(() => Promise.reject(new Error('broken')))).rejects.toThrow('broken')
  expect(await remaining()).toBe(1)
})

test('counts what a stream has used when its client leaves', async () => {
  const { send, remaining } = setUp({ rule: 'tokens', cost: 10 })
  let used = 0
  const response = await send(openBody().handler, {}, { count: () => used })
  expect(await remaining()).toBe(90)
  used = 70
  await response.body?.cancel()
  expect(await remaining()).toBe(30)
})

test('a stream that its client leaves costs at least the estimate', async () => {
  const { send, remaining } = setUp({ rule: 'tokens', cost: 10, count: () => 0 })
  await (await send(openBody().handler)).body?.cancel()
  expect(await remaining()).toBe(90)
})

test.for([2, 70])(
  'a promise gives the %i tokens of work that outlasts its client',
  async (used) => {
    const { send, remaining } = setUp({ rule: 'tokens', cost: 10 })
    const { handler, writer } = openBody()
    const work = writer.closed.catch(() => remaining()).then(() => used)
    await (await send(handler, {}, { count: () => work })).body?.cancel()
    expect(await remaining()).toBe(100 - used)
  },
)

test.for(['failed', 'successful'] as const)(
  'with count %s, a request counts if its client leaves before the response',
  async (count) => {
    const { send, remaining } = setUp({ rule: 'three', count })
    const left = new AbortController()
    const handler = () => {
      left.abort()
      return new Response(null, { status: count === 'failed' ? 204 : 499 })
    }
    await send(handler, { signal: left.signal })
    expect(await remaining()).toBe(2)
  },
)

test('tokens above the estimate count beside a permit', async () => {
  const { send } = setUp({ rule: 'both', count: () => 60 })
  const statuses: number[] = []
  for (const _ of [1, 2, 3]) {
    const response = await send()
    await response.text()
    statuses.push(response.status)
  }
  expect(statuses).toEqual([200, 200, 429])
})

test('a request waits for a permit, and is not handled if its client leaves', async () => {
  const { send } = setUp({ rule: 'permits', maxWaitMs: PATIENCE_MS })
  const first = await send(openBody().handler)
  const left = new AbortController()
  const handler = vi.fn(ok)
  const [abandoned, patient] = [send(handler, { signal: left.signal }), send()]
  await fetch(`${cluster.named('n1').url}/livez`)
  left.abort()
  expect([(await abandoned).status, handler.mock.calls]).toEqual([499, []])
  await first.body?.cancel()
  expect(await patient).toHaveProperty('status', 200)
})

test('a leaky bucket spaces requests with maxWaitMs, and warns without it', async () => {
  const warnings = captureWarnings()
  const startMs = performance.now()
  const { send } = setUp({ rule: 'shaped', maxWaitMs: 5_000, count: 'successful' })
  await Promise.all([send(), send(), send()])
  expect([performance.now() - startMs > 390, warnings]).toEqual([true, []])
  const hasty = setUp({ rule: 'shaped' })
  await Promise.all([hasty.send(), hasty.send(), hasty.send()])
  expect(warnings).toEqual([[expect.stringContaining('set "maxWaitMs"')]])
})
