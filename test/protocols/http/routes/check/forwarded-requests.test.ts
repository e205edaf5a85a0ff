import { describe, expect, test } from 'vitest'
import { HEADER_BYTES_MAX } from '../../../../../src/protocols/server/resource-limits.ts'
import { buildServers } from '../../../../support/http/http-servers.ts'
import { rawExchange } from '../../../../support/http/raw-exchange.ts'
import { startServers } from '../../../../support/http/test-servers.ts'

type Headers = Readonly<Record<string, string>>

/** Asks a node with this rule about each request, and returns how often each key was counted. */
async function countsOf(
  rule: object,
  requests: readonly Headers[],
  options: Parameters<typeof buildServers>[0] = {},
): Promise<Record<string, number>> {
  const rules = { version: 1, rules: [{ name: 'r', limits: [{ rate: '100/h' }], ...rule }] }
  const { data, node } = buildServers({ rules, ...options })
  const keys: Record<string, number> = {}
  const check = node.checks.check.bind(node.checks)
  node.checks.check = (input) => {
    const matched = 'facts' in input ? node.book.resolve(input.facts, 0).matched : []
    for (const { key } of matched) keys[key] = (keys[key] ?? 0) + 1
    return check(input)
  }
  for (const headers of requests) {
    const reply = await data.inject({ url: '/v1/forward-auth', headers: { ...headers } })
    if (reply.statusCode !== 204) keys[reply.json().code] = reply.statusCode
  }
  return keys
}

describe('the address of the client', () => {
  const ofClient = (header: string, value: string, options = {}) =>
    countsOf({ key: '{ip}' }, [{ [header]: value }], options)

  test.each([
    ['x-forwarded-for', '203.0.113.7:51234', '203.0.113.7'],
    ['x-forwarded-for', '[2001:DB8::1]:443', '2001:db8::/64'],
    ['x-forwarded-for', '"203.0.113.7"', '203.0.113.7'],
    ['x-forwarded-for', '::ffff:203.0.113.7', '203.0.113.7'],
    ['x-forwarded-for', '10.9.9.9, 203.0.113.7:1, 127.0.0.1:2', '203.0.113.7'],
    ['x-forwarded-for', 'unknown, 203.0.113.7, ', '203.0.113.7'],
    // The proxy hides its client, so all that it forwards is one client.
    ['x-forwarded-for', '10.9.9.9, unknown', '127.0.0.1'],
    ['x-forwarded-for', '', '127.0.0.1'],
    ['forwarded', 'for=203.0.113.7', '203.0.113.7'],
    ['forwarded', 'For="[2001:db8:cafe::17]:4711";proto=https', '2001:db8:cafe::/64'],
    ['forwarded', 'by=10.0.0.1;for=10.9.9.9, proto=http;for="203.0.113.7:80"', '203.0.113.7'],
    ['forwarded', 'for=_hidden', '127.0.0.1'],
    ['forwarded', 'proto=https', '127.0.0.1'],
    // The client opens a quote to hide what the proxy adds.
    ['forwarded', 'for=10.9.9.9;x=", for="[2001:db8::1]"', '2001:db8::/64'],
  ])('in %s: %s is %s', async (header, value, address) => {
    expect(await ofClient(header, value)).toEqual({ [address]: 1 })
  })

  test('that is no address is an error that names it', async () => {
    expect(await ofClient('x-forwarded-for', '$remote_addr')).toEqual({ key_missing: 400 })
  })

  test('does not change if the client adds other headers', async () => {
    const proxy = { 'x-forwarded-for': '203.0.113.7' }
    const added = ['forwarded', 'x-real-ip', 'cf-connecting-ip', 'true-client-ip', 'x-client-ip']
    const requests = added.map((name) => ({ ...proxy, [name]: 'for=10.9.9.9' }))
    expect(await countsOf({ key: '{ip}' }, requests)).toEqual({ '203.0.113.7': added.length })
  })

  test('comes from the header that the option names', async () => {
    const options = { clientAddressHeader: 'CF-Connecting-IP' }
    const cloudflare = { 'cf-connecting-ip': '203.0.113.7', 'x-forwarded-for': '198.51.100.1' }
    const requests = [cloudflare, { ...cloudflare, forwarded: 'for=10.9.9.9' }]
    expect(await countsOf({ key: '{ip}' }, requests, options)).toEqual({ '203.0.113.7': 2 })
    expect(await ofClient('x-forwarded-for', '198.51.100.1', options)).toEqual({
      '198.51.100.1': 1,
    })
  })

  test('is read even if the client sends thousands of headers', async () => {
    const { url } = await startServers({
      rules: { version: 1, rules: [{ name: 'r', key: '{ip}', limits: [{ rate: '1/h' }] }] },
    })
    const many = 'a:b\r\n'.repeat(3_000)
    const ask = (ip: string) =>
      rawExchange(
        url,
        `GET /v1/forward-auth HTTP/1.1\r\nHost: n\r\nConnection: close\r\n${many}X-Forwarded-For: ${ip}\r\n\r\n`,
      )
    for (const ip of ['192.0.2.1', '192.0.2.2']) expect(await ask(ip)).toContain(' 204 ')
  })
})

