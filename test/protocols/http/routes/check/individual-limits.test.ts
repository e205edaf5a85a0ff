import { describe, expect, test } from 'vitest'
import { buildServers, postCheck } from '../../../../support/http/http-servers.ts'

const blocking = [{ rate: '0/s' }]
const rules = {
  rules: [
    { name: 'plan', limits: [{ rate: '10/m' }], limits_from_request: true },
    { name: 'fixed', limits: [{ rate: '10/m' }] },
    { name: 'closed', limits: [{ rate: '5/s' }, { rate: '0/day' }] },
    { name: 'tried', limits: [{ rate: '5/s', burst: 0 }], mode: 'shadow' },
  ],
  overrides: [
    { rule: 'fixed', key: 'mallory', limits: blocking, expires: '1970-01-01T00:17:00Z' },
    { rule: 'fixed', key: 'partner', limits: [{ rate: '30/m' }] },
    { rule: 'plan', key: 'vip', limits: 'unlimited' },
  ],
}
const { data, admin } = buildServers({ rules })
const check = async (body: object) => (await postCheck(data, body)).json()
const post = async (url: string, payload: object, server = data) =>
  (await server.inject({ method: 'POST', url, payload })).json()

describe('a blocked key', () => {
  const blocked = { allowed: false, reason: 'blocked', limit: 0, remaining: 0 }

  test('is denied, also for cost 0 and for a reservation', async () => {
    const body = { rule: 'closed', key: 'k' }
    expect(await check(body)).toMatchObject(blocked)
    expect(await check({ ...body, cost: 0 })).toMatchObject(blocked)
    const reserved = await post('/v1/reserve', body)
    expect(reserved).toMatchObject(blocked)
    expect(reserved).not.toHaveProperty('reservation')
  })

  test('gets the end of the block, or an hour, in every header', async () => {
    const gate = (query: string) => data.inject({ method: 'GET', url: `/v1/gate?${query}` })
    const forever = await gate('rule=closed&key=k')
    expect(forever.statusCode).toBe(429)
    expect(forever.headers).toMatchObject({
      'retry-after': '3600',
      'ratelimit-policy': '"closed";q=0',
      ratelimit: '"closed";r=0;t=3600',
    })
    expect(forever.json().detail).toBe('The limit "closed" allows no request: retry in 3600 s.')
    // The clock of this node is 1000 s after 1970.
    expect((await gate('rule=fixed&key=mallory')).headers['retry-after']).toBe('20')
    expect((await gate('rule=fixed&key=alice')).statusCode).toBe(204)
  })

  test('takes no tokens from the other rules of a request', async () => {
    const each = { key: '{ip}', match: { path: '/a' } }
    const servers = buildServers({
      rules: [
        { name: 'all', ...each, limits: [{ rate: '3/m' }] },
        { name: 'none', ...each, limits: blocking },
      ],
    })
    const reply = await postCheck(servers.data, { descriptors: {}, path: '/a', ip: '10.0.0.1' })
    expect(reply.json()).toMatchObject({ ...blocked, rule: 'none' })
    expect(reply.headers['ratelimit-policy']).toBe('"all";q=3;w=60, "none";q=0')
    const other = await postCheck(servers.data, { rule: 'all', key: '10.0.0.1', cost: 0 })
    expect(other.json()).toMatchObject({ remaining: 3 })
  })

  test('is not changed by adjustments', async () => {
    const body = { rule: 'closed', key: 'k' }
    expect(await post('/v1/refund', body)).toMatchObject(blocked)
    expect(await post('/v1/penalty', body)).toMatchObject(blocked)
    expect(await post('/v1/reset', body, admin)).toMatchObject(blocked)
  })

  test('is allowed in shadow mode, and counted in the metrics', async () => {
    const shadow = { allowed: true, reason: 'shadow', retryAfterMs: 0 }
    expect(await check({ rule: 'tried', key: 'k' })).toMatchObject(shadow)
    const { body } = await data.inject('/metrics')
    expect(body).toMatch(/^rate_limiter_denials_total\{reason="blocked",rule="closed"\} [1-9]/m)
  })
})

