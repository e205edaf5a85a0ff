import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { promisify } from 'node:util'
import express from 'express'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import type { Client } from '../../../src/sdk/client/client.ts'
import { rateLimit as limitFetch } from '../../../src/sdk/fetch/index.ts'
import { rateLimit } from '../../../src/sdk/middleware/express.ts'
import { startApp } from '../../sdk/middleware/outcome/controlled-app.ts'
import { collectWarnings } from '../../sdk/middleware/warnings.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { openClient, serveHttp } from '../../support/http/test-servers.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

// Applications that were written for 0.3.0 or 0.4.0 run with this library, against nodes of each release.

const RULES = `version: 1
rules:
  - { name: jobs, limits: [{ algorithm: concurrency, count: 3, expires: 10m }] }
  - { name: minute, limits: [{ algorithm: concurrency, count: 3, expires: 1m }] }
  - { name: long, limits: [{ algorithm: concurrency, count: 3, expires: 2h }] }
  - { name: window, limits: [{ algorithm: sliding-window, rate: 3/h }] }
  - { name: address, limits: [{ rate: 3/d }] }
  - { name: login, limits: [{ rate: 3/d }, { algorithm: concurrency, count: 5, expires: 10m }] }
  - { name: model, limits: [{ rate: 100/d }, { algorithm: concurrency, count: 50, expires: 10m }] }
`

const RELEASES = ['0.3.0', '0.4.0', 'this build'] as const
type Release = (typeof RELEASES)[number]

const warnings = collectWarnings()
/** Requests that a test has left open end after its client. */
const readWarnings = async () =>
  (await warnings.read()).filter((text) => !text.includes('is closed'))
const cluster = new RealCluster()
const nodes = new Map<Release, { node: RealNode; command: string }>()
const missing = releaseMissing('0.3.0') ?? releaseMissing('0.4.0')

beforeAll(async () => {
  if (missing !== undefined) return
  await cluster.prepare(RULES)
  for (const release of RELEASES) {
    const command = release === 'this build' ? WEIR_COMMAND : releasedCommand(release)
    nodes.set(release, { node: await cluster.launch(`n${nodes.size}`, [], [], command), command })
  }
}, 600_000)
afterAll(() => cluster.stop())
beforeEach(({ skip }) => skip(missing !== undefined, missing))

function connect(release: Release) {
  const { node, command } = nodes.get(release) as { node: RealNode; command: string }
  const client = openClient(node.url)
  const observer = openClient(node.url)
  const taken = async (rule: string, key: string) => {
    const answer = await observer.check({ rule, key, cost: 0 })
    return answer.failure ?? answer.limit - answer.remaining
  }
  const weir = (...words: string[]) =>
    promisify(execFile)(process.execPath, [command, ...words, '--admin', node.admin])
  return { url: node.url, client, observer, taken, weir, key: randomUUID() }
}

async function repeat<Result>(times: number, run: () => Promise<Result>): Promise<Result[]> {
  const results: Result[] = []
  while (results.length < times) results.push(await run())
  return results
}

