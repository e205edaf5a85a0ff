import type { FastifyInstance } from 'fastify'
import { describe, expect, onTestFinished, test } from 'vitest'
import { startTestNode } from '../../support/in-process/test-node.ts'

const RULES = [{ name: 'a', limits: [{ rate: '10/d' }] }]
const USER = { id: 7, name: 'ann', password: 'secret' }

const objectOf = (properties: object) => ({ type: 'object', properties })

describe.for(['app', 'admin'] as const)('a route that a program adds to node.%s', (name) => {
  async function server(): Promise<FastifyInstance> {
    const node = await startTestNode({ rules: RULES })
    onTestFinished(() => node.close())
    return node[name]
  }

  test('can refer to shared schemas, which refer to others', async () => {
    const app = await server()
    app.addSchema({ $id: 'name', type: 'string', minLength: 2 })
    app.addSchema({ $id: 'user', ...objectOf({ name: { $ref: 'name#' } }) })
    const schema = {
      querystring: { $ref: 'user#' },
      response: { 200: { type: 'array', items: { $ref: 'user#' } } },
    }
    app.get('/users', { schema }, () => [USER])
    expect((await app.inject('/users?name=ann')).json()).toEqual([{ name: 'ann' }])
    expect((await app.inject('/users?name=a')).statusCode).toBe(400)
    expect((await app.inject('/livez')).statusCode).toBe(200)
  })

  test('uses the shared schemas of its own plugin, also if another has the same route schema', async () => {
    const app = await server()
    const schema = { response: { 200: { $ref: 'user#' } } }
    for (const [field, type] of Object.entries({ id: 'integer', name: 'string' })) {
      app.register((plugin, _options, done) => {
        plugin.addSchema({ $id: 'user', ...objectOf({ [field]: { type } }) })
        plugin.get(`/${field}`, { schema }, () => USER)
        done()
      })
    }
    expect((await app.inject('/id')).json()).toEqual({ id: 7 })
    expect((await app.inject('/name')).json()).toEqual({ name: 'ann' })
  })
})
