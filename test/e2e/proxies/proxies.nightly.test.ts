import express from 'express'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { rawExchange } from '../../support/http/raw-exchange.ts'
import { example } from '../../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { within } from '../../support/processes/real-node.ts'
import { PROXIES } from '../../support/proxies/proxies.ts'
import { ProxyStand } from '../../support/proxies/proxy-stand.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

// Real proxies with the recipes of the repository, in which only addresses and paths are replaced;
// behind them a real node and an app. Only what a client sees counts.

const RULES = `version: 1
rules:
  - name: per-user
    match: { path: /api/** }
    key: "{method} {header.x-user}"
    limits: [{ rate: 2/m }]
  - name: login
    match: { method: POST, path: /login }
    key: "{ip}"
    limits: [{ rate: 2/m }]
`

describe.each(PROXIES)('$name in front of an app', (proxy) => {
  let stand: ProxyStand
  const found = proxy.find()
  const request = (path: string, init?: RequestInit) => fetch(stand.url + path, init)

  beforeAll(async () => {
    stand = new ProxyStand(proxy)
    if (found !== true) return
    await stand.start(RULES)
    await stand.startNode()
    // On a busy machine, the first answer of a new node can take longer than the proxy waits.
    await within(PATIENCE_MS, async () => (await request('/')).ok)
    stand.reached.length = 0
  })
  afterAll(() => stand.stop())

  test('lets a client pass within its limit, and answers 429 above it', async ({ skip }) => {
    if (found !== true) return skip(found)
    const ask = () => request('/api/items?page=1', { headers: { 'x-user': 'ada' } })
    for (const left of [1, 0]) {
      const allowed = await ask()
      expect(allowed.status).toBe(200)
      expect(await allowed.text()).toBe('GET /api/items?page=1 ')
      if (proxy.describesLimits) expectTokensLeft(allowed, left)
    }
    stand.reached.length = 0
    const denied = await ask()
    expect(denied.status).toBe(429)
    expect(denied.headers.get('ratelimit')).toMatch(/^"per-user";r=0;t=\d+$/)
    expect(denied.headers.get('ratelimit-policy')).toBe('"per-user";q=2;w=60')
    expect(Number(denied.headers.get('retry-after'))).toBeGreaterThan(20)
    expect(denied.headers.get('content-type')).toContain('application/problem+json')
    expect(await denied.json()).toMatchObject({ status: 429, title: 'Quota Exceeded' })
    expect(stand.reached).toEqual([])
    const other = await request('/api/items', { headers: { 'x-user': 'grace' } })
    expect(other.status).toBe(200)
  })

  test('lets no client choose how it is limited', async ({ skip }) => {
    if (found !== true) return skip(found)
    const headers = { 'x-user': 'eve' }
    const statuses: number[] = []
    for (let time = 0; time < 3; time++) {
      statuses.push((await request(`/api/?rule=login&key=${time}&cost=0`, { headers })).status)
    }
    expect(statuses).toEqual([200, 200, 429])
  })

  test('knows the client by its connection, whatever the client says', async ({ skip }) => {
    if (found !== true) return skip(found)
    const statuses: number[] = []
    for (const forged of ['192.0.2.1', '192.0.2.2', '192.0.2.3']) {
      const headers = {
        'x-forwarded-for': forged,
        'x-forwarded-method': 'GET',
        'x-forwarded-uri': '/',
      }
      const reply = await request('/login', { method: 'POST', headers, body: forged })
      statuses.push(reply.status)
    }
    expect(statuses).toEqual([200, 200, 429])
  })

  test('passes bodies and other methods on as they are', async ({ skip }) => {
    if (found !== true) return skip(found)
    const body = 'x'.repeat(50_000)
    const headers = { 'x-user': 'ada' }
    const reply = await request('/api/items', { method: 'PUT', headers, body })
    expect(await reply.text()).toBe(`PUT /api/items ${body}`)
  })

  test('leaves alone what falls under no rule, and what the app refuses', async ({ skip }) => {
    if (found !== true) return skip(found)
    for (let time = 0; time < 4; time++) expectNoLimits(await request('/free'))
    const forbidden = await request('/forbidden')
    expect([forbidden.status, await forbidden.text()]).toEqual([403, 'GET /forbidden '])
  })

  test('turns away what lacks its key', async ({ skip }) => {
    if (found !== true) return skip(found)
    stand.reached.length = 0
    const reply = await request('/api/items')
    expect(reply.status).toBe(['haproxy', 'envoy'].includes(proxy.name) ? 400 : 429)
    expect(stand.reached).toEqual([])
  })
})

