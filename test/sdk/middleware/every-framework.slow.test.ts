import type { IncomingHttpHeaders } from 'node:http'
import { describe, expect, test } from 'vitest'
import type { ClientOptions } from '../../../src/sdk/client/index.ts'
import type { Source } from '../../../src/sdk/middleware/limiter-adapter.ts'
import { answerOf } from '../../../src/sdk/middleware/rate-limit-guard.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { clientWithoutNode, openClient, startServers } from '../../support/http/test-servers.ts'
import { apps } from './apps.ts'

async function sidecar(options: Parameters<typeof buildServers>[0] = {}): Promise<Source> {
  return { client: openClient((await startServers(options)).url) }
}

const embedded: typeof sidecar = async (options) => ({ node: buildServers(options).library })

const TIERED = {
  tiers: { free: { limits: [{ rate: '5/m' }] }, paid: { limits: [{ rate: '50/m' }] } },
  rules: [{ name: 'api', tier: '{descriptor.plan}', tier_default: 'free' }],
}
const DEAR = { rules: [{ name: 'dear', cost: 3, limits: [{ rate: '8/m' }] }] }

const LEGACY = {
  'x-ratelimit-limit': '3',
  'x-ratelimit-remaining': '2',
  'x-ratelimit-reset': '1',
}

const key = (request: { readonly headers: IncomingHttpHeaders }) =>
  request.headers['x-user'] as string | undefined

async function get(url: string, user?: string) {
  const reply = await fetch(url, { headers: user === undefined ? {} : { 'x-user': user } })
  const fields = [...reply.headers].filter(([name]) => /ratelimit|retry-after/.test(name))
  const text = await reply.text()
  return { status: reply.status, type: reply.headers.get('content-type'), fields, text }
}

const pairs = apps.flatMap(([framework, start]) => [
  [`${framework} with a sidecar`, start, sidecar] as const,
  [`${framework} with a node in this process`, start, embedded] as const,
])

const LIMITS_BY_KEY = new Map([
  ['mallory', [{ rate: '0/s' }]],
  ['a', null],
])

