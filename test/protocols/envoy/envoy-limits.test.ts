import { pino } from 'pino'
import { expect, test, vi } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { readRuleBook } from '../../../src/control/reload/rules-reloader.ts'
import { RolloutEditor } from '../../../src/control/rollouts/rollout-editor.ts'
import type { RateLimitRequest } from '../../../src/protocols/envoy/protocol.ts'
import { readEnvoySettings } from '../../../src/protocols/envoy/settings.ts'
import type { WholeMode } from '../../../src/rules/book/rule-book.ts'
import type { CheckObserver } from '../../../src/rules/evaluation/check-observer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { createMetrics } from '../../../src/telemetry/metrics/metrics.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { memoryLimits, memoryRollouts } from '../../support/limits/memory-limits.ts'
import { metricOf } from '../../support/telemetry/metric-values.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

const CONFIG = `
domain: shop
descriptors:
  - key: user
    rate_limit: { unit: minute, requests_per_unit: 2 }
    metadata: { owner: { team: 7, name: shop }, none: null }
  - key: user
    value: blocked
    metadata: { blocked: true }
    rate_limit: { unit: minute, requests_per_unit: 0 }
  - key: soft
    shadow_mode: true
    rate_limit: { unit: minute, requests_per_unit: 1 }
  - key: quota
    quota_mode: true
    rate_limit: { unit: minute, requests_per_unit: 1 }
    metadata: { owner: { team: 8, floor: 2 } }
  - key: file
    value: a*
    share_threshold: true
    rate_limit: { unit: minute, requests_per_unit: 1 }
`

async function start(variables: Record<string, string> = {}, mode?: WholeMode, config = CONFIG) {
  const { folder, write } = folderOfTest()
  write('a.yaml', config)
  const book = await readRuleBook([], {
    clock: { nowMs: () => 0 },
    log: pino({ level: 'silent' }),
    mode,
    envoy: { path: folder, mergesDomains: false },
  })
  const metrics = createMetrics({ book })
  const observed: string[] = []
  const observer: CheckObserver = {
    observe: ({ rule, reason }, { key }, cost) => observed.push(`${rule} ${key} ${cost} ${reason}`),
  }
  const node = new MemoryNode(book, { metrics, observer })
  const limits = node.envoyLimits(variables)
  return { limits, metrics, node, observed }
}

/** A call with a descriptor of one entry for each text, such as `user=ann`. */
function call(...descriptors: string[]): RateLimitRequest {
  return {
    domain: 'shop',
    hitsAddend: 0,
    descriptors: descriptors.map((text) => {
      const [key = '', value = ''] = text.split('=')
      return { entries: [{ key, value }] }
    }),
  }
}

test('a node that owns the keys answers without a promise', async () => {
  const { limits } = await start()
  expect(limits.shouldRateLimit(call('user=ann'))).toMatchObject({ overallCode: 'OK' })
  expect(limits.shouldRateLimit(call('user=ann', 'user=bob'))).toMatchObject({ overallCode: 'OK' })
})

const STOPPED = { STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT: 'true' }

test('a refused call can take nothing, also from limits that other nodes count', async () => {
  const { limits, node } = await start(STOPPED)
  node.remote.add('ann')
  const refused = limits.shouldRateLimit(call('user=ann', 'user=blocked'))
  node.deliver()
  const untouched = { code: 'OK', limitRemaining: 2 }
  expect(await refused).toMatchObject({
    overallCode: 'OVER_LIMIT',
    statuses: [untouched, { code: 'OVER_LIMIT', limitRemaining: 0 }],
  })
  node.remote.clear()
  expect(limits.shouldRateLimit(call('user=ann'))).toMatchObject({
    statuses: [{ limitRemaining: 1 }],
  })
})

test('the age of returned hits is a whole number, as messages between nodes need it', async () => {
  const { limits, node } = await start(STOPPED)
  for (let calls = 0; calls < 20; calls++) await limits.shouldRateLimit(call('user=eve'))
  const adjust = vi.spyOn(node.driver, 'adjust')
  await limits.shouldRateLimit(call('user=ann', 'user=bob', 'user=eve'))
  expect(
    adjust.mock.calls
      .filter(([action]) => action === 'undo')
      .map(([, { ageMs }]) => Number.isInteger(ageMs)),
  ).toEqual([true, true])
})

