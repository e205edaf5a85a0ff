import { readFile } from 'node:fs/promises'
import { Registry } from 'prom-client'
import { describe, expect, test, vi } from 'vitest'
import { parseRulesValue } from '../../../../src/rules/loading/load.ts'
import { uncountedAnswer } from '../../../../src/runtime/checks/rule-evaluator.ts'
import { registerAdaptiveMetrics } from '../../../../src/telemetry/metrics/adaptive-metrics.ts'
import { registerComparisonMetrics } from '../../../../src/telemetry/metrics/comparison-metrics.ts'
import type { GaugeSource } from '../../../../src/telemetry/metrics/gauges.ts'
import { registerGauges } from '../../../../src/telemetry/metrics/gauges.ts'
import { createMetrics, type Metrics } from '../../../../src/telemetry/metrics/metrics.ts'
import { registerOvershootMetrics } from '../../../../src/telemetry/metrics/overshoot-metrics.ts'
import { registerUnusedQuotas } from '../../../../src/telemetry/metrics/quota-metrics.ts'
import { registerRolloutMetrics } from '../../../../src/telemetry/metrics/rollout-metrics.ts'
import {
  registerReadySidecar,
  registerStartProblem,
} from '../../../../src/telemetry/metrics/start-metrics.ts'
import { buildServers, postCheck, RULES } from '../../../support/http/http-servers.ts'
import { startTestNode } from '../../../support/in-process/test-node.ts'

const BOOK = parseRulesValue(RULES)

/** Rules with every algorithm, and with every reason not to count. */
const EVERY_WAY = {
  tiers: {
    free: { limits: [{ rate: '1/h', algorithm: 'fixed-window' }] },
    paid: { limits: [{ rate: '9/h', algorithm: 'sliding-window' }] },
  },
  rules: [
    {
      name: 'two',
      limits: [{ rate: '2/m' }, { rate: '3/h', algorithm: 'leaky-bucket' }],
    },
    { name: 'tiered', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'month', limits: [{ rate: '1/month' }] },
    { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '30s' }] },
    { name: 'resting', mode: 'off', limits: [{ rate: '1/m' }] },
    {
      name: 'tried',
      mode: 'shadow',
      match: { path: '/tried' },
      key: '{header.x-user}',
      limits: [{ rate: '1/m', algorithm: 'sliding-window' }],
    },
    { name: 'keyed', match: { path: '/keyed' }, key: '{header.x-user}', limits: [{ rate: '1/m' }] },
    { name: 'both', match: { path: '/keyed' }, key: '{ip}', limits: [{ rate: '1/month' }] },
  ],
  overrides: [{ rule: 'month', key: 'boss', limits: 'unlimited' }],
}

const GAUGES: GaugeSource = {
  keyCount: () => 42,
  usedRatios: () => new Map([['per-user', 1.2]]),
  peersByState: () =>
    new Map([
      ['active', 2],
      ['dead', 0],
    ]),
  partitionWeight: () => 2 / 3,
  members: () => [{ name: 'n2', release: '0.1.0', protocolVersion: 1, region: 'eu' }],
  allotments: () => ({ held: 0, keys: 0 }),
  hasLostCopies: () => false,
  isRefused: () => false,
  clockErrorMs: () => -1_500,
  clockOffsetsMs: () =>
    new Map([
      ['n2', -12],
      ['n3', 250],
    ]),
}

const PAGE = new URL('../../../../docs/reference/metrics.md', import.meta.url)

/** The values of an exposition by `name{labels}`. */
function samples(exposition: string): Map<string, number> {
  const lines = exposition.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
  return new Map(
    lines.map((line) => {
      const space = line.lastIndexOf(' ')
      return [line.slice(0, space), Number(line.slice(space + 1))]
    }),
  )
}

function checks(result: string, rule: string, strategy = 'token-bucket'): string {
  return `rate_limiter_checks_total{result="${result}",strategy="${strategy}",rule="${rule}"}`
}

