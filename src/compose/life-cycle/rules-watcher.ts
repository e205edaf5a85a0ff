import type { Logger } from 'pino'
import { FileWatcher, fileVersionOf, statsOf } from '../../base/file-watcher.ts'
import { logReload } from '../../control/reload/log-reload.ts'
import type { Reloaded } from '../../control/reload/rules-reloader.ts'
import { RulesError } from '../../rules/loading/rules-error.ts'

/** One deployment may change the rules file and Envoy's files. They are read together. */
const TOGETHER_MS = 100
/** A file becomes readable without a change, for instance when file descriptors are free again. */
const READ_AGAIN_MS = 10_000

/** A node that can reload its rules. */
interface Reloadable {
  reload(): Promise<Reloaded>
}

/** Files and folders with rules, and the version of each that was read at the start. */
export type ReadVersions = ReadonlyMap<string, string>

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
  let timer: NodeJS.Timeout | undefined
  let isClosed = false
  const reloadAfter = (ms: number) => {
    clearTimeout(timer)
    timer = setTimeout(() => {
      timer = undefined
      void reload()
    }, ms).unref()
  }
  const watchers = new Map(
    paths.map((path) => {
      const onChange = () => reloadAfter(TOGETHER_MS)
      const onUnwatched = (error: unknown) => logWatchError(log, path, error)
      const options = { versionOf, readVersion: read.get(path), onChange, onUnwatched }
      return [path, new FileWatcher(path, options)]
    }),
  )
  const reload = async () => {
    for (const [path, watcher] of watchers) watcher.readVersion = await versionOf(path)
    if (isClosed) return
    const error = await logReload(() => node.reload(), paths.join(' and '), log)
    // A change that is already waiting is read sooner.
    if (isUnreadable(error) && timer === undefined && !isClosed) reloadAfter(READ_AGAIN_MS)
  }
  const close = () => {
    isClosed = true
    clearTimeout(timer)
    for (const watcher of watchers.values()) watcher.close()
  }
  return { reload, close }
}

/** In a folder with rules, other files, such as notes and backups, cause no reload. */
async function versionOf(path: string): Promise<string> {
  if ((await statsOf(path))?.isDirectory() !== true) return fileVersionOf(path)
  const { listConfigFiles } = await import('../../rules/envoy/config-files.ts')
  const files = await listConfigFiles(path)
  const versions = files.map(async (file) => `${file} ${await fileVersionOf(file)}`)
  return (await Promise.all(versions)).join('\n')
}

/** Whether the files could not be read, so that they may be valid. */
function isUnreadable(error: unknown): boolean {
  if (!(error instanceof RulesError)) return error instanceof Error && 'code' in error
  // With a line, the file was read, but is not in UTF-8.
  return error.problems.some(({ code, line }) => code === 'file_unreadable' && line === 0)
}

function logWatchError(log: Logger, file: string, error: unknown): void {
  const message = 'the rules are not watched: changes are noticed after a second'
  log.warn({ event: 'rules_unwatched', file, err: error }, message)
}
