import { compareStamps } from '../../crdt/stamp.ts'
import type { EntryWrite } from './entry.ts'
import { type HistoryItem, historyOf, isConflict, ReplacedWrites } from './entry-history.ts'
import { EntryTable } from './entry-table.ts'
import { ENTRY_HISTORY_MAX, ENTRY_LOSERS_MAX } from './resource-limits.ts'

/**
 * - `applied`: the write is the current one of its entry now. `loser` is the write that it has
 *   replaced, if their authors did not know of each other.
 * - `replaced`: a later write is known already. The history has this one now.
 * - `known`: nothing has changed.
 */
export type MergedWrite =
  | { readonly type: 'applied'; readonly loser: EntryWrite | undefined }
  | { readonly type: 'replaced' | 'known' }

/** The current write of each entry, and the latest ones that were replaced. */
export class EntryVersions {
  readonly table = new EntryTable()
  readonly #replaced = new ReplacedWrites()
  /** The entries that were changed last. A ring, whose next position is `#changes`. */
  readonly #recentIds: string[] = []
  #changes = 0
  /** The last writes that have lost a conflict. */
  readonly #losers: EntryWrite[] = []
  /** Rises whenever the history may have changed. */
  revision = 0

  /** `nowMs`: later times are wrong. Default: none is. */
  merge(write: EntryWrite, nowMs = Number.POSITIVE_INFINITY): MergedWrite {
    const merged = this.table.merge(write)
    if (merged.type === 'known') return merged
    this.revision += 1
    if (merged.type === 'older') {
      if (!this.#replaced.addLate(write, nowMs)) return { type: 'known' }
      if (isConflict(write, merged.current)) this.#addLoser(write)
      return { type: 'replaced' }
    }
    this.#recentIds[this.#changes % ENTRY_HISTORY_MAX] = write.id
    this.#changes += 1
    const { replaced } = merged
    if (replaced === undefined) return { type: 'applied', loser: undefined }
    this.#replaced.add(replaced, nowMs)
    if (!isConflict(replaced, write)) return { type: 'applied', loser: undefined }
    this.#addLoser(replaced)
    return { type: 'applied', loser: replaced }
  }

  /** See `EntryTable.removeExpired`. */
  removeExpired(beforeMs: number): void {
    const { rows } = this.table
    this.table.removeExpired(beforeMs)
    if (this.table.rows < rows) this.revision += 1
  }

  #addLoser(write: EntryWrite): void {
    if (this.#losers.length === ENTRY_LOSERS_MAX) this.#losers.shift()
    this.#losers.push(write)
  }

  /** The last writes after this time that have lost a conflict, newest first. */
  losersSince(sinceMs: number): EntryWrite[] {
    return this.#losers.filter(({ stamp }) => stamp.timestamp.wallMs >= sinceMs).reverse()
  }

  /** Replaced writes before this time may be missing in the history. */
  get historyStartMs(): number {
    return this.#replaced.startMs
  }

  /** Number of known writes. */
  get count(): number {
    return this.table.rows + this.#replaced.size
  }

  /**
   * All known writes. The replaced ones come last, so that a write is not missed if it is replaced
   * while this is read.
   */
  *all(): Generator<EntryWrite, void> {
    yield* this.table.writes()
    yield* this.#replaced.list()
  }

  /**
   * The current writes like `EntryTable.writes`, each followed by the write that it replaced, if that
   * is still known. So a new node knows what was removed, and can undo the last change.
   */
  *withReplaced(prefix: string, afterId: string): Generator<EntryWrite, void> {
    for (const write of this.table.writes(prefix, afterId)) {
      yield write
      const { id, replaces } = write
      if (replaces === undefined) continue
      const replaced = this.#replaced.of(id).findLast(({ stamp }) => {
        return compareStamps(stamp, replaces) === 0
      })
      if (replaced !== undefined) yield replaced
    }
  }

  /** All known writes of an entry, newest first. */
  historyOf(id: string): readonly HistoryItem[] {
    const current = this.table.get(id)
    const replaced = this.#replaced.of(id)
    return historyOf(current === undefined ? replaced : [current, ...replaced])
  }

  /** The latest writes of all entries, newest first. */
  get latestHistory(): readonly HistoryItem[] {
    const ids = new Set(this.#recentIds)
    for (const { id } of this.#replaced.list()) ids.add(id)
    const items = [...ids].flatMap((id) => this.historyOf(id))
    items.sort((a, b) => compareStamps(b.write.stamp, a.write.stamp))
    return items.slice(0, ENTRY_HISTORY_MAX)
  }
}
