import { METHODS } from 'node:http'
import { describe, expect, test } from 'vitest'
import { buildServers, postJson } from '../../../../support/http/http-servers.ts'
import { rawExchange } from '../../../../support/http/raw-exchange.ts'
import { startServers } from '../../../../support/http/test-servers.ts'

const GATE = '/v1/gate?rule=per-user&key=a'

describe('the gate', () => {
  test('responds with 204 while tokens remain, and then with 429', async () => {
    const { data } = buildServers()
    const statuses: number[] = []
    for (let i = 0; i < 4; i++) statuses.push((await data.inject(GATE)).statusCode)
    expect(statuses).toEqual([204, 204, 204, 429])
  })

  test('answers a denial with the problem type quota-exceeded and the policy names', async () => {
    const { data } = buildServers()
    await data.inject('/v1/gate?rule=login&key=a&cost=5')
    const reply = await data.inject('/v1/gate?rule=login&key=a')
    expect(reply.headers['content-type']).toContain('application/problem+json')
    expect(reply.json()).toMatchObject({
      type: 'https://iana.org/assignments/http-problem-types#quota-exceeded',
      status: 429,
      code: 'quota_exceeded',
      'violated-policies': ['login/1'],
      retryAfterMs: 2_000,
    })
    expect(reply.headers['retry-after']).toBe('2')
  })

  test('accepts every method', async () => {
    const { data } = buildServers()
    for (const method of METHODS.filter((name) => name !== 'CONNECT')) {
      const url = `/v1/gate?rule=per-user&key=${method}`
      const reply = await data.inject({ method: method as 'GET', url })
      expect(reply.statusCode, method).toBe(204)
    }
  })

  test('ignores a body of any type and size', async () => {
    const { data } = buildServers()
    for (const type of ['application/json', 'text/plain', 'image/png']) {
      const headers = { 'content-type': type }
      const payload = '{'.repeat(1_000_000)
      const reply = await data.inject({ method: 'POST', url: GATE, headers, payload })
      expect(reply.statusCode, type).toBe(204)
    }
  })

  test('waits for another node without blocking other requests', async () => {
    const { data, node } = buildServers()
    node.remote.add('far')
    const far = data.inject('/v1/gate?rule=per-user&key=far')
    await expect.poll(() => node.waiting).toBe(1)
    expect((await data.inject(GATE)).statusCode).toBe(204)
    node.deliver()
    expect((await far).statusCode).toBe(204)
  })

  test('decodes its parameters once', async () => {
    const { data, admin } = buildServers()
    await data.inject('/v1/gate?rule=per-user&key=a%252Fb%20%26')
    const inspected = await admin.inject('/api/v1/debug/a%252Fb%20%26?rule=per-user')
    expect(inspected.json()).toMatchObject({ key: 'a%2Fb &', limits: [{ level: 1 }] })
  })

  test('responds with 503 if the node has no room for the key', async () => {
    const { data } = buildServers({ keysMax: 1 })
    await data.inject('/v1/gate?rule=per-user&key=b&cost=3')
    const reply = await data.inject(GATE)
    expect(reply.statusCode).toBe(503)
    expect(reply.headers['retry-after']).toBe('1')
    expect(reply.json()).toMatchObject({
      type: 'https://iana.org/assignments/http-problem-types#temporary-reduced-capacity',
      code: 'overloaded',
    })
  })
})

describe('the parameters of the gate', () => {
  test.each(['1.0', '1e0', ' 1', '+1', '-1', '0x1', '', 'one', '9'.repeat(16)])(
    'accept a cost only in decimal digits: "%s" is rejected',
    async (cost) => {
      const { data } = buildServers()
      const reply = await data.inject(`${GATE}&cost=${encodeURIComponent(cost)}`)
      expect(reply.statusCode).toBe(400)
      expect(reply.json()).toMatchObject({
        code: 'invalid_request',
        errors: [{ in: 'query', pointer: '/cost' }],
      })
    },
  )

  test.each([
    ['a parameter that is missing', '/v1/gate?rule=per-user', ''],
    ['a parameter that is unknown', `${GATE}&costs=1`, '/costs'],
    ['a parameter that comes twice', `${GATE}&key=b`, '/key'],
  ])('reject %s', async (_why, url, pointer) => {
    const { data } = buildServers()
    const reply = await data.inject(url)
    expect(reply.json()).toMatchObject({ code: 'invalid_request', errors: [{ pointer }] })
  })
})

