import type { Counter, Gauge } from 'prom-client'
import {
  SNAPSHOT_LOAD_ERRORS,
  type SnapshotLoadError,
} from '../../runtime/snapshots/snapshot-file.ts'
import type { MetricRegistry } from './metric-registry.ts'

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
