import { type FSWatcher, type Stats, watch } from 'node:fs'
import { stat } from 'node:fs/promises'

/** Editors write files in several steps. A change counts when nothing has changed for this long. */
const SETTLE_MS = 200
/** A folder with a log in it never settles, so its version counts after this many comparisons. */
const UNSETTLED_MAX = 5
/** A folder that changes all the time is compared at most this often. */
const AFTER_EVENT_MS = 100
/**
 * How often the version is compared although the system reports nothing, as on a network drive, or if only a link
 * changes. Each comparison wakes the process twice.
 */
const COMPARE_EVERY_MS = 5_000
/** The same while the file is missing, or the system cannot watch it. */
const UNWATCHED_COMPARE_EVERY_MS = 1_000

export interface FileWatcherOptions {
  /** The version that the caller has read. Default: the present one counts as new. */
  readonly readVersion?: string | undefined
  /** Called for each new version. It must not throw. */
  readonly onChange: () => void
  /** Default: `fileVersionOf`. It must not reject. */
  readonly versionOf?: (path: string) => Promise<string>
  /** Called once if the file exists, but the system cannot watch it. */
  readonly onUnwatched?: (error: unknown) => void
}

/**
 * Follows a file or a folder. It watches the file itself, so it also notices writes through a link or a mount.
 * An editor or Kubernetes puts another file in its place, so it watches anew after each change.
 */
export class FileWatcher {
  /** Set it when the file is read for another reason, such as a signal. */
  readVersion: string | undefined
  readonly #path: string
  readonly #options: FileWatcherOptions
  #watcher: FSWatcher | undefined
  #timer: NodeJS.Timeout | undefined
  #seen: string | undefined
  #unsettled = 0
  #isComparing = false
  #wasUnwatched = false
  #isClosed = false

  constructor(path: string, options: FileWatcherOptions) {
    this.#path = path
    this.#options = options
    this.#seen = this.readVersion = options.readVersion
    void this.#compare()
  }

  close(): void {
    this.#isClosed = true
    this.#unwatch()
    clearTimeout(this.#timer)
  }

  /** One after the other: a network drive may not answer. */
  async #compare(): Promise<void> {
    const { versionOf = fileVersionOf, onChange } = this.#options
    this.#isComparing = true
    // `watch` blocks the event loop on a drive that does not answer.
    const isWatched =
      this.#watcher !== undefined || ((await statsOf(this.#path)) !== undefined && this.#watch())
    const version = await versionOf(this.#path)
    this.#isComparing = false
    if (this.#isClosed) return
    const hasChanged = version !== (this.#seen ?? version)
    this.#seen = version
    if (hasChanged) this.#unwatch()
    if (hasChanged || (isWatched && this.#watcher === undefined)) this.#compareAfter(SETTLE_MS)
    else this.#compareAfter(isWatched ? COMPARE_EVERY_MS : UNWATCHED_COMPARE_EVERY_MS)
    this.#unsettled = hasChanged ? (this.#unsettled + 1) % UNSETTLED_MAX : 0
    if (this.#unsettled > 0 || version === this.readVersion) return
    this.readVersion = version
    onChange()
  }

  #compareAfter(ms: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => void this.#compare(), ms).unref()
  }

  #watch(): boolean {
    if (this.#isClosed) return false
    try {
      this.#watcher = watch(this.#path, { persistent: false }, this.#onEvent)
      this.#watcher.on('error', this.#onEvent)
      return true
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT' || this.#wasUnwatched) return false
      this.#wasUnwatched = true
      this.#options.onUnwatched?.(error)
      return false
    }
  }

  #unwatch(): void {
    this.#watcher?.close()
    this.#watcher = undefined
  }

  /** Further events before the next comparison would only wake the process. */
  readonly #onEvent = () => {
    this.#unwatch()
    if (!this.#isComparing) this.#compareAfter(AFTER_EVENT_MS)
  }
}

export function statsOf(path: string): Promise<Stats | undefined> {
  return stat(path).catch(() => undefined)
}

/** Differs after each write, and if another file has taken the place. Without a file, it is the code of the error. */
export function fileVersionOf(path: string): Promise<string> {
  return stat(path).then(
    ({ ino, ctimeMs, mtimeMs, size }) => `${ino} ${ctimeMs} ${mtimeMs} ${size}`,
    (error: NodeJS.ErrnoException) => `${error.code}`,
  )
}
