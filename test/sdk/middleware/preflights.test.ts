import express from 'express'
import { describe, expect, test, vi } from 'vitest'
import { rateLimit as limitExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit } from '../../../src/sdk/middleware/fastify.ts'
import { openClient, serveHttp, startServers } from '../../support/http/test-servers.ts'
import { createFastify, hello } from './apps.ts'
import { type GUARDS, type Limit, startGuarded } from './every-guard.ts'

// The cases that all languages share are in scenarios.slow.test.ts.

const PREFLIGHT = { preflight: true, origin: 'https://app.test' }
const RULES = {
  rules: [
    { name: 'two', limits: [{ rate: '2/d' }], limits_from_request: true },
    { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '1h' }] },
    { name: 'redeem', limits: [{ rate: '5/h' }] },
    { name: 'paid', tier: '{descriptor.plan}', tier_default: 'none' },
  ],
  tiers: { none: { limits: [{ rate: '0/s' }] } },
  overrides: [{ rule: 'two', key: '127.0.0.0/8', limits: [{ rate: '0/s' }] }],
}

async function start(guard: (typeof GUARDS)[number], options: Limit) {
  const client = openClient((await startServers({ rules: RULES })).url)
  const { send } = await startGuarded(guard, [{ client, ...options }])
  const preflight = async (key: string | null) => {
    const { status, headers } = await send({ ...PREFLIGHT, key })
    return [status, headers.get('x-remaining')]
  }
  return { client, send, preflight }
}

describe.for(['Express 5', 'weir/fetch'] as const)('%s', (guard) => {
  test('a preflight does not wait for a permit, and calls neither `cost` nor `count`', async () => {
    const called = vi.fn()
    const app = await start(guard, { rule: 'jobs', maxWaitMs: 60_000, cost: called, count: called })
    await app.client.check({ rule: 'jobs', key: 'a' })
    expect([await app.preflight('a'), called.mock.calls]).toEqual([[200, '0'], []])
  })

  test('a preflight without a key has the block of its network, and calls no function', async () => {
    const called = vi.fn()
    const app = await start(guard, { rule: 'two', descriptors: called, limits: called })
    expect([await app.preflight(null), called.mock.calls]).toEqual([[429, null], []])
  })

  test('a preflight is checked without limits that the node rejects', async () => {
    const app = await start(guard, { rule: 'two', limits: () => [{ rate: 'undefined/m' }] })
    expect(await app.preflight('a')).toEqual([200, '2'])
    expect(await app.preflight('127.0.0.1')).toEqual([429, null])
  })

  test('a preflight returns its own permit', async () => {
    const app = await start(guard, { rule: 'jobs' })
    for (let sent = 0; sent < 3; sent++)
      expect(await (await app.send(PREFLIGHT)).text()).toBe('work')
  })

  test('a refused request of an address earns no preflight', async () => {
    const { send } = await start(guard, { rule: 'redeem', key: undefined, origins: '*' })
    for (let sent = 0; sent < 5; sent++) await Promise.all([send({}), send(PREFLIGHT)])
    expect((await send({ origin: PREFLIGHT.origin })).status).toBe(429)
    expect((await send(PREFLIGHT)).status).toBe(429)
  })

  test('a preflight passes for a key in debt', async () => {
    const app = await start(guard, { rule: 'two' })
    for (const cost of [2, 2]) await app.client.penalty({ rule: 'two', key: 'a', cost })
    expect(await app.preflight('a')).toEqual([200, '0'])
  })

  test('an unknown rule is no error of a preflight', async () => {
    expect(await (await start(guard, { rule: 'none' })).preflight('a')).toEqual([200, null])
  })

  test('`origins` accepts a default port, but no host, pattern or path', async () => {
    const app = await start(guard, { rule: 'two', origins: ['https://app.test:443/'] })
    const { headers } = await app.send({ key: null, origin: PREFLIGHT.origin })
    expect(headers.get('access-control-allow-origin')).toBe(PREFLIGHT.origin)
    for (const origin of ['app.test', 'https://*.app.test', 'https://app.test/a', 'null']) {
      const limit = { client: app.client, rule: 'two', origins: [origin] }
      await expect(startGuarded(guard, [limit])).rejects.toThrow('"origins" must be')
    }
  })
})

test('a preflight is checked under all steps, also if two of one rule lack their keys', async () => {
  const app = await start('Express 5', {
    all: [{ rule: 'jobs' }, { rule: 'two' }, { rule: 'two' }],
  })
  expect(await app.preflight(null)).toEqual([429, null])
})

