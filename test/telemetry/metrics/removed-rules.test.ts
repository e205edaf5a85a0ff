import { expect, test } from 'vitest'
import { addEnvoyRules, NO_RULES } from '../../../src/rules/envoy/envoy-rules.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { createMetrics } from '../../../src/telemetry/metrics/metrics.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { metricOf } from '../../support/telemetry/metric-values.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

const rulesNamed = (...names: string[]) => {
  const rules = names.map((name) => ({ name, limits: [{ rate: '100/s' }], overshoot: '1/node' }))
  return { version: 1, rules }
}

test('the series of Envoy quotas end with their rule', async () => {
  const metrics = createMetrics({ book: parseRulesValue(rulesNamed('kept', 'removed')) })
  for (const rule of ['kept', 'removed']) metrics.quotas.countRequests(rule, 2, 1)
  metrics.setRules(parseRulesValue(rulesNamed('kept')))
  const text = await metrics.exposition()
  expect(text.match(/.*rule="removed".*/g)).toBeNull()
  expect(metricOf(text, 'rate_limiter_quota_requests_total')).toBe(3)
})

test("the series of Envoy's descriptors end with their limit", async () => {
  const { write } = folderOfTest()
  const bookWith = (...values: string[]) => {
    const rate_limit = { unit: 'second', requests_per_unit: 5 }
    const descriptors = values.map((value) => ({
      key: 'path',
      value,
      value_to_metric: true,
      rate_limit,
    }))
    const config = { domain: 'edge', descriptors: [{ key: 'user', descriptors }] }
    const path = write('limits.yaml', JSON.stringify(config))
    return addEnvoyRules(NO_RULES, { path, mergesDomains: false })
  }
  const metrics = createMetrics({ book: await bookWith('kept', 'removed') })
  const hits = { hits: 1, limit: 5, before: 0, isShadow: false, nearRatio: 0.8 }
  for (const key of ['path_kept', 'path_removed'])
    metrics.envoy.countHits('edge', ['user', key], hits)
  metrics.setRules(await bookWith('kept'))
  const text = await metrics.exposition()
  expect(text.match(/.*path_removed.*/g)).toBeNull()
  expect(metricOf(text, 'ratelimit_service_rate_limit_total_hits')).toBe(1)
})

test('the counts of forwarded checks end with their rule', async () => {
  const cluster = await MemoryCluster.start(1, rulesNamed('kept', 'removed'))
  const { forwards } = cluster.node().driver.core.overshoot
  for (const counter of ['kept', 'kept@former-tier', 'removed']) forwards.add(counter, 'cap')
  await cluster.reload(rulesNamed('kept'))
  await cluster.pause(61_000)
  expect([...forwards.byRule]).toEqual([['kept', new Map([['cap', 2]])]])
})

test('no series has a former name of a rule that was renamed while in use', async () => {
  const rulesOf = (name: string) => ({
    tiers: { free: { limits: [{ rate: '100/month' }] } },
    rules: [
      { name, limits: [{ rate: '100/h' }], overshoot: '1/node', block: '1h' },
      { name: `${name}-tiers`, tier: '{descriptor.plan}', tier_default: 'free' },
    ],
  })
  const cluster = await MemoryCluster.start(1, rulesOf('name-0'))
  for (let count = 1; count <= 97; count++) {
    for (const { name } of cluster.node().driver.book.definitions)
      await cluster.check({ rule: name, key: 'alice' })
    await cluster.reload(rulesOf(`name-${count}`))
  }
  const text = await cluster.node().metrics.exposition()
  expect(text).toContain('rate_limiter_used_ratio{rule="name-97"}')
  expect([...new Set(text.match(/name-\d+/g))]).toEqual(['name-97'])
})