describe.for(RELEASES)('permits, with a node of %s', (release) => {
  async function start(server: 'Express 5' | 'Fastify', options: object = {}) {
    const limiter = connect(release)
    const { client, key } = limiter
    const app = await startApp(server, { client, rule: 'jobs', key: () => key, ...options })
    return { ...limiter, ...app, refund: () => client.refund({ rule: 'jobs', key }) }
  }

  test.for([
    ['Express 5', 'before', {}],
    ['Express 5', 'after', {}],
    ['Fastify', 'before', { count: 'successful' }],
    ['Fastify', 'after', { count: 'successful' }],
  ] as const)('%s refunds %s its response, with %j: each returns once', async (all) => {
    const [server, when, options] = all
    const app = await start(server, options)
    await repeat(2, app.begin)
    await repeat(3, async () => {
      const call = await app.begin()
      expect(await app.status()).toBe(429)
      if (when === 'before') await call.run(app.refund)
      call.respond(200)
      await call.reply
      if (when === 'after') expect(await call.run(app.refund)).toHaveProperty('limit', 3)
    })
    await app.begin()
    expect(await app.status()).toBe(429)
  })

  test.for([{}, { rule: 'minute' }, { rule: 'long' }, { count: 'successful' }, { maxWaitMs: 9 }])(
    'they return if the application leaves it to the middleware, with %j',
    async (options) => {
      const app = await start('Express 5', options)
      expect(await repeat(5, app.status)).toEqual([200, 200, 200, 200, 200])
      await repeat(3, app.begin)
      expect([await app.status(), await readWarnings()]).toEqual([429, []])
    },
  )

  test('they return in weir/fetch', async () => {
    const { client, key } = connect(release)
    const limit = limitFetch({ client, rule: 'jobs', key: () => key })
    const send = async () => (await limit(new Request('http://a.test'), () => new Response())).ok
    expect(await repeat(5, send)).toEqual([true, true, true, true, true])
  })

  test('the tokens of a sliding window are not taken for permits', async () => {
    const app = await start('Express 5', { rule: 'window' })
    expect(await repeat(4, app.status)).toEqual([200, 200, 200, 429])
  })

  test.for([
    ['check', (client: Client, key: string) => client.check({ rule: 'jobs', key })],
    ['checkAll', (client: Client, key: string) => client.checkAll([{ rule: 'jobs', key }])],
    ['checkKeys', (client: Client, key: string) => client.checkKeys({ rule: 'jobs', keys: [key] })],
  ] as const)('a permit that the application takes with %s returns', async ([, take]) => {
    const app = await start('Express 5')
    await app.status()
    await take(app.client, app.key)
    await app.refund()
    await expect.poll(() => app.taken('jobs', app.key)).toBe(0)
  })

  test('refunds that the middleware cannot see cause a warning', async () => {
    const app = await start('Express 5')
    await repeat(2, app.begin)
    const call = await app.begin()
    await app.observer.refund({ rule: 'jobs', key: app.key })
    call.respond(200)
    const seen: string[] = []
    const read = async () => seen.push(...(await readWarnings()))
    await expect.poll(read).toBe(1)
    expect(seen[0]).toMatch(/"jobs".*another client/)
  })
})