function denials(reason: string, rule: string): string {
  return `rate_limiter_denials_total{reason="${reason}",rule="${rule}"}`
}

/** The series of these metrics that are above 0. */
async function counted(
  metrics: Pick<Metrics, 'exposition'>,
  name: RegExp,
): Promise<Record<string, number>> {
  const all = samples(await metrics.exposition())
  return Object.fromEntries([...all].filter(([series, count]) => name.test(series) && count > 0))
}

describe('the reference of metrics', () => {
  test('lists every metric with its type and labels', async () => {
    const registry = new Registry()
    const metrics = createMetrics({ book: BOOK, registry, isRemote: () => false })
    registerGauges(metrics.registry, GAUGES)
    const counts = { checks: 1, refused: 0, failed: 0, slow: 0 }
    const groups = { canaries: counts, others: counts }
    registerRolloutMetrics(metrics.registry, () => [
      { of: 'rule per-user', state: 'running', ...groups },
    ])
    const pairs = { bothAllow: 1, bothDeny: 0, onlyWeirDenies: 0, onlyOtherDenies: 0 }
    registerComparisonMetrics(metrics.registry, () => new Map([['per-user', pairs]]))
    registerAdaptiveMetrics(metrics.registry, () => [
      { rule: 'per-user', percent: 70, wantedPercent: 70 },
    ])
    registerUnusedQuotas(metrics.registry, () => [{ rule: 'per-user', rate: 2, allowed: 1 }])
    registerOvershootMetrics(metrics.registry, () => [
      { rule: 'per-user', checks: 1, forwarded: { cap: 1 } },
    ])
    registerStartProblem(metrics.registry, () => 'dns')
    registerReadySidecar(metrics.registry, () => true)
    metrics.quotas.countRequests('per-user', 1, 0)
    metrics.checks.countRejection('renamed')
    const exported = (await registry.getMetricsAsJSON()).map(({ name, type, values }) => {
      const labels = new Set(values.flatMap((value) => Object.keys(value.labels)))
      return `${name} ${type} ${[...labels].filter((label) => label !== 'le').sort()}`
    })
    const page = await readFile(PAGE, 'utf8')
    const documented = [...page.matchAll(/^\| `(\w+)` \| (\w+) \| (.*?) ?\| .+ \|$/gm)].map(
      ([, name, type, labels = '']) => {
        const own = [...labels.matchAll(/`(\w+)`/g)].map(([, label]) => label).sort()
        return `${name} ${type} ${own}`
      },
    )
    // Another program defines these.
    const isForeign = (metric: string) => metric.startsWith('ratelimit_service_')
    expect(documented.sort()).toEqual(exported.filter((metric) => !isForeign(metric)).sort())
    for (const metric of exported.filter(isForeign)) {
      expect(page).toContain(`\`${metric.split(' ')[0]}\``)
    }
  })

  test('lists every value of fixed labels', async () => {
    const page = await readFile(PAGE, 'utf8')
    const exposition = await createMetrics({ book: parseRulesValue(EVERY_WAY) }).exposition()
    const words = [
      ...exposition.matchAll(/(?:reason|result|path|direction|strategy|action)="([\w-]+)"/g),
    ]
    expect(words.length).toBeGreaterThan(10)
    for (const [, word] of words) expect(page).toContain(`\`${word}\``)
  })
})

