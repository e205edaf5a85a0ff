import { createRequire } from 'node:module'
import { join } from 'node:path'
import express from 'express'
import { rateLimit as expressRateLimit } from 'express-rate-limit'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import type { Client } from '../../src/sdk/client/index.ts'
import { rateLimit as limitFetch } from '../../src/sdk/fetch/index.ts'
import type { ClientOrNode } from '../../src/sdk/guard/limiter-source.ts'
import { rateLimit as limitExpress } from '../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../src/sdk/middleware/fastify.ts'
import { WeirStore } from '../../src/sdk/stores/express-rate-limit.ts'
import { WeirThrottlerStorage } from '../../src/sdk/stores/nestjs-throttler.ts'
import { RateLimiterWeir } from '../../src/sdk/stores/rate-limiter-flexible.ts'
import { runIn } from '../applications/install.ts'
import { openClient, serveHttp } from '../support/http/test-servers.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { createFastify, hello, serveFastify, statuses } from './middleware/apps.ts'

// The same application on each framework, with a limit of 3 a day. Only the source of its checks differs.

const API = { name: 'api', limits: [{ rate: '3/d' }] }
const LIMITS = { name: 'limits', limits: 'unlimited', limits_from_request: true }
const DAY_MS = 86_400_000

const { folder, write } = temporaryFolder()
const installed = createRequire(join(folder, 'package.json'))
const nodes = nodesToClose()

beforeAll(async () => {
  write('package.json', '{}')
  const nest = ['common', 'core', 'platform-express', 'throttler'].map((name) => `@nestjs/${name}`)
  const packages = ['hono', '@hono/node-server', ...nest]
  await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
}, 300_000)

type Source = ClientOrNode<Client>

interface App {
  readonly url: string
  close?(): Promise<unknown>
}

interface HonoContext {
  readonly req: { readonly raw: Request }
  res: Response
}

const MIDDLEWARE: Record<string, (source: Source) => Promise<App>> = {
  async Express(source) {
    return { url: await serveHttp(express().use(limitExpress({ ...source, rule: 'api' }), hello)) }
  },
  async Fastify(source) {
    const app = createFastify()
    await app.register(limitFastify, { ...source, rule: 'api' })
    return { url: await serveFastify(app.get('/', () => 'hello')) }
  },
  async Hono(source) {
    const limit = limitFetch({ ...source, rule: 'api' })
    const { getConnInfo } = installed('@hono/node-server/conninfo')
    const app = new (installed('hono').Hono)()
    app.use(async (c: HonoContext, next: () => Promise<void>) => {
      c.res = await limit(c.req.raw, () => next().then(() => c.res), getConnInfo(c).remote)
    })
    app.get('/', () => new Response('hello'))
    const { getRequestListener } = installed('@hono/node-server')
    return { url: await serveHttp(getRequestListener(app.fetch, { overrideGlobalObjects: false })) }
  },
}

const STORES: typeof MIDDLEWARE = {
  async 'express-rate-limit'(source) {
    const store = new WeirStore(source)
    const app = express().use(expressRateLimit({ windowMs: DAY_MS, limit: 3, store }), hello)
    return { url: await serveHttp(app), close: () => store.shutdown() }
  },
  async 'rate-limiter-flexible'(source) {
    const limiter = new RateLimiterWeir({ ...source, points: 3, duration: DAY_MS / 1_000 })
    const url = await serveHttp((_request, response) => {
      limiter.consume('ann').then(
        () => response.end('hello'),
        (refusal) => response.writeHead(refusal instanceof Error ? 500 : 429).end(),
      )
    })
    return { url, close: () => limiter.close() }
  },
  async NestJS(source) {
    const { Controller, Get, Module, UseGuards } = installed('@nestjs/common')
    const { ThrottlerGuard, ThrottlerModule } = installed('@nestjs/throttler')
    class Hello {
      hello() {
        return 'hello'
      }
    }
    Get()(Hello.prototype, 'hello', Object.getOwnPropertyDescriptor(Hello.prototype, 'hello'))
    for (const decorate of [Controller(), UseGuards(ThrottlerGuard)]) decorate(Hello)
    const storage = new WeirThrottlerStorage(source)
    const imports = [ThrottlerModule.forRoot({ throttlers: [{ ttl: DAY_MS, limit: 3 }], storage })]
    class Root {}
    Module({ imports, controllers: [Hello] })(Root)
    const options = { logger: false, abortOnError: false, forceCloseConnections: true }
    const app = await installed('@nestjs/core').NestFactory.create(Root, options)
    onTestFinished(() => app.close())
    await app.listen(0, '127.0.0.1')
    return { url: await app.getUrl(), close: () => app.close() }
  },
}

describe.each(Object.entries({ ...MIDDLEWARE, ...STORES }))('%s', (name, start) => {
  test.each(['a sidecar', 'a node', 'a node as the client'])('limits with %s', async (kind) => {
    const { client: node } = await nodes.create({ rules: [API, LIMITS] })
    const client = kind === 'a sidecar' ? openClient(await node.listen('127.0.0.1:0')) : node
    const app = await start(kind === 'a node' ? { node } : { client })
    expect(await statuses(app.url, 4)).toEqual([200, 200, 200, 429])
    await app.close?.()
    expect(await client.check({ rule: 'api', key: 'still open' })).toMatchObject({ remaining: 2 })
  })

  test('does not start with a node that lacks its rule, a promise, or both options', async () => {
    const { client: node } = await nodes.create({ rules: [{ ...API, name: 'apis' }] })
    const text =
      name in STORES
        ? "add { name: 'limits', limits: 'unlimited', limits_from_request: true } to its rules"
        : 'the node has no rule "api" (did you mean "apis"?)'
    await expect(start({ node })).rejects.toThrow(text)
    await expect(start({ client: node })).rejects.toThrow(text)
    const withoutAwait = { node: Promise.resolve(node) } as never
    await expect(start(withoutAwait)).rejects.toThrow('a node from `await createNode`')
    await expect(start({ client: node, node } as never)).rejects.toThrow(
      '"client" or "node", not both',
    )
  })
})

test.each(Object.entries(STORES))('%s needs limits_from_request', async (_name, start) => {
  const { client: node } = await nodes.create({ rules: [{ ...API, name: 'limits' }] })
  await expect(start({ node })).rejects.toThrow('add limits_from_request: true to it')
})

test('RateLimiterWeir takes a node in the place of the client of Redis', async () => {
  const { client: storeClient } = await nodes.create({ rules: [LIMITS] })
  const limiter = new RateLimiterWeir({ storeClient, points: 3, duration: 60 })
  expect((await limiter.consume('ann')).remainingPoints).toBe(2)
})
