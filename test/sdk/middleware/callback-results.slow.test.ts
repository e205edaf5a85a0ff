import { describe, expect, test } from 'vitest'
import { openClient, startServers } from '../../support/http/test-servers.ts'
import { GUARDS, type Limit, startGuarded } from './every-guard.ts'
import { collectWarnings } from './warnings.ts'

// What the functions of an app return in programs for express-rate-limit and @fastify/rate-limit.

const RULES = {
  tiers: { free: { limits: [{ rate: '10/d' }] }, pro: { limits: [{ rate: '50/d' }] } },
  rules: [{ name: 'api', tier: '{descriptor.plan}', tier_default: 'free' }],
}
const USER = { id: 7, name: 'ann' }
const warnings = collectWarnings()

/** The value as it is, in a promise, and in the promise of a library. */
function formsOf(value: unknown): (() => unknown)[] {
  // biome-ignore lint/suspicious/noThenProperty: that is what makes it a promise
  const thenable = { then: (resolve: (value: unknown) => void) => void resolve(value) }
  return [() => value, async () => value, () => thenable]
}

describe.each(GUARDS)('%s', (guard) => {
  /** Sends one request. Returns its status, and the tokens that the key `a` has left afterwards. */
  async function start() {
    const client = openClient((await startServers({ rules: RULES })).url)
    let keys = 0
    return async (options: (key: string) => Limit) => {
      const key = `k${keys++}`
      const limit = { client, rule: 'api', key: () => key, ...options(key) }
      const { send, handle, logged } = await startGuarded(guard, [limit])
      const response = await send({}).catch(() => new Response(null, { status: 500 }))
      await response.text()
      const left = async () => {
        const answer = await client.check({ rule: 'api', key, cost: 0 })
        return answer.failure ?? answer.remaining
      }
      return { response, left, logged, runs: handle.mock.calls.length }
    }
  }

  test.each([
    ['skip', ['yes', /a/.exec('a'), USER, 1, true], 10],
    ['skip', [undefined, null, '', 0, false], 9],
    ['cost', ['3', 3n, ['3']], 7],
    ['cost', [undefined, null, false], 9],
    ['cost', ['0'], 10],
    ['descriptors', [undefined, null, false, { plan: undefined }, { plan: null }], 9],
    ['limits', [undefined, null, false], 9],
    ['count', ['yes', /a/.exec('a'), USER, new Error('wrong password'), true], 9],
    ['count', [undefined, null, '', false, 0, '0'], 10],
    ['count', ['3', 3n, { api: '3' }], 7],
  ])('%s that returns one of %o leaves %i tokens', async (option, values, tokens) => {
    const request = await start()
    for (const callback of values.flatMap(formsOf)) {
      const { response, left, logged } = await request(() => ({ [option]: callback }))
      expect(response.status).toBe(200)
      await expect.poll(left).toBe(tokens)
      expect(logged()).toEqual([])
    }
    expect((await warnings.read()).join()).not.toMatch(/returned|fails|no rule/)
  })

  test('a list with one value, as from a header, is that value', async () => {
    const request = await start()
    expect(await (await request((key) => ({ key: () => [key] }))).left()).toBe(9)
    const { response } = await request(() => ({ descriptors: () => ({ plan: ['pro'] }) }))
    expect(response.headers.get('x-remaining')).toBe('49')
  })

  test('undefined, null, false and an empty list are no key, but 0 and an empty text are', async () => {
    const request = await start()
    const statusOf = async (key: unknown) => (await request(() => ({ key }))).response.status
    for (const key of [undefined, null, false, []].flatMap(formsOf)) {
      expect(await statusOf(key)).toBe(400)
    }
    for (const key of [0, ''].flatMap(formsOf)) expect(await statusOf(key)).toBe(200)
  })

  test.each([
    ['key', [['a', 'b'], USER, true, Number.NaN]],
    ['cost', ['', 'three', '-1', '1.5', Number.NaN, true, ['1', '2']]],
    ['descriptors', ['pro', new Map([['plan', 'pro']]), new Headers({ plan: 'pro' })]],
  ])('%s that returns one of %o is an error, and runs no handler', async (option, values) => {
    const request = await start()
    for (const value of values) {
      const { response, runs } = await request(() => ({ [option]: () => value }))
      expect([value, response.status, runs]).toEqual([value, 500, 0])
    }
  })

  test.each(['skip', 'key', 'cost', 'descriptors', 'limits'])(
    '%s that fails runs no handler, even without an error',
    async (option) => {
      const request = await start()
      for (const error of [new Error('broken'), undefined, 'route']) {
        const fail = () => {
          throw error
        }
        for (const callback of [fail, async () => fail()]) {
          const { response, runs } = await request(() => ({ [option]: callback }))
          expect([response.status, runs]).toEqual([500, 0])
        }
      }
    },
  )

  test.each([Number.NaN, -1, 1.5, { api: undefined }])(
    'count that returns %o keeps the tokens, and warns',
    async (value) => {
      const { left, logged } = await (await start())(() => ({ count: () => value }))
      await expect
        .poll(async () => [...logged(), ...(await warnings.read())].join())
        .toContain('keeps its tokens. TypeError: `count` returned')
      expect(await left()).toBe(9)
    },
  )
})
