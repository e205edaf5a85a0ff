import type { IncomingMessage } from 'node:http'
import { describe, expect, test, vi } from 'vitest'
import { RateLimitGuard } from '../../../src/sdk/middleware/rate-limit-guard.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { openClient, startServers } from '../../support/http/test-servers.ts'
import { NO_IDS, ObjectId } from '../client/sample-ids.ts'
import { apps, statuses } from './apps.ts'
import { startGuarded } from './every-guard.ts'

/** The keys of requests with these addresses. */
async function keysOf(requests: readonly object[], key?: (request: object) => string | undefined) {
  const { library: node } = buildServers()
  const check = vi.spyOn(node, 'check')
  const guard = new RateLimitGuard<object>(node, { rule: 'per-user', ...(key && { key }) })
  for (const request of requests) await guard.decide(request)
  return check.mock.calls.map(([request]) => 'key' in request && request.key)
}

describe('without the option `key`', () => {
  test('clients are counted by address, and by /64 for IPv6', async () => {
    const addresses = [
      '192.0.2.1',
      '::ffff:192.0.2.1',
      '192.0.2.1:51234',
      '2001:DB8::1',
      '2001:db8::2:1',
    ]
    const v4 = '192.0.2.1/32'
    expect(await keysOf(addresses.map((ip) => ({ ip })))).toEqual([
      v4,
      v4,
      v4,
      '2001:db8::/64',
      '2001:db8::/64',
    ])
  })

  test('the peer counts if the framework gives no address', async () => {
    const socket = { remoteAddress: '192.0.2.1' }
    expect(await keysOf([{ socket }, { ip: 'unknown', socket }])).toEqual([
      '192.0.2.1/32',
      '192.0.2.1/32',
    ])
  })

  test.each(apps)('%s limits clients by address', async (_framework, start) => {
    const url = await start({ node: buildServers().library, rule: 'per-user' })
    expect(await statuses(url, 4)).toEqual([200, 200, 200, 429])
  })
})

test('a key that is an address has one form, other keys keep their text', async () => {
  const keys = ['::ffff:192.0.2.1', '192.0.2.1', '2001:DB8::1', '192.0.2.1:42', 'Alice']
  const requests = keys.map((key) => ({ key }))
  expect(await keysOf(requests, (request) => (request as { key: string }).key)).toEqual([
    '192.0.2.1',
    '192.0.2.1',
    '2001:db8::1',
    '192.0.2.1:42',
    'Alice',
  ])
})

test('the address of the request becomes the default key', async () => {
  const requests = ['192.0.2.1', '192.0.2.1:51234', '[2001:db8::1]:443'].map((ip) => ({ ip }))
  const key = (request: object) => (request as { ip: string }).ip
  expect(await keysOf(requests, key)).toEqual(['192.0.2.1/32', '192.0.2.1/32', '2001:db8::/64'])
})

test('a long text that a proxy gives as the address is hashed', async () => {
  const ip = 'x'.repeat(300)
  expect(await keysOf([{ ip }], () => ip)).toEqual([expect.stringMatching(/^sha256:/)])
})

test('a CORS preflight needs no key', async () => {
  const guard = new RateLimitGuard<Partial<IncomingMessage>>(buildServers().library, {
    rule: 'per-user',
    key: () => undefined,
  })
  const headers = { origin: 'https://shop.example', 'access-control-request-method': 'POST' }
  expect(await guard.decide({ method: 'OPTIONS', headers })).toMatchObject({ allowed: true })
  expect(guard.decide({ method: 'GET', headers })).toMatchObject({ status: 400 })
  expect(guard.decide({ method: 'OPTIONS', headers: {} })).toMatchObject({ status: 400 })
})

describe.for(['Express 5', 'Fastify', 'weir/fetch'] as const)('in %s', (guard) => {
  async function start(ids: unknown[]) {
    const overrides = ['65f1a2', '7'].map((key) => ({
      rule: 'api',
      key,
      limits: [{ rate: '0/s' }],
    }))
    const rules = { rules: [{ name: 'api', limits: [{ rate: '100/h' }] }], overrides }
    const client = openClient((await startServers({ rules })).url, { onFailure: 'open' })
    const left = [...ids]
    const app = await startGuarded(guard, [{ client, rule: 'api', key: () => left.shift() }])
    const replies: number[] = []
    for (const _ of ids) replies.push((await app.send({}).catch(() => ({ status: 500 }))).status)
    return replies
  }

  test('an id counts as its text, so its block applies', async () => {
    const uuid = { toString: () => '65f1a2' }
    expect(await start([new ObjectId('65f1a2'), uuid, 7n, 7, 8n])).toEqual([
      429, 429, 429, 429, 200,
    ])
  })

  test('a key that is no id is an error, although the client fails open', async () => {
    const values = [...NO_IDS.filter((value) => !Array.isArray(value)), ['a', 'b'], new Date()]
    expect(await start(values)).toEqual(values.map(() => 500))
  })
})
