import { get, type IncomingMessage, type RequestListener } from 'node:http'
import express from 'express'
import { rateLimit as limitWithStore } from 'express-rate-limit'
import { describe, expect, test, vi } from 'vitest'
import {
  createClient as createFetchClient,
  rateLimit as guard,
} from '../../../src/sdk/fetch/index.ts'
import { rateLimit } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { openClient, serveHttp, startServers } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { createFastify } from './apps.ts'
import { collectWarnings } from './warnings.ts'

// The address of the client is that of the application, whose limit covers all paths.

const warnings = collectWarnings()
const rule = 'per-user'

type Build = (url: string, work: () => string, options?: object) => Promise<RequestListener>

const APPS: Readonly<Record<string, Build>> = {
  'a wrapped client': async (url, work, options) => {
    const client = new Proxy(openClient(url), {
      get: (inner, name) => Reflect.get(inner, name)?.bind(inner),
    })
    return express()
      .use(rateLimit({ client, rule, ...options }))
      .use((_, response) => void response.send(work()))
  },
  Express: async (url, work, options) =>
    express()
      .use(rateLimit({ client: openClient(url), rule, ...options }))
      .use((_, response) => void response.send(work())),
  async Fastify(url, work, options) {
    const app = createFastify()
    await app.register(limitFastify, { client: openClient(url), rule, ...options })
    await app.all('/*', work).ready()
    return app.routing
  },
  async 'weir/fetch'(url, work, options) {
    const client = createFetchClient({ url, onFailure: 'open', deadlineMs: PATIENCE_MS })
    const limit = guard({ client, rule, ...options })
    return async ({ method = '', headers }, response) => {
      const request = new Request(url, { method, headers: headers as Record<string, string> })
      const given = await limit(request, () => new Response(work()), { address: '127.0.0.1' })
      response.writeHead(given.status).end(await given.text())
    }
  },
}

async function start(build: Build, options?: object) {
  const paths: unknown[] = []
  const work = vi.fn(() => 'work')
  const url = await serveHttp((request, response) => {
    paths.push(request.url)
    app(request, response)
  })
  const app = await build(url, work, options)
  return { url, paths, work }
}

test('an application that passes on the checks of other clients still limits them', async () => {
  const node = await startServers()
  const { url } = await start((_, work) => (APPS.Express as Build)(node.url, work))
  // A client of an earlier test, also of another file, may have asked this port. So the request names a host.
  openClient(url)
  const headers = { host: 'shop.test', 'weir-timeout-ms': '500' }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(`${url}/v1/check`, { headers, agent: false }, resolve).on('error', reject)
  })
  response.resume()
  expect([response.statusCode, 'ratelimit' in response.headers]).toEqual([200, true])
})

describe.each(Object.entries(APPS))('an application with %s that asks itself', (_, build) => {
  test.each([
    ['/v1/check', {}],
    ['/v1/check', { maxWaitMs: 1_000 }],
    ['/v1/reserve', { count: 'failed' }],
  ])('gets one request for %s with %j, fails open, and says why', async (path, options) => {
    const { url, paths, work } = await start(build, options)
    expect(await (await fetch(url)).text()).toBe('work')
    expect(paths).toEqual(['/', path])
    expect(work).toHaveBeenCalledOnce()
    expect(await warnings.read()).toContainEqual(
      expect.stringContaining(`(bad_answer): The response of ${url} is not from a Weir node`),
    )
  })
})

test('an application that compares limiters does not check its own checks', async () => {
  const { url, paths } = await start(APPS.Express as Build, { compare: 429 })
  await fetch(url)
  await expect.poll(async () => (await warnings.read()).join()).toContain('not from a Weir node')
  await fetch(`${url}/last`)
  await expect.poll(() => paths).toEqual(['/', '/v1/check', '/last', '/v1/check'])
})

test('a store, which sees no requests, stops asking its own application, and says why', async () => {
  const { url, paths } = await start(async (url, work) => {
    const store = new WeirStore({ client: openClient(url, { deadlineMs: 100 }) })
    return express()
      .use(limitWithStore({ store }))
      .use((_, response) => void response.send(work()))
  })
  const lines: string[] = []
  await expect
    .poll(async () => {
      expect(await (await fetch(url)).text()).toBe('work')
      lines.push(...(await warnings.read()))
      return lines.join()
    })
    .toContain(`The response of ${url} is not from a Weir node`)
  expect(paths.filter((path) => path !== '/').length).toBeLessThan(30)
})

test('the log says why, also if only a probe gets the answer of the application', async () => {
  let isAnswering = false
  const url = await serveHttp((_, response) => void (isAnswering && response.end('work')))
  const client = openClient(url, { deadlineMs: 100 })
  const check = async () => (await client.check({ rule, key: 'ada' })).failure?.code
  await expect.poll(check).toBe('circuit_open')
  isAnswering = true
  const lines: string[] = []
  await expect
    .poll(async () => {
      await check()
      lines.push(...(await warnings.read()))
      return lines.join()
    })
    .toContain(`The response of ${url} is not from a Weir node`)
})
