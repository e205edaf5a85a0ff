import fastifyRateLimit from '@fastify/rate-limit'
import express from 'express'
import type { FastifyPluginAsync } from 'fastify'
import { describe, expect, test } from 'vitest'
import { createClient } from '../../../src/sdk/client/index.ts'
import {
  createClient as createFetchClient,
  rateLimit as limitFetch,
} from '../../../src/sdk/fetch/index.ts'
import { rateLimit as limitExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { WeirThrottlerStorage } from '../../../src/sdk/stores/nestjs-throttler.ts'
import { RateLimiterWeir } from '../../../src/sdk/stores/rate-limiter-flexible.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { createFastify } from './apps.ts'
import { collectWarnings } from './warnings.ts'

const warnings = collectWarnings()

/** Options as a program without a type checker can pass them. */
type AnyOptions = Readonly<Record<string, unknown>>

const frameworks = [
  [
    'Fastify',
    async (options: AnyOptions) => {
      await createFastify().register(limitFastify, options as never)
    },
  ],
  [
    'Express',
    async (options: AnyOptions) => {
      express().use(limitExpress(options as never))
    },
  ],
] as const

const { library: node } = buildServers()
const valid = { node, rule: 'per-user' }

describe.each(frameworks)('%s', (_framework, register) => {
  test.each([
    ['no client and no node', { rule: 'per-user' }, 'missing option "client" or "node"'],
    ['an address instead of a client', { client: 'http://localhost:8080' }, '"client" must be a'],
    ['a text as key', { ...valid, key: 'x-api-key' }, '"key" must be a function'],
    ['a negative cost', { ...valid, cost: -1 }, '"cost" must be a whole number or a function'],
    ['a misspelt count', { ...valid, count: 'failures' }, '"count" must be "all", "failed"'],
    ['a misspelt onFailure', { ...valid, onFailure: 'close' }, 'must be "open" or "closed"'],
    ['a misspelt onMissingKey', { ...valid, onMissingKey: 'allow' }, 'must be "deny" or "skip"'],
    ['a misspelt priority', { ...valid, priority: 'urgent' }, '"priority" must be "low" or'],
    ['unknown headers', { ...valid, headers: 'draft-7' }, '"headers" must be "draft-11" or'],
    ['a function as allowList', { ...valid, allowList: () => true }, '"allowList" must be a list'],
    ['a host in allowList', { ...valid, allowList: ['localhost'] }, '"allowList" must be a list'],
    [
      'an unknown option of a step',
      { node, all: [{ rule: 'login', cots: 2 }] },
      'all[0]: unknown option "cots"',
    ],
    ['a promise of a node', { ...valid, node: Promise.resolve(node) }, '"node" must be a node'],
  ])('refuses %s', async (_what, options, message) => {
    await expect(register(options)).rejects.toThrow(message)
  })

  test('refuses unknown options with one error, which names the correct ones', async () => {
    const options = { windowMs: 1_000, keyGenerator: () => 'a', onDenyed: () => 'b', toString: 1 }
    await expect(register({ ...valid, ...options })).rejects.toThrow(
      /"windowMs" \(set `limits` .*"keyGenerator" \(use `key`\), "onDenyed" \(did you mean "onDenied"\?\), "toString" \(known: /,
    )
  })

  test('refuses a rule that the node lacks, unless onFailure decides until a reload', async () => {
    await expect(register({ ...valid, rule: 'per-usr' })).rejects.toThrow(
      'did you mean "per-user"?',
    )
    await register({ ...valid, rule: 'per-usr', onFailure: 'open' })
  })

  test('refuses a rule that is undefined', async () => {
    await expect(register({ node, rule: undefined })).rejects.toThrow('"rule"')
  })

  test('accepts valid options without a warning', async () => {
    const options = { key: undefined, skip: null, cost: 2, allowList: ['10.0.0.0/8', '::1'] }
    await register({ ...valid, ...options })
    expect(await warnings.read()).toEqual([])
  })
})

describe('the options of a route in Fastify', () => {
  test.each([
    ['a wrong type', { cost: 'two' }, 'config.weir of GET /a: the option "cost" must be'],
    ['a misspelt hook', { hook: 'prehandler' }, '"hook" must be "onRequest" or "preHandler"'],
    ['an unknown option', { max: 3 }, 'config.weir of GET /a: unknown option "max"'],
    ['no object', true, 'must be an object with options, or false'],
  ])('are checked when the route is added: %s', async (_what, weir, message) => {
    const app = createFastify()
    await app.register(limitFastify, valid)
    expect(() => app.get('/a', { config: { weir: weir as never } }, () => 'a')).toThrow(message)
  })

  test.each([
    [{ node }, { cost: 3 }],
    [{ node }, { rule: undefined }],
    [valid, { rule: undefined }],
  ])('stop the start if there is no rule (%#)', async (options, weir) => {
    const app = createFastify()
    await app.register(limitFastify, options)
    expect(() => app.get('/a', { config: { weir: weir as never } }, () => 'a')).toThrow(
      'config.weir of GET /a: "rule" is undefined',
    )
  })

  test('need no rule if the plugin of an inner scope has one', async () => {
    const app = createFastify()
    await app.register(limitFastify, { node })
    app.get('/a', { config: { weir: { rule: valid.rule } } }, () => 'a')
    const scope: FastifyPluginAsync = async (inner) => {
      await inner.register(limitFastify, valid)
      inner.get('/b', { config: { weir: { cost: 1 } } }, () => 'b')
    }
    await app.register(scope)
    expect((await app.inject('/b')).headers).toHaveProperty('ratelimit')
  })

  test('stop the start if neither they nor the plugin name a rule', async () => {
    const app = createFastify()
    await app.register(limitFastify, { node })
    await expect(app.get('/a', () => 'a').ready()).rejects.toThrow('nothing is limited')
  })

  test.each([{ max: 5 }, false] as const)(
    'stop the start if config.rateLimit %j is left over',
    async (rateLimit) => {
      const app = createFastify()
      await app.register(limitFastify, valid)
      const add = () => app.get('/a', { config: { rateLimit } }, () => 'a')
      expect(add).toThrow('config.rateLimit of GET /a has no effect')
      await app.register(fastifyRateLimit)
      expect(add).not.toThrow()
    },
  )

  test('are checked at the first request if the plugin is registered later', async () => {
    const app = createFastify()
    app.get('/a', { config: { weir: { rule: 'logn' } } }, () => 'a')
    await app.register(limitFastify, valid)
    const reply = await app.inject('/a')
    expect(reply.statusCode).toBe(500)
    expect(reply.body).not.toContain('login')
    expect(await warnings.read()).toEqual([expect.stringContaining('did you mean "login"?')])
  })
})

test.each([
  ['onFailure', 'close'],
  ['priority', 'urgent'],
  ['cost', '2'],
  ['limits', '5/m'],
  ['maxWaitMs', 60_001],
  ['usage', 'false'],
])('weir/fetch refuses %s: %j before the first request', (name, value) => {
  const options = { client: { check: () => undefined }, rule: 'api', [name]: value }
  expect(() => limitFetch(options as never)).toThrow(`the option "${name}" must be`)
})

test('clients and stores refuse a misspelt onFailure', () => {
  const options = { url: 'http://127.0.0.1:1', onFailure: 'close' as never }
  for (const create of [
    () => createClient(options),
    () => createFetchClient(options),
    () => new WeirStore(options),
    () => new WeirThrottlerStorage(options),
    () => new RateLimiterWeir({ ...options, points: 5, duration: 60 }),
  ]) {
    expect(create).toThrow('must be "open" or "closed"')
  }
})
