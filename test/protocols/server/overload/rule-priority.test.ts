import { describe, expect, test } from 'vitest'
import { buildServers, postCheck, postJson } from '../../../support/http/http-servers.ts'
import { makeLate } from '../../../support/processes/late-nodes.ts'

const limits = [{ rate: '10/m' }]
const RULES = {
  version: 1,
  rules: [
    { name: 'reports', priority: 'low', limits },
    { name: 'logins', limits },
    { name: 'exports', priority: 'low', match: { path: '/exports/**' }, key: '{ip}', limits },
    { name: 'all', match: { path: '/**' }, key: '{ip}', limits },
    { name: 'jobs', priority: 'low', match: { descriptor: { job: '*' } }, key: '{rule}', limits },
  ],
}

function startLate() {
  const servers = buildServers({ rules: RULES })
  makeLate(servers.shedding)
  return servers
}

const OVERLOADED = { status: 503, code: 'overloaded' }

describe('a late node rejects checks of a rule with a low priority', () => {
  test.each([
    ['a check', 'POST', '/v1/check', { rule: 'reports', key: 'a' }],
    ['many keys', 'POST', '/v1/check', { rule: 'reports', keys: ['a', 'b'] }],
    ['a request', 'POST', '/v1/check', { path: '/exports/1', ip: '::1', descriptors: {} }],
    ['a reservation', 'POST', '/v1/reserve', { rule: 'reports', key: 'a' }],
    ['a gate', 'GET', '/v1/gate?rule=reports&key=a', undefined],
  ] as const)('%s', async (_, method, url, payload) => {
    const { data, node, metrics } = startLate()
    const reply = await data.inject({
      method,
      url,
      headers: { 'weir-priority': 'high' },
      ...(payload !== undefined && { payload }),
    })
    expect(reply.json()).toMatchObject(OVERLOADED)
    expect(reply.headers).toMatchObject({ 'retry-after': '1', 'weir-priority': 'low' })
    expect(node.inspect('reports', 'a')).toMatchObject({ limits: [{ level: 0 }] })
    const text = await metrics.exposition()
    expect(text).toContain('rate_limiter_shed_requests_total{priority="low"} 1')
    expect(text).not.toMatch(/rate_limiter_checks_total\{.*\} [1-9]/)
  })

  test('in a batch, and answers the others', async () => {
    const { data } = startLate()
    const checks = ['logins', 'reports', 'logins'].map((rule) => ({ rule, key: 'a' }))
    const { answers } = (await postCheck(data, { checks })).json()
    expect(answers).toMatchObject([
      { allowed: true, remaining: 9 },
      { error: { code: 'overloaded' } },
      { allowed: true, remaining: 8 },
    ])
  })

  test('of gateways', async () => {
    const service = startLate().node.envoyLimits()
    const call = (key: string) => {
      const descriptors = [{ entries: [{ key, value: '1' }] }]
      return service.shouldRateLimit({ domain: 'shop', hitsAddend: 0, descriptors }, 100, 'high')
    }
    expect(call('job')).toMatchObject({ error: 'UNAVAILABLE' })
    expect(call('user')).toMatchObject({ overallCode: 'OK' })
  })
})

test('a node in time answers checks of all rules', async () => {
  const { data } = buildServers({ rules: RULES })
  expect((await postCheck(data, { rule: 'reports', key: 'a' })).json()).toMatchObject({
    allowed: true,
  })
})

test('a late node answers requests to which no rule with a low priority applies', async () => {
  const { data } = startLate()
  const reply = await postCheck(data, { path: '/', ip: '::1', descriptors: {} })
  expect(reply.json()).toMatchObject({ allowed: true, rule: 'all' })
})

test('a settlement for which a node has no room is rejected whatever its priority', async () => {
  const { data } = buildServers({ keysMax: 1 })
  const settle = async () => {
    const check = { rule: 'per-user', key: 'a' }
    const reserved = await postJson(data, '/v1/reserve', check)
    return postJson(data, '/v1/settle', { reservation: reserved.json().reservation, cost: 0 })
  }
  expect((await settle()).statusCode).toBe(200)
  const rejected = await settle()
  expect(rejected.json()).toMatchObject(OVERLOADED)
  expect(rejected.headers).toMatchObject({ 'retry-after': '1' })
  expect(rejected.headers).not.toHaveProperty('weir-priority')
})