test('descriptors are counted under the names of their rules', async () => {
  const { limits, metrics } = await start()
  for (const text of [
    'user=ann',
    'user=ann',
    'user=ann',
    'user=blocked',
    'soft=x',
    'soft=x',
    'no=x',
  ])
    void limits.shouldRateLimit(call(text))
  const exposition = await metrics.exposition()
  const count = (result: string, rule: string) =>
    new RegExp(`checks_total\\{result="${result}",strategy="fixed-window",rule="${rule}"\\} (\\d+)`)
      .exec(exposition)
      ?.at(1)
  expect(count('allowed', 'shop.user.minute')).toBe('2')
  expect(count('denied', 'shop.user.minute')).toBe('1')
  expect(count('allowed', 'shop.soft.minute')).toBe('1')
  expect(count('shadow', 'shop.soft.minute')).toBe('1')
  expect(exposition).toContain('denials_total{reason="blocked",rule="shop.user.minute"} 1')
})

test('hits are counted under the names of envoyproxy/ratelimit', async () => {
  const descriptors = [
    {
      key: 'plan',
      value: '10.0.0.1',
      value_to_metric: true,
      rate_limit: { unit: 'hour', requests_per_unit: 100 },
    },
  ]
  const { limits, metrics } = await start(
    {},
    undefined,
    JSON.stringify({ domain: 'shop', descriptors }),
  )
  const ask = (hitsAddend: number) =>
    limits.shouldRateLimit({ ...call('plan=10.0.0.1'), hitsAddend })
  for (const hits of [70, 20, 30]) await ask(hits)
  await limits.shouldRateLimit({ ...call(), domain: '' })
  const exposition = await metrics.exposition()
  const labels = '{domain="shop",key1="plan_10_0_0_1"}'
  for (const [name, count] of Object.entries({ total: 120, near: 20, over: 20, within: 90 })) {
    const suffix = name === 'total' ? 'hits' : 'limit'
    const metric = `ratelimit_service_rate_limit_${name}_${suffix}${labels} ${count}`
    expect(exposition).toContain(metric)
  }
  expect(exposition).toContain('total_requests{grpc_method="ShouldRateLimit"} 4')
  expect(exposition).toContain('should_rate_limit_error{err_type="service_error"} 1')
})

test('the metrics have no API key that the limits name', async () => {
  const limit = { rate_limit: { unit: 'hour', requests_per_unit: 100 } }
  const descriptors = [
    { key: 'api_key', value: 'sk-secret-1', ...limit },
    { key: 'api_key', value: 'sk-secret-2', ...limit },
    { key: 'generic_key', value: 'search', ...limit },
  ]
  const { limits, metrics } = await start(
    {},
    undefined,
    JSON.stringify({ domain: 'shop', descriptors }),
  )
  for (const entries of ['api_key=sk-secret-1', 'api_key=sk-secret-2', 'generic_key=search'])
    await limits.shouldRateLimit(call(entries))
  const exposition = await metrics.exposition()
  expect(exposition).not.toContain('secret')
  expect(exposition).toContain('total_hits{domain="shop",key1="api_key"} 2')
  expect(exposition).toContain('total_hits{domain="shop",key1="generic_key_search"} 1')
})

test('the metrics name a domain that has no limits, such as a renamed one', async () => {
  const { limits, metrics } = await start()
  await limits.shouldRateLimit(call('nothing=a'))
  await limits.shouldRateLimit({ ...call('user=a'), domain: 'shopp' })
  expect((await metrics.exposition()).match(/^rate_limiter_unknown_rule.*/gm)).toEqual([
    'rate_limiter_unknown_rule_checks_total{rule="shopp"} 1',
  ])
})

test('the mode of the node applies', async () => {
  const shadow = await start({}, 'shadow')
  expect(shadow.limits.shouldRateLimit(call('user=blocked'))).toMatchObject({ overallCode: 'OK' })
  const off = await start({}, 'off')
  expect(off.limits.shouldRateLimit(call('user=blocked'))).toMatchObject({
    statuses: [{ code: 'OK', limitRemaining: 0 }],
  })
})

