import express from 'express'
import { type Options, rateLimit } from 'express-rate-limit'
import { expect, onTestFinished, test } from 'vitest'
import type { Check } from '../../../src/sdk/client/index.ts'
import { WeirStore, type WeirStoreOptions } from '../../../src/sdk/stores/express-rate-limit.ts'
import {
  openClient,
  serveHttp,
  startScripted,
  startServers,
} from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { NO_IDS, ObjectId } from '../client/sample-ids.ts'
import { hello, statuses } from '../middleware/apps.ts'
import { RULES } from './documented-rules.ts'
import { recordWarnings } from './warnings.ts'

const HOUR_MS = 3_600_000
const MONTH_MS = 720 * HOUR_MS

function openStore(url: string, options: object = {}): WeirStore {
  const store = new WeirStore({ url, deadlineMs: PATIENCE_MS, ...options })
  onTestFinished(() => store.shutdown())
  return store
}

/** An app with these limiters. `GET /404` answers 404, and so on. */
async function startApp(...options: Partial<Options>[]) {
  const logged: unknown[] = []
  const log = (error: unknown) => void logged.push(error)
  const common = { windowMs: HOUR_MS, limit: 2, logger: { error: log, warn: log } }
  const limiters = options.map((one) => rateLimit({ ...common, ...one }))
  const app = express().set('env', 'test').use(limiters)
  app.get('/:status', (request, response) => void response.sendStatus(+request.params.status))
  const url = await serveHttp(app)
  const statuses = async (...paths: (number | string)[]) => {
    const replies: number[] = []
    for (const path of paths) replies.push((await fetch(`${url}/${path}`)).status)
    return replies
  }
  return { statuses, limiters, logged }
}

async function startNode(rules = RULES): Promise<string> {
  return (await startServers({ rules })).url
}

test('the limit can be a function, and refused requests count too', async () => {
  const { statuses, logged } = await startApp({
    store: openStore(await startNode()),
    limit: (request) => Number(request.query.limit ?? 1),
  })
  expect(await statuses(200, 200, '200?limit=3', '200?limit=3')).toEqual([200, 429, 200, 429])
  expect(logged).toEqual([])
})

test.each([
  [{ skipSuccessfulRequests: true }, [200, 200, 200, 401, 401, 200]],
  [{ skipFailedRequests: true }, [401, 401, 401, 200, 200, 200]],
])('with %o, only the other requests count', async (options, paths) => {
  const { statuses } = await startApp({ store: openStore(await startNode()), ...options })
  expect(await statuses(...paths)).toEqual([...paths.slice(0, -1), 429])
})

test('getKey reads the hits, and resetKey removes them before the next request', async () => {
  const { statuses, limiters } = await startApp({ store: openStore(await startNode()) })
  const [limiter] = limiters
  expect(await limiter?.getKey('127.0.0.1')).toBeUndefined()
  expect(await statuses(200, 200, 200)).toEqual([200, 200, 429])
  expect(await limiter?.getKey('127.0.0.1')).toMatchObject({ totalHits: 3 })
  void limiter?.resetKey('127.0.0.1')
  expect(await limiter?.getKey('127.0.0.1')).toBeUndefined()
})

test('limiters with another window or prefix count apart, also with one client', async () => {
  const client = openClient(await startNode())
  const { statuses, logged } = await startApp(
    { store: new WeirStore({ client }) },
    { store: new WeirStore({ client }), windowMs: 2 * HOUR_MS },
    { store: new WeirStore({ client, prefix: 'login:' }) },
  )
  expect(await statuses(200, 200, 200)).toEqual([200, 200, 429])
  expect(logged).toEqual([])
})

test('limiters with one window and limits of 100 and 5 count alone, in any order', async () => {
  const url = await startNode()
  const start = (...limits: number[]) => {
    const app = express()
    for (const limit of limits) {
      app.get(`/${limit}`, rateLimit({ windowMs: HOUR_MS, limit, store: openStore(url) }), hello)
    }
    return serveHttp(app)
  }
  const [one, other] = [await start(100, 5), await start(5, 100)]
  expect(await statuses(`${one}/100`, 5)).toEqual(Array(5).fill(200))
  expect(await statuses(`${one}/5`, 3)).toEqual([200, 200, 200])
  expect(await statuses(`${other}/5`, 3)).toEqual([200, 200, 429])
})

test.each([
  ['equal limits', { limit: 5 }, { limit: 5 }],
  ['functions as limits', { limit: () => 5 }, { limit: () => 100 }],
  ['a window of a quota', { limit: 5, windowMs: MONTH_MS }, { limit: 100, windowMs: MONTH_MS }],
])('two limiters with %s stop the start, unless they have a prefix', async (_, one, other) => {
  const url = await startNode()
  const common = { windowMs: HOUR_MS, logger: { error: () => undefined, warn: () => undefined } }
  rateLimit({ ...common, ...one, store: openStore(url) })
  const create = (options?: object) =>
    rateLimit({ ...common, ...other, store: openStore(url, options) })
  expect(create).toThrow('give each store its own "prefix"')
  expect(() => create({ prefix: 'login:' })).not.toThrow()
})

test('one store for two different limiters stops the start', async () => {
  const store = openStore(await startNode())
  await expect(startApp({ store }, { store, limit: 100 })).rejects.toThrow('the same store')
})

test('limiters that one line creates for each request share their counts', async () => {
  const url = await startNode()
  const stores = [1, 2].map(() => openStore(url))
  for (const store of stores) store.init({ windowMs: HOUR_MS, limit: 5 })
  const hits = await Promise.all(stores.map((store) => store.increment('ann')))
  expect(hits.map(({ totalHits }) => totalHits).sort()).toEqual([1, 2])
})

