import type { IncomingMessage, ServerResponse } from 'node:http'
import express, { type Request, type Response } from 'express'
import Fastify from 'fastify'
import { expect, test } from 'vitest'
import type { WeirNode } from '../../src/index.ts'
import type { Client } from '../../src/sdk/client/index.ts'
import { rateLimit as limitFetch } from '../../src/sdk/fetch/index.ts'
import { rateLimit as limitExpress } from '../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../src/sdk/middleware/fastify.ts'
import { WeirStore } from '../../src/sdk/stores/express-rate-limit.ts'
import { WeirThrottlerStorage } from '../../src/sdk/stores/nestjs-throttler.ts'
import { RateLimiterWeir } from '../../src/sdk/stores/rate-limiter-flexible.ts'

// The compiler judges these functions when it builds the tests. They never run.

type Node = WeirNode<'api' | 'login' | 'limits'>
type UserRequest = Request & { readonly user?: { readonly id: number } }

function rulesOfExpress(node: Node, client: Client, name: string): void {
  const app = express()
  app.use(limitExpress({ node, rule: 'api', key: (request) => request.get('x-api-key') }))
  app.use(limitExpress({ node, all: [{ rule: 'api' }, { rule: 'login', key: ({ ip }) => ip }] }))
  app.get('/', limitExpress({ node, rule: 'api', count: (_, response) => response.locals.used }))
  app.use(limitExpress({ client, rule: name }))
  app.use(limitExpress({ node, rule: 'api', key: (request: UserRequest) => request.user?.id }))
  app.use(limitExpress<UserRequest>({ node, rule: 'api', key: ({ user }) => user?.id }))
  app.use(limitExpress<Request, Response>({ client, rule: 'any' }))
  limitExpress<IncomingMessage, ServerResponse>({ node, rule: 'api', key: ({ url }) => url })
  // @ts-expect-error
  app.use(limitExpress({ node, rule: 'apii' }))
  // @ts-expect-error
  app.use(limitExpress({ node, rule: 'apii', key: (request) => request.ip }))
  // @ts-expect-error
  app.use(limitExpress({ client: node, rule: 'apii' }))
  // @ts-expect-error
  app.use(limitExpress({ node, all: [{ rule: 'api' }, { rule: 'logn' }] }))
}

function rulesOfFastify(node: Node, client: Client, name: string): void {
  const app = Fastify()
  app.register(limitFastify, { node, rule: 'api', key: (request) => request.ip })
  app.register(limitFastify, { client, rule: name, prefix: '/v1' })
  app.register(limitFastify<typeof node>, { node, rule: 'api', key: (request) => request.ip })
  app.register(limitFastify<typeof node>, { node, all: [{ rule: 'api' }, { rule: 'login' }] })
  app.register(limitFastify<typeof client>, { client, rule: name })
  // @ts-expect-error
  app.register(limitFastify<typeof node>, { node, rule: 'apii' })
  // @ts-expect-error
  app.register(limitFastify<typeof node>, { node, all: [{ rule: 'api' }, { rule: 'logn' }] })
  // @ts-expect-error
  app.register(limitFastify, { node, rule: 'api', keyGenerator: () => 'a' })
}

function rulesOfFetch(node: Node, client: Client, name: string): void {
  limitFetch({ node, rule: 'api', key: (request) => request.headers.get('x-api-key') })
  limitFetch({ client, rule: name })
  // @ts-expect-error
  limitFetch({ node, rule: 'apii' })
  // @ts-expect-error
  limitFetch({ rule: 'api' })
}

function stores(node: Node): unknown[] {
  const flexible = new RateLimiterWeir({ node, points: 1, duration: 1 })
  return [new WeirStore({ node }), new WeirThrottlerStorage({ node }), flexible]
}

function callbacks(node: Node, query: PromiseLike<string | null>): void {
  limitExpress<UserRequest>({
    node,
    rule: 'api',
    skip: (request) => request.user ?? request.path.match(/^\/health/),
    key: (request) => request.headers['x-api-key'] ?? null,
    cost: (request) => request.get('content-length'),
    descriptors: (request) => (request.user ? { plan: request.headers['x-plan'] } : null),
    count: (_request, response) => response.getHeader('x-failed'),
  })
  Fastify().register(limitFastify, {
    node,
    rule: 'api',
    skip: (request) => request.headers['x-internal'],
    key: () => query,
    cost: (request) => request.headers['x-cost'],
    limits: (request) => request.ip === '::1' && 'unlimited',
  })
  limitFetch({
    node,
    rule: 'api',
    skip: (request) => request.headers.get('x-internal'),
    key: () => query,
    cost: (request) => request.headers.get('content-length'),
    descriptors: (request) => ({ plan: request.headers.get('x-plan') }),
    count: (_request, response) => response.headers.get('x-tokens'),
  })
}

test('the compiler finds wrong names of rules, and accepts the usual callbacks', () => {
  expect([rulesOfExpress, rulesOfFastify, rulesOfFetch, stores, callbacks]).toHaveLength(5)
})