test('a call is refused if all its quotas are exceeded', async () => {
  const { limits } = await start()
  const codes = async (...descriptors: string[]) => {
    const answer = await limits.shouldRateLimit(call(...descriptors))
    if ('error' in answer) throw new Error(answer.message)
    return [answer.overallCode, ...answer.statuses.map(({ code }) => code)].join(' ')
  }
  expect(await codes('quota=a')).toBe('OK OK')
  expect(await codes('quota=a', 'quota=b')).toBe('OK OVER_LIMIT OK')
  expect(await codes('quota=a', 'quota=b')).toBe('OVER_LIMIT OVER_LIMIT OVER_LIMIT')
  expect(await codes('quota=a', 'user=ann')).toBe('OVER_LIMIT OVER_LIMIT OK')
})

test('with QUOTA_MODE, a descriptor without a limit is a quota that is never exceeded', async () => {
  const { limits } = await start({ QUOTA_MODE: 'true' })
  const refused = { overallCode: 'OVER_LIMIT' }
  expect(limits.shouldRateLimit(call('user=blocked'))).toMatchObject(refused)
  expect(limits.shouldRateLimit(call('user=blocked', 'other=x'))).toMatchObject({
    overallCode: 'OK',
  })
})

test('the period of a limit in a call can have several units', async () => {
  const { limits, node } = await start()
  const ask = (unitMultiplier: number | undefined) => {
    const limit = { requestsPerUnit: 1, unit: 'MINUTE', unitMultiplier } as const
    const descriptors = [{ entries: [{ key: 'user', value: 'ann' }], limit }]
    return limits.shouldRateLimit({ domain: 'shop', hitsAddend: 0, descriptors })
  }
  const currentLimit = { requestsPerUnit: 1, unit: 'MINUTE', unitMultiplier: 10 }
  expect(ask(10)).toMatchObject({ statuses: [{ code: 'OK', currentLimit }] })
  node.nowMs += 60_000
  expect(ask(10)).toMatchObject({ overallCode: 'OVER_LIMIT' })
  node.nowMs += 600_000
  expect(ask(10)).toMatchObject({ overallCode: 'OK' })
  const isZero = { error: 'INVALID_ARGUMENT', message: expect.stringContaining('is 0: remove it') }
  expect(ask(0)).toMatchObject(isZero)
  expect(ask(2 ** 32 - 1)).toMatchObject({ overallCode: 'OK' })
})

test('an exceeded quota is in the headers and the metadata, with its reset', async () => {
  const { limits } = await start({
    LIMIT_RESPONSE_HEADERS_ENABLED: 'true',
    RESPONSE_DYNAMIC_METADATA: 'true',
  })
  void limits.shouldRateLimit(call('quota=x'))
  expect(limits.shouldRateLimit(call('user=ann', 'quota=x'))).toMatchObject({
    overallCode: 'OVER_LIMIT',
    statuses: [{}, { code: 'OVER_LIMIT', limitRemaining: 0, durationUntilResetMs: 20_000 }],
    responseHeadersToAdd: [{ value: '1' }, { value: '0' }, { value: '20' }],
    dynamicMetadata: { quotaModeViolations: [1], quotaModeEnabled: true },
  })
})

test('the dynamic metadata has that of the descriptors that pass', async () => {
  const { limits } = await start({ RESPONSE_DYNAMIC_METADATA: 'true' })
  expect(limits.shouldRateLimit(call('user=ann', 'quota=x', 'user=blocked'))).toMatchObject({
    dynamicMetadata: { metadata: { owner: { team: 7, name: 'shop', floor: 2 } } },
  })
})

test('a limit in shadow mode is no quota', async () => {
  const { limits } = await start({ QUOTA_MODE: 'true', RESPONSE_DYNAMIC_METADATA: 'true' })
  void limits.shouldRateLimit(call('soft=x'))
  expect(limits.shouldRateLimit(call('soft=x'))).toEqual({
    overallCode: 'OK',
    statuses: [expect.objectContaining({ code: 'OK', durationUntilResetMs: 20_000 })],
    responseHeadersToAdd: [],
    dynamicMetadata: expect.not.objectContaining({ quotaModeViolations: [0] }),
  })
})

