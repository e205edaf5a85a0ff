import { access, constants, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from 'pino'
import { createFolder } from '../../base/data-file.ts'
import type { OptionWording } from '../options/node-configuration.ts'
import { type DataLock, lockDataDir, UnlockableError } from './data-lock.ts'
import { errorChainText } from './start-error.ts'

/** The paths of the files in a data directory. */
export function filesIn(folder: string) {
  return {
    identityFile: join(folder, 'identity.key'),
    snapshotFile: join(folder, 'slow-limits.snapshot'),
    limitsFile: join(folder, 'limits.log'),
    timelineFile: join(folder, 'timeline.json'),
    usageFolder: join(folder, 'usage'),
  }
}

/** The first worker has the folder itself, so that a machine keeps its counts when it gets or loses workers. */
export function workerDataDir(dataDir: string, index: number): string {
  return index === 0 ? dataDir : join(dataDir, `worker-${index + 1}`)
}

/** The indexes of the workers that have stored counts or limits, beginning with the most recent ones. */
export async function listStoredWorkers(dataDir: string): Promise<number[]> {
  const names = await readdir(dataDir).catch(() => [])
  const numbers = names.flatMap((name) => /^worker-(\d+)$/.exec(name)?.[1] ?? [])
  const timeOf = async (file: string) => (await stat(file).catch(() => undefined))?.mtimeMs ?? 0
  const workers = [0, ...numbers.map((number) => Number(number) - 1)].map(async (index) => {
    const { snapshotFile, limitsFile } = filesIn(workerDataDir(dataDir, index))
    return { index, storedMs: Math.max(await timeOf(snapshotFile), await timeOf(limitsFile)) }
  })
  const stored = (await Promise.all(workers)).filter(({ storedMs }) => storedMs > 0)
  return stored.sort((a, b) => b.storedMs - a.storedMs).map(({ index }) => index)
}

/** Weir cannot know whether the counts may be lost, so the user has to say it. */
export function dataDirChoice({ name, set }: OptionWording): string {
  return `set ${name('dataDir')} to a folder that this user can write to, or ${set('dataDir', 'none')} if quotas and blocks may end with the last node`
}

/**
 * Creates the data directory, and locks it if its file system can do that.
 *
 * @throws Error if it is not writable, or another node uses it
 */
export async function openDataDir(
  folder: string,
  log: Logger,
  words: OptionWording,
): Promise<DataLock | undefined> {
  try {
    await createFolder(folder, 0o700)
    await access(folder, constants.R_OK | constants.W_OK | constants.X_OK)
  } catch (cause) {
    const message = `cannot write to the data directory ${folder}; ${dataDirChoice(words)}`
    throw new Error(message, { cause })
  }
  return lockDataDir(folder).catch((error: unknown) => {
    if (!(error instanceof UnlockableError)) throw error
    const message = `${errorChainText(error)}. Make sure that no other node uses it`
    log.warn({ event: 'data_dir_unlocked' }, message)
    return undefined
  })
}
