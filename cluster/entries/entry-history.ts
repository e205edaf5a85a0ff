import { compareStamps, type Stamp } from '../../crdt/stamp.ts'
import type { EntryWrite } from './entry.ts'
import { ENTRY_HISTORY_LENGTH_MAX, ENTRY_HISTORY_MAX } from './resource-limits.ts'

export interface HistoryItem {
  readonly write: EntryWrite
  /** `lost`: a later write of an author who did not know this one has replaced it. */
  readonly outcome: 'applied' | 'lost'
  /** The write that was current when this one was made. */
  readonly replaces?: Stamp | undefined
}

/** Whether the author of `later` did not know `earlier`, so that the two are in conflict. */
export function isConflict(earlier: EntryWrite, later: EntryWrite): boolean {
  return later.replaces === undefined || compareStamps(earlier.stamp, later.replaces) > 0
}

/** The latest writes that are no longer current. The oldest ones are removed when it is full. */
export class ReplacedWrites {
  /** In order of arrival. */
  readonly #byId = new Map<string, EntryWrite[]>()
  readonly #known = new Set<string>()
  /** All of them in order of arrival: a ring that begins at `#first`. */
  readonly #ring: (EntryWrite | undefined)[] = []
  #first = 0
  #size = 0
  /** Length of all texts. */
  #length = 0
  #startMs = 0

  /** Writes before this time may be missing. 0 if none was removed. */
  get startMs(): number {
    return this.#startMs
  }

  get size(): number {
    return this.#size
  }

  of(id: string): readonly EntryWrite[] {
    return this.#byId.get(id) ?? []
  }

  /**
   * Adds a write that arrives after a later one. Returns false if it is known, or older than the
   * start: it may have been removed.
   */
  addLate(write: EntryWrite, nowMs: number): boolean {
    const isKnown = this.#known.has(nameOf(write))
    if (isKnown || write.stamp.timestamp.wallMs < this.#startMs) return false
    this.add(write, nowMs)
    return true
  }

  /** Adds the write that was current until now, whatever its age: the next change can be undone. */
  add(write: EntryWrite, nowMs: number): void {
    const { id } = write
    if (this.#size === ENTRY_HISTORY_MAX) this.#removeFirst(nowMs)
    this.#ring[(this.#first + this.#size) % ENTRY_HISTORY_MAX] = write
    this.#size += 1
    this.#length += lengthOf(write)
    this.#known.add(nameOf(write))
    const versions = this.#byId.get(id)
    if (versions === undefined) this.#byId.set(id, [write])
    else versions.push(write)
    while (this.#length > ENTRY_HISTORY_LENGTH_MAX) this.#removeFirst(nowMs)
  }

  /** In order of arrival. */
  list(): EntryWrite[] {
    const all = [...this.#ring.slice(this.#first), ...this.#ring.slice(0, this.#first)]
    return all.slice(0, this.#size) as EntryWrite[]
  }

  #removeFirst(nowMs: number): void {
    const write = this.#ring[this.#first] as EntryWrite
    const { wallMs } = write.stamp.timestamp
    this.#ring[this.#first] = undefined
    this.#first = (this.#first + 1) % ENTRY_HISTORY_MAX
    this.#size -= 1
    this.#length -= lengthOf(write)
    this.#known.delete(nameOf(write))
    // A time in the future says nothing about the other writes.
    if (wallMs <= nowMs) this.#startMs = Math.max(this.#startMs, wallMs + 1)
    const versions = this.#byId.get(write.id)
    versions?.shift()
    if (versions?.length === 0) this.#byId.delete(write.id)
  }
}

/** Differs for all writes. */
function nameOf({ id, stamp: { timestamp, node } }: EntryWrite): string {
  return `${id} ${timestamp.wallMs} ${timestamp.logical} ${node}`
}

/** All versions of one entry as history, newest first. */
export function historyOf(versions: readonly EntryWrite[]): HistoryItem[] {
  const newestFirst = [...versions].sort((a, b) => compareStamps(b.stamp, a.stamp))
  return newestFirst.map((write, index) => {
    const successor = newestFirst[index - 1]
    const isLost = successor !== undefined && isConflict(write, successor)
    return { write, outcome: isLost ? 'lost' : 'applied', replaces: write.replaces }
  })
}

function lengthOf({ value, author, reason }: EntryWrite): number {
  return (value?.length ?? 0) + author.length + reason.length
}
