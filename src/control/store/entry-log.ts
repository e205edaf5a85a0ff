import { type FileHandle, open, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Logger } from 'pino'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { splitIntoFrames } from '../../../cluster/entries/entry-frames.ts'
import { EntryVersions } from '../../../cluster/entries/entry-versions.ts'
import { ENTRY_TOMBSTONE_MS } from '../../../cluster/entries/resource-limits.ts'
import {
  DATA_FILE_MODE,
  type DataFile,
  openIfExists,
  removeFile,
  renameFile,
  replaceFileAndKeepOpen,
  syncFolder,
  UnsyncedReplacementError,
  undoAppend,
} from '../../base/data-file.ts'
import { Pacer } from '../../base/pacer.ts'
import { EntryLogParser, encodeHeader, encodeRecord, type LogCondition } from './log-format.ts'

const CHUNK_BYTES = 1024 * 1024
const TOUCH_INTERVAL_MS = 86_400_000
/** A log with fewer writes is not compacted for its size. */
const COMPACTION_WRITES_MIN = 100_000
/** The pause after a compaction that has failed, because each writes the whole log. */
export const COMPACTION_RETRY_MS = 60_000

/** Why a log is set aside, and what to do. */
const PROBLEMS = {
  damaged: 'a part was changed, and only the others are used; check the disk',
  headless: 'the first part is missing, and only the others are used; check the disk',
  version: 'another version of Weir wrote them; start that version to use them',
  unreadable: 'the file cannot be read; let this user read it, or check the disk',
} as const

/** How the ids of entries depend on the cluster's secret. */
export interface IdSecret {
  /** The name of the secret, with `SECRET_NAME_LENGTH` characters. */
  readonly name: string
  /** Gives entries the ids that they have with this secret. */
  readonly convert: (former: EntryVersions) => ConvertedEntries
}

export interface ConvertedEntries {
  readonly writes: EntryWrite[]
  /** Number of entries whose new ids cannot be found. They are missing in `writes`. */
  readonly lost: number
}

export interface EntryLogDependencies {
  readonly file: DataFile
  readonly idSecret: IdSecret
  /** All writes that the log must have. */
  readonly writes: () => Iterable<EntryWrite>
  /** Number of these writes. */
  readonly writeCount: () => number
  readonly log: Logger
  /** Called for each damaged log in the folder. */
  readonly onDamaged?: ((path: string) => void) | undefined
}

/**
 * The entries of a node on its disk: a log to which each write is appended. Writes that arrive while
 * the disk is busy are written together next. When most of the log is outdated, it is written again
 * in the background.
 */
export class EntryLog {
  readonly #dependencies: EntryLogDependencies
  #handle: FileHandle | undefined
  /** Length of the log up to the last write that has succeeded. */
  #bytes = 0
  /** The last write has failed, so the log may have a part of it. */
  #isTorn = false
  /** An earlier write has failed, so writes that are in use may be missing. */
  #isIncomplete = false
  /**
   * Until the folder is synced, a power cut may bring a former log back. The last run may have ended
   * just before that sync.
   */
  #isNameSynced = false
  /** Where the file that was found at the start is kept, if it is replaced. */
  #asidePath: string | undefined
  /** Number of writes in the log. */
  #count = 0
  /** Below this number of writes, the log is not compacted for its size. */
  #compactionCount = COMPACTION_WRITES_MIN
  /** When the next compaction may start. */
  #compactionMs = 0
  /** The next log while it is being written. It also gets all new writes. */
  #copy: FileHandle | undefined
  #copyBytes = 0
  #copyCount = 0
  #compaction: Promise<void> | undefined
  #isClosing = false
  readonly #compactionPacer = new Pacer('background')
  #touchTimer: NodeJS.Timeout | undefined
  #pending: Buffer[] = []
  /** Writes `#pending`, as soon as the disk is free. */
  #nextFlush: Promise<void> | undefined
  /** The last task in the queue. Tasks that use the files run one after the other. */
  #lastTask: Promise<unknown> = Promise.resolve()

