import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Preflights } from '../../../src/sdk/guard/preflights.ts'
import { WarningLog } from '../../../src/sdk/guard/warnings.ts'
import { openClient, startServers } from '../../support/http/test-servers.ts'
import { type GUARDS, type Limit, startGuarded } from './every-guard.ts'

// The cases that all languages share are in scenarios.slow.test.ts.

const PREFLIGHT = { preflight: true, origin: 'https://app.test' }
const RULES = {
  rules: [
    { name: 'two', limits: [{ rate: '2/d' }], limits_from_request: true },
    { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '1h' }] },
  ],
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

describe('the allowance', () => {
  const POLICIES = '"user";q=6;w=3600, "team/1";q=10;w=1, "team/2";q=9000;w=86400'

  /** Returns a function that says how many of 12,000 preflights pass. It gets their keys by rule. */
  function flood() {
    const preflights = new Preflights(new WarningLog(() => undefined))
    return (keysOf: (at: number) => Record<string, string>) =>
      Array.from({ length: 12_000 }, (_, at) => Object.entries(keysOf(at)))
        .map((keys) => keys.map(([rule, key]) => ({ rule, key })))
        .filter((steps) => preflights.admit(steps, POLICIES) === undefined).length
  }

  test('is that of each step, and renews after a minute', () => {
    const now = vi.spyOn(performance, 'now').mockReturnValue(0)
    onTestFinished(() => now.mockRestore())
    const passing = flood()
    expect(passing(() => ({ team: 't', user: 'a' }))).toBe(16)
    expect(passing((at) => ({ team: 't', user: `${at}` }))).toBe(620 - 16)
    now.mockReturnValue(60_000)
    expect(passing(() => ({ team: 't', user: 'a' }))).toBe(16)
  })

  test('is shared by all keys after the first 10,000', () => {
    expect(flood()((at) => ({ user: `${at}` }))).toBe(11_000)
  })
})