describe('the path, method and host', () => {
  const login = { match: { path: '/login', method: 'POST' }, key: '{ip}' }
  const proxy = { 'x-forwarded-for': '203.0.113.7' }

  test.each([
    [{ 'x-original-url': '/login' }, { 'x-forwarded-uri': '/other' }],
    [{ 'x-original-uri': '/login' }, { 'x-forwarded-uri': '/other', 'x-original-url': '/' }],
    [{ 'x-forwarded-uri': '/login' }, { 'x-original-url': '/other' }],
    [{ 'x-forwarded-uri': '/login' }, { 'x-forwarded-uri': '/other, /login' }],
    [{ 'x-original-url': 'https://shop.example/login' }, { 'x-forwarded-uri': '/other' }],
    [{ 'x-original-uri': '/login' }, { 'x-forwarded-method': 'GET' }],
  ])('cannot be avoided: the proxy sends %j, and the client adds %j', async (sent, added) => {
    const base = { ...proxy, 'x-original-method': 'POST', ...sent }
    expect(await countsOf(login, [base, { ...base, ...added }])).toEqual({ '203.0.113.7': 2 })
  })

  test('count once if all headers agree', async () => {
    const headers = {
      'x-forwarded-uri': '/login?a=1',
      'x-original-url': 'https://shop.example//login',
      'x-forwarded-method': 'POST',
    }
    expect(await countsOf({ key: '{path}' }, [headers])).toEqual({ '/login': 1 })
  })

  test('are refused if the headers describe many requests', async () => {
    const headers = { 'x-forwarded-uri': Array.from({ length: 20 }, (_, n) => `/${n}`).join(', ') }
    expect(await countsOf(login, [headers])).toEqual({ invalid_request: 400 })
  })

  test('have one key for all notations of a path', async () => {
    const paths = ['/Übersicht?a=1', '/%C3%9Cbersicht?a=2', '//%c3%9cbersicht', '/x/../Übersicht']
    const requests = paths.map((path) => ({
      'x-forwarded-uri': Buffer.from(path).toString('latin1'),
    }))
    const rule = { match: { path: '/Übersicht' }, key: '{path}' }
    expect(await countsOf(rule, requests)).toEqual({ '/%C3%BCbersicht': 4 })
  })

  test.each([
    { 'x-forwarded-host': 'shop.example, edge.internal' },
    { 'x-forwarded-host': 'forged.example, shop.example' },
    { 'x-forwarded-host': 'Shop.Example:443' },
    { 'x-original-url': 'https://shop.example/', host: 'weir' },
    { 'x-original-uri': '/', host: 'shop.example', 'x-forwarded-host': 'forged.example' },
    { host: 'shop.example' },
  ])('have the host that the client requested: %j', async (headers) => {
    const rule = { match: { host: 'shop.example' }, key: '{host}' }
    expect(await countsOf(rule, [headers])).toEqual({ 'shop.example': 1 })
  })

  test('include HEAD in the rules for GET', async () => {
    const rule = { match: { method: 'GET' }, key: '{rule}' }
    const headers = [{ 'x-forwarded-method': 'HEAD' }, { 'x-forwarded-method': 'GET' }]
    expect(await countsOf(rule, headers)).toEqual({ r: 2 })
  })
})

