import type { IncomingMessage } from 'node:http'
import { createRequire } from 'node:module'
import express from 'express'
import Fastify, { type FastifyInstance, type FastifyServerOptions } from 'fastify'
import { onTestFinished } from 'vitest'
import { rateLimit as limitExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import type { GuardOptions } from '../../../src/sdk/middleware/limit-options.ts'
import type { Source } from '../../../src/sdk/middleware/limiter-adapter.ts'
import { serveHttp } from '../../support/http/test-servers.ts'

// The same small app on every framework: `GET /` says hello to requests that pass, with the limits
// of `options` one after the other.

export type AppOptions = Source & GuardOptions<{ readonly headers: IncomingMessage['headers'] }>

/** Apps trust this proxy, this number of proxies, or all of them with `true`. */
export const trust: { proxy: string | number | boolean } = { proxy: false }

/** A Fastify app that closes when the test ends. */
export function createFastify(options: FastifyServerOptions = {}): FastifyInstance {
  const app = Fastify({ forceCloseConnections: true, ...options })
  onTestFinished(() => app.close())
  return app
}

export function serveFastify(app: FastifyInstance): Promise<string> {
  return app.listen({ host: '127.0.0.1', port: 0 })
}

export const hello: express.RequestHandler = (_request, response) => {
  response.send('hello')
}

/** Sends requests one after the other. */
export async function statuses(url: string, times: number, headers = {}): Promise<number[]> {
  const replies: number[] = []
  for (let sent = 0; sent < times; sent++) replies.push((await fetch(url, { headers })).status)
  return replies
}

async function fastifyApp(...options: readonly AppOptions[]): Promise<string> {
  // Fastify does not support a number of proxies.
  const app = createFastify({ trustProxy: typeof trust.proxy !== 'number' && trust.proxy })
  for (const option of options) await app.register(limitFastify, option)
  app.get('/', () => 'hello')
  return serveFastify(app)
}

function expressApp(create: typeof express): StartApp {
  return (...options) => {
    const app = create()
    // Otherwise Express prints the errors that it answers with 500.
    app.set('env', 'test')
    app.set('trust proxy', trust.proxy)
    for (const option of options) app.use(limitExpress(option as AppOptions & { rule: string }))
    return serveHttp(app.get('/', hello))
  }
}

/** It has no types of its own; those of the next version are compatible. */
export const express4 = createRequire(import.meta.url)('express4') as typeof express

/** Returns the URL of the app, which stops when the test ends. */
type StartApp = (...options: readonly AppOptions[]) => Promise<string>

export const apps: readonly (readonly [framework: string, start: StartApp])[] = [
  ['Fastify', fastifyApp],
  ['Express 5', expressApp(express)],
  ['Express 4', expressApp(express4)],
]
