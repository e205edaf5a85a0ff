import type { ApplicationRegistry } from './application-registry.ts'
import type { MetricName } from './metric-texts.ts'
import type { MetricFamily, Metrics } from './metrics.ts'

/**
 * How prom-client's `AggregatorRegistry` joins the gauges of several workers. The others describe the
 * whole cluster or are worst when they are high, so it takes their maximum.
 */
const GAUGE_AGGREGATORS: ReadonlyMap<string, string> = new Map<MetricName, string>([
  ['rate_limiter_keys', 'sum'],
  ['rate_limiter_held_parts', 'sum'],
  ['rate_limiter_divided_keys', 'sum'],
  ['rate_limiter_damaged_files', 'sum'],
  ['rate_limiter_partition_weight', 'min'],
  ['rate_limiter_adaptive_ratio', 'min'],
  ['rate_limiter_config_last_reload_successful', 'min'],
  ['rate_limiter_snapshot_timestamp_seconds', 'min'],
  ['rate_limiter_clock_error_seconds', 'average'],
  ['rate_limiter_clock_offset_seconds', 'average'],
  ['rate_limiter_quota_unused_ratio', 'average'],
])

/**
 * Shows the metrics of a node in a registry of the application, until `close`. `current` is asked at
 * each scrape, because a node replaces its metrics when it starts again within its process.
 *
 * @throws Error if this is no registry, or if it has one of the names. Nothing is added then.
 */
export function addToRegistry(
  registry: ApplicationRegistry,
  current: () => Metrics,
): { close(): void } {
  if (typeof registry?.registerMetric !== 'function') {
    throw new Error(
      "registry: must be a Registry of prom-client, as in: import { register } from 'prom-client'",
    )
  }
  const { families } = current()
  const taken = families.find(({ name }) => registry.getSingleMetric(name) !== undefined)
  if (taken !== undefined) {
    throw new Error(
      `registry: already has the metric ${taken.name}, of another open node or of the application: close that node first, or give each node a Registry of its own`,
    )
  }
  const added = new Map(families.map((family) => [family.name, viewOf(family, registry, current)]))
  for (const view of added.values()) registry.registerMetric(view as never)
  return {
    close() {
      for (const [name, view] of added) {
        if (registry.getSingleMetric(name) === view) registry.removeSingleMetric(name)
      }
    },
  }
}

/**
 * What a registry uses of a metric. It gets copies, because it changes them: for OpenMetrics the `name`
 * of a counter, and for default labels the values.
 */
function viewOf(
  { name, help, type }: MetricFamily,
  registry: ApplicationRegistry,
  current: () => Metrics,
) {
  const aggregator = type === 'gauge' ? (GAUGE_AGGREGATORS.get(name) ?? 'max') : 'sum'
  // OpenMetrics would add `_total` to the names of envoyproxy/ratelimit.
  const wouldBeRenamed = () =>
    type === 'counter' && !name.endsWith('_total') && registry.contentType.includes('openmetrics')
  const view = {
    name,
    help,
    type,
    aggregator,
    async get() {
      const values = (await current().valuesOf(name)).map((value) => ({ ...value }))
      return {
        name: view.name,
        help,
        type: wouldBeRenamed() ? 'unknown' : type,
        aggregator,
        values,
      }
    },
    /** For `resetMetrics`. The node reads some of its counters itself, so they stay. */
    reset: () => undefined,
  }
  return view
}
