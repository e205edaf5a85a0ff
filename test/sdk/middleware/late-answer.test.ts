import { EventEmitter, once } from 'node:events'
import express from 'express'
import { describe, expect, test } from 'vitest'
import { rateLimit as limitExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { serveHttp } from '../../support/http/test-servers.ts'
import { createFastify } from './apps.ts'

// The app answers a request by itself, for example after a timeout, while the limiter is still
// deciding.

/** A node that decides only when `answer` is called. */
async function slowNode() {
  const { library: node } = buildServers()
  await node.check({ rule: 'per-user', key: 'at its limit', cost: 3 })
  const release = new EventEmitter()
  const check = async (request: Parameters<typeof node.check>[0]) => {
    await once(release, 'answer')
    return node.check(request)
  }
  return { node: { book: node.book, check }, answer: () => release.emit('answer') }
}

/** Waits until all pending promise callbacks have run. */
const settled = () => new Promise((resolve) => setImmediate(resolve))

const answers = [
  ['lets the request pass', { rule: 'per-user', key: () => 'a' }],
  ['denies it', { rule: 'per-user', key: () => 'at its limit' }],
  ['rejects the check', { rule: 'per-user', key: () => 'a', cost: 99 }],
] as const

describe.each(answers)('when the limiter %s after the response was sent', (_what, options) => {
  test('Express does not change the response or call the next handler', async () => {
    const { node, answer } = await slowNode()
    const calls: unknown[] = []
    const limit = limitExpress({ ...options, node })
    const app = express()
    app.use((request, response) => {
      limit(request, response, (error) => calls.push(error))
      response.status(503).send('too slow')
    })
    const reply = await fetch(await serveHttp(app))
    expect([reply.status, await reply.text()]).toEqual([503, 'too slow'])
    answer()
    await settled()
    expect(calls).toEqual([])
  })

  test('Fastify does not change the response or call the next handler', async () => {
    const { node, answer } = await slowNode()
    const lines: string[] = []
    const app = createFastify({
      logger: { level: 'warn', stream: { write: (line) => lines.push(line) } },
    })
    const calls: string[] = []
    app.addHook('onRequest', (_request, reply, done) => {
      done()
      reply.code(503).send('too slow')
    })
    await app.register(limitFastify, { ...options, node })
    app.addHook('onRequest', async () => {
      calls.push('next hook')
    })
    app.setErrorHandler((_error, _request, reply) => {
      calls.push('error handler')
      return reply.send('error')
    })
    app.get('/', () => 'hello')
    const reply = await app.inject({ url: '/' })
    expect([reply.statusCode, reply.body]).toEqual([503, 'too slow'])
    answer()
    await settled()
    expect(calls).toEqual([])
    expect(lines).toEqual([])
  })
})
