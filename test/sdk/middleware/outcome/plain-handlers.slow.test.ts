import { pipeline, Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import express from 'express'
import { describe, expect, test } from 'vitest'
import { rateLimit as limitExpress } from '../../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../../src/sdk/middleware/fastify.ts'
import { buildServers } from '../../../support/http/http-servers.ts'
import { serveHttp } from '../../../support/http/test-servers.ts'
import { createFastify, express4, serveFastify } from '../apps.ts'

// Handlers as apps write them, behind a body parser. In request-endings.slow.test.ts, the test steers them.

const RULES = [{ name: 'jobs', limits: [{ algorithm: 'concurrency', count: 3, expires: '10m' }] }]
const JOB = { rule: 'jobs', key: 'ann' }

async function* chunks(count: number, error?: Error) {
  for (let sent = 0; sent < count; sent++) yield await nextTurn('text')
  if (error !== undefined) throw error
}

const ENDINGS: Record<string, () => string | Readable> = {
  'a response': () => 'done',
  'an error': () => JSON.parse('{'),
  'a stream': () => Readable.from(chunks(3)),
  'a stream that breaks at once': () => Readable.from(chunks(0, new Error('broken'))),
  'a stream that breaks later': () => Readable.from(chunks(3, new Error('broken'))),
  'a disconnect': () => Readable.from(chunks(Number.POSITIVE_INFINITY)),
}

async function serve(
  server: string,
  isAsync: boolean,
  limit: never,
  work: () => string | Readable,
) {
  if (server === 'Fastify') {
    const app = createFastify()
    await app.register(limitFastify, limit)
    return serveFastify(app.post('/', isAsync ? () => nextTurn().then(work) : work))
  }
  const create = server === 'Express 4' ? express4 : express
  const app = create().set('env', 'test').use(limitExpress(limit), create.text())
  app.post('/', (_request, response, next) => {
    const respond = () => {
      const body = work()
      if (typeof body === 'string') response.send(body)
      else pipeline(body, response, () => undefined)
    }
    return isAsync ? nextTurn().then(respond).catch(next) : respond()
  })
  return serveHttp(app)
}

describe.for(['Express 4', 'Express 5', 'Fastify'])('%s', (server) => {
  describe.for(['synchronous', 'asynchronous'])('with a handler that is %s', (kind) => {
    test.for(Object.entries(ENDINGS))('a permit returns once after %s', async ([name, end]) => {
      const { library: node } = buildServers({ rules: { rules: RULES } })
      const state = async () => node.check({ ...JOB, cost: 0 })
      // A second return would free this permit.
      await node.check(JOB)
      let during: unknown
      const limit = { node, rule: JOB.rule, key: () => JOB.key } as never
      const url = await serve(server, kind === 'asynchronous', limit, () => {
        during = state()
        return end()
      })
      await fetch(url, { method: 'POST', body: 'x'.repeat(90_000) })
        .then<unknown>((reply) => (name === 'a disconnect' ? reply.body?.cancel() : reply.text()))
        .catch(() => undefined)
      expect(await during).toHaveProperty('remaining', 1)
      await expect.poll(state).toHaveProperty('remaining', 2)
    })
  })
})