describe('limits in a request', () => {
  test('can block or exempt a key', async () => {
    const body = { rule: 'plan', key: 'a' }
    expect(await check({ ...body, limits: blocking })).toMatchObject({ reason: 'blocked' })
    expect(await check({ ...body, limits: 'unlimited' })).toMatchObject({ limit: 4_294_967_295 })
  })

  test('have less priority than an override', async () => {
    const answer = await check({ rule: 'plan', key: 'vip', limits: blocking })
    expect(answer).toMatchObject({ allowed: true, reason: 'override' })
  })

  test('are refused by other rules, and if they are invalid', async () => {
    const limits = [{ rate: '5000' }]
    const refused = { status: 400, code: 'limits_not_accepted' }
    expect(await check({ rule: 'fixed', key: 'a', limits })).toMatchObject(refused)
    const invalid = { status: 400, code: 'invalid_limits' }
    for (const [value, detail] of [
      [limits, 'limits[0].rate: rate "5000" has no period'],
      [[{ rate: '5/s', busrt: 5 }], 'limits[0].busrt: unknown property "busrt" (did you mean'],
      [[], 'limits: limits must be a list of 1 to 8 limits'],
      [5, 'limits: limits must be'],
      [null, 'limits: limits must be'],
    ] as const) {
      const answer = await check({ rule: 'plan', key: 'a', limits: value })
      expect(answer).toMatchObject(invalid)
      expect(answer.detail).toContain(detail)
    }
    const keys = await check({ rule: 'plan', keys: ['a', 'b'], limits })
    expect(keys).toMatchObject({ ...invalid, errors: [{ pointer: '/limits' }], errorCount: 1 })
  })

  test('count the key by these limits, and keep its usage when they change', async () => {
    const body = { rule: 'plan', key: 'b' }
    const limits = [{ rate: '100/m', burst: 50 }]
    const answer = await postCheck(data, { ...body, cost: 5, limits })
    expect(answer.json()).toMatchObject({ rule: 'plan', limit: 50, remaining: 45 })
    expect(answer.headers['ratelimit-policy']).toBe('"plan";q=100;w=60')
    expect(await check({ ...body, cost: 0 })).toMatchObject({ limit: 10, remaining: 5 })
    const tooDear = await check({ ...body, cost: 51, limits })
    expect(tooDear).toMatchObject({ code: 'invalid_cost' })
    expect(tooDear.detail).toMatch(/^cost 51 of rule "plan" must be a whole number .* to 50,/)
  })

  test('apply to all rules of a request that accept them', async () => {
    const each = { key: '{ip}', match: { path: '/a' } }
    const servers = buildServers({
      rules: [
        { name: 'all', ...each, limits: [{ rate: '100/m' }] },
        { name: 'plan', ...each, limits: [{ rate: '3/m' }], limits_from_request: true },
      ],
    })
    const body = { descriptors: {}, path: '/a', ip: '10.0.0.1', limits: [{ rate: '9/m' }] }
    const reply = await postCheck(servers.data, body)
    expect(reply.json()).toMatchObject({ rule: 'plan', limit: 9, remaining: 8 })
    expect(reply.headers['ratelimit-policy']).toBe('"all";q=100;w=60, "plan";q=9;w=60')
    const invalid = await postCheck(servers.data, { ...body, limits: [{}] })
    expect(invalid.json()).toMatchObject({ status: 400, code: 'invalid_limits' })
    const without = buildServers().data
    expect((await postCheck(without, body)).json()).toMatchObject({ code: 'limits_not_accepted' })
  })

  test('are explained, and apply to reservations', async () => {
    const limits = [{ rate: '20/m' }]
    const body = { rule: 'plan', key: 'c', limits }
    const { explain } = await check({ ...body, explain: true })
    expect(explain.rules[0].limits).toMatchObject([{ limit: '20/m burst 20', inUse: 1 }])
    const { reservation } = await post('/v1/reserve', { ...body, cost: 15 })
    const settled = await post('/v1/settle', { reservation, cost: 2 })
    expect(settled).toMatchObject({ rule: 'plan', limit: 20, remaining: 17 })
    expect(await post('/v1/refund', body)).toMatchObject({ limit: 20, remaining: 18 })
  })
})

test('changed limits are explained before the next check, with the usage under the former ones', async () => {
  const body = { rule: 'plan', key: 'e' }
  await check({ ...body, cost: 6, limits: [{ rate: '30/h' }, { rate: '90/d' }] })
  const explained = async (limits?: object) =>
    (await check({ ...body, cost: 0, explain: true, limits })).explain.rules[0].limits
  const nodes = [{ node: 'n1', tokens: 6, heardMsAgo: 0 }]
  expect(await explained([{ rate: '20/m' }])).toEqual([{ limit: '20/m burst 20', inUse: 6, nodes }])
  expect(await explained([{ rate: '4/m' }])).toEqual([{ limit: '4/m burst 4', inUse: 4, nodes }])
  expect(await explained()).toEqual([{ limit: '10/m burst 10', inUse: 6, nodes }])
})

test('tokens that were given back are not explained as admitted', async () => {
  const body = { rule: 'fixed', key: 'f' }
  await check({ ...body, cost: 6 })
  const limitsAfter = async (change: string, server = data) => {
    await post(`/v1/${change}`, { ...body, ...(change === 'refund' && { cost: 2 }) }, server)
    return (await check({ ...body, cost: 0, explain: true })).explain.rules[0].limits
  }
  const nodes = [{ node: 'n1', tokens: 4, heardMsAgo: 0 }]
  expect(await limitsAfter('refund')).toMatchObject([{ inUse: 4, nodes }])
  expect(await limitsAfter('reset', admin)).toMatchObject([{ inUse: 0, nodes: [] }])
})

test('an override is inspected with its limits', async () => {
  const reply = await admin.inject('/api/v1/debug/partner?rule=fixed')
  expect(reply.json().limits).toMatchObject([{ limit: '30/m burst 30' }])
})
