import { access, constants, type FileHandle, open, rename } from 'node:fs/promises'
import { dirname } from 'node:path'

const REJECTED_FILES_MAX = 9
/** Only the owner may read the data of a node: keys and their usage. */
export const DATA_FILE_MODE = 0o600

/** A file in which a node keeps its state for the next start. It is never overwritten unread. */
export class DataFile {
  readonly path: string

  constructor(path: string) {
    this.path = path
  }

  /** Path of the file that is being written. It is never loaded. */
  get temporaryPath(): string {
    return `${this.path}.tmp`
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

  /** Makes the temporary file the current one. It must be on the disk already. */
  async replaceByTemporary(): Promise<void> {
    await rename(this.temporaryPath, this.path)
    await syncFolder(dirname(this.path))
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
  if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
  throw error
}

/** Without this, a rename may be lost when the machine crashes. */
async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}
