import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type RequestListener, request } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type express from 'express'
import type Fastify from 'fastify'
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { rateLimit as limitFetch } from '../../../src/sdk/fetch/index.ts'
import { rateLimit as limitExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import { runIn } from '../../applications/install.ts'
import { openClient } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { repository } from '../../support/repository-copy.ts'
import { folderOfTest, temporaryFolder } from '../../support/temporary-folder.ts'
import { collectWarnings } from './warnings.ts'

// The oldest and newest version of each framework, with its package for CORS, on a Unix socket.

const { peerDependencies } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'))
const VERSIONS = {
  // Earlier ones cannot answer a GET on Node 26, which has no `response._headers`.
  'express-oldest': 'express@4.15.0',
  'express-newest': 'express@latest',
  'fastify-oldest': `fastify@${peerDependencies.fastify.replaceAll('x', '0.0')}`,
  'fastify-newest': `fastify@${peerDependencies.fastify}`,
}
const PLATFORMS = [...Object.keys(VERSIONS), 'hono']

const installed = temporaryFolder()
const load = createRequire(installed.write('package.json', '{}'))
const nodes = nodesToClose()
const warnings = collectWarnings()

beforeAll(async () => {
  const aliases = Object.entries(VERSIONS).map(([name, version]) => `${name}@npm:${version}`)
  const packages = [...aliases, 'cors', '@fastify/cors', 'hono', '@hono/node-server@1']
  await runIn(installed.folder, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
}, 600_000)

const ORIGIN = 'https://shop.example'
const CORS = { origin: [ORIGIN], credentials: true }
const CALL = { origin: ORIGIN, 'x-forwarded-for': '192.0.2.1' }
const PREFLIGHT = { ...CALL, 'access-control-request-method': 'PUT' }

interface Setup {
  readonly cors?: 'before' | 'after'
  readonly options?: object
}

/** The app trusts its proxy as the warning says, and has one handler for all methods. */
async function listenerOf(platform: string, { cors, options }: Setup, work: () => Promise<string>) {
  const limit = options as never
  const order = cors === 'before' ? ['cors', 'limit'] : cors ? ['limit', 'cors'] : ['limit']
  if (platform.startsWith('express')) {
    const app = (load(platform) as typeof express)().set('env', 'test').set('trust proxy', 1)
    for (const one of order) app.use(one === 'cors' ? load('cors')(CORS) : limitExpress(limit))
    return app.use(async (_, response) => response.send(await work())) as RequestListener
  }
  if (platform.startsWith('fastify')) {
    const app = (load(platform) as typeof Fastify)({ trustProxy: (_, hop) => hop === 0 })
    for (const one of order) {
      if (one === 'cors') await app.register(load('@fastify/cors'), CORS)
      else await app.register(limitFastify, limit)
    }
    await app.all('/', work).ready()
    return app.routing
  }
  type Context = { req: { raw: Request }; res: Response; text(body: string): Response }
  const app = new (load('hono').Hono)().onError(() => new Response(null, { status: 500 }))
  const guard = limitFetch(limit)
  const limited = async (context: Context, next: () => Promise<void>) => {
    const address = context.req.raw.headers.get('x-forwarded-for')
    const handler = () => next().then(() => context.res)
    context.res = await guard(context.req.raw, handler, { address })
  }
  for (const one of order) app.use(one === 'cors' ? load('hono/cors').cors(CORS) : limited)
  app.all('/', async (context: Context) => context.text(await work()))
  const { getRequestListener } = load('@hono/node-server')
  return getRequestListener(app.fetch, { overrideGlobalObjects: false }) as RequestListener
}

async function start(platform: string, setup: Setup = {}) {
  const rules = [{ name: 'api', limits: [{ rate: '6/d' }] }]
  const node = await nodes.create({ rules })
  const client = openClient(await node.listen('127.0.0.1:0'))
  const work = vi.fn(async () => 'result')
  const options = { client, rule: 'api', ...setup.options }
  const server = createServer(await listenerOf(platform, { ...setup, options }, work))
  const socketPath = join(folderOfTest().folder, 'app.sock')
  await once(server.listen(socketPath), 'listening')
  onTestFinished(() => void server.close())
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  async function send(method: string, headers: Record<string, string>) {
    const sent = request({ socketPath, method, headers, agent: false }).end()
    const [response] = await once(sent, 'response')
    return { status: response.statusCode, headers: response.headers, body: await text(response) }
  }
  const log = async () => [...(await warnings.read()), ...warn.mock.calls.flat()]
  return { send, work, log }
}

describe.for(PLATFORMS)('%s', (platform) => {
  test.for(['before', 'after'] as const)(
    'with CORS %s the limit, preflights take no tokens of the key and a browser can read the denial',
    async (cors) => {
      const { send } = await start(platform, { cors })
      const statuses: number[] = []
      for (let call = 0; call < 8; call++) {
        expect((await send('OPTIONS', PREFLIGHT)).status).toBe(204)
        statuses.push((await send('PUT', CALL)).status)
      }
      expect(statuses).toEqual([200, 200, 200, 200, 200, 200, 429, 429])
      expect((await send('PUT', CALL)).headers).toMatchObject({
        'access-control-allow-origin': ORIGIN,
        'access-control-allow-credentials': 'true',
        'access-control-expose-headers': expect.stringContaining('Retry-After'),
      })
      const foreign = await send('PUT', { ...CALL, origin: 'https://other.example' })
      expect(foreign.headers).not.toHaveProperty('access-control-allow-origin')
    },
  )

  test.for([
    [CALL, 6, 429],
    [PREFLIGHT, 6, 200],
  ] as const)('OPTIONS with %j reaches a handler %i times', async ([headers, runs, status]) => {
    const { send, work } = await start(platform)
    await Promise.all(Array.from({ length: 20 }, () => send('OPTIONS', headers)))
    expect([work.mock.calls.length, (await send('GET', CALL)).status]).toEqual([runs, status])
  })

  test.for([
    ['deny', 400],
    ['skip', 200],
  ] as const)('a missing address is logged, with %s', async ([onMissingKey, expected]) => {
    const { send, log } = await start(platform, { options: { onMissingKey } })
    const { status, body } = await send('GET', {})
    expect([status, body.includes('API key')]).toEqual([expected, false])
    expect(await log()).toEqual([expect.stringMatching(/no client address.*Unix socket.*proxy/)])
  })

  test('an unknown rule is logged with its cause', async () => {
    const { send, log } = await start(platform, { options: { rule: 'apj' } })
    expect((await send('GET', CALL)).status).toBe(200)
    expect(await log()).toEqual([expect.stringMatching(/unknown_rule.*"apj"/)])
  })
})