describe('checks over HTTP', () => {
  test('are counted by result and rule, single or in a batch', async () => {
    const { data, metrics } = buildServers()
    const check = { rule: 'per-user', key: 'a' }
    await postCheck(data, { checks: [check, check, check, check, { rule: 'nobody', key: 'a' }] })
    await postCheck(data, check)
    await postCheck(data, { ...check, cost: 100 })
    await postCheck(data, { rule: 'login', key: 'a' })
    const read = samples(await metrics.exposition())
    expect(read.get(checks('allowed', 'per-user'))).toBe(3)
    expect(read.get(checks('denied', 'per-user'))).toBe(2)
    expect(read.get(checks('rejected', 'per-user', 'none'))).toBe(1)
    expect(read.get(checks('allowed', 'login'))).toBe(1)
    expect(read.get(checks('rejected', '', 'none'))).toBe(1)
    expect(read.get('rate_limiter_denials_total{reason="over_limit",rule="per-user"}')).toBe(2)
  })

  test('are timed once per request, separately for local and forwarded ones', async () => {
    const { data, metrics, node } = buildServers()
    node.remote.add('far')
    await postCheck(data, { rule: 'per-user', key: 'a' })
    const far = postCheck(data, {
      checks: [
        { rule: 'per-user', key: 'far' },
        { rule: 'per-user', key: 'b' },
      ],
    })
    await expect.poll(() => node.waiting).toBe(1)
    node.deliver()
    await far
    const read = samples(await metrics.exposition())
    const name = 'rate_limiter_latency_seconds_count{strategy="token-bucket",path='
    expect(read.get(`${name}"local"}`)).toBe(1)
    expect(read.get(`${name}"forwarded"}`)).toBe(1)
  })

  test('are timed by strategy, and batches with several as mixed', async () => {
    const { data, metrics } = buildServers({ rules: EVERY_WAY })
    const month = { rule: 'month', key: 'a', cost: 0 }
    await postCheck(data, month)
    await postCheck(data, { checks: [month, month] })
    await postCheck(data, { checks: [month, { rule: 'two', key: 'a' }] })
    await postCheck(data, { rule: 'nobody', key: 'a' })
    const name = 'rate_limiter_latency_seconds_count'
    expect(await counted(metrics, /latency_seconds_count/)).toEqual({
      [`${name}{strategy="calendar-window",path="local"}`]: 2,
      [`${name}{strategy="mixed",path="local"}`]: 1,
      [`${name}{strategy="none",path="local"}`]: 1,
    })
  })

  test('create no series for a key, and at most 17 for unknown rules', async () => {
    const { data, metrics } = buildServers()
    const before = samples(await metrics.exposition()).size
    for (let i = 0; i < 40; i++) {
      await postCheck(data, { rule: `rule-${i}`, key: `key-${i}` })
      await postCheck(data, { rule: 'per-user', key: `key-${i}` })
    }
    expect(samples(await metrics.exposition()).size).toBe(before + 17)
  })
})

describe('a check is counted with the algorithm', () => {
  const CHECKS = /^rate_limiter_(checks|denials)_total/

  test('of the limit that decided', async () => {
    const { data, metrics, node } = buildServers({ rules: EVERY_WAY })
    const two = { rule: 'two', key: 'a' }
    await postCheck(data, { checks: [two, two, two] })
    node.nowMs += 60_000
    await postCheck(data, { checks: [two, two] })
    expect(await counted(metrics, CHECKS)).toEqual({
      [checks('allowed', 'two', 'token-bucket')]: 2,
      [checks('denied', 'two', 'token-bucket')]: 1,
      [checks('allowed', 'two', 'leaky-bucket')]: 1,
      [checks('denied', 'two', 'leaky-bucket')]: 1,
      [denials('over_limit', 'two')]: 2,
    })
  })

  test('of the tier that applies', async () => {
    const { data, metrics } = buildServers({ rules: EVERY_WAY })
    const check = { rule: 'tiered', key: 'a' }
    await postCheck(data, { checks: [check, check, { ...check, descriptors: { plan: 'paid' } }] })
    expect(await counted(metrics, CHECKS)).toEqual({
      [checks('allowed', 'tiered', 'fixed-window')]: 1,
      [checks('denied', 'tiered', 'fixed-window')]: 1,
      [checks('allowed', 'tiered', 'sliding-window')]: 1,
      [denials('over_limit', 'tiered')]: 1,
    })
  })

  test('none if nothing was counted: off, unlimited, without a rule, or invalid', async () => {
    const { data, metrics } = buildServers({ rules: EVERY_WAY })
    await postCheck(data, {
      checks: [
        { rule: 'resting', key: 'a' },
        { rule: 'month', key: 'boss' },
        { descriptors: {}, path: '/elsewhere' },
        { rule: 'month', key: 'a', cost: 2 },
        { rule: 'nobody', key: 'a' },
      ],
    })
    expect(await counted(metrics, CHECKS)).toEqual({
      [checks('allowed', 'resting', 'none')]: 1,
      [checks('allowed', 'month', 'none')]: 1,
      [checks('allowed', '', 'none')]: 1,
      [checks('rejected', 'month', 'none')]: 1,
      [checks('rejected', '', 'none')]: 1,
    })
  })
})

