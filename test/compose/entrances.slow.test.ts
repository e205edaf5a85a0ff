import Fastify from 'fastify'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { TopList } from '../../src/insight/keys/top/cluster-top-keys.ts'
import { Shedding } from '../../src/protocols/server/overload/shedding.ts'
import { rateLimit } from '../../src/sdk/middleware/fastify.ts'
import { RateLimitClient } from '../support/envoy/rate-limit-client.ts'
import { startTestNode, type TestNode } from '../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { RedisClient } from '../support/redis/redis-client.ts'
import { metricOf } from '../support/telemetry/metric-values.ts'
import { TraceCollector } from '../support/telemetry/trace-collector.ts'

// However a check arrives, operators see the same.

type Result = 'allowed' | 'refused' | 'overloaded'
type Ask = (key: string, headers?: { traceparent?: string }) => Promise<Result>

const ANY_PORT = '127.0.0.1:0'
const RULE = {
  name: 'api',
  match: { domain: 'shop' },
  key: '{descriptor.user}',
  limits: [{ rate: '2/m' }],
  limits_from_request: true,
}
const RESULTS: Readonly<Record<number, Result>> = {
  200: 'allowed',
  204: 'allowed',
  429: 'refused',
  503: 'overloaded',
}

const ENTRANCES: Readonly<Record<string, (node: TestNode) => Promise<Ask>>> = {
  async HTTP(node) {
    const url = await node.listen(ANY_PORT)
    return async (key, headers = {}) => {
      const { status } = await fetch(`${url}/v1/gate?rule=api&key=${key}`, { headers })
      return RESULTS[status] as Result
    }
  },
  async Envoy(node) {
    const envoy = new RateLimitClient(await node.listenRls(ANY_PORT))
    onTestFinished(() => envoy.close())
    return async (value, headers) => {
      const call = { domain: 'shop', descriptors: [{ entries: [{ key: 'user', value }] }] }
      const { error, overallCode } = await envoy.call(call, 30_000, headers)
      if (error === 'UNAVAILABLE') return 'overloaded'
      return overallCode === 'OK' ? 'allowed' : 'refused'
    }
  },
  async Redis(node) {
    const client = await RedisClient.open(await node.listenRedis(ANY_PORT))
    onTestFinished(() => void client.socket.destroy())
    return async (key) => {
      const reply = await client.send(`CL.THROTTLE ${key} 1 2 60`)
      if (reply instanceof Error && reply.message.startsWith('BUSY')) return 'overloaded'
      return (reply as number[])[0] === 0 ? 'allowed' : 'refused'
    }
  },
  async 'the library'(node) {
    return async (key, headers) => {
      const answer = await node.client.check({ rule: 'api', key }, headers)
      if (answer.failure?.code === 'unavailable') return 'overloaded'
      return answer.allowed ? 'allowed' : 'refused'
    }
  },
  async 'the middleware'(node) {
    const app = Fastify()
    onTestFinished(() => app.close())
    await app.register(rateLimit, {
      node: node.client,
      rule: 'api',
      key: ({ headers }) => `${headers.user}`,
    })
    app.get('/', () => 'hello')
    return async (user, headers) => {
      const { statusCode } = await app.inject({ url: '/', headers: { user, ...headers } })
      return RESULTS[statusCode] as Result
    }
  },
}

