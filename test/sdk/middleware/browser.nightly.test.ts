import express from 'express'
import { expect, test } from 'vitest'
import type { Client } from '../../../src/sdk/client/client.ts'
import { createGuard } from '../../../src/sdk/fetch/rate-limit.ts'
import { rateLimit } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import { browserOfTest } from '../../support/http/browser.ts'
import { openClient, serveHttp, startServers } from '../../support/http/test-servers.ts'
import { createFastify, hello, serveFastify } from './apps.ts'

// CORS runs behind the limit. The key is the API key, or else the address.

const CORS = { 'access-control-allow-origin': '*', 'access-control-allow-headers': 'x-key' }
const RULES = {
  tiers: {
    none: { limits: [{ rate: '0/s' }] },
    visitor: { limits: [{ rate: '10/m' }] },
    pro: { limits: [{ rate: '1000/m' }] },
  },
  rules: [
    { name: 'public', tier: '{descriptor.plan}', tier_default: 'visitor' },
    { name: 'paid', tier: '{descriptor.plan}', tier_default: 'none' },
    { name: 'banned', tier: '{descriptor.plan}', tier_default: 'none' },
  ],
  overrides: [{ rule: 'banned', key: '127.0.0.0/8', limits: [{ rate: '0/s' }] }],
}

function callerOptions<Request>(apiKeyOf: (request: Request) => unknown) {
  return {
    key: (request: Request) => `${apiKeyOf(request) ?? '127.0.0.1'}`,
    descriptors: (request: Request) => ({ plan: apiKeyOf(request) ? 'pro' : 'unknown' }),
  }
}
const OF_NODE = callerOptions(({ headers }: Pick<express.Request, 'headers'>) => headers['x-key'])
const OF_FETCH = callerOptions(({ headers }: Request) => headers.get('x-key'))

const APPS: Record<string, (client: Client, rule: string) => Promise<string>> = {
  Express(client, rule) {
    const app = express().use(rateLimit({ client, rule, ...OF_NODE }))
    return serveHttp(app.use((_, response) => void response.set(CORS).end()))
  },
  async Fastify(client, rule) {
    const app = createFastify()
    await app.register(limitFastify, { client, rule, ...OF_NODE })
    return serveFastify(app.all('/*', (_, reply) => reply.headers(CORS).send()))
  },
  'weir/fetch'(client, rule) {
    const guard = createGuard({ client, rule, ...OF_FETCH })
    const app = express().use(async ({ method, headers, ip: address }, response) => {
      const request = new Request('http://api.test', {
        method,
        headers: headers as Record<string, string>,
      })
      const sent = await guard(request, () => new Response(null, { headers: CORS }), { address })
      response.writeHead(sent.status, Object.fromEntries(sent.headers)).end()
    })
    return serveHttp(app)
  },
}

test.for(Object.entries(APPS))(
  '%s: a customer loads 100 URLs at once in Chromium, unless the network is blocked',
  async ([, start], { skip }) => {
    const page = await (await browserOfTest(skip)).newPage()
    await page.goto(await serveHttp(express().use(hello)))
    const client = openClient((await startServers({ rules: RULES })).url, { onFailure: 'closed' })
    const loaded: Record<string, number> = {}
    for (const { name } of RULES.rules) {
      loaded[name] = await page.evaluate(
        async (url) => {
          const calls = Array.from({ length: 100 }, (_, at) =>
            fetch(`${url}/${at}`, { headers: { 'x-key': 'acme' } }).catch(() => undefined),
          )
          return (await Promise.all(calls)).filter((response) => response?.ok).length
        },
        await start(client, name),
      )
    }
    expect(loaded).toEqual({ public: 100, paid: 100, banned: 0 })
  },
)
