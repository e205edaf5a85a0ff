import { type Counter, Registry } from 'prom-client'
import type { FallbackReason, ForwardResult } from '../../../cluster/event.ts'
import type { MalformedReason } from '../../../cluster/wire/message-codec.ts'
import type { RulesDefinition } from '../../rules/definition.ts'
import { EVENT_TYPES, type EventType } from '../timeline/timeline-event.ts'
import { CheckCounters, type CountedRules } from './check-counters.ts'
import { registerCheckMetrics } from './check-metrics.ts'
import { ConfigMetrics, type ReloadResult } from './config-metrics.ts'
import { DamagedFiles } from './damaged-files.ts'
import { EnvoyMetrics } from './envoy-metrics.ts'
import type { Observations } from './histogram.ts'
import { type LabelCounter, labelValues } from './labelled-counters.ts'
import { MetricRegistry } from './metric-registry.ts'
import { QuotaMetrics } from './quota-metrics.ts'
import { RejectedRequests } from './rejected-requests.ts'
import { SnapshotMetrics } from './snapshot-metrics.ts'

/**
 * The metrics of a node, documented in docs/reference/metrics.md. Labels are rules, node names and
 * words from fixed sets, but never a key, a user or an address.
 *
 * Checks are counted as plain numbers (`check-counters.ts`) and converted to series when they are
 * collected. Series with known labels exist from the start with 0, so that a rate includes the
 * first event.
 */

export type Direction = 'sent' | 'received'

const DIRECTIONS = labelValues<Direction>({ sent: true, received: true })
const FORWARD_RESULTS = labelValues<ForwardResult>({
  answered: true,
  timeout: true,
  unlinked: true,
  late: true,
})
const FALLBACK_REASONS = labelValues<FallbackReason>({
  owner_unreachable: true,
  hop_limit: true,
  unknown_rule: true,
  backlog: true,
  not_in_ring: true,
  deadline: true,
})
const MALFORMED_REASONS = labelValues<MalformedReason>({
  oversize: true,
  undecodable: true,
  version: true,
  shape: true,
})

/**
 * In seconds: from a decision in memory (tens of microseconds) to the forward timeouts of several
 * nodes.
 */
const LATENCY_BUCKETS = [
  0.000_01, 0.000_025, 0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025,
  0.05, 0.1, 0.25, 0.5,
]
/**
 * In seconds. A lag of half a second is a stall to which the cluster reacts.
 */
const LAG_BUCKETS = [0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5]

/** The rules of a file; a `RuleBook` is one. */
export interface VersionedRules extends CountedRules {
  /** Equal for rules with the same definitions. */
  readonly version: string
  readonly definition?: Pick<RulesDefinition, 'descriptorLimits'>
}

export interface MetricFamily {
  readonly name: string
  readonly help: string
  readonly type: string
}

/** A metric with all its series. */
export interface MetricValues extends MetricFamily {
  readonly samples: readonly {
    readonly name: string
    readonly labels: Readonly<Partial<Record<string, string | number>>>
    readonly value: number
  }[]
}

export interface MetricsOptions {
  readonly book: VersionedRules
  /** The registry for the metrics. Default: a new one, never the global one. */
  readonly registry?: Registry
  /** Whether the member with this name is in another region. Absent if this node has no region. */
  readonly isRemote?: ((name: string) => boolean) | undefined
  /** Called when checks begin to name a rule that this node lacks. */
  readonly onUnknownRule?: (name: string) => void
  /** The number of lines that could not be written to the log. */
  readonly lostLogLines?: (() => number) | undefined
}

export function createMetrics(options: MetricsOptions): Metrics {
  return new Metrics(options)
}

export class Metrics {
  readonly rejectedRequests: RejectedRequests
  readonly #prometheus: Registry
  /** Other wings add here the metrics that are read from their state. */
  readonly registry: MetricRegistry
  readonly checks: CheckCounters
  /** The checks that clients have decided without a node, by their reports. */
  readonly clientFailures: Counter
  /** The requests that applications have limited by the address of their proxy, by their reports. */
  readonly untrustedProxyRequests: Counter
  /** The defects that a node inside an application has survived. */
  readonly internalErrors: Counter

  readonly #forwardSeconds: Observations
  readonly #forwards: Record<ForwardResult, LabelCounter>
  readonly #gossipMessages: Record<Direction, LabelCounter>
  readonly #gossipBytes: Record<Direction, LabelCounter>
  readonly #fallbacks: Record<FallbackReason, LabelCounter>
  readonly #malformedFrames: Record<MalformedReason, LabelCounter>
  readonly #config: ConfigMetrics
  readonly #keysEvicted: Counter
  readonly #ringChanges: Counter
  readonly #abortedHandOvers: Counter
  readonly #eventLoopLag: Observations
  /** Metrics of the file with the counts of slow limits. */
  readonly snapshots: SnapshotMetrics
  readonly damagedFiles: DamagedFiles
  readonly quotas: QuotaMetrics
  readonly envoy: EnvoyMetrics
  /** What happens in the cluster: the events of the timeline, and changes of limits. */
  readonly events: Record<EventType | 'limits', LabelCounter>

