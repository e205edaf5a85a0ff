import type { Stamp } from '../../crdt/stamp.ts'

/**
 * One change of an entry that operators set at run time, such as a limit. The cluster replicates
 * the text of the value and does not know what it means. Of all writes of an entry, the one with
 * the latest stamp wins.
 */
export interface EntryWrite {
  /** `ENTRY_ID_LENGTH` characters of base64url. */
  readonly id: string
  /** Not empty. Null: the entry is removed. The write is kept, so that older ones cannot restore the entry. */
  readonly value: string | null
  readonly stamp: Stamp
  /** The write that the author knew as the current one. Absent if the entry did not exist yet. */
  readonly replaces?: Stamp | undefined
  /** Who made the change: displayed, never trusted. */
  readonly author: string
  readonly reason: string
  /** The same for all writes that were made together. Absent for a single one. */
  readonly batch?: string | undefined
}

export interface EntryChange {
  readonly id: string
  /** Not empty. Null removes the entry. */
  readonly value: string | null
}

export type ChangeDescription = Pick<EntryWrite, 'author' | 'reason' | 'batch'>

/** Whether two writes have the same node, author, reason and batch. */
export function hasSameOrigin(a: EntryWrite, b: EntryWrite): boolean {
  const isSameChange = a.reason === b.reason && a.author === b.author && a.batch === b.batch
  return isSameChange && a.stamp.node === b.stamp.node
}
