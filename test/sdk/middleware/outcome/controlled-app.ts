import { EventEmitter, once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import { connect, constants } from 'node:http2'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import express from 'express'
import Fastify from 'fastify'
import { onTestFinished } from 'vitest'
import { rateLimit as limitExpress } from '../../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../../src/sdk/middleware/fastify.ts'
import { listenLocally } from '../../../support/http/test-servers.ts'
import { express4, serveFastify } from '../apps.ts'

// An app in which the test decides what the handler and the client of each request do, and when.

export const SERVERS = ['Express 4', 'Express 5', 'Fastify', 'Fastify with HTTP/2'] as const

/** What a handler can do. The test calls these functions. */
export interface Handler {
  /** For the option `count`, as `request.used`. */
  use(tokens: number): void
  /** Sends a whole response through the framework, and returns. */
  respond(status: number): void
  /** Sends a stream through the framework, and returns. */
  pipe(stream: Readable): void
  /** Writes to the response of Node. */
  write(): void
  /** Ends the response of Node, and returns. */
  end(): void
  /** Destroys the response of Node, and returns. */
  destroy(): void
  /** Returns without ending the response. */
  stop(): void
  fail(): void
}

export interface Call {
  /** Resolves when the app has the request. */
  readonly arrived: Promise<unknown>
  /** Undefined if the response comes without the handler. */
  readonly handler: Promise<Handler | undefined>
  /** The status is 0 if the response is not complete. */
  readonly reply: Promise<{ readonly status: number; readonly body: string }>
  /** Resolves when the app has noticed it. */
  leave(): Promise<unknown>
}

type Send = (path: string) => Pick<Call, 'reply'> & { cancel(): void }
type Framework = Pick<Handler, 'respond' | 'pipe'> & { takeOver?(): void }

export async function startApp(server: (typeof SERVERS)[number], options: object) {
  const events = new EventEmitter()
  const limit = { key: () => 'ann', ...options } as never
  const handled: number[] = []
  const onRequest = ({ url }: IncomingMessage, response: ServerResponse) => {
    response.once('close', () => events.emit(`closed ${url}`))
    events.emit(`arrived ${url}`)
  }
  const handle = (from: { url: string }, response: ServerResponse, framework: Framework) =>
    new Promise<void>((resolve, reject) => {
      handled.push(performance.now())
      const last = <Value>(act: (value: Value) => unknown) => {
        return (value: Value) => {
          act(value)
          resolve()
        }
      }
      const handler: Handler = {
        use: (used) => Object.assign(from, { used }),
        respond: last(framework.respond),
        pipe: last(framework.pipe),
        write() {
          framework.takeOver?.()
          response.write('data: text\n\n')
        },
        end: last<void>(() => response.end()),
        destroy: last<void>(() => response.destroy()),
        stop: resolve,
        fail: () => reject(new Error('broken')),
      }
      events.emit(`handled ${from.url}`, handler)
    })

  let send: Send
  if (server === 'Express 4' || server === 'Express 5') {
    const app = (server === 'Express 4' ? express4 : express)().set('env', 'test')
    app.use(limitExpress(limit), (from, response, next) => {
      handle(from, response, {
        respond: (status) => response.sendStatus(status),
        pipe: (stream) => stream.pipe(response),
      }).catch(next)
    })
    send = http1(
      `http://127.0.0.1:${await listenLocally(createServer(onRequest).on('request', app))}`,
    )
  } else {
    const http2Option: object = { http2: server !== 'Fastify' }
    const app = Fastify({ forceCloseConnections: true, ...http2Option })
    onTestFinished(() => app.close())
    app.server.prependListener('request', onRequest)
    await app.register(limitFastify, limit)
    app.get('/*', async (from, reply) => {
      let isStream = false
      await handle(from, reply.raw, {
        respond: (status) => reply.code(status).send('done'),
        pipe(stream) {
          isStream = true
          reply.send(stream)
        },
        takeOver: () => reply.hijack(),
      })
      if (isStream) await reply
    })
    send = (server === 'Fastify' ? http1 : http2)(await serveFastify(app))
  }

  let calls = 0
  function call(): Call {
    const path = `/${calls++}`
    const next = (event: string) => once(events, `${event} ${path}`)
    const closed = next('closed')
    const { reply, cancel } = send(path)
    return {
      arrived: next('arrived'),
      handler: Promise.race([next('handled').then(([one]) => one), reply.then(() => undefined)]),
      reply,
      leave() {
        cancel()
        return closed
      },
    }
  }

  /** Sends a request whose handler responds at once, and returns the status that the client gets. */
  async function status(): Promise<number> {
    const { handler, reply } = call()
    void handler.then((one) => one?.respond(200))
    return (await reply).status
  }

  /** Sends a request that must reach its handler. */
  async function begin(): Promise<Handler & Omit<Call, 'handler'>> {
    const started = call()
    const handler = await started.handler
    if (handler === undefined) throw new Error(`got ${(await started.reply).status}`)
    return { ...started, ...handler }
  }

  /** `handled` has the times at which handlers have started. */
  return { call, begin, status, handled }
}

const INCOMPLETE = { status: 0, body: '' }

function http1(url: string): Send {
  return (path) => {
    const sent = request(url + path, { agent: false }).end()
    const reply = once(sent, 'response')
      .then(async ([response]) => ({ status: response.statusCode, body: await text(response) }))
      .catch(() => INCOMPLETE)
    sent.on('error', () => undefined)
    return { reply, cancel: () => sent.destroy() }
  }
}

function http2(url: string): Send {
  const session = connect(url).on('error', () => undefined)
  onTestFinished(() => session.destroy())
  return (path) => {
    const stream = session.request({ ':path': path })
    let status = 0
    stream.once('response', (headers) => {
      status = Number(headers[':status'])
    })
    const reply = text(stream).then(
      (body) => ({ status, body }),
      () => INCOMPLETE,
    )
    return { reply, cancel: () => stream.close(constants.NGHTTP2_CANCEL) }
  }
}
