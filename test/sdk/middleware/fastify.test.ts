import { readFileSync } from 'node:fs'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { beforeEach, describe, expect, test } from 'vitest'
import { answerOf, rateLimit } from '../../../src/sdk/middleware/fastify.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { createFastify } from './apps.ts'

let servers: ReturnType<typeof buildServers>
let node: typeof servers.library
let app: FastifyInstance

beforeEach(() => {
  servers = buildServers()
  node = servers.library
  app = createFastify()
})

async function statuses(...paths: readonly string[]): Promise<number[]> {
  const replies: number[] = []
  for (const url of paths) replies.push((await app.inject({ url })).statusCode)
  return replies
}

const hello = () => 'hello'
/** Throws if there is no body. */
const userIn = (body: unknown) => (body as { user: string }).user
const key = () => 'a'

test('an installation beside an older Fastify is refused, like the registration', () => {
  const meta = Symbol.for('plugin-meta')
  const { fastify } = (rateLimit as unknown as { [meta]: { fastify: string } })[meta]
  const manifest = JSON.parse(readFileSync('package.json', 'utf8'))
  expect(manifest.peerDependencies.fastify).toBe(fastify)
})

describe('a route', () => {
  test('can have its own rule, cost or key, or no limit', async () => {
    await app.register(rateLimit, { node, rule: 'per-user', key })
    app.get('/', hello)
    app.get('/dear', { config: { weir: { cost: 3, key: () => 'b' } } }, hello)
    app.get('/login', { config: { weir: { rule: 'login', cost: 5 } } }, hello)
    app.get('/free', { config: { weir: false } }, hello)

    expect(await statuses('/dear', '/dear')).toEqual([200, 429])
    expect(await statuses('/login', '/login')).toEqual([200, 429])
    expect(await statuses('/', '/', '/', '/')).toEqual([200, 200, 200, 429])
    expect(await statuses('/free', '/free')).toEqual([200, 200])
  })

  test('is limited only if it sets a rule, when the plugin has none', async () => {
    await app.register(rateLimit, { node, key })
    app.get('/', hello)
    app.get('/login', { config: { weir: { rule: 'login', cost: 5 } } }, hello)
    expect(await statuses('/login', '/login', '/', '/')).toEqual([200, 429, 200, 200])
  })

  test('that does not exist is limited, too', async () => {
    await app.register(rateLimit, { node, rule: 'per-user', key })
    expect(await statuses('/x', '/y', '/z', '/x')).toEqual([404, 404, 404, 429])
  })
})

describe('a scope', () => {
  test('is limited with its inner scopes, but not its siblings', async () => {
    app.get('/', hello)
    await app.register((limited, _options, done) => {
      limited.register(rateLimit, { node, rule: 'per-user', key, cost: 3 })
      limited.get('/limited', hello)
      limited.register((inner, _inner, innerDone) => {
        inner.get('/inner', hello)
        innerDone()
      })
      done()
    })
    expect(await statuses('/limited', '/inner', '/', '/')).toEqual([200, 429, 200, 200])
  })

  test('in a limited scope adds its own limit', async () => {
    await app.register(rateLimit, { node, rule: 'per-user', key })
    await app.register((inner, _options, done) => {
      inner.register(rateLimit, { node, rule: 'login', key, cost: 5 })
      inner.get('/inner', hello)
      done()
    })
    app.get('/', hello)
    expect(await statuses('/inner', '/inner', '/', '/')).toEqual([200, 429, 200, 429])
  })
})