let collector: TraceCollector
beforeEach(async () => {
  collector = new TraceCollector()
  vi.stubEnv('OTEL_EXPORTER_OTLP_ENDPOINT', await collector.listen())
})
afterEach(() => {
  collector.close()
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

/** A node whose time stands still, and that always believes that its ticks are `lagMs` late. */
async function startNode(rule: object = RULE, lagMs = 0): Promise<TestNode> {
  const runs = vi.spyOn(Shedding.prototype, 'countIn')
  const clock = { nowMs: () => 1_800_000_000_000 }
  const node = await startTestNode({ rules: [rule], clock, tracing: true })
  onTestFinished(() => node.close())
  const shedding = runs.mock.contexts[0] as Shedding
  for (const atMs of [0, 1_000, 2_000]) shedding.observeLag(lagMs, atMs)
  vi.spyOn(shedding, 'observeLag').mockReturnValue()
  await vi.waitUntil(() => node.readiness().ready, { timeout: PATIENCE_MS })
  return node
}

async function metricsOf(node: TestNode) {
  const { body } = await node.admin.inject('/metrics')
  return {
    allowed: metricOf(body, 'rate_limiter_checks_total', 'result="allowed"'),
    checks: metricOf(body, 'rate_limiter_checks_total'),
    denials: metricOf(body, 'rate_limiter_denials_total'),
    timed: metricOf(body, 'rate_limiter_latency_seconds_count'),
    shed: metricOf(body, 'rate_limiter_shed_requests_total', 'priority="low"'),
  }
}

/** What `weir top` shows, as `rule key count`. */
async function topOf(node: TestNode, sort: 'used' | 'refused'): Promise<string[]> {
  const { rules } = (await node.admin.inject(`/api/v1/top?sort=${sort}`)).json<TopList>()
  return rules.flatMap(({ rule, keys }) => keys.map(({ key, count }) => `${rule} ${key} ${count}`))
}

/** A node sends its last spans when it closes. */
async function checkSpansOf(node: TestNode, count: number) {
  await node.close()
  await vi.waitUntil(() => collector.named('check').length >= count, { timeout: PATIENCE_MS })
  return collector.named('check')
}

const span = (decision: string, reason: string, remaining: number) => ({
  'weir.rule': 'api',
  'weir.decision': decision,
  'weir.reason': reason,
  'weir.decided_by': 'owner',
  'weir.owner': 'weir',
  'weir.node': 'weir',
  'weir.consistency': 'exact',
  'weir.overshoot_bound': 0,
  'weir.remaining': remaining,
})

describe.each(Object.entries(ENTRANCES))('checks through %s', (name, open) => {
  test('give the same metrics, top keys and spans', async () => {
    vi.stubEnv('OTEL_TRACES_SAMPLER', 'parentbased_always_on')
    const node = await startNode()
    const ask = await open(node)
    const results: Result[] = []
    for (const key of ['ann', 'ann', 'ann', 'ann', 'ann', 'bob']) results.push(await ask(key))
    expect(results).toEqual(['allowed', 'allowed', 'refused', 'refused', 'refused', 'allowed'])
    expect(await metricsOf(node)).toEqual({ allowed: 3, checks: 6, denials: 3, timed: 6, shed: 0 })
    expect(await topOf(node, 'used')).toEqual(['api ann 2', 'api bob 1'])
    expect(await topOf(node, 'refused')).toEqual(['api ann 3'])
    const refused = span('refused', 'over_limit', 0)
    expect((await checkSpansOf(node, 6)).map(({ attributes }) => attributes)).toEqual([
      span('allowed', 'under_limit', 1),
      span('allowed', 'under_limit', 0),
      refused,
      refused,
      refused,
      span('allowed', 'under_limit', 1),
    ])
  })

  // The protocol of Redis has no place for a trace.
  if (name !== 'Redis') {
    test('continue a sampled trace, and start none', async () => {
      const traceId = '0af7651916cd43dd8448eb211c80319c'
      const node = await startNode()
      const ask = await open(node)
      await ask('ann')
      await ask('bob', { traceparent: `00-${traceId}-b7ad6b7169203331-00` })
      await ask('eve', { traceparent: `00-${traceId}-b7ad6b7169203331-01` })
      expect(await checkSpansOf(node, 1)).toMatchObject([{ traceId }])
    })
  }

  test('are shed by an overloaded node if their rule has a low priority', async () => {
    const node = await startNode({ ...RULE, priority: 'low' }, 200)
    expect(await (await open(node))('ann')).toBe('overloaded')
    expect(await metricsOf(node)).toMatchObject({ allowed: 0, denials: 0, shed: 1 })
    expect(await topOf(node, 'refused')).toEqual([])
  })
})

describe('a node in an overloaded program', () => {
  const check = { rule: 'api', key: 'ann' }

  test('decides checks without a priority as usual', async () => {
    const node = await startNode(RULE, 10_000)
    expect(node.check(check)).toMatchObject({ allowed: true, remaining: 1 })
  })

  test('refuses checks and reservations with a low priority, and takes nothing', async () => {
    const node = await startNode(RULE, 200)
    const refusal = { allowed: false, retryAfterMs: 1_000, failure: { code: 'unavailable' } }
    expect(await node.client.check(check, { priority: 'low' })).toMatchObject(refusal)
    expect(await node.client.reserve(check, { priority: 'low' })).toMatchObject(refusal)
    expect(node.check(check)).toMatchObject({ remaining: 1 })
  })

  test('refuses nothing under a rule in shadow mode', async () => {
    const { client } = await startNode({ ...RULE, mode: 'shadow', priority: 'low' }, 200)
    const passed = { allowed: true, reason: 'shadow' }
    expect(await client.check(check)).toMatchObject(passed)
    expect(await client.reserve(check)).toMatchObject(passed)
    expect(await client.checkAll([check])).toMatchObject([passed])
    expect(await client.checkKeys({ rule: 'api', keys: ['a'] })).toMatchObject({ allowed: [true] })
  })
})

test('reservations and adjustments of the library are counted, and a reservation is traced', async () => {
  vi.stubEnv('OTEL_TRACES_SAMPLER', 'parentbased_always_on')
  const node = await startNode()
  const check = { rule: 'api', key: 'ann' }
  const reserved = await node.reserve({ ...check, cost: 2 })
  await node.settle('id' in reserved ? `${reserved.id}` : '', 1)
  expect(node.adjust('refund', check)).toMatchObject({ remaining: 2 })
  const { body } = await node.admin.inject('/metrics')
  for (const action of ['reserve', 'settle', 'refund']) {
    expect(metricOf(body, 'rate_limiter_adjustments_total', `"${action}"`), action).toBe(1)
  }
  expect(await checkSpansOf(node, 1)).toMatchObject([
    { attributes: span('allowed', 'under_limit', 0) },
  ])
})