describe.for(RELEASES)('`key: (request) => request.ip`, with a node of %s', (release) => {
  const rule = 'address'
  async function start(address: string) {
    const limiter = connect(release)
    const app = express().set('trust proxy', 'loopback')
    app.use(rateLimit({ client: limiter.client, rule, key: (request) => request.ip }))
    const url = await serveHttp(app.use((_, response) => response.end()))
    const headers = { 'x-forwarded-for': address }
    return { ...limiter, status: async () => (await fetch(url, { headers })).status }
  }

  test.for([
    ['192.0.2.3', '192.0.2.3'],
    ['192.0.2.4', '192.0.2.4/32'],
    ['2001:db8:3::1', '2001:db8:3::1'],
  ] as const)('%s stays blocked as %s', async ([address, key]) => {
    const app = await start(address)
    await app.weir('limits', 'block', '--rule', rule, '--key', key, '--reason', 'abuse')
    expect(await repeat(4, app.status)).toEqual([429, 429, 429, 429])
    await app.weir('limits', 'rm', '--rule', rule, '--key', key)
    expect(await repeat(4, app.status)).toEqual([200, 200, 200, 429])
  })

  test.for([
    ['192.0.2.5', '192.0.2.5', '192.0.2.5/32'],
    ['192.0.2.6', '192.0.2.6/32', '192.0.2.6/32'],
    ['2001:db8:5::1', '2001:db8:5::1', '2001:db8:5::/64'],
  ] as const)('%s gets penalties and refunds as %s', async ([address, key, counted]) => {
    const app = await start(address)
    await app.status()
    await app.client.penalty({ rule, key, cost: 2 })
    expect([await app.taken(rule, counted), await app.status()]).toEqual([3, 429])
    await app.client.refund({ rule, key })
    expect(await repeat(2, app.status)).toEqual([200, 429])
  })

  test('a penalty of another program locks the address out', async () => {
    const app = await start('192.0.2.7')
    await fetchJson(`${app.url}/v1/penalty`, { rule, key: '192.0.2.7', cost: 3 })
    expect(await app.status()).toBe(429)
  })

  if (release !== 'this build') {
    test('the application warns that resets need the network', async () => {
      const app = await start('192.0.2.8')
      await app.status()
      const seen: string[] = []
      await expect.poll(async () => seen.push(...(await readWarnings()))).toBe(1)
      expect(seen[0]).toMatch(/192\.0\.2\.8\/32.*resets/)
    })
    return
  }

  test.for(['192.0.2.8', '2001:db8:8::1'])('%s is reset and refunded by others', async (key) => {
    const app = await start(key)
    await repeat(3, app.status)
    const { stdout } = await app.weir('reset', '--rule', rule, '--key', key)
    expect(stdout).not.toContain('nothing was counted')
    expect(await repeat(4, app.status)).toEqual([200, 200, 200, 429])
    expect(await app.observer.refund({ rule, key })).toHaveProperty('remaining', 1)
    expect(await repeat(2, app.status)).toEqual([200, 429])
    expect((await readWarnings()).length).toBe(key.includes(':') ? 1 : 0)
  })

  test('limits that are set for the address apply', async () => {
    const app = await start('192.0.2.9')
    await app.weir('limits', 'set', '--rule', rule, '--key', '192.0.2.9', '--limits', '4/d')
    expect(await repeat(5, app.status)).toEqual([200, 200, 200, 200, 429])
  })
})

describe.for(RELEASES)('`count` beside permits, with a node of %s', (release) => {
  async function start(options: object) {
    const limiter = connect(release)
    const { client, key } = limiter
    const app = await startApp('Express 5', { client, key: () => key, ...options })
    const send = async (status: number) => {
      const { handler, reply } = app.call()
      void handler.then((one) => one?.respond(status))
      return (await reply).status
    }
    return { ...limiter, send }
  }

  test('failed logins count', async () => {
    const app = await start({ rule: 'login', count: 'failed' })
    expect(await repeat(4, () => app.send(401))).toEqual([401, 401, 401, 429])
  })

  if (release === '0.4.0') {
    test('the node cannot return tokens, and the application warns', async () => {
      const app = await start({ rule: 'login', count: 'failed' })
      await repeat(2, () => app.send(200))
      expect(await readWarnings()).toEqual([expect.stringMatching(/"login".*0\.4\.0.*two rules/)])
    })
    return
  }

  test('successful logins do not count', async () => {
    const app = await start({ rule: 'login', count: 'failed' })
    expect(await repeat(8, () => app.send(200))).toEqual(Array(8).fill(200))
    expect(await repeat(4, () => app.send(401))).toEqual([401, 401, 401, 429])
  })

  if (release === '0.3.0') return

  test('a number returns the unused tokens and all permits', async () => {
    const app = await start({ rule: 'model', cost: 40, count: () => 15 })
    expect(await repeat(6, () => app.send(200))).toEqual([200, 200, 200, 200, 200, 429])
  })

  test('successful logins do not count with `all`, or in weir/fetch', async () => {
    const app = await start({ all: [{ rule: 'login' }, { rule: 'address' }], count: 'failed' })
    expect(await repeat(8, () => app.send(200))).toEqual(Array(8).fill(200))
    const limit = limitFetch({ client: app.client, rule: 'login', key: () => 'a', count: 'failed' })
    const send = async () => (await limit(new Request('http://a.test'), () => new Response())).ok
    expect(await repeat(8, send)).toEqual(Array(8).fill(true))
  })
})