describe('checks of requests are counted by the result of each matching rule', () => {
  const asked = (path: string, more: Record<string, string> = {}) => ({
    'x-forwarded-method': 'GET',
    'x-forwarded-uri': path,
    ...more,
  })
  const EXPECTED = {
    // Once without a user, and twice with the same one.
    [checks('denied', 'keyed', 'none')]: 1,
    [denials('key_missing', 'keyed')]: 1,
    [checks('allowed', 'keyed', 'token-bucket')]: 1,
    [checks('denied', 'keyed', 'token-bucket')]: 1,
    [denials('over_limit', 'keyed')]: 1,
    // Its tokens are given back when the other rule denies.
    [checks('allowed', 'both', 'calendar-window')]: 2,
    [checks('denied', 'both', 'calendar-window')]: 1,
    [denials('over_limit', 'both')]: 1,
    [checks('shadow', 'tried', 'none')]: 1,
    [checks('allowed', 'tried', 'sliding-window')]: 1,
    [checks('shadow', 'tried', 'sliding-window')]: 1,
  }
  const USER = { 'x-user': 'a' }
  const REQUESTS = [
    ['/keyed', {}],
    ['/keyed', USER],
    ['/keyed', USER],
    ['/tried', {}],
    ['/tried', USER],
    ['/tried', USER],
  ] as const

  test('by a proxy', async () => {
    const { data, metrics } = buildServers({ rules: EVERY_WAY })
    for (const [path, more] of REQUESTS) {
      await data.inject({ url: '/v1/forward-auth', headers: asked(path, more) })
    }
    expect(await counted(metrics, /^rate_limiter_(checks|denials)_total/)).toEqual(EXPECTED)
  })

  test('in a batch', async () => {
    const { data, metrics } = buildServers({ rules: EVERY_WAY })
    const ip = '127.0.0.1'
    await postCheck(data, {
      checks: REQUESTS.map(([path, headers]) => ({ descriptors: {}, path, ip, headers })),
    })
    expect(await counted(metrics, /^rate_limiter_(checks|denials)_total/)).toEqual(EXPECTED)
  })
})

test('an overloaded node has its own denial reason', async () => {
  const { data, metrics } = buildServers({ keysMax: 1 })
  await postCheck(data, { rule: 'per-user', key: 'b', cost: 3 })
  await postCheck(data, { rule: 'per-user', key: 'a' })
  await data.inject('/v1/gate?rule=per-user&key=a')
  expect(await counted(metrics, /denials_total/)).toEqual({
    [denials('overloaded', 'per-user')]: 2,
  })
})

test('inexact answers are counted, with the highest overshoot that they allow', async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const metrics = createMetrics({ book: BOOK })
  const answer = {
    ...uncountedAnswer('n1', 'per-user', 'under_limit'),
    consistency: 'degraded',
  } as const
  metrics.checks.countAnswer({ ...answer, overshootBound: 5 })
  metrics.checks.countAnswer({ ...answer, overshootBound: 3 })
  metrics.checks.countAnswer({ ...answer, consistency: 'exact' })
  const bound = 'rate_limiter_overshoot_bound_tokens{rule="per-user"}'
  expect(await counted(metrics, /inexact|overshoot/)).toEqual({
    'rate_limiter_inexact_answers_total{consistency="degraded",rule="per-user"}': 2,
    [bound]: 5,
  })
  vi.advanceTimersByTime(60_001)
  expect(await counted(metrics, /overshoot/)).toEqual({})
  vi.useRealTimers()
})

