import fastifyRateLimit from '@fastify/rate-limit'
import express from 'express'
import expressRateLimit from 'express-rate-limit'
import { expect, test } from 'vitest'
import { rateLimit as compareExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as compareFastify } from '../../../src/sdk/middleware/fastify.ts'
import type { Source } from '../../../src/sdk/middleware/limiter-adapter.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { openClient, serveHttp, startServers } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { makeLate } from '../../support/processes/late-nodes.ts'
import { within } from '../../support/processes/real-node.ts'
import { createFastify, hello, serveFastify } from './apps.ts'
import { collectWarnings } from './warnings.ts'

const warnings = collectWarnings()

const RULES = {
  rules: [
    { name: 'api', limits: [{ rate: '2/h', algorithm: 'fixed-window', opens: 'first-hit' }] },
  ],
}

const POST = {
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: '{"name":"bob"}',
}

type Options = Source & {
  readonly rule: string
  readonly key: () => string
  readonly compare: number
}

/** Beside the limiter that the app has, which allows three requests. */
async function startExpress(options: Options): Promise<string> {
  const app = express()
  app.use(compareExpress(options))
  app.use(expressRateLimit({ windowMs: 3_600_000, limit: 3 }))
  app.get('/', hello)
  return serveHttp(app)
}

async function startFastify(options: Options): Promise<string> {
  const app = createFastify()
  await app.register(compareFastify, options)
  await app.register(fastifyRateLimit, { timeWindow: 3_600_000, max: 3 })
  app.get('/', () => 'hello')
  return serveFastify(app)
}

test.each([
  ['Express', 'client', startExpress],
  ['Express', 'node', startExpress],
  ['Fastify', 'client', startFastify],
  ['Fastify', 'node', startFastify],
] as const)(
  '%s: a %s is compared with the present limiter and blocks nobody: %#',
  async (...row) => {
    const [, by, start] = row
    const { admin, library: node, url } = await startServers({ rules: RULES })
    const source = by === 'client' ? { client: openClient(url) } : { node }
    const app = await start({ ...source, rule: 'api', key: () => 'ann', compare: 429 })
    const statuses: number[] = []
    let rules: unknown[] = []
    for (let asked = 1; asked <= 5; asked++) {
      const response = await fetch(app)
      statuses.push(response.status)
      expect(response.headers.get('ratelimit-policy')).toBeNull()
      await within(PATIENCE_MS, async () => {
        const { body } = await admin.inject('/api/v1/comparison')
        rules = JSON.parse(body).rules
        return (rules[0] as { checks?: number } | undefined)?.checks === asked
      })
    }
    expect(statuses).toEqual([200, 200, 200, 429, 429])
    expect(rules).toMatchObject([
      { bothAllow: 2, bothDeny: 2, onlyWeirDenies: 1, onlyOtherDenies: 0 },
    ])
  },
)

test.each<[string, RequestInit, (request: express.Request) => string, string]>([
  ['the path, which Express changes', {}, ({ path }) => path, '/users/ann'],
  ['the path of a request with a body', POST, ({ path }) => path, '/users/ann'],
  ['the body, which is parsed later', POST, ({ body }) => body.name, 'bob'],
])('Express: the key can be %s', async (_, request, key, expected) => {
  const { admin, library: node } = buildServers({ rules: RULES })
  const app = express()
  app.use(compareExpress({ node, rule: 'api', key, compare: 429 }))
  const users = express.Router().use(express.json(), ({ body }, response) => {
    response.status(429).json(body ?? null)
  })
  app.use('/users', users)
  const response = await fetch(`${await serveHttp(app)}/users/ann`, request)
  expect(await response.json()).toEqual(request.body === undefined ? null : { name: 'bob' })
  const differing = async () => {
    const { rules } = (await admin.inject('/api/v1/comparison')).json()
    return rules[0]?.keys[0]?.key
  }
  await within(PATIENCE_MS, async () => (await differing()) !== undefined)
  expect(await differing()).toBe(expected)
})

test('a warning says that the node of a client does not compare', async () => {
  const { url, shedding } = await startServers({ rules: RULES })
  const client = openClient(url)
  makeLate(shedding)
  const options = { client, rule: 'api', key: () => 'ann', priority: 'low', compare: 429 } as const
  expect((await fetch(await startExpress(options))).status).toBe(200)
  const texts: string[] = []
  await within(PATIENCE_MS, async () => texts.push(...(await warnings.read())) > 1)
  expect(texts).toEqual([
    expect.stringMatching(/^Weir fails open/),
    expect.stringMatching(/^A request was not compared\..*unavailable/),
  ])
})

test('another value than a status is refused', () => {
  const { library: node } = buildServers({ rules: RULES })
  const create = () => compareExpress({ node, rule: 'api', compare: 'denied' as unknown as number })
  expect(create).toThrow('rateLimit: the option "compare" must be the status')
})