test('a block of one step refuses a preflight, also if another step has a longer wait', async () => {
  const app = await start('Express 5', {
    all: [{ rule: 'two' }, { rule: 'two', key: () => '127.0.0.1' }],
  })
  for (const cost of [2, 2]) await app.client.penalty({ rule: 'two', key: 'a', cost })
  expect(await app.preflight('a')).toEqual([429, null])
})

describe.for(['Express 5', 'Fastify', 'weir/fetch'] as const)('%s', (guard) => {
  const fail = () => {
    throw new Error('no customer')
  }

  test.for(['skip', 'key', 'descriptors', 'limits'])(
    'a preflight is checked if `%s` fails',
    async (option) => {
      const app = await start(guard, { rule: 'jobs', [option]: fail })
      expect(await app.preflight('a')).toEqual([200, '1'])
      const blocked = await start(guard, { rule: 'two', [option]: async () => fail() })
      expect(await blocked.preflight('127.0.0.1')).toEqual([429, null])
    },
  )
})

test('a plan of 0 in one step neither refuses a preflight nor hides the block of another', async () => {
  const app = await start('Express 5', { all: [{ rule: 'paid' }, { rule: 'two' }] })
  expect(await app.preflight('a')).toEqual([200, '0'])
  expect(await app.preflight(null)).toEqual([429, null])
})

test('streams and batches tell a plan of 0 from a block of the same rule', async () => {
  const { client } = await start('weir/fetch', { rule: 'two' })
  const checks = ['a', '127.0.0.1', 'b'].map((key) => ({
    rule: 'two',
    key,
    limits: [{ rate: '0/s' }],
  }))
  const answers = await client.checkAll(checks)
  for (const check of [...checks, ...checks]) answers.push(await client.check(check))
  expect(answers.map((one) => 'blockedByPlan' in one)).toEqual(
    Array(3).fill([true, false, true]).flat(),
  )
})

const HEADERS = { origin: PREFLIGHT.origin, 'access-control-request-method': 'POST' }

test.for(['client', 'node'])(
  'with a %s, 5 of 200 guesses reach the handler as preflights',
  async (kind) => {
    const { url, library: node } = await startServers({ rules: RULES })
    const source = kind === 'node' ? { node } : { client: openClient(url) }
    const handler = vi.fn(hello)
    const app = await serveHttp(
      express().all('/redeem', limitExpress({ ...source, rule: 'redeem' }), handler),
    )
    for (let code = 0; code < 200; code++) {
      await fetch(`${app}/redeem?code=${code}`, { method: 'OPTIONS', headers: HEADERS })
    }
    expect(handler).toHaveBeenCalledTimes(5)
  },
)

describe.for(['Express 5', 'Fastify', 'weir/fetch'] as const)('%s', (guard) => {
  test.for([
    ['do not count', { count: 'failed', key: undefined }],
    ['are skipped', { key: undefined, skip: ({ method }: Request) => method === 'POST' }],
    ['have many keys', {}],
    [
      'have another key than their preflights',
      { key: ({ method }: Request) => (method === 'POST' ? crypto.randomUUID() : 'anonymous') },
    ],
  ] as const)(
    'browsers are never refused by two servers if their requests %s',
    async ([, options]) => {
      const { url } = await startServers({ rules: RULES })
      const open = () =>
        startGuarded(guard, [{ client: openClient(url), rule: 'redeem', ...options }])
      const [one, other] = [await open(), await open()]
      for (let round = 0; round < 12; round++) {
        const [first, second] = round % 2 === 0 ? [one, other] : [other, one]
        expect((await first.send({ ...PREFLIGHT, key: null })).status).toBe(200)
        expect((await second.send({ origin: PREFLIGHT.origin, key: `${round}` })).status).toBe(200)
      }
    },
  )
})

test.for(['paid', 'renamed'])(
  'the step "%s" does not keep the others from counting a preflight',
  async (rule) => {
    const app = await start('Express 5', { all: [{ rule }, { rule: 'two' }] })
    const replies = [await app.preflight('a'), await app.preflight('a'), await app.preflight('a')]
    expect(replies.map(([status]) => status)).toEqual([200, 200, 429])
  },
)

test('in Fastify, a route that answers only preflights does not count them', async () => {
  const app = createFastify()
  await app.register(rateLimit, {
    node: (await startServers({ rules: RULES })).library,
    rule: 'redeem',
  })
  app.options('/cors/*', () => 'fine')
  app.all('/redeem', () => 'work')
  const lastOfSix = async (url: string) => {
    const send = () => app.inject({ method: 'OPTIONS', url, headers: HEADERS })
    for (let sent = 0; sent < 5; sent++) await send()
    return (await send()).statusCode
  }
  expect(await lastOfSix('/cors/a')).toBe(200)
  expect(await lastOfSix('/unknown')).toBe(404)
  expect(await lastOfSix('/redeem')).toBe(429)
})
