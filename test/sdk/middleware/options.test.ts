import express from 'express'
import { describe, expect, test } from 'vitest'
import { rateLimit as limitFetch } from '../../../src/sdk/fetch/index.ts'
import { rateLimit as limitExpress } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as limitFastify } from '../../../src/sdk/middleware/fastify.ts'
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

const { node } = buildServers()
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
    [
      'a node that is not from createNode',
      { ...valid, node: { check: node.check } },
      '"node" must be a node',
    ],
  ])('refuses %s', async (_what, options, message) => {
    await expect(register(options)).rejects.toThrow(message)
  })

  test('refuses unknown options with one error, which names the correct ones', async () => {
    const options = { windowMs: 1_000, keyGenerator: () => 'a', onDenyed: () => 'b', toString: 1 }
    await expect(register({ ...valid, ...options })).rejects.toThrow(
      /"windowMs" \(set `limits` .*"keyGenerator" \(use `key`\), "onDenyed" \(did you mean "onDenied"\?\), "toString" \(known: /,
    )
  })

  test('warns of a rule that the node does not have, because a reload may add it', async () => {
    await register({ ...valid, rule: 'per-usr' })
    expect(await warnings.read()).toEqual([expect.stringContaining('did you mean "per-user"?')])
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

  test('cause a warning if there is no rule', async () => {
    const app = createFastify()
    await app.register(limitFastify, { node })
    app.get('/a', { config: { weir: { cost: 3 } } }, () => 'a')
    expect(await warnings.read()).toEqual(['config.weir of GET /a: not limited without "rule"'])
  })

  test('are checked at the first request if the plugin is registered later', async () => {
    const app = createFastify()
    app.get('/a', { config: { weir: { rule: 'logn' } } }, () => 'a')
    await app.register(limitFastify, valid)
    const reply = await app.inject('/a')
    expect(reply.statusCode).toBe(500)
    expect(reply.body).not.toContain('login')
    expect(await warnings.read()).toEqual([
      expect.stringContaining('did you mean "login"?'),
      expect.stringContaining('rule "logn" is not defined'),
    ])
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
