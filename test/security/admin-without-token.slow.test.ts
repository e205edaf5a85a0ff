import { connect } from 'node:net'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { pino } from 'pino'
import { describe, expect, test } from 'vitest'
import { run } from '../../src/cli/program.ts'
import { loadConfiguration, OptionsError } from '../../src/cli/server/configuration.ts'
import {
  INVALID_TOKEN_DELAY_MS,
  INVALID_TOKENS_PENDING_MAX,
} from '../../src/protocols/server/resource-limits.ts'
import { RecordedTerminal } from '../cli/recorded-terminal.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { startTestNode, type TestNode } from '../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { within } from '../support/processes/real-node.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

// Without the token, a client learns and changes nothing at the admin listener of a node.

const TOKEN = 'a1b2c3d4'.repeat(8)
const OTHER = 'ffffffff'.repeat(8)
const RULES = [{ name: 'demo', limits: [{ rate: { count: 100, periodMs: 60_000 }, burst: 10 }] }]

const { folder, write } = temporaryFolder()
const nodes = nodesToClose()

const tokenFile = (text: string, name = 'admin.token') => write(name, text)

const openNode = () => nodes.create({ rules: RULES, keysMax: 1_000 })

function guardedNode(text = `${TOKEN}\n`): Promise<TestNode> {
  return nodes.create({ rules: RULES, keysMax: 1_000, adminTokenFile: tokenFile(text) })
}

/** Requests to everything that is not for everybody. */
const GUARDED = [
  { method: 'GET', url: '/api/v1/cluster' },
  { method: 'HEAD', url: '/api/v1/cluster' },
  { method: 'GET', url: '/api/v1/debug/alice?rule=demo' },
  { method: 'POST', url: '/v1/reset', payload: { rule: 'demo', key: 'alice' } },
  { method: 'GET', url: '/api/v1/rate-limits' },
  { method: 'GET', url: '/api/v1/rate-limits/export' },
  { method: 'POST', url: '/api/v1/rate-limits/import', payload: '' },
] as const

/** The node's counts of the key that requests would change. Levels drain meanwhile. */
function counts(node: TestNode): unknown {
  const inspection = node.inspect('demo', 'alice')
  return 'limits' in inspection ? inspection.limits.flatMap((limit) => limit.counts) : []
}

async function counted(node: TestNode): Promise<Record<string, number>> {
  const { body } = await node.admin.inject('/metrics')
  const lines = body.matchAll(/^rate_limiter_unauthorized_total\{reason="(\w+)"\} (\d+)$/gm)
  return Object.fromEntries([...lines].map(([, reason, count]) => [reason, Number(count)]))
}

