import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Preflights } from '../../../src/sdk/guard/preflights.ts'
import { WarningLog } from '../../../src/sdk/guard/warnings.ts'
import { rateLimit } from '../../../src/sdk/middleware/fastify.ts'
import { openClient, startServers } from '../../support/http/test-servers.ts'
import { createFastify } from './apps.ts'
import { type GUARDS, type Limit, startGuarded } from './every-guard.ts'

// The cases that all languages share are in scenarios.slow.test.ts.

const PREFLIGHT = { preflight: true, origin: 'https://app.test' }
const RULES = {
  rules: [
    { name: 'two', limits: [{ rate: '2/d' }], limits_from_request: true },
    { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '1h' }] },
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

test('in Fastify, requests of all routes earn preflights for the route that answers them', async () => {
  const { client } = await start('weir/fetch', { rule: 'two' })
  const earn = vi.spyOn(Preflights.prototype, 'earn')
  const admit = vi.spyOn(Preflights.prototype, 'admit')
  onTestFinished(() => void vi.restoreAllMocks())
  const app = createFastify()
  await app.register(rateLimit, { client, rule: 'paid' })
  const routes = {
    '/own': { rule: 'jobs' },
    '/skipped': { skip: () => true },
    '/free': false,
  } as const
  for (const [url, weir] of Object.entries(routes))
    app.get(url, { config: { weir } }, async () => 'work')
  const headers = { origin: PREFLIGHT.origin, 'access-control-request-method': 'GET' }
  await app.inject({ method: 'OPTIONS', url: '/own', headers })
  for (const url of [...Object.keys(routes), '/refused']) await app.inject({ url })
  expect(earn.mock.contexts.map((one) => one === admit.mock.contexts[0])).toEqual([
    true,
    true,
    true,
  ])
})

describe('the allowance', () => {
  const OFFICE = '192.0.2.1'

  /** `passing` says how many of 1,100 preflights pass. By default, each has another key. */
  function flood() {
    const now = vi.spyOn(performance, 'now').mockReturnValue(0)
    onTestFinished(() => now.mockRestore())
    const preflights = new Preflights(new WarningLog(() => undefined))
    const passing = (address?: string, key?: string) =>
      Array.from({ length: 1_100 }, (_, at) => [{ rule: 'api', key: key ?? `key-${at}` }]).filter(
        (steps) => preflights.admit(steps, address) === undefined,
      ).length
    return { now, preflights, passing }
  }

  test('grows with the requests of the address, and renews after a minute', () => {
    const { now, preflights, passing } = flood()
    expect(passing(OFFICE)).toBe(1_000)
    for (const address of [OFFICE, `::ffff:${OFFICE}`, '192.0.2.2']) preflights.earn(address)
    expect(passing(OFFICE)).toBe(2)
    now.mockReturnValue(60_000)
    expect(passing(OFFICE)).toBe(1_000)
  })

  test('is that of each network, also if visitors share a key', () => {
    const { passing } = flood()
    const addresses = [OFFICE, '2001:db8::1', '2001:db8::2', undefined]
    expect(addresses.map((address) => passing(address, 'anonymous'))).toEqual([
      1_000, 1_000, 0, 1_000,
    ])
  })

  test('is that of the address in the key behind a proxy', () => {
    const { preflights, passing } = flood()
    for (const key of [OFFICE, '2001:db8::/64']) expect(passing('10.0.0.1', key)).toBe(1_000)
    preflights.earn('10.0.0.1')
    expect(passing('10.0.0.1', `${OFFICE}/32`)).toBe(1)
  })

  test.for([
    [0, 5_000],
    [1_200, 11_000],
  ] as const)('ends a flood of addresses as keys, after %i requests', ([requests, passes]) => {
    const { now, preflights, passing } = flood()
    for (let at = 0; at < requests; at++) preflights.earn(OFFICE)
    const keys = Array.from({ length: 12_000 }, (_, at) => `10.0.${at >> 8}.${at & 255}`)
    const passed = keys.filter((key) => !preflights.admit([{ rule: 'api', key }], OFFICE))
    expect([passed.length, passing(OFFICE)]).toEqual([passes, 0])
    now.mockReturnValue(60_000)
    expect(passing(OFFICE)).toBe(1_000)
  })

  test('is not used up by a key that names the address from elsewhere', () => {
    const { passing } = flood()
    expect([passing('192.0.2.2', OFFICE), passing(OFFICE)]).toEqual([1_000, 1_000])
  })

  test('of a busy proxy is not used up by one of its clients', () => {
    const { preflights, passing } = flood()
    for (let at = 0; at < 6_000; at++) preflights.earn('10.0.0.1')
    for (let at = 0; at < 7; at++) passing('10.0.0.1', OFFICE)
    const others = Array.from({ length: 6 }, (_, at) => passing('10.0.0.1', `198.51.100.${at}`))
    expect([passing('10.0.0.1', OFFICE), others]).toEqual([0, Array(6).fill(1_100)])
  })

  test.for(['earn', 'admit'])('renews after `%s` has seen more than 10,000 addresses', (method) => {
    const { preflights, passing } = flood()
    passing(OFFICE)
    for (let at = 0; at <= 10_000; at++) {
      const address = `10.0.${at >> 8}.${at & 255}`
      if (method === 'earn') preflights.earn(address)
      else preflights.admit([{ rule: 'api', key: 'a' }], address)
    }
    expect(passing(OFFICE)).toBe(1_000)
  })
})