  constructor(options: MetricsOptions) {
    const { book, lostLogLines = () => 0 } = options
    this.#prometheus = options.registry ?? new Registry()
    const registry = new MetricRegistry(this.#prometheus)
    this.registry = registry
    const latency = registry.histogram('rate_limiter_latency_seconds', LATENCY_BUCKETS)
    this.checks = new CheckCounters(book, latency, options.isRemote, options.onUnknownRule)
    registerCheckMetrics(this.checks, registry)
    this.clientFailures = registry.counter('rate_limiter_client_failures_total')
    this.untrustedProxyRequests = registry.counter('rate_limiter_untrusted_proxy_requests_total')
    this.internalErrors = registry.counter('rate_limiter_internal_errors_total')
    this.#forwardSeconds = registry
      .histogram('rate_limiter_forward_seconds', LATENCY_BUCKETS)
      .series()
    this.#forwards = registry.counters('rate_limiter_forward_total', 'result', FORWARD_RESULTS)
    this.#gossipMessages = registry.counters(
      'rate_limiter_gossip_messages_total',
      'direction',
      DIRECTIONS,
    )
    this.#gossipBytes = registry.counters(
      'rate_limiter_gossip_bytes_total',
      'direction',
      DIRECTIONS,
    )
    this.#fallbacks = registry.counters('rate_limiter_fallbacks_total', 'reason', FALLBACK_REASONS)
    this.#malformedFrames = registry.counters(
      'rate_limiter_malformed_frames_total',
      'reason',
      MALFORMED_REASONS,
    )
    this.snapshots = new SnapshotMetrics(registry)
    this.damagedFiles = new DamagedFiles(registry)
    this.quotas = new QuotaMetrics(registry)
    this.envoy = new EnvoyMetrics(registry, book.definition?.descriptorLimits)
    this.events = registry.counters('rate_limiter_events_total', 'type', [...EVENT_TYPES, 'limits'])
    this.#config = new ConfigMetrics(book.version, registry)
    this.rejectedRequests = new RejectedRequests(registry, this.checks.recentAnswers)
    this.#keysEvicted = registry.counter('rate_limiter_keys_evicted_total')
    this.#abortedHandOvers = registry.counter('rate_limiter_hand_overs_aborted_total')
    this.#ringChanges = registry.counter('rate_limiter_ring_changes_total')
    registry.collectCounter('rate_limiter_log_lines_lost_total', [], (counter) => {
      counter.inc(lostLogLines())
    })
    this.#eventLoopLag = registry
      .histogram('rate_limiter_event_loop_lag_seconds', LAG_BUCKETS)
      .series()
  }

  /** Replaces the rules. Removed rules are no longer counted. */
  setRules(book: VersionedRules): void {
    const previous = [...this.checks.rules.keys()]
    this.checks.setRules(book)
    for (const rule of previous) if (!this.checks.rules.has(rule)) this.quotas.removeRule(rule)
    this.envoy.setLimits(book.definition?.descriptorLimits)
    this.#config.setVersion(book.version)
  }

  countReload(result: ReloadResult): void {
    this.#config.countReload(result)
    this.envoy.countLoad(result === 'refused' ? 'error' : 'success')
  }

  countGossip(direction: Direction, bytes: number): void {
    this.#gossipMessages[direction].inc()
    this.#gossipBytes[direction].inc(bytes)
  }

  /** Records the result of a forwarded check, `seconds` after it was sent. */
  recordForward(result: ForwardResult, seconds: number): void {
    this.#forwards[result].inc()
    if (result === 'answered') this.#forwardSeconds.observe(seconds)
  }

  countEvictedKeys(count: number): void {
    this.#keysEvicted.inc(count)
  }

  countAbortedHandOver(): void {
    this.#abortedHandOvers.inc()
  }

  countRingChange(): void {
    this.#ringChanges.inc()
  }

  /** Counts a check that this node decided in place of the owner of the key. */
  countFallback(reason: FallbackReason): void {
    this.#fallbacks[reason].inc()
  }

  countMalformedFrame(reason: MalformedReason): void {
    this.#malformedFrames[reason].inc()
  }

  /** Records a tick, and how much later than scheduled it came. */
  observeTick(lateSeconds: number, nowMs: number): void {
    this.#eventLoopLag.observe(lateSeconds)
    this.checks.catchUp()
    this.checks.recentAnswers.tick(nowMs)
    this.checks.unknownRules.tick(nowMs)
  }

  /** All metrics in the text format of Prometheus. */
  exposition(): Promise<string> {
    return this.#prometheus.metrics()
  }

  /** The same figures for programs that do not read this format. */
  async list(): Promise<readonly MetricValues[]> {
    const metrics = await this.#prometheus.getMetricsAsJSON()
    return metrics.map(({ name, help, type, values }) => {
      const samples = values.map((value) => ({
        // A histogram has the series of its buckets, its sum and its count.
        name: 'metricName' in value ? String(value.metricName) : name,
        labels: value.labels,
        value: value.value,
      }))
      return { name, help, type: `${type}`, samples }
    })
  }

  get families(): readonly MetricFamily[] {
    const metrics = this.#prometheus.getMetricsAsArray()
    return metrics.map(({ name, help, type }) => ({ name, help, type: `${type}` }))
  }

  /** The series of one metric, in the form of prom-client. */
  async valuesOf(name: string): Promise<readonly object[]> {
    return (await this.#prometheus.getSingleMetric(name)?.get())?.values ?? []
  }

  get contentType(): string {
    return this.#prometheus.contentType
  }
}