test('a value can be the exact text of a wildcard', async () => {
  const values = ['a*', 'ab*'].map((value, index) => ({
    key: 'path',
    value,
    rate_limit: { unit: 'hour', requests_per_unit: index + 1 },
  }))
  const config = JSON.stringify({ domain: 'shop', descriptors: values })
  const { limits } = await start({}, undefined, config)
  expect(limits.shouldRateLimit(call('path=ab*', 'path=abc'))).toMatchObject({
    statuses: [{ currentLimit: { requestsPerUnit: 2 } }, { currentLimit: { requestsPerUnit: 1 } }],
  })
})

test('a wildcard can be anywhere in a value, and several times', async () => {
  const limit = { unit: 'hour', requests_per_unit: 3 }
  const descriptors = [
    { key: 'path', value: '/v1/*/items', rate_limit: limit },
    { key: 'path', value: '/*/b/*/c', share_threshold: true, rate_limit: limit },
  ]
  const config = JSON.stringify({ domain: 'shop', descriptors })
  const { limits } = await start({}, undefined, config)
  const paths = ['/v1/a/items', '/v1/b/items', '/v1/items', '/a/b/1/c', '/b/b/2/c']
  const answer = limits.shouldRateLimit(call(...paths.map((path) => `path=${path}`)))
  const statuses = 'statuses' in answer ? answer.statuses : []
  expect(statuses.map(({ limitRemaining }) => limitRemaining)).toEqual([2, 2, 0, 2, 1])
})

test('a key can be a wildcard and have a value', async () => {
  const limit = { unit: 'hour', requests_per_unit: 3 }
  const descriptors = [
    { key: 'x-*', value: 'v', rate_limit: limit },
    { key: 'x-*', rate_limit: { ...limit, requests_per_unit: 5 } },
  ]
  const config = JSON.stringify({ domain: 'shop', descriptors })
  const { limits } = await start({}, undefined, config)
  expect(limits.shouldRateLimit(call('x-a=v', 'x-b=v', 'x-*=v', 'x-a=w'))).toMatchObject({
    statuses: [2, 2, 2, 4].map((limitRemaining) => ({ limitRemaining })),
  })
})

test('a limit in the call is not shared by several values', async () => {
  const { limits } = await start()
  const limit = { requestsPerUnit: 1, unit: 'MINUTE' } as const
  for (const value of ['a1', 'a2']) {
    const descriptors = [{ entries: [{ key: 'file', value }], limit }]
    const request = { domain: 'shop', hitsAddend: 0, descriptors }
    expect(limits.shouldRateLimit(request)).toMatchObject({ overallCode: 'OK' })
  }
})

test('a domain can have more keys than there can be rules', async () => {
  const descriptors = Array.from({ length: 1_000 }, (_, index) => ({
    key: `route-${index}`,
    rate_limit: { unit: index % 2 === 0 ? 'hour' : 'minute', requests_per_unit: 1 + (index % 3) },
  }))
  const config = JSON.stringify({ domain: 'shop', descriptors })
  const { limits, node } = await start({}, undefined, config)
  expect(node.book.definitions.map(({ name }) => name)).toEqual([
    'shop.hour',
    'shop.minute',
    'request-limits',
  ])
  const remaining = (text: string) => {
    const answer = limits.shouldRateLimit(call(text))
    return 'statuses' in answer ? answer.statuses[0]?.limitRemaining : answer
  }
  expect(remaining('route-2=a')).toBe(2)
  expect(remaining('route-2=a')).toBe(1)
  expect(remaining('route-2=b')).toBe(2)
  expect(remaining('route-8=a')).toBe(2)
  expect(remaining('route-5=a')).toBe(2)
})

test('the dynamic metadata can say who decided', async () => {
  const { limits } = await start({ RESPONSE_DYNAMIC_METADATA: 'decision' })
  expect(limits.shouldRateLimit(call('user=ann'))).toMatchObject({
    dynamicMetadata: {
      weir: { decidedBy: 'owner', consistency: 'exact', overshootBound: 0, node: 'n1' },
    },
  })
})

test('the dynamic metadata says if a decision is not exact', async () => {
  const { limits, node } = await start()
  expect(limits.shouldRateLimit(call('user=ann'))).toMatchObject({ dynamicMetadata: undefined })
  node.addDeadMember()
  expect(limits.shouldRateLimit(call('user=bob'))).toMatchObject({
    dynamicMetadata: { weir: { consistency: 'partitioned' } },
  })
})

