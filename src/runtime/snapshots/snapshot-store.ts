import { createHash } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Logger } from 'pino'
import { SNAPSHOT_INTERVAL_MS, SnapshotWriter } from '../../../cluster/wire/snapshot.ts'
import { messageOf } from '../../base/data-file.ts'
import { Pacer } from '../../base/pacer.ts'
import type { Limiter } from '../../core/limiter/limiter.ts'
import { selectPersistedRules } from '../../core/limiter/tables/persisted-rules.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { Clock } from '../timing/clock.ts'
import type { SnapshotFile } from './snapshot-file.ts'
import { StoredSnapshots } from './stored-snapshots.ts'

/** Maximum duration of the last snapshot. It delays the end of the process, but no checks. */
const CLOSE_MS_MAX = 5_000

export interface SnapshotStoreDependencies {
  readonly limiter: Limiter
  readonly clock: Clock
  readonly metrics: Metrics
  readonly log: Logger
}

export interface SnapshotStoreOptions {
  readonly file: SnapshotFile
  /** Identifies the cluster. A snapshot of another cluster is not loaded. */
  readonly fingerprint: Uint8Array
  /** Default `SNAPSHOT_INTERVAL_MS`. */
  readonly intervalMs?: number
}

/**
 * Keeps the counts of persisted rules on disk, so that they survive a restart of all nodes at the
 * same time. A snapshot is written every few seconds and at shutdown, and loaded before the first
 * decision.
 *
 * No decision waits for the disk. Snapshots are written in small steps between other work, one at a
 * time; while one is still being written, the next one is skipped. Errors are logged and counted,
 * and the node continues without a snapshot.
 */
export class SnapshotStore {
  readonly #limiter: Limiter
  readonly #clock: Clock
  readonly #metrics: Metrics
  readonly #log: Logger
  readonly #options: SnapshotStoreOptions
  readonly #stored: StoredSnapshots
  readonly #pacer = new Pacer('background')
  #timer: NodeJS.Timeout | undefined
  #writing: Promise<void> | undefined

  constructor(
    { limiter, clock, metrics, log }: SnapshotStoreDependencies,
    options: SnapshotStoreOptions,
  ) {
    this.#limiter = limiter
    this.#clock = clock
    this.#metrics = metrics
    this.#log = log
    this.#options = options
    const { file, fingerprint } = options
    const nowMs = () => this.#nowMs()
    this.#stored = new StoredSnapshots({ file, fingerprint, limiter, nowMs, metrics, log })
  }

  /** Merges the counts on disk. The node starts without those that it cannot use. */
  load(): Promise<void> {
    return this.#stored.load()
  }

  start(): void {
    const { intervalMs = SNAPSHOT_INTERVAL_MS } = this.#options
    this.#timer = setInterval(() => this.#writeUnlessBusy(), intervalMs)
    this.#timer.unref()
  }

  /** Writes the last snapshot, with all decisions. Takes at most `CLOSE_MS_MAX`. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    this.#pacer.hurry()
    const writeLast = async () => {
      await this.#writing
      await this.#write()
      return true
    }
    const isWritten = await Promise.race([writeLast(), delay(CLOSE_MS_MAX, false, { ref: false })])
    if (!isWritten) this.#reportWriteFailure(`the disk took longer than ${CLOSE_MS_MAX} ms`)
  }

  #writeUnlessBusy(): void {
    if (this.#writing !== undefined) {
      this.#metrics.snapshots.countResult('skipped')
      this.#log.warn(
        { event: 'snapshot_skipped', path: this.#options.file.path },
        'snapshot skipped: the last one is still being written; the disk is slow, or there are very many keys',
      )
      return
    }
    this.#writing = this.#write().finally(() => {
      this.#writing = undefined
    })
  }

  /** Never rejects. */
  async #write(): Promise<void> {
    const { file, fingerprint } = this.#options
    try {
      const buckets = selectPersistedRules(this.#limiter.tables)
      if (buckets.length === 0) return
      const content = { requestedBuckets: buckets, fingerprint, checksum: createHash('sha256') }
      const writer = new SnapshotWriter(this.#limiter, content, this.#nowMs())
      const body = this.#pacer.runBatches(this.#bodyChunks(writer), Buffer.concat)
      await file.replace(
        body,
        () => writer.header(),
        () => this.#stored.keepIfNeeded(),
      )
      await this.#stored.removeMerged()
      this.#metrics.snapshots.countResult('written')
      this.#metrics.snapshots.setTimestamp(writer.asOfMs)
    } catch (error) {
      this.#reportWriteFailure(messageOf(error))
    }
  }

  *#bodyChunks(writer: SnapshotWriter): Generator<Uint8Array> {
    for (;;) {
      const chunk = writer.nextChunk(this.#nowMs())
      if (chunk === undefined) return
      yield chunk
    }
  }

  #reportWriteFailure(reason: string): void {
    const { path } = this.#options.file
    this.#metrics.snapshots.countResult('failed')
    this.#log.warn(
      { event: 'snapshot_failed', path, reason },
      `no snapshot was written to ${path}, and the last one is kept: free disk space, and let this user write there`,
    )
  }

  #nowMs(): number {
    return Math.floor(this.#clock.nowMs())
  }
}
