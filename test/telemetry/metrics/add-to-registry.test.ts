import {
  AggregatorRegistry,
  Counter,
  collectDefaultMetrics,
  type OpenMetricsContentType,
  Registry,
  register,
} from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../../src/compose/start-node.ts'
import { addToRegistry } from '../../../src/telemetry/metrics/add-to-registry.ts'
import type { Metrics } from '../../../src/telemetry/metrics/metrics.ts'
import { metricOf } from '../../support/telemetry/metric-values.ts'

/** Those of a complete node that has evicted so many keys. They no longer change by themselves. */
async function metricsWith(evicted: number): Promise<Metrics> {
  const rules = [{ name: 'api', limits: [{ rate: '10/d' }] }]
  const runs = await startNode({ rules, clock: { nowMs: () => 1_800_000_000_000 } })
  await runs.close()
  const { metrics } = runs.current
  metrics.countEvictedKeys(evicted)
  metrics.recordForward('answered', 0.002)
  return metrics
}

const EVICTED = 'rate_limiter_keys_evicted_total'
const samplesIn = (text: string) => text.match(/^[^#\n].*/gm)

test('the registry shows what the node itself shows, and the global one nothing', async () => {
  const metrics = await metricsWith(3)
  const registry = new Registry()
  addToRegistry(registry, () => metrics)
  registry.resetMetrics()
  expect(await registry.metrics()).toBe(await metrics.exposition())
  expect(metricOf(await registry.metrics(), EVICTED)).toBe(3)
  expect(register.getMetricsAsArray()).toEqual([])
})

test('the registry follows a node that starts again', async () => {
  let metrics = await metricsWith(3)
  const registry = new Registry()
  addToRegistry(registry, () => metrics)
  metrics = await metricsWith(5)
  expect(metricOf(await registry.metrics(), EVICTED)).toBe(5)
})

test.each(['before', 'after'])('the default metrics can be added %s the node', async (when) => {
  const metrics = await metricsWith(3)
  onTestFinished(() => register.clear())
  if (when === 'before') collectDefaultMetrics()
  const added = addToRegistry(register, () => metrics)
  if (when === 'after') collectDefaultMetrics()
  expect(await register.metrics()).toContain(`${EVICTED} 3`)
  added.close()
  expect(await register.metrics()).toContain('process_cpu_seconds_total')
  expect(await register.metrics()).not.toMatch(/^rate_?limit/m)
})

test("default labels appear in the registry, and not in the node's own metrics", async () => {
  const metrics = await metricsWith(3)
  const own = await metrics.exposition()
  const registry = new Registry()
  registry.setDefaultLabels({ app: 'shop' })
  addToRegistry(registry, () => metrics)
  await registry.getMetricsAsJSON()
  const samples = samplesIn(await registry.metrics())
  expect(samples?.filter((line) => !line.includes('app="shop"'))).toEqual([])
  expect(await metrics.exposition()).toBe(own)
})

test('OpenMetrics has the same series at each scrape, and none after the close', async () => {
  const metrics = await metricsWith(3)
  const own = await metrics.exposition()
  const registry = new Registry<OpenMetricsContentType>()
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE)
  const added = addToRegistry(registry, () => metrics)
  expect(samplesIn(await registry.metrics())).toEqual(samplesIn(own))
  expect(samplesIn(await registry.metrics())).toEqual(samplesIn(own))
  expect(await registry.metrics()).toContain('# TYPE rate_limiter_keys_evicted counter')
  expect(await metrics.exposition()).toBe(own)
  added.close()
  expect(registry.getMetricsAsArray()).toEqual([])
})

test('the counts of workers add up, and their gauges keep the meaning that alerts expect', async () => {
  const workers = [await metricsWith(3), await metricsWith(5)]
  workers[1]?.countReload('refused')
  const reports = workers.map(async (metrics) => {
    const registry = new Registry()
    addToRegistry(registry, () => metrics)
    // As `node:cluster` sends it.
    return JSON.parse(JSON.stringify(await registry.getMetricsAsJSON()))
  })
  const text = await AggregatorRegistry.aggregate(await Promise.all(reports)).metrics()
  expect(metricOf(text, EVICTED)).toBe(8)
  expect(metricOf(text, 'rate_limiter_forward_seconds_count')).toBe(2)
  expect(metricOf(text, 'rate_limiter_partition_weight')).toBe(1)
  expect(metricOf(text, 'rate_limiter_config_info')).toBe(1)
  expect(metricOf(text, 'rate_limiter_config_last_reload_successful')).toBe(0)
})

test('a second node is refused until the first is closed', async () => {
  const [first, second] = [await metricsWith(3), await metricsWith(5)]
  const registry = new Registry()
  const added = addToRegistry(registry, () => first)
  expect(() => addToRegistry(registry, () => second)).toThrow(/close that node first/)
  expect(metricOf(await registry.metrics(), EVICTED)).toBe(3)
  added.close()
  addToRegistry(registry, () => second)
  added.close()
  expect(metricOf(await registry.metrics(), EVICTED)).toBe(5)
})

test('a name that the application uses is refused, and nothing is added', async () => {
  const metrics = await metricsWith(3)
  const registry = new Registry()
  const own = new Counter({ name: EVICTED, help: 'Of the application.', registers: [registry] })
  expect(() => addToRegistry(registry, () => metrics)).toThrow(`has the metric ${EVICTED}`)
  expect(registry.getMetricsAsArray()).toEqual([own])
})

test('the whole package in place of its registry is refused', async () => {
  const metrics = await metricsWith(3)
  const promClient = (await import('prom-client')) as never
  expect(() => addToRegistry(promClient, () => metrics)).toThrow(/must be a Registry/)
})
