import { type FileHandle, open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { countText } from '../../../base/terminal/count-text.ts'
import { CommandError } from '../../../base/terminal/exit-code.ts'
import { InvalidBackupError } from '../../../control/backups/backup-error.ts'
import { type BackupDescription, BackupParser } from '../../../control/backups/backup-format.ts'

export const STANDARD_STREAM = '-'
/** A node answers at the latest this long after it has stopped waiting for members. */
const ANSWER_MS = 60_000
const CHUNK_BYTES = 256 * 1024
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

/** The paths of the backups in a folder, oldest first. */
export async function listBackups(folder: string): Promise<string[]> {
  const names = (await readdir(folder)).filter(isDatedName).sort()
  return names.map((name) => join(folder, name))
}

/** Reads a file from its beginning. */
export async function* chunksOf(handle: FileHandle): AsyncGenerator<Buffer, void> {
  for (let position = 0; ; ) {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    const { bytesRead } = await handle.read(chunk, 0, chunk.length, position)
    if (bytesRead === 0) return
    position += bytesRead
    yield chunk.subarray(0, bytesRead)
  }
}

/** What a file says about itself, or why it is no backup for this release. */
export async function describeFile(path: string): Promise<BackupDescription | InvalidBackupError> {
  const handle = await open(path, 'r')
  try {
    const parser = new BackupParser()
    for await (const chunk of chunksOf(handle)) parser.add(chunk)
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