describe('the admin door of a node with a token', () => {
  test.each([
    ['no token', undefined, 'missing'],
    ['another scheme', `Basic ${TOKEN}`, 'missing'],
    ['the bare token', TOKEN, 'missing'],
    ['another token', `Bearer ${OTHER}`, 'wrong'],
    ['an empty token', 'Bearer ', 'wrong'],
    ['the beginning of the token', `Bearer ${TOKEN.slice(0, -1)}`, 'wrong'],
    ['the token and more', `Bearer ${TOKEN}0`, 'wrong'],
    ['the token in capitals', `Bearer ${TOKEN.toUpperCase()}`, 'wrong'],
    ['the name of a prototype', 'Bearer __proto__', 'wrong'],
    ['ten thousand characters', `Bearer ${'x'.repeat(10_000)}`, 'wrong'],
  ])('refuses %s, changes nothing and counts it', async (_, authorization, reason) => {
    const node = await guardedNode()
    await node.check({ rule: 'demo', key: 'alice', cost: 3 })
    const before = counts(node)
    expect(before).toHaveLength(1)
    const headers = authorization === undefined ? {} : { authorization }
    const replies = await Promise.all(
      GUARDED.map((request) => node.admin.inject({ ...request, headers })),
    )
    for (const [index, reply] of replies.entries()) {
      expect(reply.statusCode).toBe(401)
      expect(reply.headers['www-authenticate']).toMatch(/^Bearer realm="weir"/)
      if (GUARDED[index]?.method === 'HEAD') continue
      expect(reply.headers['content-type']).toContain('application/problem+json')
      expect(reply.json()).toMatchObject({ status: 401, code: 'unauthorized' })
    }
    expect(counts(node)).toEqual(before)
    const other = reason === 'wrong' ? 'missing' : 'wrong'
    expect(await counted(node)).toEqual({ [reason]: GUARDED.length, [other]: 0 })
  })

  test('refuses before it reads what was sent', async () => {
    const { admin } = await guardedNode()
    const payload = '{"rule":'
    const headers = { 'content-type': 'application/json' }
    const reply = await admin.inject({ method: 'POST', url: '/v1/reset', payload, headers })
    expect(reply.json().code).toBe('unauthorized')
  })

  test('answers a client with the token, whatever the case of the scheme', async () => {
    const { admin } = await guardedNode()
    for (const scheme of ['Bearer', 'bearer', 'BEARER']) {
      for (const request of GUARDED) {
        const reply = await admin.inject({
          ...request,
          headers: { authorization: `${scheme} ${TOKEN}` },
        })
        expect(reply.statusCode, request.url).toBe(200)
      }
    }
  })
})

describe('what opens the admin door', () => {
  test('is any of several tokens, so that they can change without a pause', async () => {
    const node = await guardedNode(`${TOKEN}\n\n${OTHER}\r\n`)
    const ask = (token: string) =>
      node.admin.inject({ url: '/api/v1/cluster', headers: { authorization: `Bearer ${token}` } })
    expect((await ask(TOKEN)).statusCode).toBe(200)
    expect((await ask(OTHER)).statusCode).toBe(200)
    tokenFile(OTHER)
    await node.renewCredentials()
    expect((await ask(TOKEN)).statusCode).toBe(401)
    expect((await ask(OTHER)).statusCode).toBe(200)
    tokenFile('nonsense')
    await node.renewCredentials()
    expect((await ask(OTHER)).statusCode).toBe(200)
  })

  test('is not needed for health and metrics', async () => {
    const { admin, app } = await guardedNode()
    for (const door of [admin, app]) {
      for (const url of ['/livez', '/readyz', '/metrics']) {
        expect((await door.inject(url)).statusCode).toBe(200)
      }
    }
  })

  test('delays clients that guess it, a limited number at a time, and never one that knows it', async () => {
    const node = await guardedNode()
    const url = `${await node.listenAdmin('127.0.0.1:0')}/api/v1/cluster`
    const sockets = Array.from({ length: 3 * INVALID_TOKENS_PENDING_MAX }, () => {
      return connect(Number(new URL(url).port), '127.0.0.1')
    })
    const { server } = node.admin
    await expect.poll(() => promisify(server.getConnections.bind(server))()).toBe(sockets.length)
    // The node reads all guesses in one turn, so none is answered before the last one arrives.
    const startMs = performance.now()
    const fields = `Host: 127.0.0.1\r\nConnection: close\r\nAuthorization: Bearer ${OTHER}`
    const guesses = sockets.map(async (socket) => {
      socket.write(`GET /api/v1/cluster HTTP/1.1\r\n${fields}\r\n\r\n`)
      const reply = await readText(socket).catch(() => '')
      return { reply, afterMs: performance.now() - startMs }
    })
    const known = await fetch(url, { headers: { authorization: `Bearer ${TOKEN}` } })
    expect(known.status).toBe(200)
    const answered = (await Promise.all(guesses)).filter(({ reply }) => reply !== '')
    expect(answered).toHaveLength(INVALID_TOKENS_PENDING_MAX)
    for (const { reply, afterMs } of answered) {
      expect(reply).toMatch(/^HTTP\/1\.1 401 /)
      // Timers count whole milliseconds.
      expect(afterMs).toBeGreaterThanOrEqual(INVALID_TOKEN_DELAY_MS - 1)
    }
  })
})

