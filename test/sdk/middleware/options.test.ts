import express from 'express'
import { describe, expect, test } from 'vitest'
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
  ])('refuses %s', async (_what, options, message) => {
    await expect(register(options)).rejects.toThrow(message)
  })

  test('accepts unknown options with one warning, which names the correct ones', async () => {
    const options = { windowMs: 1_000, keyGenerator: () => 'a', onDenyed: () => 'b', toString: 1 }
    await register({ ...valid, ...options })
    expect(await warnings.read()).toEqual([
      expect.stringMatching(
        /"windowMs" \(set `limits` .*"keyGenerator" \(use `key`\), "onDenyed" \(did you mean "onDenied"\?\), "toString" \(known: /,
      ),
    ])
  })

  test('ignores values that had no effect in 0.1.0, with a warning', async () => {
    await register({ ...valid, onMissingKey: 'allow', allowList: () => true, headers: 'draft-7' })
    const texts = await warnings.read()
    expect(texts).toHaveLength(3)
    for (const text of texts) expect(text).toContain('has no effect')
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
    ['no object', true, 'must be an object with options, or false'],
  ])('are checked when the route is added: %s', async (_what, weir, message) => {
    const app = createFastify()
    await app.register(limitFastify, valid)
    expect(() => app.get('/a', { config: { weir: weir as never } }, () => 'a')).toThrow(message)
  })

  test('cause one warning if they are unknown, or if there is no rule', async () => {
    const app = createFastify()
    await app.register(limitFastify, { node })
    app.get('/a', { config: { weir: { max: 3 } as never } }, () => 'a')
    expect(await warnings.read()).toEqual([
      expect.stringContaining('config.weir of GET /a: unknown options have no effect: "max"'),
      'config.weir of GET /a: not limited without "rule"',
    ])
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