describe.each(pairs)('%s', (_pair, app, source) => {
  test('allows requests within the limit, and sends the remaining tokens', async () => {
    const url = await app({ ...(await source()), rule: 'per-user', key })
    expect(await get(url, 'a')).toMatchObject({
      status: 200,
      text: 'hello',
      fields: [
        ['ratelimit', '"per-user";r=2;t=1'],
        ['ratelimit-policy', '"per-user";q=100;w=60'],
      ],
    })
  })

  test('denies requests above the limit with 429, a problem and Retry-After', async () => {
    const url = await app({ ...(await source()), rule: 'login', key })
    for (let taken = 0; taken < 5; taken++) expect((await get(url, 'a')).status).toBe(200)
    const denied = await get(url, 'a')
    expect(denied).toMatchObject({
      status: 429,
      type: 'application/problem+json; charset=utf-8',
      fields: [
        ['ratelimit', '"login/1";r=0;t=2'],
        ['ratelimit-policy', '"login/1";q=5;w=10, "login/2";q=30;w=3600'],
        ['retry-after', '2'],
      ],
    })
    expect(JSON.parse(denied.text)).toEqual({
      type: 'https://iana.org/assignments/http-problem-types#quota-exceeded',
      title: 'Quota Exceeded',
      status: 429,
      code: 'quota_exceeded',
      detail: 'The limit "login/1" is used up: retry in 2 s.',
      'violated-policies': ['login/1'],
      retryAfterMs: 2_000,
    })
    expect((await get(url, 'b')).status).toBe(200)
  })

  test('counts concurrent requests', async () => {
    const url = await app({ ...(await source()), rule: 'per-user', key })
    const replies = await Promise.all(Array.from({ length: 20 }, () => get(url, 'a')))
    expect(replies.filter(({ status }) => status === 200)).toHaveLength(3)
    expect(replies.filter(({ status }) => status === 429)).toHaveLength(17)
  })

  test('counts an empty key like any other key', async () => {
    const url = await app({ ...(await source()), rule: 'per-user', key })
    for (let taken = 0; taken < 3; taken++) expect((await get(url, '')).status).toBe(200)
    expect((await get(url, '')).status).toBe(429)
    expect((await get(url, 'a')).status).toBe(200)
  })

  test('takes the cost of the request', async () => {
    const options = { rule: 'per-user', key, cost: () => 3 }
    const url = await app({ ...(await source()), ...options })
    expect((await get(url, 'a')).status).toBe(200)
    expect((await get(url, 'a')).status).toBe(429)
  })

  test('takes the default cost of the rule from a request without a cost', async () => {
    const limiter = await source({ rules: DEAR })
    const url = await app({ ...limiter, rule: 'dear', key })
    expect((await get(url, 'a')).fields).toContainEqual(['ratelimit', '"dear";r=5;t=8'])
    const some = await app({ ...limiter, rule: 'dear', key, cost: () => undefined })
    expect((await get(some, 'a')).fields).toContainEqual(['ratelimit', '"dear";r=2;t=8'])
  })

  test('uses the limits of the request', async () => {
    const rules = [{ name: 'plan', limits: [{ rate: '5/m' }], limits_from_request: true }]
    const limits = async (request: { readonly headers: IncomingHttpHeaders }) =>
      LIMITS_BY_KEY.get(`${key(request)}`)
    const limiter = await source({ rules: { rules } })
    const url = await app({ ...limiter, rule: 'plan', key, limits })
    expect((await get(url, 'mallory')).fields).toContainEqual(['retry-after', '3600'])
    for (const user of 'ab') expect((await get(url, user)).status).toBe(200)
  })

  test('uses the tier that the descriptors choose', async () => {
    const options = { rule: 'api', key, descriptors: () => ({ plan: 'paid' }) }
    const url = await app({ ...(await source({ rules: TIERED })), ...options })
    expect((await get(url, 'a')).fields).toContainEqual(['ratelimit', '"api";r=49;t=2'])
  })
})

describe.each(pairs)('%s', (_pair, app, source) => {
  test('denies a request without a key, or allows it with onMissingKey skip', async () => {
    const limiter = await source()
    const strict = await app({ ...limiter, rule: 'per-user', key })
    const refused = await get(strict)
    expect(refused).toMatchObject({ status: 400, fields: [] })
    expect(JSON.parse(refused.text)).toMatchObject({ code: 'key_missing' })
    const lenient = await app({ ...limiter, rule: 'per-user', key, onMissingKey: 'skip' })
    expect(await get(lenient)).toMatchObject({ status: 200, fields: [] })
  })

  test('counts keys of any length, and distinguishes long ones', async () => {
    const url = await app({ ...(await source()), rule: 'per-user', key })
    const long = 'x'.repeat(1_000)
    const burst = [await get(url, long), await get(url, long), await get(url, long)]
    expect(burst.map(({ status }) => status)).toEqual([200, 200, 200])
    expect((await get(url, long)).status).toBe(429)
    expect((await get(url, `${long}y`)).status).toBe(200)
  })

  test('does not check a skipped request', async () => {
    const options = { rule: 'per-user', key, skip: () => true }
    const url = await app({ ...(await source()), ...options })
    for (let sent = 0; sent < 5; sent++) {
      expect(await get(url, 'a')).toMatchObject({ status: 200, fields: [] })
    }
  })

  test('treats an invalid cost as an error of the app', async () => {
    const url = await app({ ...(await source()), rule: 'per-user', key, cost: () => 1.5 })
    expect((await get(url, 'a')).status).toBe(500)
  })

  test('accepts functions that return promises', async () => {
    const options = {
      rule: 'api',
      key: async () => 'a',
      cost: async () => 2,
      descriptors: async () => ({ plan: 'paid' }),
      skip: async (request: { readonly headers: IncomingHttpHeaders }) => key(request) === 'root',
    }
    const url = await app({ ...(await source({ rules: TIERED })), ...options })
    expect((await get(url, 'a')).fields).toContainEqual(['ratelimit', '"api";r=48;t=2'])
    expect((await get(url, 'root')).fields).toEqual([])
  })

  test('combines the header fields of several limits', async () => {
    const limiter = await source()
    const url = await app({ ...limiter, rule: 'per-user', key }, { ...limiter, rule: 'login', key })
    const { fields } = await get(url, 'a')
    expect(Object.fromEntries(fields)).toMatchObject({
      ratelimit: '"per-user";r=2;t=1, "login/1";r=4;t=2',
    })
  })

  const draft = ['ratelimit', 'ratelimit-policy']
  const older = ['x-ratelimit-limit', 'x-ratelimit-remaining', 'x-ratelimit-reset']
  test.each([
    ['draft-11', draft],
    ['draft-12', draft],
    ['legacy', older],
    ['both', [...draft, ...older]],
    ['none', []],
  ] as const)('sends the header fields of the family %s', async (headers, names) => {
    const options = { rule: 'per-user', key, cost: () => 3, headers }
    const url = await app({ ...(await source()), ...options })
    expect((await get(url, 'a')).fields.map(([name]) => name)).toEqual(names)
    const denied = (await get(url, 'a')).fields.map(([name]) => name)
    expect(new Set(denied)).toEqual(new Set([...names, 'retry-after']))
  })

  test.each([
    ['draft-12', { ratelimit: '"per-user";a=2;w=1', 'ratelimit-policy': '"per-user";q=100;w=60' }],
    ['legacy', LEGACY],
  ] as const)('sends the remaining tokens in the fields of %s', async (headers, fields) => {
    const url = await app({ ...(await source()), rule: 'per-user', key, headers })
    expect(Object.fromEntries((await get(url, 'a')).fields)).toEqual(fields)
  })
})

