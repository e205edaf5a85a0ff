import { expect, test } from 'vitest'
import { buildServers, postCheck } from '../../../../support/http/http-servers.ts'

const RULES = [
  { name: 'per-user', limits: [{ rate: '2/m' }] },
  { name: 'trial', mode: 'shadow', limits: [{ rate: '1/m' }] },
  { name: 'tiered', limits: [{ rate: '9/m' }], cost: 3 },
]

function world({ rules = RULES as readonly object[] } = {}) {
  const servers = buildServers({ rules: { version: 1, rules } })
  const top = async (query = '') => {
    const response = await servers.admin.inject(`/api/v1/top${query}`)
    return { status: response.statusCode, body: response.json() }
  }
  const check = async (rule: string, key: string, times: number) => {
    for (let n = 0; n < times; n++) await postCheck(servers.data, { rule, key })
  }
  return { ...servers, top, check }
}

test('the keys that are refused most come first, for each rule', async () => {
  const { top, check } = world()
  expect(await top()).toEqual({ status: 200, body: { minutes: 5, rules: [], missing: [] } })
  await check('per-user', 'bob', 3)
  await check('per-user', 'eve', 7)
  await check('per-user', 'ann', 1)
  await check('trial', 'joe', 2)
  const { body } = await top()
  expect(body.rules).toEqual([
    {
      rule: 'per-user',
      mode: 'enforce',
      total: 6,
      keys: [
        { key: 'eve', count: 5, error: 0 },
        { key: 'bob', count: 1, error: 0 },
      ],
    },
    { rule: 'trial', mode: 'shadow', total: 1, keys: [{ key: 'joe', count: 1, error: 0 }] },
  ])
})

test('the keys that have used most tokens are listed, also from other routes', async () => {
  const { top, check, data } = world()
  await check('tiered', 'bob', 2)
  await data.inject('/v1/gate?rule=tiered&key=eve&cost=8')
  await data.inject('/v1/gate?rule=tiered&key=eve&cost=8')
  await postCheck(data, { rule: 'tiered', keys: ['ann', 'bob'] })
  await postCheck(data, { rule: 'tiered', key: 'ann', cost: 0 })
  const { body } = await top('?rule=tiered&sort=used&limit=2')
  expect(body.rules).toMatchObject([
    {
      total: 20,
      keys: [
        { key: 'bob', count: 9 },
        { key: 'eve', count: 8 },
      ],
    },
  ])
})

test.each([
  ['?rule=nobody', 'unknown_rule'],
  ['?sort=name', 'invalid_request'],
  ['?limit=0', 'invalid_request'],
  ['?limit=101', 'invalid_request'],
])('a wrong query is refused: %s', async (query, code) => {
  expect(await world().top(query)).toMatchObject({ status: 400, body: { code } })
})

test('a key says how often it was refused and since when, and whether it is blocked', async () => {
  const blocked = { name: 'closed', limits: [{ rate: '0/s' }] }
  const { admin, data, check } = world({ rules: [...RULES, blocked] })
  await check('per-user', 'eve', 5)
  await check('closed', 'eve', 2)
  await check('trial', 'eve', 2)
  const inspect = async (rule: string) => {
    return (await admin.inject(`/api/v1/debug?rule=${rule}&key=eve`)).json()
  }
  const time = expect.stringMatching(/^1970-01-01T00:16:40/)
  const refusals = { minutes: 5, count: 3, since: time, last: time }
  expect(await inspect('per-user')).toMatchObject({ refusals })
  expect(await inspect('closed')).toMatchObject({ blocked: true, refusals: { count: 2 } })
  expect(await inspect('trial')).toMatchObject({ shadow: true, refusals: { count: 1 } })

  const explained = async (cost: number) => {
    const answer = await postCheck(data, { rule: 'per-user', key: 'eve', explain: true, cost })
    return answer.json().explain.rules[0]
  }
  expect(await explained(0)).toMatchObject({ refusals })
  expect(await explained(1)).not.toHaveProperty('refusals')
})

const TRACEPARENT = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
const TRACED = { trace_id: '4bf92f3577b34da6a3ce929d0e0e4736' }

test('refusals from all routes are listed once, with their traces', async () => {
  const { data, admin, check } = world({
    rules: [
      { name: 'r', limits: [{ rate: '0/m' }] },
      { name: 'by-ip', key: '{ip}', limits: [{ rate: '0/m' }], match: { path: '/a' } },
      { name: 'by-header', key: '{header.x-id}', limits: [{ rate: '1/m' }], match: { path: '/b' } },
    ],
  })
  const list = async (query = '') => (await admin.inject(`/api/v1/refusals${query}`)).json()
  await check('r', 'plain', 3)
  const headers = { traceparent: TRACEPARENT }
  const body = { url: '/v1/check', method: 'POST', headers } as const
  await data.inject({ ...body, payload: { rule: 'r', key: 'one' } })
  await data.inject({ ...body, payload: { checks: [{ rule: 'r', key: 'batch' }] } })
  await data.inject({ ...body, payload: { rule: 'r', keys: ['many'] } })
  await data.inject({ url: '/v1/gate?rule=r&key=gate', headers })
  await data.inject({ url: '/v1/forward-auth', headers: { ...headers, 'x-forwarded-uri': '/a' } })
  const first = await list()
  expect(first.refusals).toMatchObject([
    { rule: 'r', key: 'plain', reason: 'blocked', limit: 0, node: 'n1', owner: 'n1' },
    { key: 'one', ...TRACED },
    { key: 'batch', ...TRACED },
    { key: 'many', ...TRACED },
    { key: 'gate', ...TRACED },
    { rule: 'by-ip', key: '127.0.0.1', ...TRACED },
  ])
  expect(first.refusals[0]).not.toHaveProperty('trace_id')
  expect(await list(`?after=${first.next}`)).toEqual({ ...first, refusals: [] })

  await data.inject({ url: '/v1/ext-authz/b' })
  const { refusals } = await list(`?after=${first.next}&rule=by-header`)
  expect(refusals).toMatchObject([{ rule: 'by-header', reason: 'key_missing' }])
  expect(refusals[0]).not.toHaveProperty('key_hash')
})

test.each(['x', '!', 'WzFd', 'W1sibjEiLC0xXV0'])(
  'a wrong position is refused: %s',
  async (after) => {
    const response = await world().admin.inject(`/api/v1/refusals?after=${after}`)
    expect(response.json()).toMatchObject({ status: 400, code: 'invalid_request' })
  },
)
