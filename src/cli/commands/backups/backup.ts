import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import {
  ignoreMissingFile,
  removeFile,
  renameFile,
  replaceFileAndKeepOpen,
} from '../../../base/data-file.ts'
import { expandHome } from '../../../base/expand-home.ts'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { InvalidBackupError } from '../../../control/backups/backup-error.ts'
import { type BackupDescription, verifyBackup } from '../../../control/backups/backup-format.ts'
import type { AdminCommandOptions } from '../../node-client.ts'
import { streamRequest } from '../../node-stream.ts'
import {
  contentFields,
  contentText,
  datedName,
  describeFile,
  fileError,
  isDatedName,
  isSuperseded,
  listBackups,
  STANDARD_STREAM,
  silenceMsOf,
  timeInName,
} from './backup-files.ts'
import { waitForNode } from './wait-for-node.ts'

interface BackupOptions extends AdminCommandOptions {
  readonly path: string
  readonly keep?: number
  /** In seconds. */
  readonly timeout: number
}

const UNFINISHED = '.part'
/** An unfinished file of this age belongs to a command that was killed. */
const UNFINISHED_MS_MAX = 86_400_000
const KEPT = 'the cluster has started anew since, and has not restored it'

/** `weir backup`: writes the slow counts and the run-time limits of the cluster to a file. */
export async function backup(options: BackupOptions, terminal: Terminal): Promise<ExitCode> {
  const { keep, output } = options
  const path = options.path === STANDARD_STREAM ? undefined : expandHome(options.path)
  const isFolder = path !== undefined && (await isExistingFolder(path))
  if (!isFolder && (keep !== undefined || path?.endsWith('/'))) {
    const need = keep === undefined ? '' : ', which --keep needs'
    const message = `${options.path}: is no folder${need}: create it first, or name one that exists`
    throw new CommandError(message, { exit: 'usage' })
  }
  const file = isFolder ? join(path, datedName(Date.now())) : path
  const write = () => (file === undefined ? print(options) : save(file, options, terminal))
  const written = await waitForNode(write, options.timeout, terminal)
  const result =
    output === 'json'
      ? JSON.stringify({ file, ...contentFields(written) })
      : `${contentText(written)} are in ${file ?? 'the backup'}`
  if (file === undefined) terminal.printError(result)
  else terminal.print(result)
  for (const warning of written.warnings) terminal.printError(`warning: ${warning}`)
  if (isFolder && keep !== undefined) {
    await removeOld(path, keep, written, terminal).catch((cause) => {
      throw fileError(path, 'its old backups cannot be removed', cause)
    })
  }
  return 'ok'
}

async function isExistingFolder(path: string): Promise<boolean> {
  const found = await stat(path)
    .catch(ignoreMissingFile)
    .catch((cause) => Promise.reject(fileError(path, 'cannot be written', cause)))
  if (found === undefined || found.isFile() || found.isDirectory()) return !!found?.isDirectory()
  // A new file would take its name.
  const message = `${path}: is neither a file nor a folder; use - for standard output`
  throw new CommandError(message, { exit: 'usage' })
}

/** Passes the bytes on as they come, and resolves only if they are a complete backup. */
export async function download(
  { admin, timeout, ...access }: Omit<BackupOptions, 'path'>,
  write: (chunk: Buffer) => Promise<void>,
): Promise<BackupDescription> {
  async function* copied(body: AsyncIterable<Buffer>) {
    for await (const chunk of body) {
      yield chunk
      await write(chunk)
    }
  }
  const request = { path: `/api/v1/backup?timeout=${timeout}`, silenceMs: silenceMsOf(timeout) }
  return streamRequest(admin, request, access, (body) => {
    // Leaving the loop early ends the stream with an error that has no reader.
    body.on('error', () => undefined)
    return verifyBackup(copied(body)).catch((cause) => {
      if (!(cause instanceof InvalidBackupError)) throw cause
      const message = `${admin} has sent no usable backup, because ${cause.message}`
      throw new CommandError(message, { cause, exit: 'rejected' })
    })
  })
}

function print(options: BackupOptions): Promise<BackupDescription> {
  const { stdout } = process
  if (stdout.isTTY) {
    const message = 'a backup is no text: redirect the output, and run "kubectl exec" without -t'
    throw new CommandError(message, { exit: 'usage' })
  }
  return download(options, (chunk) => {
    return new Promise((resolve, reject) => {
      // biome-ignore lint/plugin: these bytes never go to a screen
      stdout.write(chunk, (cause) => {
        return cause ? reject(fileError('standard output', 'cannot be written', cause)) : resolve()
      })
    })
  })
}

/** The file gets its name only when it is complete, verified and on the disk. */
async function save(file: string, options: BackupOptions, terminal: Terminal) {
  const failed = (cause: unknown) => Promise.reject(fileError(file, 'cannot be written', cause))
  let written: BackupDescription | undefined
  const handle = await replaceFileAndKeepOpen(
    file,
    async (unfinished, commit) => {
      written = await download(options, (chunk) => unfinished.appendFile(chunk).catch(failed))
      await keepIfNeeded(file, written, terminal)
      await commit()
    },
    { suffix: UNFINISHED },
  ).catch(failed)
  await handle.close()
  return written as BackupDescription
}

async function keepIfNeeded(file: string, written: BackupDescription, terminal: Terminal) {
  const former = await describeFile(file).catch(ignoreMissingFile)
  if (former === undefined || isSuperseded(former, written)) return
  const isUnreadable = former instanceof InvalidBackupError
  const kept = `${file}.${timeInName(isUnreadable ? written.timeMs : former.timeMs)}`
  await renameFile(file, kept)
  const reason = isUnreadable ? 'a later release wrote it' : KEPT
  terminal.printError(`warning: the former file is kept as ${kept}: ${reason}`)
}

/** The backups of an empty cluster must not push out the last one of the cluster that was lost. */
async function removeOld(
  folder: string,
  keep: number,
  written: BackupDescription,
  terminal: Terminal,
): Promise<void> {
  const files = await listBackups(folder)
  for (const [at, file] of files.slice(0, -keep).entries()) {
    const former = await describeFile(file)
    const isSupersededByNext = async () => {
      const next = await describeFile(files[at + 1] as string)
      return !(next instanceof InvalidBackupError) && isSuperseded(former, next)
    }
    if (isSuperseded(former, written) || (await isSupersededByNext())) await removeFile(file)
    else if (!(former instanceof InvalidBackupError))
      terminal.printError(`warning: ${file} is kept: ${KEPT}`)
  }
  for (const name of await readdir(folder)) {
    if (!name.endsWith(UNFINISHED) || !isDatedName(name.slice(0, -UNFINISHED.length))) continue
    const { mtimeMs } = await stat(join(folder, name))
    if (Date.now() - mtimeMs > UNFINISHED_MS_MAX) await removeFile(join(folder, name))
  }
}
