import { createServer } from 'node:http'
import express from 'express'
import { expect, test } from 'vitest'
import { type Denial, rateLimit } from '../../../src/sdk/middleware/express.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { serveHttp } from '../../support/http/test-servers.ts'
import { hello } from './apps.ts'
import { collectWarnings } from './warnings.ts'

const warnings = collectWarnings()
const echo: express.RequestHandler = (request, response) => {
  response.json(request.body)
}

test('an app can send the response to a denied request', async () => {
  const { library: node } = buildServers()
  const denials: Denial[] = []
  const app = express()
  app.use(
    rateLimit<express.Request, express.Response>({
      node,
      rule: 'per-user',
      key: (request) => request.get('x-user'),
      cost: 2,
      onDenied(_request, response, denial) {
        denials.push(denial)
        response.send('slow down')
      },
    }),
  )
  app.get('/', hello)
  const url = await serveHttp(app)
  await fetch(url, { headers: { 'x-user': 'a' } })
  const reply = await fetch(url, { headers: { 'x-user': 'a' } })
  expect(reply.status).toBe(429)
  expect(reply.headers.get('retry-after')).toBe('1')
  expect(await reply.text()).toBe('slow down')
  expect(denials).toMatchObject([
    { status: 429, answer: { reason: 'over_limit' }, problem: { code: 'quota_exceeded' } },
  ])
})

test.each([
  ['in a promise', () => Promise.reject(new Error('broken'))],
  [
    'thrown directly',
    () => {
      throw new Error('broken')
    },
  ],
])('an error in onDenied, %s, goes to the error handler', async (_when, onDenied) => {
  const { library: node } = buildServers()
  const app = express()
  app.use(rateLimit({ node, rule: 'per-user', key: () => undefined, onDenied }))
  const handler: express.ErrorRequestHandler = (error: Error, _request, response, _next) => {
    response.status(500).send(error.message)
  }
  app.use(handler)
  const reply = await fetch(await serveHttp(app))
  expect([reply.status, await reply.text()]).toEqual([500, 'broken'])
})

test('a route can have its own limit', async () => {
  const { library: node } = buildServers()
  const app = express()
  const limit = rateLimit({ node, rule: 'per-user', key: () => 'a', cost: 3 })
  app.get('/limited', limit, hello)
  app.get('/free', hello)
  const url = await serveHttp(app)
  const statuses: number[] = []
  for (const path of ['/limited', '/limited', '/free']) {
    statuses.push((await fetch(url + path)).status)
  }
  expect(statuses).toEqual([200, 429, 200])
})

test('knows the types of Express', async () => {
  const { library: node } = buildServers()
  const app = express()
  const key = (request: express.Request) => request.get('x-user')
  app.get('/a', rateLimit({ node, rule: 'login', key: (request) => request.get('x-user') }))
  app.use('/b', rateLimit({ node, rule: 'login', key: (request) => request.get('x-user') }))
  app.use(rateLimit({ node, rule: 'login', key: (request) => request.get('x-user') }))
  app.use(rateLimit({ node, rule: 'login', key }))
  const limit = rateLimit({ node, rule: 'login', onDenied: (_, response) => response.send('no') })
  app.use(limit)
  // It also accepts the requests of other frameworks.
  createServer((request, response) => limit(request, response, () => response.end()))
})

test('fails if it reads the fields of a body before they are parsed', async () => {
  const { library: node } = buildServers()
  const key = (request: express.Request) => `user:${request.body?.user}`
  const app = express()
  app.post('/late', express.json(), rateLimit({ node, rule: 'per-user', key }), echo)
  app.post('/early', rateLimit({ node, rule: 'per-user', key }), express.json(), echo)
  const url = await serveHttp(app)
  const post = async (path: string, type = 'application/json') => {
    const headers = { 'content-type': type }
    return (await fetch(url + path, { method: 'POST', headers, body: '{"user":"a"}' })).status
  }
  expect(await post('/late')).toBe(200)
  expect(await warnings.read()).toEqual([])
  expect([await post('/early'), await post('/early')]).toEqual([500, 500])
  expect(await warnings.read()).toEqual([expect.stringContaining('add express.json()')])
  expect(await post('/early', 'image/png')).toBe(200)
})

test.each(['before', 'after'])('browsers can show the limit, with CORS %s it', async (when) => {
  const { library: node } = buildServers()
  const app = express()
  const limit = rateLimit({ node, rule: 'per-user', key: () => 'a', cost: 3 })
  const cors: express.RequestHandler = (_request, response, next) => {
    response.set('access-control-allow-origin', '*')
    response.set('access-control-expose-headers', 'X-Total')
    next()
  }
  app.use(...(when === 'before' ? [cors, limit] : [limit, cors]), hello)
  const url = await serveHttp(app)
  const exposed = async (headers: Record<string, string>) =>
    (await fetch(url, { headers })).headers.get('access-control-expose-headers')
  const origin = 'https://shop.example'
  expect(await exposed({ origin })).toBe('X-Total, RateLimit, RateLimit-Policy')
  if (when === 'before') {
    expect(await exposed({ origin })).toBe('X-Total, RateLimit, RateLimit-Policy, Retry-After')
  }
})
