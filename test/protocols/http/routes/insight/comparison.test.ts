import { expect, test } from 'vitest'
import { buildServers, postCheck } from '../../../../support/http/http-servers.ts'

const RULES = [
  { name: 'per-user', mode: 'shadow', limits: [{ rate: '2/m' }] },
  {
    name: 'per-address',
    mode: 'shadow',
    match: { path: '/api/**' },
    key: '{ip}',
    limits: [{ rate: '1/m' }],
  },
]

function world() {
  const servers = buildServers({ rules: { version: 1, rules: RULES } })
  const comparison = async (query = '') => {
    const response = await servers.admin.inject(`/api/v1/comparison${query}`)
    return { status: response.statusCode, body: response.json() }
  }
  return { ...servers, comparison }
}

test('checks are counted by both decisions, and keys with differences say why', async () => {
  const { data, comparison, metrics } = world()
  expect(await comparison()).toEqual({ status: 200, body: { rules: [], missing: [] } })
  const checks = ['allowed', 'allowed', 'allowed', 'denied'].map((compare) => ({
    rule: 'per-user',
    key: 'ann',
    compare,
  }))
  await postCheck(data, { checks })
  await postCheck(data, { rule: 'per-user', key: 'bob', compare: 'denied' })
  await postCheck(data, { rule: 'per-user', key: 'eve' })
  const { body } = await comparison('?rule=per-user')
  const last = { time: expect.any(String), node: expect.any(String), limit: 2 }
  const counts = { bothAllow: 2, bothDeny: 1, onlyWeirDenies: 1, onlyOtherDenies: 1 }
  expect(body.rules).toEqual([
    {
      rule: 'per-user',
      mode: 'shadow',
      since: expect.any(String),
      checks: 5,
      ...counts,
      keys: [
        {
          key: 'ann',
          onlyWeirDenies: 1,
          onlyOtherDenies: 0,
          last: { ...last, reason: 'over_limit', remaining: 0 },
        },
        {
          key: 'bob',
          onlyWeirDenies: 0,
          onlyOtherDenies: 1,
          last: { ...last, reason: 'under_limit', remaining: 1 },
        },
      ],
    },
  ])
  const text = await metrics.exposition()
  expect(text).toContain(
    'rate_limiter_comparisons_total{weir="denied",other="allowed",rule="per-user"} 1',
  )
})

test.each([
  ['/v1/gate?rule=per-user&key=ann', 'per-user', 'ann'],
  ['/v1/forward-auth?rule=per-user&key=ann', 'per-user', 'ann'],
  ['/v1/ext-authz/api/orders', 'per-address', '127.0.0.1'],
  ['/v1/ext-authz/other', '', undefined],
])('the header Weir-Compare says it for proxies: %s', async (url, rule, key) => {
  const { data, comparison } = world()
  const ask = (decision: string) => data.inject({ url, headers: { 'weir-compare': decision } })
  for (const decision of ['Denied', 'rejected', '']) {
    expect((await ask(decision)).statusCode).toBeLessThan(300)
  }
  const { body } = await comparison()
  expect(body.rules).toMatchObject([{ rule, checks: 1, onlyOtherDenies: 1 }])
  expect(body.rules[0].keys[0].key).toBe(key)
})

test('a request under several rules is compared once, with their common decision', async () => {
  const { data, comparison } = world()
  const request = {
    descriptors: {},
    path: '/api/orders',
    ip: '192.0.2.1',
    compare: 'allowed',
  }
  await postCheck(data, { checks: [request, request] })
  const { body } = await comparison()
  expect(body.rules).toMatchObject([
    { rule: 'per-address', checks: 2, bothAllow: 1, onlyWeirDenies: 1 },
  ])
})

test.each([
  ['?rule=nobody', 'unknown_rule'],
  ['?limit=0', 'invalid_request'],
])('a wrong query is refused: %s', async (query, code) => {
  expect(await world().comparison(query)).toMatchObject({ status: 400, body: { code } })
})

test('another word than allowed and denied is refused in a body', async () => {
  const { data } = world()
  const response = await postCheck(data, { rule: 'per-user', key: 'ann', compare: '429' })
  expect(response.json()).toMatchObject({
    code: 'invalid_request',
    errors: [{ pointer: '/compare', detail: 'must be one of allowed, denied' }],
  })
})
