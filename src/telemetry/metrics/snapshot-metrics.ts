import type { Counter, Gauge } from 'prom-client'
import { SNAPSHOT_REFUSAL_REASONS } from '../../../cluster/wire/snapshot.ts'
import type { MetricRegistry } from './metric-registry.ts'

/** Why a snapshot is not loaded. This is a closed set; the values are labels of a metric. */
const SNAPSHOT_LOAD_ERRORS = [...SNAPSHOT_REFUSAL_REASONS, 'unreadable'] as const
export type SnapshotLoadError = (typeof SNAPSHOT_LOAD_ERRORS)[number]

/** Results of scheduled snapshots. */
const SNAPSHOT_RESULTS = ['written', 'failed', 'skipped'] as const
export type SnapshotResult = (typeof SNAPSHOT_RESULTS)[number]

/** Metrics of the snapshots of slow limits. */
export class SnapshotMetrics {
  readonly #results: Record<SnapshotResult, Counter.Internal>
  readonly #refusals: Record<SnapshotLoadError, Counter.Internal>
  readonly #timestamp: Gauge

  constructor(registry: MetricRegistry) {
    this.#results = registry.counters('rate_limiter_snapshots_total', 'result', SNAPSHOT_RESULTS)
    this.#refusals = registry.counters(
      'rate_limiter_snapshots_refused_total',
      'reason',
      SNAPSHOT_LOAD_ERRORS,
    )
    this.#timestamp = registry.gauge('rate_limiter_snapshot_timestamp_seconds')
  }

  countResult(result: SnapshotResult): void {
    this.#results[result].inc()
  }

  /** Sets the time of the data in the snapshot on disk. */
  setTimestamp(asOfMs: number): void {
    this.#timestamp.set(asOfMs / 1_000)
  }

  countRefusal(reason: SnapshotLoadError): void {
    this.#refusals[reason].inc()
  }
}
