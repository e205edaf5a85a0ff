import { access, constants } from 'node:fs/promises'
import type { Logger } from 'pino'
import { createFolder } from '../../base/data-file.ts'
import { type DataLock, lockDataDir, UnlockableError } from './data-lock.ts'
import { errorChainText } from './start-error.ts'

/** Weir cannot know whether the counts may be lost, so the user has to say it. */
export const DATA_DIR_CHOICE =
  'pass --data-dir with a folder that this user can write to, or --data-dir none if quotas and blocks may end with the node'

/**
 * Creates the data directory, and locks it if its file system can do that.
 *
 * @throws Error if it is not writable, or another node uses it
 */
export async function openDataDir(folder: string, log: Logger): Promise<DataLock | undefined> {
  try {
    await createFolder(folder, 0o700)
    await access(folder, constants.R_OK | constants.W_OK | constants.X_OK)
  } catch (cause) {
    throw new Error(`cannot write to the data directory ${folder}; ${DATA_DIR_CHOICE}`, { cause })
  }
  return lockDataDir(folder).catch((error: unknown) => {
    if (!(error instanceof UnlockableError)) throw error
    const message = `${errorChainText(error)}. Make sure that no other node uses it`
    log.warn({ event: 'data_dir_unlocked' }, message)
    return undefined
  })
}