test('adjustments are counted by action, and the checks of reservations also as checks', async () => {
  const node = await startTestNode({ rules: EVERY_WAY, clock: { nowMs: () => 1_700_000_000_000 } })
  const post = async (url: string, body: object, server = node.app) =>
    (await server.inject({ method: 'POST', url, payload: body })).json()
  const job = { rule: 'jobs', key: 'a' }
  const { reservation } = await post('/v1/reserve', job)
  await post('/v1/reserve', job)
  await post('/v1/reserve', { ...job, cost: 9 })
  await post('/v1/settle', { reservation, cost: 0 })
  await post('/v1/settle', { reservation, cost: 0 })
  await post('/v1/settle', { reservation: 'x', cost: 0 })
  const month = { rule: 'month', key: 'a' }
  await post('/v1/penalty', month)
  await post('/v1/refund', month)
  await post('/v1/refund', month)
  await post('/v1/refund', { rule: 'nobody', key: 'a' })
  await post('/v1/reset', month, node.admin)
  const exposition = async () => (await node.app.inject('/metrics')).body
  const all = await counted({ exposition }, /^rate_limiter_(adjustments|checks)_total/)
  await node.close()
  const done = (action: string, rule: string) =>
    `rate_limiter_adjustments_total{action="${action}",rule="${rule}"}`
  expect(all).toEqual({
    [checks('allowed', 'jobs', 'concurrency')]: 1,
    [checks('denied', 'jobs', 'concurrency')]: 1,
    [checks('rejected', 'jobs', 'none')]: 1,
    [done('reserve', 'jobs')]: 1,
    [done('settle', 'jobs')]: 1,
    [done('penalty', 'month')]: 1,
    [done('refund', 'month')]: 2,
    [done('reset', 'month')]: 1,
  })
})

test('reading metrics does not change them', async () => {
  const { data, metrics } = buildServers()
  await postCheck(data, { rule: 'per-user', key: 'a' })
  expect(await metrics.exposition()).toBe(await metrics.exposition())
})

test('cluster events are counted', async () => {
  const metrics = createMetrics({ book: BOOK })
  metrics.countGossip('sent', 100)
  metrics.countGossip('sent', 50)
  metrics.countGossip('received', 7)
  metrics.recordForward('answered', 0.002)
  metrics.recordForward('timeout', 0.15)
  metrics.countFallback('owner_unreachable')
  metrics.countMalformedFrame('shape')
  metrics.countEvictedKeys(3)
  metrics.countRingChange()
  metrics.observeTick(0.3, 0)
  registerGauges(metrics.registry, GAUGES)
  expect(Object.fromEntries(samples(await metrics.exposition()))).toMatchObject({
    'rate_limiter_member_info{node="n2",release="0.1.0",protocol="1"}': 1,
    'rate_limiter_gossip_messages_total{direction="sent"}': 2,
    'rate_limiter_gossip_bytes_total{direction="sent"}': 150,
    'rate_limiter_gossip_bytes_total{direction="received"}': 7,
    'rate_limiter_forward_total{result="answered"}': 1,
    'rate_limiter_forward_total{result="timeout"}': 1,
    rate_limiter_forward_seconds_count: 1,
    'rate_limiter_fallbacks_total{reason="owner_unreachable"}': 1,
    'rate_limiter_malformed_frames_total{reason="shape"}': 1,
    rate_limiter_keys_evicted_total: 3,
    rate_limiter_ring_changes_total: 1,
    rate_limiter_event_loop_lag_seconds_sum: 0.3,
    rate_limiter_keys: 42,
    'rate_limiter_peers{state="active"}': 2,
    'rate_limiter_peers{state="dead"}': 0,
    rate_limiter_partition_weight: 2 / 3,
    'rate_limiter_clock_offset_seconds{peer="n2"}': -0.012,
    'rate_limiter_clock_offset_seconds{peer="n3"}': 0.25,
  })
})
