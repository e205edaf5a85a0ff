import { type Stats, watch } from 'node:fs'
import { stat } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import type { Logger } from 'pino'
import { logReload } from '../../control/reload/log-reload.ts'
import type { Reloaded } from '../../control/reload/rules-reloader.ts'
import { RulesError } from '../../rules/loading/rules-error.ts'

/**
 * Editors write files in several steps, and mounted folders swap links. The rules are read when
 * nothing has changed for this long.
 */
const DEBOUNCE_MS = 200
/** How often the file itself is compared, for changes that the folder does not report. */
const POLL_INTERVAL_MS = 1_000
/** A file becomes readable without a change, for instance when file descriptors are free again. */
const READ_AGAIN_MS = 10_000

/**
 * A folder with more changes than this in a second, such as one with logs, is not watched for
 * `WATCH_PAUSE_MS`. Each change wakes the node.
 */
const FOLDER_CHANGES_MAX = 20
const WATCH_PAUSE_MS = 60_000

/** A node that can reload its rules. */
interface Reloadable {
  reload(): Promise<Reloaded>
}

/** Files and folders with rules, and the version of each that was read last. */
export type ReadVersions = Map<string, string>

/** Call it before the rules are read for the first time: a node can need long to start. */
export async function versionsOf(paths: readonly string[]): Promise<ReadVersions> {
  const versions = paths.map(async (path) => [path, await versionOf(path)] as const)
  return new Map(await Promise.all(versions))
}

export interface RulesWatcher {
  /** Reloads the rules now. Never rejects. */
  reload(): Promise<void>
  close(): void
}

/** Reloads the rules when their files may have changed. The result is logged. Invalid rules change nothing. */
export function watchRules(node: Reloadable, read: ReadVersions, log: Logger): RulesWatcher {
  const paths = [...read.keys()]
  const closing = new AbortController()
  const { signal } = closing
  const reload = async () => {
    for (const [path, version] of await versionsOf(paths)) read.set(path, version)
    if (signal.aborted) return
    const error = await logReload(() => node.reload(), paths.join(' and '), log)
    // A change that is already waiting is read sooner.
    if (isUnreadable(error) && timer === undefined) scheduleReload(READ_AGAIN_MS)
  }
  let timer: NodeJS.Timeout | undefined
  const scheduleReload = (delayMs: number) => {
    clearTimeout(timer)
    timer = setTimeout(() => {
      timer = undefined
      void reload()
    }, delayMs)
    timer.unref()
  }
  const onChange = () => scheduleReload(DEBOUNCE_MS)
  for (const path of paths) {
    const compare = async () => {
      if ((await versionOf(path)) !== read.get(path)) onChange()
    }
    // One after the other: a network drive may not answer.
    const poll = () => void compare().finally(schedulePoll)
    const schedulePoll = () => {
      if (!signal.aborted) setTimeout(poll, POLL_INTERVAL_MS).unref()
    }
    schedulePoll()
    void watchFolder(path, { compare, onChange }, { log, signal })
  }
  return { reload, close: () => closing.abort() }
}

interface Watching {
  readonly log: Logger
  readonly signal: AbortSignal
}

interface ChangeHandlers {
  readonly compare: () => Promise<void>
  readonly onChange: () => void
}

/**
 * The folder reports changes immediately, also if an editor replaces the file, or the link of a
 * ConfigMap. It does not report a write into a file that is mounted by itself or linked from
 * elsewhere. So versions are compared, too. In a folder with rules, other files, such as notes and
 * backups, cause no reload.
 */
async function watchFolder(
  path: string,
  { compare, onChange }: ChangeHandlers,
  watching: Watching,
): Promise<void> {
  if ((await statsOf(path))?.isDirectory())
    return watchEntries(path, watching, () => void compare())
  watchEntries(dirname(path), watching, (name) => {
    if (isRelevantChange(name, path)) onChange()
  })
}

function statsOf(path: string): Promise<Stats | undefined> {
  return stat(path).catch(() => undefined)
}

/** Differs after each write, and if another file has taken the place. */
async function versionOf(path: string): Promise<string> {
  const stats = await statsOf(path)
  if (stats?.isDirectory() !== true) return versionOfFile(stats)
  const { listConfigFiles } = await import('../../rules/envoy/config-files.ts')
  const files = await listConfigFiles(path)
  const versions = files.map(async (file) => `${file} ${versionOfFile(await statsOf(file))}`)
  return (await Promise.all(versions)).join('\n')
}

/** The same text for all files that cannot be read. The reload reports why. */
function versionOfFile(stats: Stats | undefined): string {
  return `${stats?.ino ?? 0} ${stats?.mtimeMs ?? 0} ${stats?.size ?? 0}`
}

function watchEntries(
  folder: string,
  watching: Watching,
  onChange: (name: string | null) => void,
): void {
  const { log, signal } = watching
  let recent = { sinceMs: 0, changes: 0 }
  try {
    const watcher = watch(folder, { persistent: false, signal }, (_event, name) => {
      onChange(name)
      const nowMs = performance.now()
      if (nowMs - recent.sinceMs > 1_000) recent = { sinceMs: nowMs, changes: 0 }
      recent.changes += 1
      if (recent.changes <= FOLDER_CHANGES_MAX) return
      watcher.close()
      setTimeout(() => watchEntries(folder, watching, onChange), WATCH_PAUSE_MS).unref()
    })
    watcher.on('error', (error) => logWatchError(log, folder, error))
  } catch (error) {
    logWatchError(log, folder, error)
  }
}

/** Names that start with `..` are the links of a ConfigMap. */
function isRelevantChange(name: string | null, file: string): boolean {
  return name === null || name === basename(file) || name.startsWith('..')
}

/** Whether the files could not be read, so that they may be valid. */
function isUnreadable(error: unknown): boolean {
  if (!(error instanceof RulesError)) return error instanceof Error && 'code' in error
  // With a line, the file was read, but is not in UTF-8.
  return error.problems.some(({ code, line }) => code === 'file_unreadable' && line === 0)
}

function logWatchError(log: Logger, file: string, error: unknown): void {
  const message = 'the folder of the rules is not watched: changes are noticed after a second'
  log.warn({ event: 'rules_unwatched', file, err: error }, message)
}