/** Requests that an application may treat like `POST /login`. */
const LOGINS = [
  ...[
    '/LOGIN',
    '/login/',
    '//login',
    '/login;x',
    '/%6Cogin',
    '/./login',
    '/x/../login',
    '/login?x',
  ],
  ...['/login.json', '/login%2F', '/login%00', '/index.php/login', 'http://app.example/login'],
]
  .map((path) => `POST ${path}`)
  .concat('GET /login?user=ada', 'PUT /login', 'OPTIONS /login', 'HEAD /login')

describe('no client avoids the limit of the manual', () => {
  const rules = example('docs/applications/proxies.md', 'yaml')

  test.for(PROXIES)('behind $name', async (proxy, { skip }) => {
    const found = proxy.find()
    if (found !== true) return skip(found)
    const stand = new ProxyStand(proxy)
    onTestFinished(() => stand.stop())
    // No token returns during the test, and a slow answer lets no request pass.
    const choice = proxy.passesByDefault ? 'alternative' : 'as written'
    await stand.start(rules.replaceAll('/m', '/d'), choice)
    await stand.startNode()
    const login = async () => (await fetch(`${stand.url}/login`, { method: 'POST' })).status
    await within(30_000, async () => (await login()) === 429)
    expect(stand.reached.length).toBeGreaterThan(1)
    stand.reached.length = 0
    const headers = 'Host: app.example\r\nContent-Length: 0\r\nConnection: close\r\n\r\n'
    for (const line of ['POST /login', ...LOGINS]) {
      await rawExchange(stand.url, `${line} HTTP/1.1\r\n${headers}`)
      await rawExchange(stand.url, `${line} HTTP/1.0\r\nContent-Length: 0\r\n\r\n`)
    }
    expect(stand.reached).toEqual([])
  })
})

const LOGIN_RULES = `version: 1
rules: [{ name: login, match: { path: /login }, key: "{ip}", limits: [{ rate: 5/h }] }]
`

describe.each(PROXIES)('$name in front of Express', (proxy) => {
  /** Sends 20 requests to each path. Returns how many reach the handler of `/login`. */
  async function logins(paths: readonly string[], token?: string): Promise<number> {
    let handled = 0
    const app = express().get('/', (_, response) => response.end())
    app.post('/login', (_, response) => response.json(++handled))
    const stand = new ProxyStand(proxy, app)
    onTestFinished(() => stand.stop())
    await stand.start(LOGIN_RULES, proxy.passesByDefault ? 'alternative' : 'as written', token)
    const flags = token ? ['--data-token-file', folderOfTest().write('data.token', token)] : []
    await stand.startNode('n1', ...flags)
    await within(PATIENCE_MS, async () => (await fetch(stand.url)).ok)
    for (const path of paths) {
      for (let time = 0; time < 20; time++) await fetch(stand.url + path, { method: 'POST' })
    }
    return handled
  }

  test('limits each spelling that reaches the handler of a path', async ({ skip }) => {
    const found = proxy.find()
    if (found !== true) return skip(found)
    expect(await logins(['/LOGIN', '/login/', '/login'])).toBe(5)
  })

  test('asks a node that demands an access token', async ({ skip }) => {
    const found = proxy.find()
    if (found !== true) return skip(found)
    expect(await logins(['/login'], 'a'.repeat(32))).toBe(5)
  })
})

function expectTokensLeft({ headers }: Response, left: number): void {
  expect(headers.get('ratelimit')).toMatch(new RegExp(`^"per-user";r=${left};t=\\d+$`))
  expect(headers.get('ratelimit-policy')).toBe('"per-user";q=2;w=60')
}

function expectNoLimits({ status, headers }: Response): void {
  expect(status).toBe(200)
  expect([headers.get('ratelimit'), headers.get('ratelimit-policy')]).toEqual([null, null])
}