describe.each(apps)('%s', (_framework, app) => {
  test('passes on the header fields of its sidecar', async () => {
    const url = await app({ ...(await sidecar({ headers: 'legacy' })), rule: 'per-user', key })
    expect(Object.fromEntries((await get(url, 'a')).fields)).toEqual(LEGACY)
  })

  test('sends an earlier revision of the draft than its sidecar, if it is chosen', async () => {
    const newer = await sidecar({ headers: 'draft-12' })
    const url = await app({ ...newer, rule: 'per-user', key, headers: 'draft-11' })
    const unchanged = await app({ ...newer, rule: 'per-user', key })
    expect((await get(url, 'a')).fields[0]).toEqual(['ratelimit', '"per-user";r=2;t=1'])
    expect((await get(unchanged, 'b')).fields[0]).toEqual(['ratelimit', '"per-user";a=2;w=1'])
  })

  test('checks once, before the handler, which can read the answer', async () => {
    let seen: object | undefined
    const url = await app({
      ...(await sidecar()),
      rule: 'per-user',
      key: (request) => {
        seen = request
        return 'a'
      },
    })
    await get(url)
    expect(answerOf(seen ?? {})).toMatchObject({ allowed: true, remaining: 2, decidedBy: 'owner' })
  })

  describe('without its sidecar', () => {
    async function without(onFailure: ClientOptions['onFailure']): Promise<string> {
      return app({ client: await clientWithoutNode({ onFailure }), rule: 'per-user', key })
    }

    test('allows all requests with onFailure open', async () => {
      const url = await without('open')
      for (let sent = 0; sent < 10; sent++) {
        expect(await get(url, 'a')).toMatchObject({ status: 200, fields: [], text: 'hello' })
      }
    })

    test('responds with 503, not 429, with onFailure closed', async () => {
      const url = await without('closed')
      for (let sent = 0; sent < 10; sent++) {
        const denied = await get(url, 'a')
        expect(denied).toMatchObject({ status: 503, fields: [['retry-after', '1']] })
        expect(JSON.parse(denied.text)).toMatchObject({ code: 'overloaded' })
      }
    })
  })
})