  constructor(dependencies: EntryLogDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Passes the stored writes to `restore`, and opens the log for new ones. A log that was last
   * in use more than `ageMsMax` ago is not used.
   *
   * A file that cannot be used as a whole is set aside, and each later start tries it again.
   *
   * @throws Error if the folder cannot be written.
   */
  async open(restore: (writes: EntryWrite[]) => void, ageMsMax: number): Promise<void> {
    const { file, log } = this.#dependencies
    await file.assertWritable('limits')
    const kept = await this.#restoreKept(restore, ageMsMax)
    await this.#setAsideExpired(ageMsMax)
    const parser = new EntryLogParser()
    const condition = await this.#read(parser, restore).catch(() => 'unreadable' as const)
    const isCut = condition === 'torn' || condition === 'empty'
    const isUsable = condition === 'complete' || isCut
    if (isCut) this.#warnOfCut(condition)
    const hasIds = parser.secretName === this.#dependencies.idSecret.name
    try {
      if (isUsable && hasIds && !kept.hasWrites) {
        this.#bytes = parser.validBytes
        this.#handle = await open(file.path, 'a', DATA_FILE_MODE)
        if (isCut) await this.#handle.truncate(this.#bytes)
      } else {
        if (condition !== undefined && !isUsable) await this.#setAside(condition)
        await this.#rewrite(new Pacer('urgent'))
        for (const path of kept.merged) if (path !== this.#asidePath) await removeFile(path)
      }
    } catch (error) {
      await this.close()
      throw error
    }
    this.#touch()
    this.#touchTimer = setInterval(() => this.#touch(), TOUCH_INTERVAL_MS).unref()
    if (this.#count > 0) log.info({ event: 'limits_loaded', path: file.path, changes: this.#count })
  }

  /** Resolves when the writes are on the disk. Rejects if they cannot be written. */
  append(writes: readonly EntryWrite[]): Promise<void> {
    this.#pending.push(...splitIntoFrames(writes).map(encodeRecord))
    this.#count += writes.length
    this.#copyCount += writes.length
    this.#nextFlush ??= this.#enqueue(() => this.#flush())
    return this.#nextFlush
  }

  async close(): Promise<void> {
    clearInterval(this.#touchTimer)
    this.#isClosing = true
    this.#compactionPacer.hurry()
    await this.#compaction
    await this.#enqueue(async () => this.#handle?.close())
  }

  /**
   * Restores the writes of logs that an earlier start has set aside, if they have the present secret. An
   * old log could bring back limits whose removal is forgotten. `merged`: the logs that have nothing else.
   */
  async #restoreKept(
    restore: (writes: EntryWrite[]) => void,
    ageMsMax: number,
  ): Promise<{ readonly merged: string[]; readonly hasWrites: boolean }> {
    const { file, idSecret, onDamaged } = this.#dependencies
    const kept = { merged: [] as string[], hasWrites: false }
    for (const path of [file.stalePath, ...file.rejectedPaths]) {
      const isRecent = (await ageMsOf(path)) <= Math.min(ageMsMax, ENTRY_TOMBSTONE_MS)
      const parser = new EntryLogParser()
      const fits = () => isRecent && parser.secretName === idSecret.name
      const condition = await readLog(path, parser, (writes) => {
        if (!fits()) return
        kept.hasWrites = true
        restore(writes)
      }).catch(() => 'unreadable' as const)
      if (condition === 'complete' && fits()) kept.merged.push(path)
      if (isDamaged(condition)) onDamaged?.(path)
    }
    return kept
  }

  async #setAsideExpired(ageMsMax: number): Promise<void> {
    const { file, log } = this.#dependencies
    const { stalePath } = file
    if ((await ageMsOf(file.path)) <= ageMsMax) return
    await renameFile(file.path, stalePath)
    log.warn(
      { event: 'limits_expired', path: file.path },
      `this node was away for so long that some of its limits may have been removed: it gets all limits from the other nodes, and keeps its own as ${stalePath}`,
    )
  }

  async #read(
    parser: EntryLogParser,
    restore: (writes: EntryWrite[]) => void,
  ): Promise<LogCondition | undefined> {
    const { file, idSecret } = this.#dependencies
    const former = new EntryVersions()
    const condition = await readLog(file.path, parser, (writes) => {
      this.#count += writes.length
      if (parser.secretName === idSecret.name) restore(writes)
      else for (const write of writes) former.merge(write)
    })
    if (former.count > 0) await this.#convert(former, restore)
    return condition
  }

  /** The file stays as it is, because the operator may return to the former secret. */
  async #convert(former: EntryVersions, restore: (writes: EntryWrite[]) => void): Promise<void> {
    const { idSecret, log } = this.#dependencies
    const { writes, lost } = idSecret.convert(former)
    restore(writes)
    const formerPath = await this.#keepAside()
    if (lost === 0) return
    log.warn(
      { event: 'limits_lost', path: formerPath, limits: lost },
      `the cluster has another secret than before, and only hashes of the keys of ${lost} limits were stored: they have no effect any more, import them again`,
    )
  }

