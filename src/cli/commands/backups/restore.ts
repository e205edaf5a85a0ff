import { open, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { expandHome } from '../../../base/expand-home.ts'
import { countText } from '../../../base/terminal/count-text.ts'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { InvalidBackupError } from '../../../control/backups/backup-error.ts'
import {
  type BackupDescription,
  type Chunks,
  encodePart,
  splitIntoParts,
  verifyBackup,
} from '../../../control/backups/backup-format.ts'
import {
  addReports,
  type DroppedCounts,
  type DropReason,
  type RestoreReport,
} from '../../../control/backups/restore-report.ts'
import { isObject } from '../../../sdk/client/answer.ts'
import { type AdminCommandOptions, unexpectedResponseError } from '../../node-client.ts'
import { queryText } from '../../node-requests.ts'
import { streamRequest } from '../../node-stream.ts'
import { fetchClusterStatus } from '../cluster-status.ts'
import { download } from './backup.ts'
import {
  chunksOf,
  contentFields,
  contentText,
  decompressed,
  describeFile,
  fileError,
  isBackupName,
  isSuperseded,
  STANDARD_STREAM,
  silenceMsOf,
} from './backup-files.ts'
import { waitForNode } from './wait-for-node.ts'

interface RestoreOptions extends AdminCommandOptions {
  readonly path: string
  readonly acceptOld?: boolean
  readonly dryRun?: boolean
  readonly watch?: boolean
  /** In seconds. */
  readonly timeout: number
}

/** Each call reads the backup from its beginning. */
type Source = () => Chunks

const NODES_LISTED_MAX = 3
/** Higher: a new cluster admits used-up keys for longer. */
const WATCH_INTERVAL_MS = 1_000
/** Processes that `--watch` remembers. Far more than run at a time. */
const KNOWN_PROCESSES_MAX = 4_096
/** File systems create it. */
const FOLDER_OF_VOLUMES = 'lost+found'

/** `weir restore`: merges a backup into a running cluster. */
export async function restore(options: RestoreOptions, terminal: Terminal): Promise<ExitCode> {
  if (options.watch) return watch(expandHome(options.path), options, terminal)
  if (options.path === STANDARD_STREAM)
    return restoreFrom('standard input', readTwice(process.stdin), options, terminal)
  const path = expandHome(options.path)
  try {
    const isFolder = (await stat(path)).isDirectory()
    return await (isFolder ? restoreFolder : restoreFile)(path, options, terminal)
  } catch (cause) {
    throw fileError(path, 'cannot be read', cause)
  }
}

/**
 * Runs until it is stopped. If no process is left that it has seen, all nodes may have lost their counts. A backup
 * of the new cluster then says what that lacks. Nothing else is restored, because a restore can undo a reset.
 */
async function watch(folder: string, options: RestoreOptions, terminal: Terminal): Promise<never> {
  const hasBackups = () =>
    readdir(folder).then(
      (names) => names.some(isBackupName),
      (cause) => Promise.reject(fileError(folder, 'cannot be read', cause)),
    )
  await hasBackups()
  const known = new Set<string>()
  /** From before the restore. After a failure, the cluster has a part, and seems to lack nothing. */
  let fresh: BackupDescription | undefined
  let lastError = ''
  for (; ; await delay(WATCH_INTERVAL_MS)) {
    try {
      const { members, isRefused } = await fetchClusterStatus(options.admin, options)
      const active = members.filter(({ state }) => state === 'active')
      if (isRefused || !active.some(({ self }) => self)) continue
      const processes = active.map(({ id, incarnation }) => `${id} ${incarnation}`)
      if (!processes.some((one) => known.has(one)) && (await hasBackups())) {
        const present = fresh ?? (await download(options, async () => undefined))
        fresh = present
        await restoreFolder(folder, options, terminal, (one) => !isSuperseded(one, present))
        fresh = undefined
      }
      for (const one of processes) known.add(one)
      for (const oldest of known) if (known.size > KNOWN_PROCESSES_MAX) known.delete(oldest)
      lastError = ''
    } catch (error) {
      if (!(error instanceof CommandError) || error.exit === 'usage') throw error
      if (error.message !== lastError) terminal.printError(`waiting: ${error.message}`)
      lastError = error.message
    }
  }
}

/**
 * The newest backup may be that of an empty cluster, which has started after the loss. So this also restores
 * the last backup before each such start. The newest comes first, because it has the latest removals.
 */
async function restoreFolder(
  folder: string,
  options: RestoreOptions,
  terminal: Terminal,
  isNeeded: (backup: BackupDescription) => boolean = () => true,
) {
  const names = (await readdir(folder)).sort().reverse()
  for (const name of names.filter((one) => !isBackupName(one) && one !== FOLDER_OF_VOLUMES)) {
    terminal.printError(
      `warning: ${join(folder, name)} is skipped, because its name is not weir-TIME.backup or weir-TIME.backup.gz: if it has a backup, restore it by its path`,
    )
  }
  const files = names.filter(isBackupName).map((name) => join(folder, name))
  if (files.length === 0) {
    const message = `${folder}: has no file named weir-TIME.backup: give another folder, or the path of a file`
    throw new CommandError(message, { exit: 'configuration' })
  }
  let exit: ExitCode = 'ok'
  let later: BackupDescription | undefined
  let older = 0
  for (const file of files) {
    const found = await describeFile(file).catch((cause) =>
      fileError(file, 'cannot be read', cause),
    )
    if (found instanceof Error) {
      const error = found instanceof InvalidBackupError ? refusal(file, found) : found
      terminal.printError(`weir: ${error.message}`)
      exit = 'configuration'
      continue
    }
    const isLastOfCluster = found.cluster !== later?.cluster || later.firstStartMs > found.endMs
    later = found
    if (!isLastOfCluster) {
      older += 1
      continue
    }
    if (!isNeeded(found)) continue
    const result = await restoreFile(file, options, terminal).catch((error: unknown) => {
      // A foreign or old file must not keep the others from being restored.
      if (!(error instanceof CommandError) || !isRefusedBackup(error)) throw error
      terminal.printError(...`weir: ${file}: ${error.message}`.split('\n'))
      return error.exit
    })
    if (result !== 'ok') exit = result
  }
  if (older > 0)
    terminal.printError(`skipped ${countText(older, 'backup')} whose cluster has a later one`)
  return exit
}

function isRefusedBackup({ cause }: CommandError): boolean {
  return isObject(cause) && cause.code === 'invalid_backup'
}

async function restoreFile(path: string, options: RestoreOptions, terminal: Terminal) {
  // An open file stays the same if a scheduled backup replaces it.
  const handle = await open(path, 'r')
  try {
    const isFile = (await handle.stat()).isFile()
    const source = isFile ? () => chunksOf(handle) : readTwice(handle.createReadStream())
    return await restoreFrom(path, source, options, terminal)
  } finally {
    await handle.close()
  }
}

/** Keeps a pipe in memory, because nothing is merged before its end is verified. */
function readTwice(stream: AsyncIterable<Uint8Array>): Source {
  let chunks: Uint8Array[] | undefined
  async function* readAndKeep(kept: Uint8Array[]) {
    for await (const chunk of stream) {
      kept.push(chunk)
      yield chunk
    }
  }
  return () => {
    if (chunks !== undefined) return chunks
    chunks = []
    return readAndKeep(chunks)
  }
}

async function restoreFrom(
  name: string,
  source: Source,
  options: RestoreOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const backup = await verifyBackup(decompressed(source())).catch((cause: unknown) => {
    throw cause instanceof InvalidBackupError ? refusal(name, cause) : cause
  })
  const report = options.dryRun ? undefined : await send(source, backup, options, terminal)
  const fields = contentFields(backup)
  if (options.output === 'json') {
    const restored = report && { restored: report }
    terminal.print(JSON.stringify({ file: name, ...fields, ...restored }))
  } else {
    terminal.print(`${name}: ${contentText(backup)}, from ${fields.time}`)
    terminal.print(report === undefined ? 'it is intact; nothing has changed' : resultText(report))
  }
  for (const warning of backup.warnings) terminal.printError(`warning: at that time, ${warning}`)
  for (const line of droppedLines(report?.dropped ?? [])) terminal.printError(line)
  return report?.dropped.some(isLoss) ? 'unwell' : 'ok'
}

async function send(
  source: Source,
  backup: BackupDescription,
  { admin, timeout, acceptOld, ...access }: RestoreOptions,
  terminal: Terminal,
): Promise<RestoreReport> {
  const path = `/api/v1/restore${queryText({ timeout, accept_old: acceptOld ? 'true' : undefined })}`
  // A node waits for the members before the limits, and again before the counts.
  const silenceMs = 3 * silenceMsOf(timeout)
  const sendPart = async (content: Uint8Array) => {
    const answer = await streamRequest(admin, { path, content, silenceMs }, access, json)
    if (!isObject(answer) || !Array.isArray(answer.dropped)) throw unexpectedResponseError(admin)
    return answer as unknown as RestoreReport
  }
  // If this fails, nothing has changed. Later parts do not wait: a node that returns may have lost
  // the earlier ones.
  let report = await waitForNode(() => sendPart(encodePart(backup, [])), timeout, terminal)
  try {
    for await (const part of splitIntoParts(decompressed(source()), backup))
      report = addReports(report, await sendPart(part))
  } catch (cause) {
    if (!(cause instanceof CommandError)) throw cause
    const advice = 'a part may be restored: run the command again, which counts nothing twice'
    throw new CommandError([...cause.message.split('\n'), advice], { cause, exit: cause.exit })
  }
  return report
}

function refusal(name: string, cause: InvalidBackupError): CommandError {
  const message = `${name} is refused, because ${cause.message}`
  return new CommandError(message, { cause, exit: 'configuration' })
}

function isLoss({ reason }: DroppedCounts): boolean {
  return reason !== 'expired'
}

function resultText({ limits: { restored, known, outdated }, dropped }: RestoreReport): string {
  const counts = dropped.some(isLoss) ? 'restored in part' : 'restored'
  return `${counts}; limits: ${restored} set, ${known} set already, ${outdated} changed or removed since`
}

const DROP_TEXTS: Readonly<Record<DropReason, string>> = {
  unknown_rule: 'not restored, because the rule is not defined: add it, and restore again',
  other_limits:
    'not restored, because the rule has too many different limits, or another calendar: give it its former limits, and restore again',
  table_full:
    'not restored, because its table is full: raise --keys-max or add nodes, and restore again',
  future: 'not restored, because they lie in the future: correct the clock, and restore again',
  expired: 'expired since the backup',
}

/** One line for each rule and reason. */
function droppedLines(dropped: readonly DroppedCounts[]): string[] {
  const groups = new Map<string, DroppedCounts[]>()
  for (const one of dropped) {
    const id = `${one.reason} ${one.rule}`
    groups.set(id, [...(groups.get(id) ?? []), one])
  }
  return [...groups.values()].map((group) => {
    const [{ rule, reason }] = group as [DroppedCounts]
    const listed = group
      .slice(0, NODES_LISTED_MAX)
      .map(({ node, counts }) => `${countText(counts, 'count')} at ${node}`)
    const rest = group.length - listed.length
    const others = rest > 0 ? ` and some at ${countText(rest, 'more node')}` : ''
    // A node of the next release may give a reason that this command does not know.
    return `rule ${rule}: ${listed.join(', ')}${others}: ${DROP_TEXTS[reason] ?? reason}`
  })
}