describe('the descriptors of the gate', () => {
  const API = '/v1/gate?rule=api&key=a'
  const rules = {
    version: 1,
    tiers: { free: { limits: [{ rate: '2/month' }] }, team: { limits: [{ rate: '50/month' }] } },
    rules: [
      {
        name: 'api',
        key: '{ip}',
        tier: '{descriptor.plan}',
        tier_default: 'free',
        billing_day: '{descriptor.since}',
      },
    ],
  }

  test.each<[number, Record<string, string>]>([
    [204, {}],
    [204, { plan: 'team' }],
    [204, { plan: '', since: '' }],
    [204, { plan: 'unknown', constructor: 'é&=' }],
    [204, { plan: 'team', since: '2026-01-17T09:30:00+01:00' }],
    [204, { plan: 'team', note: 'x'.repeat(16_000) }],
    [400, { since: 'yesterday' }],
    [413, { plan: 'x'.repeat(16_384) }],
  ])('give %i, with the fields and errors of /v1/check: %#', async (status, descriptors) => {
    const query = Object.entries(descriptors).map(
      ([name, value]) => `&descriptor.${name}=${encodeURIComponent(value)}`,
    )
    const gate = await buildServers({ rules }).data.inject(API + query.join(''))
    const body = { rule: 'api', key: 'a', descriptors }
    const check = await postJson(buildServers({ rules }).data, '/v1/check', body)
    expect(gate.statusCode).toBe(status)
    expect(gate.headers.ratelimit).toBe(check.headers.ratelimit)
    if (status !== 204) expect(gate.json().code).toBe(check.json().code)
  })

  test.each([
    ['plan=team', 'known: rule, key, cost, descriptor.NAME'],
    ['descriptors.plan=team', 'descriptor.NAME'],
    ['descriptor.plan=free&descriptor.plan=team', 'Expected: one value'],
  ])('are not accepted as %s', async (query, advice) => {
    const reply = await buildServers({ rules }).data.inject(`${API}&${query}`)
    expect(reply.json().detail).toContain(advice)
  })

  test('come from nothing that a proxy passes on from its client', async () => {
    const { url } = await startServers({ rules })
    const query = '?rule=api&key=a&descriptor.plan=team'
    const fields = `Host: weir\r\nConnection: close\r\nDescriptor.Plan: team\r\nX-Forwarded-Uri: /${query}`
    const send = (path: string) => rawExchange(url, `GET ${path} HTTP/1.1\r\n${fields}\r\n\r\n`)
    for (const path of [
      API,
      '/v1/forward-auth?deny_status=429',
      `/v1/ext-authz/${query}`,
      `/v1/ext-authz/../gate${query}`,
    ]) {
      expect(await send(path), path).toContain(';q=2;')
    }
    expect(await send(`/v1/forward-auth${query}&cost=1`)).toMatch(/^HTTP\/1\.1 400 /)
  })
})

test('HEAD is answered like GET, without a body', async () => {
  const { data, url } = await startServers()
  await data.inject(`${GATE}&cost=3`)
  const [head, get] = await Promise.all(
    ['HEAD', 'GET'].map((method) =>
      rawExchange(url, `${method} ${GATE} HTTP/1.1\r\nHost: weir\r\nConnection: close\r\n\r\n`),
    ),
  )
  expect(head).toMatch(/^HTTP\/1\.1 429 .*\r\nretry-after: 1\r\n.*\r\n\r\n$/s)
  const withoutDate = (text = '') => text.replace(/^Date: .*$/m, '')
  expect(withoutDate(get).startsWith(withoutDate(head))).toBe(true)
  expect(get).toContain('"code":"quota_exceeded"')
})