describe('bytes that are not UTF-8 give a key of their own', () => {
  const ownKeys = (counts: Record<string, number>) =>
    Object.entries(counts).flatMap(([key, count]) => (key.startsWith('~sha256:') ? count : []))

  test('in a header field', async () => {
    const users = ['zo\xc3\xab', 'zo\xeb', 'zo\xeb', 'zo\xe9']
    const counts = await countsOf(
      { key: '{header.x-user}' },
      users.map((user) => ({ 'x-user': user })),
    )
    expect([counts.zoë, ownKeys(counts)]).toEqual([1, [2, 1]])
  })

  test.each([
    ['{query.user}', 'x-forwarded-uri', '/?user='],
    ['{cookie.user}', 'cookie', 'user='],
  ])('in %s', async (key, header, start) => {
    const invalid = ['J%FCrgen', 'J%fcr%67en', 'J\xfcrgen', 'J%F6rgen']
    const valid = ['J%C3%BCrgen', 'J%25FCrgen', 'J%EF%BF%BDrgen', '100%']
    const requests = [...invalid, ...valid].map((user) => ({ [header]: start + user }))
    const counts = await countsOf({ key }, requests)
    expect(ownKeys(counts)).toEqual([3, 1])
    expect(counts).toMatchObject({ Jürgen: 1, 'J%FCrgen': 1, 'J\ufffdrgen': 1, '100%': 1 })
  })

  test('in a path', async () => {
    const paths = ['/caf%E9', '/caf\xe9', '/caf%C3%A9', '/caf\xc3%A9']
    const requests = paths.map((path) => ({ 'x-forwarded-uri': path }))
    expect(await countsOf({ key: '{path}' }, requests)).toEqual({ '/caf%E9': 2, '/caf%C3%A9': 2 })
  })

  test('but do not change the key in another cookie', async () => {
    const requests = ['user=zo\xc3\xab', 'user=zo\xc3\xab; a=\xff'].map((cookie) => ({ cookie }))
    expect(await countsOf({ key: '{cookie.user}' }, requests)).toEqual({ zoë: 2 })
  })

  test.each(['/v1/gate', '/v1/forward-auth'])('in the key of %s', async (path) => {
    const rules = { version: 1, rules: [{ name: 'r', limits: [{ rate: '1/h' }] }] }
    const { data } = buildServers({ rules })
    const statuses: number[] = []
    for (const key of ['J%FCrgen', 'J%F6rgen', 'J%25FCrgen', 'J%C3%BCrgen', 'J%fcrgen']) {
      statuses.push((await data.inject(`${path}?rule=r&key=${key}`)).statusCode)
    }
    expect(statuses).toEqual([204, 204, 204, 204, 429])
  })
})

describe('a CORS preflight', () => {
  const preflight = {
    'x-forwarded-method': 'OPTIONS',
    origin: 'https://shop.example',
    'access-control-request-method': 'POST',
  }

  test('without the key passes uncounted, with the key it counts', async () => {
    const rule = { key: '{header.x-api-key}' }
    expect(await countsOf(rule, [preflight])).toEqual({})
    expect(await countsOf(rule, [{ ...preflight, 'x-api-key': 'a' }])).toEqual({ a: 1 })
  })

  test('has no body', async () => {
    const withBody = { ...preflight, 'transfer-encoding': 'chunked' }
    expect(await countsOf({ key: '{header.x-api-key}' }, [withBody])).toEqual({ key_missing: 400 })
  })

  test.each([['origin'], ['access-control-request-method']])(
    'has a header %s: any other request without the key is refused',
    async (missing) => {
      const { [missing]: _, ...headers } = preflight as Headers
      expect(await countsOf({ key: '{header.x-api-key}' }, [headers])).toEqual({ key_missing: 400 })
      const get = { ...preflight, 'x-forwarded-method': 'GET' }
      expect(await countsOf({ key: '{header.x-api-key}' }, [get])).toEqual({ key_missing: 400 })
    },
  )
})

describe('ext-authz', () => {
  const rules = {
    version: 1,
    rules: [{ name: 'r', match: { path: '/caf*' }, key: '{path}', limits: [{ rate: '1/h' }] }],
  }

  test('accepts paths that are not UTF-8, and limits them', async () => {
    const { data } = buildServers({ rules })
    const ask = async (path: string) => (await data.inject(`/v1/ext-authz${path}`)).statusCode
    expect(await ask('/%E9')).toBe(200)
    expect(await ask('/100%')).toBe(200)
    expect([await ask('/caf%E9'), await ask('/caf%e9?a=1'), await ask('/caf%E8')]).toEqual([
      200, 429, 200,
    ])
    expect((await data.inject('/v1/other/%E9')).statusCode).toBe(400)
  })

  test('accepts headers as long as common proxies do', async () => {
    const { url } = await startServers({ rules })
    expect(HEADER_BYTES_MAX).toBeGreaterThanOrEqual(60 * 1024)
    const cookie = `a=${'x'.repeat(60 * 1024)}`
    expect((await fetch(`${url}/v1/ext-authz/`, { headers: { cookie } })).status).toBe(200)
  })
})
