import type { ChangeDescription, EntryChange, EntryWrite } from '../../../cluster/entries/entry.ts'
import type { HistoryItem } from '../../../cluster/entries/entry-history.ts'
import type { Stamp } from '../../../crdt/stamp.ts'

export type { ChangeDescription, EntryChange, EntryWrite, HistoryItem }

/** So many are restored in one or two milliseconds. */
export const RESTORED_WRITES_MAX = 250

/** Entries that operators set at run time. All nodes of a cluster have the same ones. */
export interface EntryStore {
  /** The current write of an entry, also if it is a removal. */
  get(id: string): EntryWrite | undefined
  /** All entries that are set, in code unit order of their ids, from `afterId` on (exclusive). */
  list(afterId?: string): Iterable<EntryWrite>
  /** The current writes of all entries, also of removed ones. */
  current(): Iterable<EntryWrite>
  /** Number of entries that are set. */
  readonly size: number
  /** The writes that this node knows, newest first: of one entry, or the latest of all entries. */
  history(id?: string): readonly HistoryItem[]
  /**
   * Replaced writes that are older than this may be missing in the history, in milliseconds since
   * 1970. 0 if the history is complete.
   */
  readonly historyStartMs: number
  /**
   * Writes and replicates. Resolves when this node has stored the writes and, in a cluster, one
   * more member has them. With `waitForAll` all members must apply them. After `timeoutMs` it resolves
   * in any case, and the answer says which members have not confirmed. Changes whose `replaces` is
   * no longer current are not made.
   *
   * @throws EntryError if a change is too large, and then nothing changes. Also if the disk cannot be
   * written. Then the message says how many of the changes are stored, which are the first ones.
   */
  write(
    changes: readonly ConditionalChange[],
    about: ChangeDescription,
    options?: WriteOptions,
  ): Promise<Acknowledgement>
  /**
   * Merges at most `RESTORED_WRITES_MAX` writes of a backup. They keep their stamps, so later changes and removals stay.
   * Resolves when all living members have them, or after `ENTRY_ACKNOWLEDGE_MS`. `missing` names the
   * members that have not confirmed them.
   *
   * @throws EntryError if there is no room for them, or the disk cannot be written.
   */
  restore(
    writes: readonly EntryWrite[],
  ): Promise<RestoredEntries & { readonly missing: readonly string[] }>
  /**
   * Whether the write is on the disk of this node and, in a cluster, on one more member. Only recent
   * writes can be in doubt.
   */
  isConfirmed(write: EntryWrite): boolean
  /** `write` asks `whyNot` first, and throws an `EntryError` if that resolves to a reason. */
  guardWrites(whyNot: () => Promise<string | undefined> | undefined): void
  /** Called with every write that changes a current value, local or remote, in batches. */
  subscribe(listener: (changed: readonly EntryWrite[]) => void): void
  /** False if this node became ready before it had received all entries of its peers. */
  readonly isComplete: boolean
  /** Whether the entries survive a restart of this node. */
  readonly isPersistent: boolean
}

/** A change that may depend on what its author has read. */
export interface ConditionalChange extends EntryChange {
  /**
   * The write that must still be the current one, or null if there must be none. Absent: the change
   * is made in any case.
   */
  readonly replaces?: Stamp | null
}

export interface WriteOptions {
  /** If one of the changes is not made, none is. At most 250 changes. */
  readonly isAllOrNone?: boolean
  readonly waitForAll?: boolean
  /** Default `ENTRY_ACKNOWLEDGE_MS`. */
  readonly timeoutMs?: number
}

export interface Acknowledgement {
  /** In the order of the changes, without those that were not made. */
  readonly writes: readonly EntryWrite[]
  /** Names of the members that have not confirmed, for example because their release is too old. */
  readonly missing: readonly string[]
  /**
   * False if there are other members and none has confirmed in time. The writes are valid on this
   * node, and others receive them as soon as they can be reached.
   */
  readonly isReplicated: boolean
}

/** How many writes of a backup, without removals, were new, current already, or replaced since. */
export interface RestoredEntries {
  readonly restored: number
  readonly known: number
  readonly outdated: number
}

/** A write that cannot be stored. The message says why and what to do. */
export class EntryError extends Error {
  readonly code: EntryErrorCode

  constructor(code: EntryErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = 'EntryError'
    this.code = code
  }
}

export type EntryErrorCode = 'too_large' | 'too_many' | 'not_stored'