test('the key of a quota does not depend on its limit', async () => {
  const store = openStore(await startNode())
  store.init({ windowMs: MONTH_MS, limit: 1_000 })
  expect(store.prefix).toBe(`rl:${MONTH_MS}:`)
})

test.each([
  [false, 500],
  [true, 429],
])('with passOnStoreError %s, a key that is no id gives %i', async (passOnStoreError, status) => {
  const keys = [new ObjectId('7'), 7n, 7, undefined, ...NO_IDS]
  const expected = [200, 200, 429, ...keys.slice(3).map(() => status)]
  const keyGenerator = () => keys.shift() as string
  const store = openStore(await startNode())
  const app = await startApp({ store, keyGenerator, passOnStoreError, validate: false })
  expect(await app.statuses(...expected.map(() => 200))).toEqual(expected)
})

test.each([
  [[{ rate: '0/s' }], [429, 429, 429]],
  ['unlimited', [200, 200, 200]],
])('an override with the limits %j applies', async (limits, expected) => {
  const overrides = [{ rule: 'limits', key: 'api:127.0.0.1', limits }]
  const store = openStore(await startNode({ ...RULES, overrides }), { prefix: 'api:' })
  const { statuses, logged } = await startApp({ store })
  expect(await statuses(200, 200, 200)).toEqual(expected)
  expect(logged).toEqual([])
})

test.each([
  [{}, false, 503],
  [{}, true, 200],
  [{ onFailure: 'open' }, false, 200],
])('if the limiter fails, %o and passOnStoreError %s give %i', async (options, passes, status) => {
  const store = openStore((await startScripted(() => 'reset')).url, options)
  const { statuses } = await startApp({ store, passOnStoreError: passes })
  expect(await statuses(200)).toEqual([status])
  await expect(store.resetKey('alice')).resolves.toBeUndefined()
})

test.each([
  ['open', 200],
  ['closed', 503],
])('an unknown rule fails %s', async (onFailure, status) => {
  const store = openStore(await startNode(), { rule: 'other', onFailure })
  expect(await (await startApp({ store })).statuses(200)).toEqual([status])
})

test.each([
  [[{ name: 'api', limits: 'unlimited' }], 'rule "limits" is not defined'],
  [[{ name: 'limits', limits: 'unlimited' }], 'set limits_from_request: true'],
])('with the rules %j, the log has the cause and the remedy', async (rules, cause) => {
  const warnings = recordWarnings()
  const store = openStore(await startNode({ version: 1, rules }))
  const { statuses } = await startApp({ store, passOnStoreError: true })
  expect(await statuses(200, 200, 200)).toEqual([200, 200, 200])
  expect(warnings.filter((text) => text.includes(cause))).toHaveLength(1)
  expect(warnings.at(-1)).toContain('limits_from_request: true')
})

test('a rejected resetKey or decrement only warns, because callers do not catch it', async () => {
  const warnings = recordWarnings()
  const store = openStore(await startNode(), { rule: 'other' })
  store.init({ windowMs: HOUR_MS })
  await store.resetKey('alice')
  await store.decrement('alice')
  expect(warnings).toEqual([expect.stringContaining('rule "other" is not defined')])
})

test('a limiter that the node rejects does not disturb another one with the same client', async () => {
  const client = openClient(await startNode())
  const wrong = await startApp({ store: new WeirStore({ client, rule: 'other' }) })
  const right = await startApp({ store: new WeirStore({ client }) })
  expect(await wrong.statuses(...Array(20).fill(200))).toEqual(Array(20).fill(200))
  expect(await right.statuses(200, 200, 200)).toEqual([200, 200, 429])
})

test('only the client reports that it fails open', async () => {
  const warnings = recordWarnings()
  const store = openStore((await startScripted(() => 'reset')).url, { onFailure: 'open' })
  expect(await (await startApp({ store })).statuses(200)).toEqual([200])
  expect(warnings.filter((text) => !text.startsWith('Weir fails open'))).toEqual([])
})

test.each([
  [5_000_000, 720 * HOUR_MS],
  [500_000_000, 720 * HOUR_MS],
  [5, Number.MAX_SAFE_INTEGER],
  [5, Number.POSITIVE_INFINITY],
])('a limit of %d in %d ms is exact', async (limit, windowMs) => {
  const client = openClient(await startNode())
  const costs = [limit - 1]
  const check = (one: Check) => client.check({ ...one, cost: costs.pop() ?? 1 })
  const store = new WeirStore({ client: { check } as typeof client })
  const { statuses } = await startApp({ store, limit, windowMs })
  expect(await statuses(200, 200, 200)).toEqual([200, 200, 429])
})

test('shutdown leaves the client of the application open', async () => {
  const client = openClient(await startNode())
  const store = new WeirStore({ client })
  await store.shutdown()
  store.init({ windowMs: HOUR_MS })
  await store.increment('alice')
  expect(await store.increment('alice')).toMatchObject({ totalHits: 2 })
})

test.each([
  [undefined, 'missing option "url"'],
  [{ url: 'unix:/run/weir.sock', prefx: 'a' }, 'unknown option "prefx"'],
  [{ client: undefined }, 'missing option "client"'],
  [{ client: {}, url: 'unix:/run/weir.sock' }, 'either "client" or "url"'],
  [{ client: {}, onFailure: 'open' }, 'unknown option "onFailure"'],
])('the options %o are an error', (options, message) => {
  expect(() => new WeirStore(options as WeirStoreOptions)).toThrow(message)
})
