import { CLOCK_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import {
  FINGERPRINT_BYTES,
  mergeSnapshotFrame,
  SNAPSHOT_INTERVAL_MS,
  SnapshotReader,
  type SnapshotRefusalReason,
  SnapshotWriter,
} from '../../../cluster/wire/snapshot.ts'
import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import { selectPersistedRules } from '../../../src/core/limiter/tables/persisted-rules.ts'
import { type Disk, FnvChecksum } from './disk.ts'

/** The result of reading the snapshot that a process finds when it starts. */
export type SnapshotReadResult = 'read' | SnapshotRefusalReason

/** All nodes of a simulation belong to one cluster. */
const FINGERPRINT = new Uint8Array(FINGERPRINT_BYTES)

/**
 * Snapshots of one process, as `src/runtime/snapshots/snapshot-store.ts` takes them in production,
 * in virtual time. Each tick does a part of the work. Only one write runs at a time, and no
 * decision waits for it.
 */
export class Snapshots {
  readonly #limiter: Limiter
  readonly #disk: Disk
  #dueMs: number
  #current: SnapshotWriter | undefined
  #chunks: Uint8Array[] = []
  #isWriting = false

  constructor(limiter: Limiter, disk: Disk, nowMs: number) {
    this.#limiter = limiter
    this.#disk = disk
    this.#dueMs = nowMs + SNAPSHOT_INTERVAL_MS
  }

  /** Returns undefined if there is no snapshot. */
  restore(nowMs: number): SnapshotReadResult | undefined {
    const { file } = this.#disk
    if (file === undefined) return undefined
    const reader = new SnapshotReader(new FnvChecksum())
    reader.addChunk(file)
    const expected = { fingerprint: FINGERPRINT, clockAheadMsMax: CLOCK_AHEAD_MS_MAX }
    const snapshot = reader.finish(expected, nowMs)
    if (snapshot.type === 'refused') return snapshot.reason
    for (const frame of snapshot.frames) mergeSnapshotFrame(this.#limiter, frame, nowMs)
    return 'read'
  }

  /**
   * Does a part of the work. Returns a complete file that the caller must write. No other snapshot
   * begins until `onWritten` is called.
   */
  tick(nowMs: number): Uint8Array | undefined {
    if (nowMs >= this.#dueMs) {
      this.#dueMs += SNAPSHOT_INTERVAL_MS
      if (this.#current === undefined && !this.#isWriting) this.#begin(nowMs)
    }
    if (this.#current === undefined) return undefined
    const chunk = this.#current.nextChunk(nowMs)
    if (chunk === undefined) {
      this.#isWriting = true
      return this.#assemble(this.#current)
    }
    this.#chunks.push(chunk)
    return undefined
  }

  onWritten(): void {
    this.#isWriting = false
  }

  /** Takes the last snapshot of a process that ends in order. */
  takeFinal(nowMs: number): Uint8Array | undefined {
    this.#begin(nowMs)
    while (this.#current !== undefined) {
      const chunk = this.#current.nextChunk(nowMs)
      if (chunk === undefined) return this.#assemble(this.#current)
      this.#chunks.push(chunk)
    }
    return undefined
  }

  #begin(nowMs: number): void {
    const buckets = selectPersistedRules(this.#limiter.tables)
    if (buckets.length === 0) return
    const what = {
      requestedBuckets: buckets,
      fingerprint: FINGERPRINT,
      checksum: new FnvChecksum(),
    }
    this.#current = new SnapshotWriter(this.#limiter, what, nowMs)
    this.#chunks = []
  }

  #assemble(writer: SnapshotWriter): Uint8Array {
    const chunks = [writer.header(), ...this.#chunks]
    const file = new Uint8Array(chunks.reduce((bytes, chunk) => bytes + chunk.length, 0))
    let at = 0
    for (const chunk of chunks) {
      file.set(chunk, at)
      at += chunk.length
    }
    this.#current = undefined
    return file
  }
}
