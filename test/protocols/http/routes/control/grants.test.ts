import { expect, test } from 'vitest'
import { convertEntries } from '../../../../../src/control/managed/converted-entries.ts'
import { entryIdOf } from '../../../../../src/control/managed/grants/grant.ts'
import { LimitIds } from '../../../../../src/control/managed/limit-ids.ts'
import { deriveHashSecrets } from '../../../../../src/runtime/cluster/hash-secrets.ts'
import { buildServers, postJson } from '../../../../support/http/http-servers.ts'

const PATH = '/api/v1/grants'
const NAME = { rule: 'api', key: 'acme', id: 'ticket-1' }
const GRANT = { ...NAME, amount: 50 }
const MONTH = [{ rate: '100/month' }]
const rules = {
  tiers: {
    free: { limits: MONTH },
    tokyo: { limits: [{ rate: '9/month', timezone: 'Asia/Tokyo' }] },
  },
  rules: [
    { name: 'api', limits: MONTH, limits_from_request: true },
    { name: 'two', limits: [{ rate: '10/day' }, ...MONTH] },
    { name: 'rate', limits: [{ rate: '10/d' }] },
    { name: 'billed', limits: MONTH, billing_day: '{descriptor.since}' },
    { name: 'tiered', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'regional', limits: [{ rate: '100/month', per: 'region' }] },
  ],
  overrides: [
    { rule: 'api', key: 'spammer', limits: [{ rate: '0/s' }] },
    { rule: 'api', key: 'staff', limits: 'unlimited' },
  ],
}

function setUp() {
  const { admin, data, node } = buildServers({ rules })
  const grant = (more = {}, query = '') => postJson(admin, PATH + query, { ...GRANT, ...more })
  const check = async (more = {}) =>
    (await postJson(data, '/v1/check', { rule: 'api', key: 'acme', usage: true, ...more })).json()
  return { admin, data, node, grant, check }
}

test('a grant is given once, is listed, and can be revoked', async () => {
  const { admin, grant, check } = setUp()
  expect((await grant({}, '?dry_run=true')).json().changes).toHaveLength(1)
  expect((await grant({ reason: 'outage' }, '?author=ann')).statusCode).toBe(201)
  expect((await grant()).statusCode).toBe(200)
  expect((await grant({ amount: 51 })).json().code).toBe('grant_exists')
  expect(await check()).toMatchObject({ limit: 150, usage: [{ rate: '100/month', granted: 50 }] })
  expect((await check({ key: 'other' })).limit).toBe(100)
  expect((await admin.inject(PATH)).json().grants).toMatchObject([GRANT])
  expect((await admin.inject('/api/v1/rate-limits')).json()).toMatchObject({ total: 0, limits: [] })
  expect((await admin.inject('/api/v1/events')).json().events.at(-1).text).toBe(
    'ann has added the grant "ticket-1" for key "acme" of rule api: 50 more in the month that ends at 1970-02-01T00:00:00.000Z (outage)',
  )
  expect((await postJson(admin, `${PATH}/revoke`, { ...NAME, id: 'x' })).statusCode).toBe(404)
  await postJson(admin, `${PATH}/revoke`, NAME)
  expect(await check()).toMatchObject({ limit: 100, remaining: 98 })
  expect((await admin.inject(PATH)).json().grants).toEqual([])
  expect((await admin.inject(`${PATH}?key=acme`)).json().grants[0].state).toBe('revoked')
})

test('the list has pages', async () => {
  const { admin, grant } = setUp()
  for (const key of 'abc') await grant({ key })
  const { grants, next } = (await admin.inject(`${PATH}?limit=2`)).json()
  const rest = (await admin.inject(`${PATH}?after=${next}`)).json()
  expect([...grants, ...rest.grants].map(({ key }) => key)).toEqual(['a', 'b', 'c'])
})

test('a grant raises only the named limit', async () => {
  const { grant, check } = setUp()
  await grant({ rule: 'two', per: 'month' })
  expect((await check({ rule: 'two' })).usage).toMatchObject([{ limit: 10 }, { limit: 150 }])
})

test.each([
  ['192.0.2.3', '192.0.2.3/32'],
  ['cafe\u0301', 'caf\u00e9'],
])('a grant for %s applies to %s', async (typed, key) => {
  const { grant, check } = setUp()
  await grant({ key: typed })
  await grant({ key })
  expect((await check({ key })).limit).toBe(150)
})

test('limits of a request are raised once, also in its settlement', async () => {
  const { data, grant } = setUp()
  await grant()
  const body = { rule: 'api', key: 'acme', cost: 60, limits: [{ rate: '20/month' }] }
  const { reservation } = (await postJson(data, '/v1/reserve', body)).json()
  const settled = await postJson(data, '/v1/settle', { reservation, cost: 30 })
  expect(settled.json()).toMatchObject({ limit: 70, remaining: 40 })
})

test('a grant keeps its id under another secret', async () => {
  const { node, grant } = setUp()
  await grant()
  const ids = new LimitIds(deriveHashSecrets(Buffer.from('another')))
  const { writes } = convertEntries(node.replica.entries.versions, node.book, ids)
  expect(writes.map(({ id }) => id)).toEqual([entryIdOf(NAME, { name: 'api' }, ids)])
})

test('a grant that cannot work is refused with its reason', async () => {
  const { admin, grant } = setUp()
  for (const [more, reason] of [
    [{ rule: 'apo' }, 'apo'],
    [{ rule: 'two' }, 'set per (--per) to day or month'],
    [{ per: 'week' }, 'has no limit per week'],
    [{ rule: 'rate' }, 'has no calendar limit'],
    [{ rule: 'billed' }, 'set billing_day'],
    [{ rule: 'billed', billing_day: 'soon' }, '"soon"'],
    [{ rule: 'tiered' }, 'name its tier'],
    [{ rule: 'tiered', tier: 'fre' }, 'tier "fre" is not defined'],
    [{ rule: 'regional' }, 'each region would get the amount'],
    [{ key: 'spammer' }, 'lifts no block'],
    [{ key: 'staff' }, 'is unlimited'],
    [{ key: 'acme-*' }, 'is a pattern'],
    [{ amount: 2 ** 32 - 1 }, 'grant less'],
    [{ amount: -5 }, 'amount'],
    [{ id: '' }, 'id'],
  ] as const) {
    const problem = { status: 400, detail: expect.stringContaining(reason) }
    expect((await grant(more)).json()).toMatchObject(problem)
  }
  expect((await admin.inject(PATH)).json().grants).toEqual([])
  const { expires } = (await grant({ rule: 'tiered', tier: 'tokyo' })).json().grant
  expect(expires).toBe('1970-01-31T15:00:00.000Z')
})
