import { access, constants, type FileHandle, open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'

const REJECTED_FILES_MAX = 9
/** Only the owner may read the data of a node: keys and their usage. */
export const DATA_FILE_MODE = 0o600
/** A sync fails with these codes if the user may not read the folder, or the file system cannot do it. */
const UNSYNCABLE_FOLDER_CODES = ['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP']

export interface ReplacementOptions {
  /** Added to the path to name the temporary file. Default: `.tmp`. */
  readonly suffix?: string
  /** Whether each write goes to the end of the file, even after it was truncated. Default: false. */
  readonly isAppendOnly?: boolean
}

/**
 * Replaces or creates a file with what `write` writes. After a crash of the process or the machine,
 * the file has either its old content or all of the new one. When the promise resolves, the new
 * content is on the disk.
 */
export async function replaceFile(
  path: string,
  write: (handle: FileHandle) => Promise<void>,
  options?: ReplacementOptions,
): Promise<void> {
  const handle = await replaceFileAndKeepOpen(
    path,
    async (file, commit) => {
      await write(file)
      await commit()
    },
    options,
  )
  await handle.close()
}

/**
 * The same for a file that stays in use, such as a log. `write` must call `commit` once, and so
 * chooses the moment at which the new file gets its name. The caller closes the returned handle,
 * unless the promise rejects.
 */
export async function replaceFileAndKeepOpen(
  path: string,
  write: (handle: FileHandle, commit: () => Promise<void>) => Promise<void>,
  { suffix = '.tmp', isAppendOnly = false }: ReplacementOptions = {},
): Promise<FileHandle> {
  const temporaryPath = `${path}${suffix}`
  const { O_WRONLY, O_CREAT, O_TRUNC, O_APPEND } = constants
  const flags = O_WRONLY | O_CREAT | O_TRUNC | (isAppendOnly ? O_APPEND : 0)
  const handle = await open(temporaryPath, flags, DATA_FILE_MODE)
  try {
    await write(handle, async () => {
      // Otherwise the new name may reach the disk before the content does.
      await handle.sync()
      await rename(temporaryPath, path)
      await syncFolder(dirname(path))
    })
    return handle
  } catch (error) {
    await handle.close().catch(() => undefined)
    // The disk may be full, so the temporary file must not stay.
    await rm(temporaryPath, { force: true }).catch(() => undefined)
    throw error
  }
}

/** A file in which a node keeps its state for the next start. It is never overwritten unread. */
export class DataFile {
  readonly path: string

  constructor(path: string) {
    this.path = path
  }

  /**
   * `content`: what the file has, for the message.
   *
   * @throws Error if the folder does not exist or is not writable.
   */
  async assertWritable(content: string): Promise<void> {
    const folder = dirname(this.path)
    try {
      await access(folder, constants.R_OK | constants.W_OK | constants.X_OK)
    } catch (error) {
      const message = `cannot write ${content} to ${folder}: create the folder, and let this user write there`
      throw new Error(message, { cause: error })
    }
  }

  /**
   * Renames the file, because it cannot be loaded. It may belong to another release, to which the
   * operator returns, so it replaces no earlier one until there are `REJECTED_FILES_MAX`. Returns
   * the new path. Nothing happens if the file does not exist any more.
   */
  async setAside(): Promise<string> {
    let rejectedPath = `${this.path}.rejected`
    for (let number = 2; number <= REJECTED_FILES_MAX; number++) {
      if (!(await exists(rejectedPath))) break
      rejectedPath = `${this.path}.rejected-${number}`
    }
    await rename(this.path, rejectedPath).catch(ignoreMissingFile)
    return rejectedPath
  }

  /** Renames the file, because its content has expired. Replaces the last such file. */
  async setAsideStale(): Promise<string> {
    const stalePath = `${this.path}.stale`
    await rename(this.path, stalePath)
    return stalePath
  }
}

async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  )
}

/** Opens a file for reading, if there is one. */
export function openIfExists(path: string): Promise<FileHandle | undefined> {
  return open(path, 'r').catch(ignoreMissingFile)
}

function ignoreMissingFile(error: unknown): undefined {
  if (hasCode(error, ['ENOENT'])) return undefined
  throw error
}

function hasCode(error: unknown, codes: readonly unknown[]): boolean {
  return error instanceof Error && 'code' in error && codes.includes(error.code)
}

/** Without this, a rename may be lost when the machine crashes. */
async function syncFolder(folder: string): Promise<void> {
  let handle: FileHandle | undefined
  try {
    handle = await open(folder, 'r')
    await handle.sync()
  } catch (error) {
    if (!hasCode(error, UNSYNCABLE_FOLDER_CODES)) throw error
  } finally {
    await handle?.close()
  }
}