describe('the hook', () => {
  test('can run after the body is read, for a key in the body', async () => {
    await app.register(rateLimit, {
      node,
      rule: 'per-user',
      hook: 'preHandler',
      cost: 3,
      key: (request) => (request.body as { user?: string }).user,
    })
    app.post('/', hello)
    const post = async (user: string) =>
      (await app.inject({ method: 'POST', url: '/', payload: { user } })).statusCode
    expect([await post('a'), await post('b'), await post('a')]).toEqual([200, 200, 429])
  })

  test('of a route can differ from that of the plugin', async () => {
    await app.register(rateLimit, { node, rule: 'per-user', cost: 3, key: () => 'a' })
    const seen: boolean[] = []
    const weir = {
      hook: 'preHandler',
      key: (request: FastifyRequest) => {
        seen.push(request.body !== undefined)
        return 'b'
      },
    } as const
    app.post('/late', { config: { weir } }, hello)
    app.post('/early', hello)
    const post = async (url: string) =>
      (await app.inject({ method: 'POST', url, payload: {} })).statusCode
    expect([await post('/late'), await post('/late')]).toEqual([200, 429])
    expect([await post('/early'), await post('/early')]).toEqual([200, 429])
    expect(seen).toEqual([true, true])
  })

  test.each([
    ['key', { key: (request: FastifyRequest) => `user:${userIn(request.body)}` }],
    ['asynchronous key', { key: async (request: FastifyRequest) => userIn(await request.body) }],
    ['optional key', { key: ({ body, ip }: FastifyRequest) => (body ? userIn(body) : ip) }],
    ['key, as a whole,', { key: (request: FastifyRequest) => JSON.stringify(request.body) }],
    ['skip', { key, skip: (request: FastifyRequest) => userIn(request.body) === 'b' }],
    ['cost', { key, cost: (request: FastifyRequest) => (userIn(request.body) === 'b' ? 0 : 3) }],
  ])('runs after the body is read if the %s needs it', async (_name, options) => {
    await app.register(rateLimit, { node, rule: 'per-user', cost: 3, ...options })
    app.post('/', (request) => request.body)
    const post = (user: string) => app.inject({ method: 'POST', url: '/', payload: { user } })
    const replies = [await post('a'), await post('b'), await post('a')]
    expect(replies.map(({ statusCode }) => statusCode)).toEqual([200, 200, 429])
    expect(replies[1]?.json()).toEqual({ user: 'b' })
  })

  test('runs before the body is read by default', async () => {
    await app.register(rateLimit, { node, rule: 'per-user', key, cost: 3 })
    app.post('/', hello)
    const headers = { 'content-type': 'application/json' }
    const broken = { method: 'POST', url: '/', headers, payload: '{' } as const
    expect((await app.inject(broken)).statusCode).toBe(400)
    expect((await app.inject(broken)).statusCode).toBe(429)
  })
})

test.each([
  ['a list', [1, 2], (body: unknown) => (Array.isArray(body) ? body.length : 0)],
  ['a text', 'ab', (body: unknown) => (typeof body === 'string' ? body.length : 0)],
])('runs after the body is read if the cost depends on whether it is %s', async (_, body, cost) => {
  await app.register(rateLimit, { node, rule: 'per-user', key, cost: (r) => cost(r.body) })
  app.post('/', hello)
  const type = typeof body === 'string' ? 'text/plain' : 'application/json'
  const headers = { 'content-type': type }
  const reply = await app.inject({ method: 'POST', url: '/', headers, payload: body })
  expect(reply.headers.ratelimit).toContain('r=1')
})

test('a request waits while another node decides', async () => {
  servers.node.remote.add('a')
  await app.register(rateLimit, { node, rule: 'per-user', key })
  app.get('/', (request) => ({ answer: answerOf(request) }))
  const reply = app.inject('/')
  await expect.poll(() => servers.node.waiting).toBe(1)
  servers.node.deliver()
  expect((await reply).json()).toMatchObject({ answer: { allowed: true, owner: 'n2' } })
})

test('a handler can read the answer of the limiter', async () => {
  await app.register(rateLimit, { node, rule: 'per-user', key })
  app.get('/', (request) => ({ answer: answerOf(request) }))
  expect((await app.inject('/')).json()).toMatchObject({ answer: { remaining: 2 } })
})

describe('an app that sends the response to denied requests', () => {
  test.each([
    ['at once', (text: string) => text],
    ['later', async (text: string) => text],
  ])('%s', async (_when, words) => {
    await app.register(rateLimit, {
      node,
      rule: 'per-user',
      key,
      cost: 2,
      async onDenied(_request, reply, denial) {
        return reply.send({ words: await words('slow down'), code: denial.problem.code })
      },
    })
    app.get('/', hello)
    await app.inject('/')
    const reply = await app.inject('/')
    expect(reply.statusCode).toBe(429)
    expect(reply.headers['retry-after']).toBe('1')
    expect(reply.json()).toEqual({ words: 'slow down', code: 'quota_exceeded' })
  })

  test('can fail, and its error handler gets the error', async () => {
    app.setErrorHandler((error: Error, _request, reply) => reply.code(500).send(error.message))
    await app.register(rateLimit, {
      node,
      rule: 'per-user',
      key: () => undefined,
      onDenied: () => Promise.reject(new Error('broken')),
    })
    app.get('/', hello)
    const reply = await app.inject('/')
    expect([reply.statusCode, reply.body]).toEqual([500, 'broken'])
  })
})

test('browsers can show the limit to scripts of other origins', async () => {
  await app.register(rateLimit, { node, rule: 'per-user', key })
  app.get('/', (_request, reply) =>
    reply
      .header('access-control-allow-origin', '*')
      .header('access-control-expose-headers', 'X-Total, ratelimit')
      .send('hello'),
  )
  const exposed = async (headers: Record<string, string>) =>
    (await app.inject({ url: '/', headers })).headers['access-control-expose-headers']
  const origin = 'https://shop.example'
  expect(await exposed({ origin })).toBe('X-Total, ratelimit, RateLimit-Policy')
  expect(await exposed({})).toBe('X-Total, ratelimit')
})