test('settings can come from a file of variables', () => {
  expect(readEnvoySettings({ SHADOW_MODE: 'true\r', QUOTA_MODE: '"1"' })).toMatchObject({
    SHADOW_MODE: true,
    QUOTA_MODE: true,
  })
})

test('settings with other values are errors', () => {
  expect(() => readEnvoySettings({ SHADOW_MODE: 'yes' })).toThrow('neither true nor false')
  expect(() => readEnvoySettings({ LIMIT_LIMIT_HEADER: 'a b' })).toThrow('not the name')
})

test('the keys of descriptors are shown to the observer', async () => {
  const { limits, observed } = await start(STOPPED)
  for (let n = 0; n < 3; n++) await limits.shouldRateLimit(call('user=ann'))
  await limits.shouldRateLimit(call('soft=x', 'user=blocked', 'other=x'))
  for (let n = 0; n < 2; n++) await limits.shouldRateLimit(call('soft=x'))
  expect(observed).toEqual([
    'shop.user.minute ann 1 under_limit',
    'shop.user.minute ann 1 under_limit',
    'shop.user.minute ann 1 over_limit',
    'shop.user.minute blocked 1 blocked',
    'shop.soft.minute x 1 under_limit',
    'shop.soft.minute x 1 shadow',
  ])
})

test('limits that are set at run time apply to descriptors', async () => {
  const { limits, node } = await start()
  const editor = new LimitEditor(memoryLimits(node))
  const rule = 'shop.user.minute'
  await editor.set({ rule, key: 'ann', limits: [{ rate: '5/h' }] }, { author: '' })
  await editor.set({ rule, key: 'bob', limits: 'unlimited' }, { author: '' })
  await editor.set({ rule, key: 'blocked', limits: [{ rate: '3/m' }] }, { author: '' })
  expect(limits.shouldRateLimit(call('user=ann', 'user=bob', 'user=blocked'))).toMatchObject({
    statuses: [
      { currentLimit: { requestsPerUnit: 5, unit: 'HOUR' }, limitRemaining: 4 },
      { code: 'OK', limitRemaining: 0xffff_ffff },
      { currentLimit: { requestsPerUnit: 3, unit: 'MINUTE' }, limitRemaining: 2 },
    ],
  })
  await editor.set({ rule, limits: [{ rate: '7/m' }] }, { author: '' })
  expect(limits.shouldRateLimit(call('user=cid'))).toMatchObject({
    statuses: [{ currentLimit: { requestsPerUnit: 7 }, limitRemaining: 6 }],
  })
})

test('new limits can first apply to some values of a descriptor', async () => {
  const { limits, node } = await start()
  node.replica.tick(node.nowMs)
  const managed = memoryLimits(node)
  const rollouts = memoryRollouts(node, managed)
  const editor = new RolloutEditor(managed, rollouts)
  const change = { rule: 'shop.user.minute', limits: [{ rate: '9/m' }], observe: '1m' }
  expect(await editor.start(change, { author: '' })).toMatchObject({ type: 'edited' })
  const counts = new Map<number, number>()
  for (let user = 0; user < 500; user++) {
    const answer = limits.shouldRateLimit(call(`user=${user}`))
    const limit = 'statuses' in answer ? answer.statuses[0]?.currentLimit?.requestsPerUnit : 0
    counts.set(limit ?? 0, (counts.get(limit ?? 0) ?? 0) + 1)
  }
  rollouts.stop()
  expect([...counts.keys()].sort()).toEqual([2, 9])
  expect(counts.get(9)).toBeLessThan(100)
})

test('with SHADOW_MODE, the metrics count no denial, also under several rules', async () => {
  const rule = { match: { domain: 'shop' }, key: '{descriptor.user}', limits: [{ rate: '1/d' }] }
  const node = new MemoryNode(parseRulesValue(['a', 'b'].map((name) => ({ ...rule, name }))))
  const limits = node.envoyLimits({ SHADOW_MODE: 'true' })
  for (const _ of [1, 2]) await limits.shouldRateLimit(call('user=ann'))
  const exposition = await node.metrics.exposition()
  expect(metricOf(exposition, 'rate_limiter_denials_total')).toBe(0)
  expect(metricOf(exposition, 'rate_limiter_checks_total', 'result="shadow"')).toBe(2)
})
