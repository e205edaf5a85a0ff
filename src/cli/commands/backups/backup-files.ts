import { type FileHandle, open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { COMPRESSIONS, compressionOf } from '../../../base/compression.ts'
import { countText } from '../../../base/terminal/count-text.ts'
import { CommandError } from '../../../base/terminal/exit-code.ts'
import { InvalidBackupError } from '../../../control/backups/backup-error.ts'
import {
  type BackupDescription,
  BackupParser,
  type Chunks,
} from '../../../control/backups/backup-format.ts'

export const STANDARD_STREAM = '-'
/** A node answers at the latest this long after it has stopped waiting for members. */
const ANSWER_MS = 60_000
const CHUNK_BYTES = 256 * 1024
const GZIP_MARK_BYTES = 2
const DATED_NAME = /^weir-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z\.backup$/

/** How long a command waits for the next bytes of a node. `timeout`: its option, in seconds. */
export function silenceMsOf(timeout: number): number {
  return 1_000 * timeout + ANSWER_MS
}

/** A time for the name of a file. Names sort like their times. */
export function timeInName(atMs: number): string {
  return new Date(atMs).toISOString().replaceAll(':', '-')
}

export function datedName(atMs: number): string {
  return `weir-${timeInName(atMs)}.backup`
}

export function isDatedName(name: string): boolean {
  return DATED_NAME.test(name)
}

/** Whether it is a dated name, also with the suffix of a compression. */
export function isBackupName(name: string): boolean {
  const suffix = COMPRESSIONS.find((one) => name.endsWith(one.suffix))?.suffix ?? ''
  return isDatedName(name.slice(0, name.length - suffix.length))
}

/** The paths of the files that `weir backup` has written into a folder, oldest first. */
export async function listBackups(folder: string): Promise<string[]> {
  const names = (await readdir(folder)).filter(isDatedName).sort()
  return names.map((name) => join(folder, name))
}

/** Reads a file from its beginning. */
export async function* chunksOf(handle: FileHandle): AsyncGenerator<Buffer, void> {
  for (let position = 0; ;) {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    const { bytesRead } = await handle.read(chunk, 0, chunk.length, position)
    if (bytesRead === 0) return
    position += bytesRead
    yield chunk.subarray(0, bytesRead)
  }
}

/** Unpacks gzip, and passes other bytes on. Throws `InvalidBackupError` if the gzip is broken. */
export async function* decompressed(chunks: Chunks): AsyncGenerator<Uint8Array, void> {
  const rest = joined(chunks)
  let start = Buffer.alloc(0)
  while (start.length < GZIP_MARK_BYTES) {
    const next = await rest.next()
    if (next.done) break
    start = Buffer.concat([start, next.value])
  }
  const all = joined([start], rest)
  const isGzip = compressionOf(start.toString('latin1', 0, GZIP_MARK_BYTES))?.format === 'gzip'
  try {
    // An error of the file destroys the decompressor, whose reader then gets the error.
    yield* isGzip ? pipeline(all, createGunzip({ chunkSize: CHUNK_BYTES }), () => undefined) : all
  } catch (error) {
    throw explainGzipError(error as Error)
  } finally {
    await rest.return()
  }
}

function explainGzipError(error: NodeJS.ErrnoException): Error {
  if (!error.code?.startsWith('Z_')) return error
  const message = `gzip cannot unpack it (${error.message}): use another copy or backup`
  return new InvalidBackupError('damaged', message)
}

async function* joined(...parts: readonly Chunks[]): AsyncGenerator<Uint8Array, void> {
  for (const part of parts) yield* part
}

/** What a file says about itself, or why it is no backup for this release. */
export async function describeFile(path: string): Promise<BackupDescription | InvalidBackupError> {
  const handle = await open(path, 'r')
  try {
    const parser = new BackupParser()
    for await (const chunk of decompressed(chunksOf(handle))) parser.add(chunk)
    return parser.finish()
  } catch (error) {
    if (error instanceof InvalidBackupError) return error
    throw error
  } finally {
    await handle.close()
  }
}

/**
 * Whether a later backup makes a file unnecessary. That of a new cluster does not, until the cluster has
 * restored something from before the file's time. A file of a later release is never unnecessary.
 */
export function isSuperseded(
  former: BackupDescription | InvalidBackupError,
  later: BackupDescription,
): boolean {
  if (former instanceof InvalidBackupError) return former.reason !== 'version'
  const hasCounts = former.keys > 0 && later.timeMs < former.endMs + former.retentionMs
  if (!hasCounts && former.limits === 0) return true
  return later.cluster === former.cluster && later.sinceMs <= former.endMs
}

export function fileError(path: string, problem: string, cause: unknown): CommandError {
  if (cause instanceof CommandError) return cause
  const code = cause instanceof Error && 'code' in cause ? cause.code : cause
  const exit = problem === 'cannot be read' ? 'configuration' : 'failure'
  return new CommandError(`${path}: ${problem} (${code})`, { cause, exit })
}

/** `12 keys and 1 limit of 3 nodes` */
export function contentText({ keys, limits, members }: BackupDescription): string {
  return `${countText(keys, 'key')} and ${countText(limits, 'limit')} of ${countText(members, 'node')}`
}

/** The fields for `--json`. */
export function contentFields({ timeMs, keys, limits, members, warnings }: BackupDescription) {
  return { time: new Date(timeMs).toISOString(), keys, limits, nodes: members, warnings }
}