describe('a node without a token', () => {
  test.each(['0.0.0.0:0', ':0', '[::]:0', 'node-1.example:9090', '10.0.0.7:9090'])(
    'does not show its admin door at %s, and says how it could',
    async (admin) => {
      const flags = { rules: 'r', admin }
      const adminTokenFile = 'admin.token'
      expect(() => loadConfiguration({ flags, variables: {} })).toThrow(OptionsError)
      expect(() => loadConfiguration({ flags, variables: {} })).toThrow(
        /--admin: other machines can reach .*--admin-token-file admin\.token/,
      )
      const { options } = loadConfiguration({ flags: { ...flags, adminTokenFile }, variables: {} })
      expect(options).toMatchObject({ admin, adminTokenFile })
      const node = await openNode()
      await expect(node.listenAdmin(admin)).rejects.toThrow(
        `admin address "${admin}": other machines can reach it`,
      )
    },
  )

  test.each(['127.0.0.1:0', '[::1]:0', 'localhost:0', `unix:${folder}/admin.sock`])(
    'shows it to its own machine at %s',
    async (admin) => {
      expect(loadConfiguration({ flags: { rules: 'r', admin }, variables: {} }).options.admin).toBe(
        admin,
      )
      const node = await openNode()
      await node.listenAdmin(admin)
      expect((await node.admin.inject('/api/v1/cluster')).statusCode).toBe(200)
    },
  )
})

describe('a web page', () => {
  const importing = (admin: TestNode['admin'], origin: string, site = 'cross-site') =>
    admin.inject({
      method: 'POST',
      url: '/api/v1/rate-limits/import',
      headers: {
        origin,
        host: '127.0.0.1:9090',
        'sec-fetch-site': site,
        'content-type': 'text/plain',
      },
      payload: '{"rule":"demo","key":"alice","limits":"unlimited"}',
    })

  test.each(['https://shop.example', 'http://127.0.0.1:8000', 'null'])(
    'of %s changes nothing, although browsers ask no permission for text',
    async (origin) => {
      const node = await openNode()
      expect((await importing(node.admin, origin)).json().code).toBe('foreign_origin')
      expect((await node.admin.inject('/api/v1/rate-limits')).json().total).toBe(0)
    },
  )

  test('of any server may send JSON, because a browser asks before, and gets no permission', async () => {
    const node = await openNode()
    const url = '/api/v1/rate-limits'
    const headers = { origin: 'http://ops.example', host: '10.0.0.7:9090' }
    const payload = { rule: 'demo', key: 'alice', limits: 'unlimited' }
    const changed = await node.admin.inject({ method: 'POST', url, headers, payload })
    expect(changed.statusCode).toBe(201)
    for (const method of ['POST', 'PUT', 'DELETE']) {
      const asking = { ...headers, 'access-control-request-method': method }
      const answer = await node.admin.inject({ method: 'OPTIONS', url, headers: asking })
      expect(answer.statusCode).toBeGreaterThanOrEqual(400)
      expect(Object.keys(answer.headers).join()).not.toMatch('access-control')
    }
  })

  test('whose name was redirected to this machine reads nothing', async () => {
    const node = await openNode()
    const ask = async (host: string, more: object) =>
      (await node.admin.inject({ url: '/api/v1/cluster', headers: { host, ...more } })).statusCode
    const page = { 'sec-fetch-site': 'same-origin' }
    // What Chromium sends without TLS, if the page sets all headers that it may set.
    const plainPage = { 'accept-language': '', 'user-agent': 'x', accept: '*/*' }
    const nodeProgram = { 'accept-language': '*', 'sec-fetch-mode': 'cors', 'user-agent': 'node' }
    for (const host of ['rebound.example:9090', 'localhost.example', '127.0.0.1.example']) {
      expect(await ask(host, page), host).toBe(403)
      expect(await ask(host, plainPage), host).toBe(403)
      expect(await ask(host, {}), host).toBe(200)
      expect(await ask(host, nodeProgram), host).toBe(200)
    }
    for (const host of [
      'localhost:9090',
      '127.0.0.1:9090',
      '[::1]:9090',
      '10.0.0.7',
      'a.localhost',
    ])
      expect(await ask(host, page), host).toBe(200)
  })

  test('of the listener itself can change limits', async () => {
    const node = await openNode()
    expect((await importing(node.admin, 'http://127.0.0.1:9090')).body).toMatch('"stored":1')
    const behindProxy = await importing(node.admin, 'https://ops.example', 'same-origin')
    expect(behindProxy.statusCode).toBe(200)
  })
})

