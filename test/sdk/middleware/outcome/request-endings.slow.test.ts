import { PassThrough } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { LoadReport } from '../../../../src/control/adaptive/controller/load-totals.ts'
import { openClient } from '../../../support/http/test-servers.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import { mainCases } from '../../../support/main-cases.ts'
import { collectWarnings } from '../warnings.ts'
import { SERVERS, startApp } from './controlled-app.ts'

const permits = (count: number) => ({ algorithm: 'concurrency', count, expires: '10m' })
const RULES = [
  { name: 'login', limits: [{ rate: '3/d' }] },
  { name: 'tokens', limits: [{ rate: '20000/month' }] },
  { name: 'plan', limits: [{ rate: '3000/d' }] },
  { name: 'jobs', limits: [permits(3)] },
  { name: 'single', limits: [permits(1)] },
  { name: 'daily-jobs', limits: [permits(1), { rate: '3/d' }] },
  { name: 'even', limits: [{ rate: '20/s', burst: 100, algorithm: 'leaky-bucket' }] },
  { name: 'slow', limits: [{ rate: '1/m', burst: 9, algorithm: 'leaky-bucket' }] },
  { name: 'shop', limits: [{ rate: '99/h' }], adapt: { down_to: '50%', when: { errors: '5%' } } },
]
const JOB = { rule: 'jobs', key: 'ann' }

const nodes = nodesToClose()
const warnings = collectWarnings()
const usedTokens = ({ used }: { used: number }) => used

/** The last request of an earlier test may end after its client, and then warns during this one. */
async function ownWarnings(): Promise<string[]> {
  return (await warnings.read()).filter((text) => !text.includes('is closed'))
}

async function repeat<Result>(times: number, run: () => Promise<Result>): Promise<Result[]> {
  const results: Result[] = []
  while (results.length < times) results.push(await run())
  return results
}

const sources = mainCases(1, ['client', 'node'] as const)
const cases = SERVERS.flatMap((server) => sources.map((source) => [server, source] as const))

async function startWithNode([server, source]: (typeof cases)[number], options: object) {
  const node = await nodes.create({ rules: RULES })
  const limiter = source === 'node' ? node.client : openClient(await node.listen('127.0.0.1:0'))
  const app = await startApp(server, { [source]: limiter, ...options })
  const ask = async (rule: string) => node.check({ rule, key: 'ann', cost: 0 })
  const taken = async (rule: string) => {
    const answer = await ask(rule)
    return answer.type === 'answer' ? answer.limit - answer.remaining : answer.detail
  }
  const refund = async () => {
    await limiter.refund(JOB)
  }
  return { ...app, node, limiter, ask, taken, refund }
}

describe.for(cases)('%s with a %s: count and permits', ([server, source]) => {
  const start = (options: object) => startWithNode([server, source], options)

  test.for([401, 200])('cancelled logins count if the handler then says %i', async (status) => {
    const app = await start({ rule: 'login', count: 'failed' })
    await repeat(10, async () => {
      const call = app.call()
      const handler = await call.handler
      await call.leave()
      handler?.respond(status)
    })
    expect(app.handled.length).toBe(3)
  })

  test.for([9_000, 20])(
    'a stream that its client leaves after %i tokens costs at least its estimate',
    async (used) => {
      const app = await start({ rule: 'tokens', cost: 1_000, count: usedTokens })
      const call = await app.begin()
      call.use(10)
      call.write()
      await call.leave()
      call.use(used)
      call.end()
      await expect.poll(() => app.taken('tokens')).toBe(Math.max(used, 1_000))
    },
  )

  test.for([
    ['default options', { rule: 'jobs' }],
    ['`all`', { all: [{ rule: 'tokens' }, { rule: 'jobs' }] }],
    ['`maxWaitMs`', { rule: 'jobs', maxWaitMs: 10 }],
    ['requests that count', { rule: 'jobs', count: 'successful' }],
    ['a number from `count`', { rule: 'jobs', count: (): number => 1 }],
    ['a number above the estimate', { rule: 'jobs', count: (): number => 5 }],
    [
      'one number for `all`',
      { all: [{ rule: 'tokens' }, { rule: 'jobs' }], count: (): number => 7 },
    ],
    ['a `count` that fails', { rule: 'jobs', count: (): string => 'many' }],
    ['a misspelt rule in `count`', { all: [{ rule: 'jobs' }], count: () => ({ job: 1 }) }],
  ] as const)('permits return with %s', async ([, options]) => {
    const app = await start(options)
    expect(await repeat(5, app.status)).toEqual([200, 200, 200, 200, 200])
    await expect.poll(() => app.taken('jobs')).toBe(0)
  })

  test.for([
    ['of the same rule', { rule: 'daily-jobs' }],
    ['of another step', { all: [{ rule: 'single' }, { rule: 'login' }] }],
    ['with `count`', { all: [{ rule: 'single' }, { rule: 'login' }], count: 'successful' }],
  ] as const)('tokens %s do not return with a permit', async ([, options]) => {
    const app = await start(options)
    expect(await repeat(4, app.status)).toEqual([200, 200, 200, 429])
  })

  test('a permit is held until the handler ends, and returns once', async () => {
    const app = await start({ rule: 'jobs' })
    const [left, failing, destroyed] = [await app.begin(), await app.begin(), await app.begin()]
    await left.leave()
    expect(await app.status()).toBe(429)
    left.respond(200)
    await expect.poll(() => app.taken('jobs')).toBe(2)
    failing.fail()
    expect((await failing.reply).status).toBe(500)
    await expect.poll(() => app.taken('jobs')).toBe(1)
    destroyed.destroy()
    await expect.poll(() => app.taken('jobs')).toBe(0)
  })

  test('a request that does not count returns its permit and the tokens beside it', async () => {
    const app = await start({ rule: 'daily-jobs', count: 'failed' })
    expect(await repeat(5, app.status)).toEqual([200, 200, 200, 200, 200])
  })

  test('handlers that never end their response return permits, and pay their tokens', async () => {
    const all = [{ rule: 'jobs' }, { rule: 'tokens', cost: 1_000 }]
    const app = await start({ all, count: ({ used }: { used: number }) => ({ tokens: used }) })
    if (server.startsWith('Fastify')) {
      // Express does not show that a handler has returned, so this takes half a minute there.
      const silent = await app.begin()
      silent.use(0)
      await silent.leave()
      silent.stop()
    }
    const [written, piped] = [await app.begin(), await app.begin()]
    written.use(20)
    written.write()
    piped.use(3_000)
    const stream = new PassThrough()
    piped.pipe(stream)
    stream.write('text')
    await delay(0)
    await Promise.all([written.leave(), piped.leave()])
    written.stop()
    await expect
      .poll(() => Promise.all([app.taken('jobs'), app.taken('tokens')]))
      .toEqual([0, server.startsWith('Fastify') ? 5_000 : 4_000])
  })
})

