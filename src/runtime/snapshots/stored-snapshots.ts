import { createHash } from 'node:crypto'
import type { Logger } from 'pino'
import { CLOCK_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import { mergeSnapshotFrame, SnapshotReader } from '../../../cluster/wire/snapshot.ts'
import { addName, FILE_PROBLEMS, messageOf, removeFile } from '../../base/data-file.ts'
import { Pacer } from '../../base/pacer.ts'
import type { Limiter } from '../../core/limiter/limiter.ts'
import { hasSlowLimit } from '../../core/limiter/tables/persisted-rules.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { SnapshotLoadError } from '../../telemetry/metrics/snapshot-metrics.ts'
import { readChunks, type SnapshotFile } from './snapshot-file.ts'

/**
 * A snapshot that is older at the start gets a second name, because its counts may only seem expired. A
 * clock that is less far ahead drops only counts that would have expired within this time.
 */
const STALE_MS = 3_600_000

export interface StoredSnapshotsDependencies {
  readonly file: SnapshotFile
  readonly fingerprint: Uint8Array
  readonly limiter: Limiter
  readonly nowMs: () => number
  readonly metrics: Metrics
  readonly log: Logger
}

interface Merged {
  readonly type: 'merged'
  readonly asOfMs: number
  /** Number of counts that were new. */
  readonly counts: number
  readonly bytes: number
  /** Whether it has counts for which the rules have no table, or that lie in the future. */
  readonly hasUnknown: boolean
  /** Whether a table was too small for its counts. */
  readonly lacksRoom: boolean
}

interface Refused {
  readonly type: 'refused'
  readonly reason: SnapshotLoadError
  readonly detail?: string
}

/**
 * The snapshots on a node's disk. A mistake at one start must destroy no counts. So a snapshot is set aside
 * before it is replaced if the tables lack some of its counts: it has another cluster key, for example, or
 * the tables are too small. Each start merges all these files, which counts nothing twice. A file is removed
 * when a new snapshot has all its counts.
 */
export class StoredSnapshots {
  readonly #dependencies: StoredSnapshotsDependencies
  /** The newest usable snapshot. Undefined while there is none. */
  #newestPath: string | undefined
  #isNewestWhole = true
  /** Only one snapshot of a run is kept, because a full table evicts keys all the time. */
  #hasKept = false
  /** The files that were set aside before, and whose counts belong to the tables of this run. */
  readonly #merged = new Map<string, Merged>()

  constructor(dependencies: StoredSnapshotsDependencies) {
    this.#dependencies = dependencies
  }

  /** Never rejects. */
  async load(): Promise<void> {
    const { file, metrics } = this.#dependencies
    const present = await this.#merge(file.path)
    if (present?.type === 'merged') await this.#continueFrom(file.path, present)
    else {
      const former = await this.#merge(file.formerPath)
      if (former?.type === 'merged') await this.#continueFrom(file.formerPath, former)
      await this.#merge(file.stalePath)
    }
    for (const path of file.rejectedPaths) {
      const kept = await this.#merge(path)
      if (kept?.type === 'merged') this.#report(path, kept)
      if (kept?.type === 'merged' && !kept.hasUnknown) this.#merged.set(path, kept)
      if (kept?.type === 'refused' && isDamaged(kept)) metrics.damagedFiles.add(path)
    }
    if (present?.type === 'refused') await this.#setAside(present)
  }

  /** Call it when a new snapshot is complete, but has not replaced the present one. */
  async keepIfNeeded(): Promise<void> {
    const { file, log } = this.#dependencies
    const hasEvicted = this.#hasEvicted()
    this.#keepLargestMerged(hasEvicted)
    const lacksCounts = hasEvicted || !this.#isNewestWhole
    if (!lacksCounts || this.#hasKept || this.#newestPath === undefined) return
    const path = await file.keepAside(this.#newestPath)
    this.#hasKept = true
    this.#merged.delete(path)
    log.warn(
      { event: 'snapshot_kept', path },
      `this node lacks room or rules for some counts of its snapshot, so that is kept as ${path}: they count again after a start with a higher --keys-max, or with their rules`,
    )
  }

  /** Call it when a new snapshot is on the disk. */
  async removeMerged(): Promise<void> {
    this.#newestPath = this.#dependencies.file.path
    const paths = [...this.#merged.keys()]
    this.#merged.clear()
    // A file that stays is merged again at the next start.
    for (const path of paths) await removeFile(path).catch(() => undefined)
  }

  /** Only one file stays, because a table that overflows in every run would otherwise fill the disk. */
  #keepLargestMerged(hasEvicted: boolean): void {
    // Without new counts, a file has only what other files have, too.
    const [largest] = [...this.#merged]
      .filter(([, { counts, lacksRoom }]) => lacksRoom || (hasEvicted && counts > 0))
      .sort(([, one], [, other]) => other.bytes - one.bytes)
    if (largest !== undefined) this.#merged.delete(largest[0])
  }

  #hasEvicted(): boolean {
    const { tables } = this.#dependencies.limiter
    return tables.some(({ store }) => store.evicted > 0 && hasSlowLimit(store))
  }

  /** Undefined if there is no such file. */
  async #merge(path: string): Promise<Merged | Refused | undefined> {
    const { fingerprint, limiter, nowMs } = this.#dependencies
    const reader = new SnapshotReader(createHash('sha256'))
    try {
      if (!(await readChunks(path, (chunk) => reader.addChunk(chunk)))) return undefined
    } catch (error) {
      return { type: 'refused', reason: 'unreadable', detail: messageOf(error) }
    }
    const snapshot = reader.finish({ fingerprint, clockAheadMsMax: CLOCK_AHEAD_MS_MAX }, nowMs())
    if (snapshot.type === 'refused') return snapshot
    let [counts, unplaced, dropped, bytes] = [0, 0, 0, 0]
    const pacer = new Pacer('urgent')
    for (const frame of snapshot.frames) {
      const result = mergeSnapshotFrame(limiter, frame, nowMs())
      counts += result?.raised ?? 0
      dropped += result?.dropped ?? 0
      bytes += frame.length
      unplaced += result === undefined ? 1 : result.foreign + result.future
      if (pacer.isPauseDue) await pacer.pause()
    }
    const missing = { hasUnknown: unplaced > dropped, lacksRoom: dropped > 0 }
    return { type: 'merged', asOfMs: snapshot.asOfMs, counts, bytes, ...missing }
  }

  async #continueFrom(path: string, snapshot: Merged): Promise<void> {
    const { file, nowMs, metrics } = this.#dependencies
    this.#newestPath = path
    this.#isNewestWhole = !snapshot.hasUnknown && !snapshot.lacksRoom
    metrics.snapshots.setTimestamp(snapshot.asOfMs)
    this.#report(path, snapshot)
    // If the clock is ahead, the next start refuses the snapshot of this run, and then merges this file.
    if (nowMs() - snapshot.asOfMs > STALE_MS)
      await addName(path, file.stalePath).catch(() => undefined)
  }

  #report(path: string, { asOfMs, counts }: Merged): void {
    const { nowMs, log } = this.#dependencies
    log.info({ event: 'snapshot_loaded', path, ageMs: nowMs() - asOfMs, counts })
  }

  async #setAside(refused: Refused): Promise<void> {
    const { file, metrics, log } = this.#dependencies
    const { reason, detail } = refused
    metrics.snapshots.countRefusal(reason)
    const { path, outcome } = await file.refuse()
    this.#merged.delete(path)
    if (isDamaged(refused)) metrics.damagedFiles.add(path)
    const kept = detail === undefined ? outcome : `${detail}; ${outcome}`
    log.warn(
      { event: 'snapshot_refused', path: file.path, reason },
      `the snapshot ${file.path} is not used: ${LOAD_ERROR_DETAILS[reason]}; ${kept}`,
    )
  }
}

/** A start with a wrong cluster key or clock leaves an intact snapshot that no later start can use. */
function isDamaged({ reason }: Refused): boolean {
  return reason !== 'foreign' && reason !== 'future'
}

/** The problem and its fix. */
const LOAD_ERROR_DETAILS: Readonly<Record<SnapshotLoadError, string>> = {
  unreadable: 'it cannot be read; let this user read it, and start again',
  truncated: 'its end is missing; check the disk if this happens again',
  damaged: 'it was changed, or is no snapshot; check the disk if this happens again',
  version: FILE_PROBLEMS.version,
  foreign: 'it was written with another secret or cluster name; start with these to use it',
  future: 'its time is in the future; correct the clock and start again',
}