describe('a file of tokens', () => {
  test.each([
    ['nothing', ''],
    ['a word', 'secret'],
    ['a token too short', TOKEN.slice(0, 31)],
    ['a token too long', 'x'.repeat(513)],
    ['a token with a space in it', `${TOKEN} ${TOKEN}`],
    ['a good one and a bad one', `${TOKEN}\nsecret`],
    ['too many', Array(65).fill(TOKEN).join('\n')],
  ])('with %s in it is an error at the start that does not repeat it', async (_, text) => {
    const path = tokenFile(text)
    const starting = startTestNode({ rules: RULES, adminTokenFile: path })
    await expect(starting).rejects.toThrow(`admin token file ${path}: `)
    await expect(starting).rejects.toThrow('openssl rand -hex 32')
    await expect(starting).rejects.not.toThrow(/secret|a1b2c3d4/)
  })

  test('that is not there is an error at the start', async () => {
    const adminTokenFile = join(folder, 'none')
    const starting = startTestNode({ rules: RULES, adminTokenFile })
    await expect(starting).rejects.toThrow(
      `admin token file ${adminTokenFile}: cannot be read (write a token`,
    )
  })

  test('is read again when it changes', async () => {
    const node = await guardedNode()
    tokenFile(OTHER)
    const headers = { authorization: `Bearer ${OTHER}` }
    await within(PATIENCE_MS, async () => {
      const reply = await node.admin.inject({ url: '/api/v1/cluster', headers })
      return reply.statusCode === 200
    })
  })
})

describe('a command', () => {
  test('opens the admin door by a file of tokens', async () => {
    const node = await guardedNode()
    const admin = await node.listenAdmin('127.0.0.1:0')
    const terminal = new RecordedTerminal()
    const words = ['cluster', 'status', '--admin', admin, '-o', 'json']
    expect(await run(words, terminal)).toBe('rejected')
    expect(terminal.errors.join('\n')).toContain(
      'answered 401: Unauthorized: This server requires a token',
    )
    expect(await run([...words, '--token-file', tokenFile(OTHER, 'other')], terminal)).toBe(
      'rejected',
    )
    expect(await run([...words, '--token-file', join(folder, 'none')], terminal)).toBe(
      'configuration',
    )
    expect(await run([...words, '--token-file', tokenFile(TOKEN)], terminal)).toBe('ok')
    expect(terminal.errors.join('\n')).not.toMatch(/a1b2c3d4|ffffffff/)
  })
})

test('the token never is in the log', async () => {
  const lines: string[] = []
  const log = pino({ level: 'trace' }, { write: (line: string) => void lines.push(line) })
  const node = await nodes.create({ rules: RULES, adminTokenFile: tokenFile(TOKEN), log })
  await node.admin.inject({ url: '/api/v1/cluster', headers: { authorization: `Bearer ${OTHER}` } })
  tokenFile('secret')
  await node.renewCredentials()
  expect(lines.join('\n')).toContain('credentials_refused')
  expect(lines.join('\n')).not.toMatch(/a1b2c3d4|ffffffff|secret/)
})
