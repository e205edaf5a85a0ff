import type { Counter } from 'prom-client'
import type { DescriptorLimits } from '../../rules/definition.ts'
import type { Observations } from './histogram.ts'
import type { MetricRegistry } from './metric-registry.ts'

/** The hits that one call of Envoy adds to one limit. */
export interface EnvoyHits {
  readonly hits: number
  /** The number of hits that the limit allows in one window. */
  readonly limit: number
  /** The hits in the window before this call. */
  readonly before: number
  /** Whether the limit never refuses. */
  readonly isShadow: boolean
  /** The share of the limit above which hits are near it. */
  readonly nearRatio: number
}

const COUNTS = ['total_hits', 'over_limit', 'near_limit', 'within_limit', 'shadow_mode'] as const
type Counts = Record<(typeof COUNTS)[number], number>

interface Series {
  readonly labels: Readonly<Record<string, string>>
  readonly counts: Counts
}

/** Far more than a real configuration has limits. Hits of further limits are not counted. */
const SERIES_MAX = 10_000
/** In seconds: the default of Prometheus. */
const LATENCY_BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]
const METHOD = { grpc_method: 'ShouldRateLimit' } as const

/** The metrics of envoyproxy/ratelimit, for existing dashboards and alerts. */
export class EnvoyMetrics {
  readonly #series = new Map<string, Series>()
  /** By the path of a configured limit, whose object stays the same. */
  readonly #byPath = new WeakMap<readonly string[], Series>()
  readonly #calls: Observations
  readonly #errors: Counter
  readonly #loads: Record<'success' | 'error', Counter>
  #limits: DescriptorLimits | undefined

  constructor(registry: MetricRegistry, limits: DescriptorLimits | undefined) {
    this.#limits = limits
    for (const count of COUNTS) {
      registry.collectCounter(
        `ratelimit_service_rate_limit_${count}`,
        ['domain', 'key1', 'key2'],
        (counter) => {
          for (const { labels, counts } of this.#series.values()) counter.inc(labels, counts[count])
        },
      )
    }
    const calls = registry
      .histogram('ratelimit_service_response_time_seconds', LATENCY_BUCKETS)
      .series(METHOD, false)
    this.#calls = calls
    registry.collectCounter('ratelimit_service_total_requests', ['grpc_method'], (counter) => {
      const count = calls.counts.reduce((sum, one) => sum + one, 0)
      if (count > 0) counter.inc(METHOD, count)
    })
    this.#errors = registry.counter('ratelimit_service_should_rate_limit_error', ['err_type'])
    this.#loads = {
      success: registry.counter('ratelimit_service_config_load_success'),
      error: registry.counter('ratelimit_service_config_load_error'),
    }
    // A node starts with valid limits.
    this.countLoad('success')
  }

  /** Replaces the configuration. The series of the limits that it has lost end. */
  setLimits(limits: DescriptorLimits | undefined): void {
    const previous = this.#limits
    this.#limits = limits
    if (previous?.version === limits?.version || this.#series.size === 0) return
    const remaining = new Set(seriesIds(limits))
    for (const id of seriesIds(previous)) if (!remaining.has(id)) this.#series.delete(id)
  }

  /** `path`: see `DescriptorLimit.path`. */
  countHits(domain: string, path: readonly string[], hits: EnvoyHits): void {
    const series = this.#byPath.get(path) ?? this.#find(domain, path)
    if (series !== undefined) addHits(series.counts, hits)
  }

  #find(domain: string, path: readonly string[]): Series | undefined {
    const labels = labelsOf(domain, path)
    const id = JSON.stringify(labels)
    const known = this.#series.get(id)
    if (known === undefined && this.#series.size >= SERIES_MAX) return undefined
    const counts = { total_hits: 0, over_limit: 0, near_limit: 0, within_limit: 0, shadow_mode: 0 }
    const series = known ?? { labels, counts }
    this.#series.set(id, series)
    this.#byPath.set(path, series)
    return series
  }

  countCall(seconds: number): void {
    this.#calls.observe(seconds)
  }

  /** Counts a failed call. It is recorded with a duration of 0. */
  countError(): void {
    this.#calls.observe(0)
    this.#errors.inc({ err_type: 'service_error' })
  }

  countLoad(result: 'success' | 'error'): void {
    this.#loads[result].inc()
  }
}

function seriesIds(limits: DescriptorLimits | undefined): string[] {
  return (limits?.paths ?? []).map(({ domain, path }) => JSON.stringify(labelsOf(domain, path)))
}

/**
 * Divides the hits among the metrics. With a limit of 10, hits 9 and 10 of a window are near the
 * limit (at a ratio of 0.8), and hit 11 is the first that is over it.
 */
function addHits(counts: Counts, { hits, limit, before, isShadow, nearRatio }: EnvoyHits): void {
  const after = before + hits
  const over = Math.max(0, after - Math.max(before, limit))
  const near = Math.floor(Math.fround(Math.fround(limit) * Math.fround(nearRatio)))
  counts.total_hits += hits
  counts.over_limit += over
  counts.near_limit += Math.max(0, Math.min(after, limit) - Math.max(before, near))
  if (after <= limit) counts.within_limit += hits
  else if (isShadow) counts.shadow_mode += over
}

const ADDRESS = /\d{1,3}\.\d{1,3}\.\d{1,3}\.\d{1,3}/g

/**
 * Builds the labels as envoyproxy/ratelimit does: it joins the names with dots, splits the result
 * at the dots, and takes the first three pieces.
 */
function labelsOf(domain: string, path: readonly string[]): Readonly<Record<string, string>> {
  const name = [domain, ...path].join('.').replace(/[:|]/g, '_')
  const plain = name.replace(ADDRESS, (address) => address.replaceAll('.', '_'))
  const [first = '', key1 = '', key2] = plain.split('.')
  return { domain: first, key1, ...(key2 !== undefined && { key2 }) }
}
