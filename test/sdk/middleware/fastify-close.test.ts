// biome-ignore-all lint/nursery/noMisusedPromises: Fastify awaits a plugin that returns a promise.

import Fastify, { type FastifyInstance } from 'fastify'
import { expect, test, vi } from 'vitest'
import { rateLimit } from '../../../src/sdk/middleware/fastify.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { serveFastify } from './apps.ts'

const nodes = nodesToClose()
const CHECK = { rule: 'api', key: 'a' }

async function startNode() {
  const { client } = await nodes.create({ rules: [{ name: 'api', limits: [{ rate: '100/d' }] }] })
  return client
}

test('closing the app closes its node once, after the requests in flight', async () => {
  const node = await startNode()
  const close = vi.spyOn(node, 'close')
  const arrived = Promise.withResolvers<void>()
  const released = Promise.withResolvers<void>()
  const app = Fastify()
  await app.register(rateLimit, { node, rule: 'api' })
  await app.register(rateLimit, { node, rule: 'api' })
  const scope = async (inner: FastifyInstance) => {
    inner.addHook('onRequest', () => {
      arrived.resolve()
      return released.promise
    })
    await inner.register(rateLimit, { node, rule: 'api' })
    inner.get('/', (_request, reply) => reply.header('connection', 'close').send('hello'))
  }
  await app.register(scope)
  const response = fetch(await serveFastify(app))
  await arrived.promise
  const closed = app.close()
  await expect.poll(() => app.server.listening).toBe(false)
  expect(close).not.toHaveBeenCalled()
  released.resolve()
  expect(await (await response).text()).toBe('hello')
  await closed
  expect(close).toHaveBeenCalledOnce()
  await expect(node.check(CHECK)).rejects.toThrow('The node is closed')
})

test('the last of several apps closes their node, also from an inner scope', async () => {
  const node = await startNode()
  const [first, second] = [Fastify(), Fastify()]
  await first.register(rateLimit, { node, rule: 'api' })
  const scope = async (inner: FastifyInstance) => {
    await inner.register(rateLimit, { node, rule: 'api' })
    inner.get('/', () => 'hello')
  }
  await second.register(scope)
  await first.close()
  await first.close()
  expect((await second.inject('/')).body).toBe('hello')
  await second.close()
  await expect(node.check(CHECK)).rejects.toThrow('The node is closed')
})

test('closing an app whose start has failed closes its node', async () => {
  const node = await startNode()
  const app = Fastify().register(rateLimit, { node, rule: 'apii' })
  await expect(app.ready()).rejects.toThrow('no rule "apii"')
  await app.close()
  await expect(node.check(CHECK)).rejects.toThrow('The node is closed')
})

test('a node that is given as the client stays open', async () => {
  const client = await startNode()
  const app = Fastify()
  await app.register(rateLimit, { client, rule: 'api' })
  await app.close()
  expect((await client.check(CHECK)).allowed).toBe(true)
})

test('calling the plugin like the middleware for Express says how to register it', () => {
  expect(() => Reflect.apply(rateLimit, undefined, [{ rule: 'api' }])).toThrow('app.register(')
})