  /**
   * Only a warning, because a crash during an unconfirmed write leaves the same torn end and loses
   * nothing.
   */
  #warnOfCut(condition: 'torn' | 'empty'): void {
    const { file, log } = this.#dependencies
    const missing =
      condition === 'empty'
        ? 'is empty, so all limits that were set at run time are missing'
        : `ends in the middle of a change: that one and any later ones are missing, and ${this.#count} are left`
    log.warn(
      { event: 'limits_cut', path: file.path, changes: this.#count },
      `${file.path} ${missing}. This node gets them from the other nodes; without others, set them again`,
    )
  }

  async #setAside(condition: keyof typeof PROBLEMS): Promise<void> {
    const { file, log, onDamaged } = this.#dependencies
    const rejectedPath = await this.#keepAside()
    if (isDamaged(condition)) onDamaged?.(rejectedPath)
    log.warn(
      { event: 'limits_rejected', path: file.path, reason: condition },
      `the limits in ${file.path} cannot be used: ${PROBLEMS[condition]}. The file is kept as ${rejectedPath}`,
    )
  }

  async #keepAside(): Promise<string> {
    this.#asidePath ??= await this.#dependencies.file.keepAside()
    return this.#asidePath
  }

  /** Marks the log as in use, so that it does not expire while nothing changes. */
  #touch(): void {
    const now = new Date()
    this.#enqueue(async () => this.#handle?.utimes(now, now)).catch(() => undefined)
  }

  #enqueue<Result>(task: () => Promise<Result>): Promise<Result> {
    const running = this.#lastTask.then(task)
    this.#lastTask = running.catch(() => undefined)
    return running
  }

  async #flush(): Promise<void> {
    this.#nextFlush = undefined
    const records = Buffer.concat(this.#pending.splice(0))
    const handle = this.#handle as FileHandle
    try {
      if (!this.#isNameSynced) await syncFolder(dirname(this.#dependencies.file.path))
      this.#isNameSynced = true
      if (this.#isTorn) await handle.truncate(this.#bytes)
      this.#isTorn = true
      await handle.appendFile(records)
      await handle.datasync()
    } catch (error) {
      this.#isIncomplete = true
      // A refused write must not have an effect after a restart.
      await undoAppend(handle, this.#bytes)
      throw error
    }
    this.#isTorn = false
    this.#bytes += records.length
    await this.#appendToCopy(records)
    const isOutdated =
      this.#count > Math.max(this.#compactionCount, 2 * this.#dependencies.writeCount())
    const mayStart = !this.#isClosing && performance.now() >= this.#compactionMs
    if ((isOutdated || this.#isIncomplete) && mayStart) this.#startCompaction()
  }

  #startCompaction(): void {
    if (this.#compaction !== undefined) return
    const { file, log } = this.#dependencies
    const wasIncomplete = this.#isIncomplete
    this.#compaction = this.#rewrite(this.#compactionPacer)
      .catch((error: unknown) => {
        this.#isIncomplete ||= wasIncomplete
        this.#compactionMs = performance.now() + COMPACTION_RETRY_MS
        this.#compactionCount = 2 * this.#count
        const reason = error instanceof Error ? error.message : String(error)
        log.warn(
          { event: 'limits_not_compacted', path: file.path, reason },
          'the file of the limits stays larger than necessary: free disk space, or check the disk',
        )
      })
      .finally(() => {
        this.#compaction = undefined
      })
  }

  /** Replaces the log by one that has only the writes that are needed. */
  async #rewrite(pacer: Pacer): Promise<void> {
    let unsynced: Error | undefined
    const write = async (copy: FileHandle, commit: () => Promise<void>) => {
      try {
        await this.#fillCopy(copy, pacer)
        unsynced = await this.#enqueue(() => this.#replaceByCopy(copy, commit))
      } finally {
        this.#copy = undefined
      }
    }
    // The copy stays open as `#handle`.
    await replaceFileAndKeepOpen(this.#dependencies.file.path, write, { isAppendOnly: true })
    if (unsynced !== undefined) throw unsynced
  }

  async #fillCopy(copy: FileHandle, pacer: Pacer): Promise<void> {
    const { idSecret, writes } = this.#dependencies
    await this.#enqueue(async () => {
      this.#copy = copy
      this.#copyBytes = 0
      this.#copyCount = 0
      this.#isIncomplete = false
      await this.#appendToCopy(encodeHeader(idSecret.name))
    })
    const encode = (batch: readonly EntryWrite[]) => {
      this.#copyCount += batch.length
      return Buffer.concat(splitIntoFrames(batch).map(encodeRecord))
    }
    for await (const records of pacer.runBatches(writes(), encode))
      await this.#enqueue(() => this.#appendToCopy(records))
    // New writes wait for the last sync of the copy. This one leaves it little to do.
    await copy.datasync()
  }

  /**
   * An error here aborts the compaction. The client's write still succeeds, because the log has it.
   */
  async #appendToCopy(records: Uint8Array): Promise<void> {
    if (this.#copy === undefined) return
    this.#copyBytes += records.length
    await this.#copy.appendFile(records).catch(() => {
      this.#copy = undefined
    })
  }

  /** Once the copy has the name of the log, it gets all writes. So an error after that is returned. */
  async #replaceByCopy(copy: FileHandle, commit: () => Promise<void>): Promise<Error | undefined> {
    if (this.#copy !== copy) throw new Error('the disk cannot be written')
    let unsynced: Error | undefined
    try {
      await commit()
    } catch (error) {
      if (!(error instanceof UnsyncedReplacementError)) throw error
      unsynced = error
    }
    this.#isNameSynced = unsynced === undefined
    const former = this.#handle
    this.#handle = copy
    this.#bytes = this.#copyBytes
    this.#isTorn = false
    this.#count = this.#copyCount
    this.#compactionCount = COMPACTION_WRITES_MIN
    this.#copy = undefined
    await former?.close().catch(() => undefined)
    return unsynced
  }
}

/** Undefined if there is no file. */
async function readLog(
  path: string,
  parser: EntryLogParser,
  onWrites: (writes: EntryWrite[]) => void,
): Promise<LogCondition | undefined> {
  const handle = await openIfExists(path)
  if (handle === undefined) return undefined
  try {
    for (;;) {
      const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(CHUNK_BYTES))
      for (const writes of parser.add(buffer.subarray(0, bytesRead))) onWrites(writes)
      if (bytesRead === 0) return parser.condition
    }
  } finally {
    await handle.close()
  }
}

function isDamaged(condition: LogCondition | 'unreadable' | undefined): boolean {
  return condition !== undefined && condition in PROBLEMS
}

/** The time since a log was last in use. 0 if that is not known. */
async function ageMsOf(path: string): Promise<number> {
  const found = await stat(path).catch(() => undefined)
  return found === undefined ? 0 : Date.now() - found.mtimeMs
}
