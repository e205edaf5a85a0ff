import { randomUUID } from 'node:crypto'
import {
  access,
  constants,
  type FileHandle,
  link,
  mkdir,
  open,
  readdir,
  rename,
  rm,
  stat,
} from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'

// Every write to the data directory uses this file. When one of its promises resolves, the change is
// on the disk. `test/base/stops/` stops each writer at each step.

const REJECTED_FILES_MAX = 9
/** Only the owner may read the data of a node: keys and their usage. */
export const DATA_FILE_MODE = 0o600
/** A sync fails with these codes if the user may not read the folder, or the file system cannot do it. */
const UNSYNCABLE_FOLDER_CODES = ['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP']
/** A link fails with these codes for a folder, a file of another user, or a file system without links. */
const UNLINKABLE_CODES = ['EACCES', 'EPERM', 'ENOTSUP', 'ENOSYS', 'EMLINK']
const UUID_SUFFIX = /^\.[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/

/** The file has its new content, but a power cut may bring the old one back. */
export class UnsyncedReplacementError extends Error {
  constructor(path: string, cause: unknown) {
    super(`the folder of ${path} cannot be synced: ${messageOf(cause)}`, { cause })
  }
}

export interface ReplacementOptions {
  /** Added to the path to name the temporary file. Default: `.tmp`. */
  readonly suffix?: string
  /** Whether each write goes to the end of the file, even after it was truncated. Default: false. */
  readonly isAppendOnly?: boolean
}

/**
 * Replaces or creates a file with what `write` writes. After a crash of the process or the machine,
 * the file has either its old content or all of the new one. When the promise resolves, the new
 * content is on the disk. After any error but `UnsyncedReplacementError`, the old content stays.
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
      await syncFolder(dirname(path)).catch((error: unknown) => {
        throw new UnsyncedReplacementError(path, error)
      })
    })
    return handle
  } catch (error) {
    await handle.close().catch(() => undefined)
    // The disk may be full, so the temporary file must not stay.
    await rm(temporaryPath, { force: true }).catch(() => undefined)
    throw error
  }
}

/**
 * Creates a file that appears complete or not at all. If it exists, it stays as it is: of several
 * processes, the first one wins. Call `finishCreation` before the file is used.
 */
export async function createFile(path: string, content: Uint8Array): Promise<void> {
  const temporaryPath = `${path}.${randomUUID()}`
  const handle = await open(temporaryPath, 'wx', DATA_FILE_MODE)
  try {
    await handle.writeFile(content)
    await handle.sync()
    await link(temporaryPath, path).catch(async (error: unknown) => {
      if (!(await exists(path))) throw error
    })
    await syncFolder(dirname(path))
  } finally {
    await handle.close()
    await rm(temporaryPath, { force: true })
  }
}

/** Does what a crash within `createFile` has left undone. Never rejects: the folder may be read-only. */
export async function finishCreation(path: string): Promise<void> {
  const [folder, name] = [dirname(path), basename(path)]
  try {
    await syncFolder(folder)
    for (const other of await readdir(folder)) {
      const isTemporary = other.startsWith(name) && UUID_SUFFIX.test(other.slice(name.length))
      if (isTemporary) await rm(join(folder, other), { force: true })
    }
  } catch {
    // The file itself is complete.
  }
}

/** Adds to a file, or creates it. A crash may leave a part of `text`; an error leaves nothing. */
export async function appendToFile(path: string, text: string): Promise<void> {
  const handle = await open(path, 'a', DATA_FILE_MODE)
  try {
    const { size } = await handle.stat()
    try {
      await handle.appendFile(text)
      await handle.datasync()
      await syncFolder(dirname(path))
    } catch (error) {
      await undoAppend(handle, size)
      throw error
    }
  } finally {
    await handle.close()
  }
}

/** Cuts a file back to `bytes` after a failed write, if the disk still allows that. */
export async function undoAppend(handle: FileHandle, bytes: number): Promise<void> {
  await handle
    .truncate(bytes)
    .then(() => handle.sync())
    .catch(() => undefined)
}

/** Renames a file within its folder. Nothing happens if it does not exist. */
export async function renameFile(path: string, newPath: string): Promise<void> {
  await rename(path, newPath).catch(ignoreMissingFile)
  await syncFolder(dirname(path))
}

export async function removeFile(path: string): Promise<void> {
  await rm(path, { force: true })
  await syncFolder(dirname(path))
}

/** Creates a folder and its parents, unless they exist. */
export async function createFolder(path: string, mode?: number): Promise<void> {
  await mkdir(path, { recursive: true, mode })
  // Also those that existed: an earlier call may have ended before it had synced them.
  for (let folder = resolve(path); folder !== dirname(folder); folder = dirname(folder)) {
    await syncFolder(dirname(folder)).catch((error: unknown) => {
      // The parent of a mounted volume may be read-only.
      if (!hasCode(error, ['EROFS'])) throw error
    })
  }
}

/** A file in which a node keeps its state for the next start. It is never overwritten unread. */
export class DataFile {
  readonly path: string
  /** The file could neither be loaded nor renamed. */
  #isBlocked = false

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

  get isBlocked(): boolean {
    return this.#isBlocked
  }

  /** Like `replaceFile`. Rejects as long as a refused file cannot be set aside. */
  async write(write: (handle: FileHandle) => Promise<void>): Promise<void> {
    if (this.#isBlocked) await this.setAside()
    this.#isBlocked = false
    await replaceFile(this.path, write)
  }

  /**
   * Sets the file aside, because it cannot be loaded. Never rejects: if that fails, the file is
   * blocked. Returns where the file is, and a clause that says so in a warning.
   */
  async refuse(): Promise<{ path: string; outcome: string }> {
    try {
      const path = await this.setAside()
      return { path, outcome: `it is kept as ${path}` }
    } catch (error) {
      this.#isBlocked = true
      const outcome = `nothing is written in its place until it is moved away: ${messageOf(error)}`
      return { path: this.path, outcome }
    }
  }

  /** Renames the file, and returns the new path. Nothing happens if the file does not exist. */
  async setAside(): Promise<string> {
    const rejectedPath = await this.#rejectedPath()
    await renameFile(this.path, rejectedPath)
    return rejectedPath
  }

  /**
   * For a file that is about to be replaced by its usable part. It gets the second name and keeps the
   * first, so a start after a crash finds this part again. `path`: that of a copy to keep instead.
   */
  async keepAside(path = this.path): Promise<string> {
    const rejectedPath = await this.#rejectedPath()
    await addName(path, rejectedPath)
    await syncFolder(dirname(path))
    return rejectedPath
  }

  /** Where the file is kept if it seems too old. It replaces the last such file. */
  get stalePath(): string {
    return `${this.path}.stale`
  }

  /** All names that a rejected version of the file can have. */
  get rejectedPaths(): string[] {
    return Array.from({ length: REJECTED_FILES_MAX }, (_, index) => {
      return `${this.path}.rejected${index === 0 ? '' : `-${index + 1}`}`
    })
  }

  /**
   * A later start may be able to use the file. So it replaces no earlier one until there are
   * `REJECTED_FILES_MAX`, and then the smallest.
   */
  async #rejectedPath(): Promise<string> {
    let smallest = { path: '', size: Number.POSITIVE_INFINITY }
    for (const path of this.rejectedPaths) {
      const size = (await stat(path).catch(ignoreMissingFile))?.size
      if (size === undefined) return path
      if (size <= smallest.size) smallest = { path, size }
    }
    return smallest.path
  }
}

/**
 * Gives a file a second name, which may be that of another file until now. Without hard links, the file
 * is renamed. Nothing happens if it does not exist. The caller syncs the folder.
 */
export async function addName(path: string, newPath: string): Promise<void> {
  if (!(await exists(path))) return
  await rm(newPath, { force: true })
  await link(path, newPath).catch((error: unknown) => {
    if (!hasCode(error, UNLINKABLE_CODES)) throw error
    return rename(path, newPath)
  })
}

/** Why a file is set aside, and what to do. */
export const FILE_PROBLEMS = {
  unreadable: 'it cannot be read; let this user read it, or check the disk',
  damaged: 'it is damaged; check the disk if this happens again',
  version: 'another version of Weir wrote it; start that version to use it',
} as const

export type FileProblem = keyof typeof FILE_PROBLEMS

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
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

export function ignoreMissingFile(error: unknown): undefined {
  if (hasCode(error, ['ENOENT'])) return undefined
  throw error
}

export function hasCode(error: unknown, codes: readonly unknown[]): boolean {
  return error instanceof Error && 'code' in error && codes.includes(error.code)
}

/** Without this, a rename may be lost when the machine crashes. */
export async function syncFolder(folder: string): Promise<void> {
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
