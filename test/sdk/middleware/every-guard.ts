import express from 'express'
import { onTestFinished, vi } from 'vitest'
import { createGuard, type Handler } from '../../../src/sdk/fetch/rate-limit.ts'
import { answerOf, type LimitAnswer, rateLimit } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import { serveHttp } from '../../support/http/test-servers.ts'
import { createFastify, express4, serveFastify } from './apps.ts'

// The app that test/clients/middleware-scenarios.json describes, on each framework and in weir/fetch.

export const GUARDS = ['Express 4', 'Express 5', 'Fastify', 'weir/fetch'] as const

/** The options of a limit. With `path`, it limits only that route. */
export type Limit = { readonly path?: string } & Record<string, unknown>

export interface Sent {
  readonly method?: string
  readonly path?: string
  readonly key?: string | null
  readonly origin?: string
  readonly preflight?: boolean
  readonly body?: string
  readonly headers?: Record<string, string>
}

/** Returns the fields of the response. */
type Handle = (origin: unknown, answer: LimitAnswer | undefined) => Record<string, string>

const PATHS = ['/', '/list', '/mail']

export async function startGuarded(
  guard: (typeof GUARDS)[number],
  limits: readonly Limit[],
  appAllows?: string,
) {
  const handle = vi.fn<Handle>((origin, answer) => ({
    ...(answer && answer.failure === undefined && { 'x-remaining': `${answer.remaining}` }),
    ...(appAllows !== undefined &&
      origin === appAllows && {
        'access-control-allow-origin': appAllows,
        'access-control-allow-credentials': 'true',
      }),
  }))
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const url = guard === 'weir/fetch' ? 'http://api.test' : await serve(guard, limits, handle)
  const call = guard === 'weir/fetch' ? fetchApp(limits, handle) : fetch
  function send({ method = 'POST', path = '/', key = 'a', origin, preflight, ...more }: Sent) {
    const { body = null } = more
    const headers = {
      ...more.headers,
      // The real `fetch` adds the length itself, and would send it twice.
      ...(body && call !== fetch && { 'content-length': `${body.length}` }),
      ...(key !== null && { 'x-key': key }),
      ...(origin && { origin: origin === 'same' ? url : origin }),
      ...(preflight && { 'access-control-request-method': 'POST' }),
    }
    return call(new Request(url + path, { method: preflight ? 'OPTIONS' : method, headers, body }))
  }
  return { send, handle, logged: (): string[] => warn.mock.calls.flat() }
}

async function serve(guard: string, limits: readonly Limit[], handle: Handle): Promise<string> {
  const key = ({ headers }: express.Request) => headers['x-key']
  if (guard !== 'Fastify') {
    const app = (guard === 'Express 4' ? express4 : express)().set('env', 'test')
    for (const { path = '/', ...options } of limits)
      app.use(path, rateLimit({ key, ...options } as never))
    app.all(PATHS, (request, response) => {
      response.set(handle(request.headers.origin, answerOf(request))).send('work')
    })
    return serveHttp(app)
  }
  const app = createFastify()
  const plugins = limits[0]?.path === undefined ? limits : [{ client: limits[0].client }]
  for (const options of plugins) await app.register(limitFastify, { key, ...options } as never)
  for (const url of PATHS) {
    const { path, ...weir }: Limit = limits.find((limit) => limit.path === url) ?? {}
    app.all(url, { config: path === undefined ? {} : { weir } }, (request, reply) => {
      reply.headers(handle(request.headers.origin, answerOf(request))).send('work')
    })
  }
  return serveFastify(app)
}

function fetchApp(limits: readonly Limit[], handle: Handle) {
  const key = ({ headers }: Request) => headers.get('x-key')
  const guards = limits.map(({ path = '', ...options }) => ({
    path,
    guard: createGuard({ key, ...options } as never),
  }))
  return async (request: Request) =>
    guards
      .filter(({ path }) => request.url.endsWith(path))
      .reduceRight<Handler>(
        (inner, { guard }) =>
          () =>
            guard(request, inner, { address: '127.0.0.1' }),
        (answer) =>
          new Response('work', { headers: handle(request.headers.get('origin'), answer) }),
      )(undefined)
}