describe.for(cases)('%s with a %s: refunds of the app', ([server, source]) => {
  const start = () => startWithNode([server, source], { rule: 'jobs' })

  test('a refund of the own permit frees that of another request, too', async () => {
    const app = await start()
    const [refunding] = [await app.begin(), await app.begin(), await app.begin()]
    await app.refund()
    refunding.respond(200)
    await expect.poll(() => app.taken('jobs')).toBe(1)
  })

  test('a handler returns a permit that the app has taken with a check', async () => {
    const app = await start()
    await app.limiter.check(JOB)
    const call = await app.begin()
    await app.refund()
    call.respond(200)
    await expect.poll(() => app.taken('jobs')).toBe(0)
  })
})

describe.for(cases)('%s with a %s: waiting, adapt and costs', ([server, source]) => {
  const start = (options: object) => startWithNode([server, source], options)

  test.for([{}, { count: 'successful' }])(
    'a request whose client leaves while it waits is not handled: %j',
    async (options) => {
      const app = await start({ rule: 'single', maxWaitMs: 60_000, ...options })
      const first = await app.begin()
      const impatient = app.call()
      await impatient.arrived
      await impatient.leave()
      // A sidecar learns it a moment later, and would give it the next permit until then.
      await app.limiter.check({ rule: 'login', key: 'bob' })
      first.respond(200)
      expect(await app.status()).toBe(200)
      expect(app.handled.length).toBe(2)
    },
  )

  test('a leaky bucket spaces requests with `maxWaitMs` and `count`', async () => {
    const app = await start({ rule: 'even', maxWaitMs: 20_000, count: 'successful' })
    const startMs = performance.now()
    await Promise.all(Array.from({ length: 8 }, app.status))
    const early = app.handled.filter((ms, at) => ms - startMs < at * 50 - 5)
    expect([app.handled.length, early, await ownWarnings()]).toEqual([8, [], []])
  })

  test('a leaky bucket without `maxWaitMs` causes one warning', async () => {
    const app = await start({ rule: 'slow' })
    expect(await repeat(3, app.status)).toEqual([200, 200, 200])
    expect(await ownWarnings()).toEqual([expect.stringMatching(/"slow".*maxWaitMs/)])
  })

  test('`adapt` gets the time until a response begins, or its client leaves', async () => {
    const app = await start({ rule: 'shop' })
    // Answers have `adapt` after the first tick of the node.
    await expect.poll(() => app.ask('shop')).toHaveProperty('adapt.percent')
    const groups: LoadReport['requests'][number][] = []
    Object.assign(app.limiter, { report: ({ requests }: LoadReport) => groups.push(...requests) })
    const total = (field: 'count' | 'errors') =>
      groups.reduce((sum, group) => sum + (group[field] ?? 0), 0)
    const [stream, left, failing] = [await app.begin(), await app.begin(), await app.begin()]
    stream.write()
    await left.leave()
    failing.respond(503)
    // The stream is still open.
    await expect.poll(() => [total('count'), total('errors')]).toEqual([3, 1])
  })

  test.for([
    ['one rule', { rule: 'plan', cost: 4_000, count: usedTokens }],
    ['`all`', { all: [{ rule: 'login' }, { rule: 'plan', cost: 4_000 }], maxWaitMs: 100 }],
  ] as const)('a cost above the limit is a refusal that says why: %s', async ([, options]) => {
    const { status, body } = await (await start(options)).call().reply
    expect(status).toBe(429)
    expect(JSON.parse(body)).toMatchObject({
      code: 'quota_exceeded',
      detail: expect.stringMatching(/4000 tokens.*"plan"/),
      'violated-policies': ['plan'],
    })
  })
})
