import type { NodeId } from '../../crdt/node-id.ts'
import type { Stamp } from '../../crdt/stamp.ts'
import type { EntryWrite } from './entry.ts'
import { bitsOfId, idOfBits } from './entry-id.ts'
import { TextStore } from './text-store.ts'

/** Rows of one page. The table grows by whole pages, because copying a large one takes too long. */
const PAGE_ROWS = 1 << 14
/** 32-bit words of a row. */
const ROW_WORDS = 11

/** The fields of a row. A time takes two words. */
const ID_START = 0
const ID_MIDDLE = 1
const ID_END = 2
const NEXT = 3
const TIME = 4
/** The counter of the timestamp, and the length of the value, 16 bits each. */
const LOGICAL_AND_LENGTH = 6
const VALUE = 7
const REPLACED_TIME = 8
const REPLACED_LOGICAL = 10

const WORD = 2 ** 32

interface Page {
  readonly words: Uint32Array
  readonly origins: (Origin | undefined)[]
}

/** The texts that many writes share. */
interface Origin {
  readonly node: NodeId
  readonly author: string
  readonly reason: string
  readonly batch: string | undefined
  /** The node of the replaced write. */
  readonly replacedNode: NodeId | undefined
}

/**
 * The writes of an `EntryTable`, in 52 bytes each and the length of the value. A row has all its
 * numbers in one place, so that reading it needs one or two accesses to the memory.
 */
export class EntryRows {
  readonly #pages: Page[] = []
  readonly #origins = new OriginPool()
  readonly #values = new TextStore()
  #usedRows = 0
  /** The rows that were removed, linked by `next`. */
  #firstFreeRow = -1

  /** Returns a row for the id. Its write is not set yet. */
  add(id: string, next: number): number {
    const row = this.#allocate()
    const { words } = this.#pageOf(row)
    const at = wordOf(row)
    words[at + ID_START] = bitsOfId(id, 3, 5)
    words[at + ID_MIDDLE] = bitsOfId(id, 8, 5)
    words[at + ID_END] = bitsOfId(id, 13, 3)
    words[at + NEXT] = next
    return row
  }

  /** The write must have been cleared. */
  remove(row: number): void {
    this.setNext(row, this.#firstFreeRow)
    this.#firstFreeRow = row
  }

  next(row: number): number {
    return (this.#pageOf(row).words[wordOf(row) + NEXT] as number) | 0
  }

  setNext(row: number, next: number): void {
    this.#pageOf(row).words[wordOf(row) + NEXT] = next
  }

  /** The row with this id in a list of rows, or -1. */
  find(id: string, first: number): number {
    const start = bitsOfId(id, 3, 5)
    const middle = bitsOfId(id, 8, 5)
    const end = bitsOfId(id, 13, 3)
    for (let row = first; row !== -1; row = this.next(row)) {
      const { words } = this.#pageOf(row)
      const at = wordOf(row)
      const isStartEqual = words[at + ID_START] === start && words[at + ID_MIDDLE] === middle
      if (isStartEqual && words[at + ID_END] === end) return row
    }
    return -1
  }

  /** `bucket`: the first three characters of the id. */
  idOf(row: number, bucket: number): string {
    const { words } = this.#pageOf(row)
    const at = wordOf(row)
    const [start, middle] = [words[at + ID_START] as number, words[at + ID_MIDDLE] as number]
    return idOfBits(bucket, start, middle, words[at + ID_END] as number)
  }

  wallMs(row: number): number {
    return timeAt(this.#pageOf(row).words, wordOf(row) + TIME)
  }

  isTombstone(row: number): boolean {
    const { words } = this.#pageOf(row)
    return (words[wordOf(row) + LOGICAL_AND_LENGTH] as number) >>> 16 === 0
  }

  write(row: number, id: string): EntryWrite {
    const { words, origins } = this.#pageOf(row)
    const at = wordOf(row)
    const origin = origins[row % PAGE_ROWS]
    if (origin === undefined) throw new Error(`row ${row} is free`)
    const { node, author, reason, batch, replacedNode } = origin
    const logicalAndLength = words[at + LOGICAL_AND_LENGTH] as number
    const length = logicalAndLength >>> 16
    const value = length === 0 ? null : this.#values.get(words[at + VALUE] as number, length)
    const stamp = stampOf(timeAt(words, at + TIME), logicalAndLength & 0xffff, node)
    if (replacedNode === undefined) return { id, value, stamp, author, reason, batch }
    const replacedLogical = words[at + REPLACED_LOGICAL] as number
    const replaces = stampOf(timeAt(words, at + REPLACED_TIME), replacedLogical, replacedNode)
    return { id, value, stamp, replaces, author, reason, batch }
  }

  setWrite(row: number, write: EntryWrite): void {
    const { value, stamp, replaces } = write
    const { words, origins } = this.#pageOf(row)
    const at = wordOf(row)
    const { wallMs, logical } = stamp.timestamp
    setTime(words, at + TIME, wallMs)
    words[at + LOGICAL_AND_LENGTH] = ((value?.length ?? 0) << 16) | logical
    if (value !== null) words[at + VALUE] = this.#values.add(value)
    if (replaces !== undefined) {
      setTime(words, at + REPLACED_TIME, replaces.timestamp.wallMs)
      words[at + REPLACED_LOGICAL] = replaces.timestamp.logical
    }
    origins[row % PAGE_ROWS] = this.#origins.get(write)
  }

  clearWrite(row: number): void {
    const { words, origins } = this.#pageOf(row)
    const at = wordOf(row)
    const length = (words[at + LOGICAL_AND_LENGTH] as number) >>> 16
    if (length > 0) this.#values.delete(words[at + VALUE] as number, length)
    origins[row % PAGE_ROWS] = undefined
  }

  #allocate(): number {
    const free = this.#firstFreeRow
    if (free !== -1) {
      this.#firstFreeRow = this.next(free)
      return free
    }
    if (this.#usedRows % PAGE_ROWS === 0) {
      const origins = new Array<Origin | undefined>(PAGE_ROWS).fill(undefined)
      this.#pages.push({ words: new Uint32Array(PAGE_ROWS * ROW_WORDS), origins })
    }
    this.#usedRows += 1
    return this.#usedRows - 1
  }

  #pageOf(row: number): Page {
    return this.#pages[Math.floor(row / PAGE_ROWS)] as Page
  }
}

/** Shares equal origins: an import of a million entries has one. Correct without this cache. */
class OriginPool {
  readonly #origins = new Map<string, Origin>()
  #last: Origin | undefined

  get({ stamp: { node }, replaces, author, reason, batch }: EntryWrite): Origin {
    const last = this.#last
    const replacedNode = replaces?.node
    const isSame = last?.node === node && last.replacedNode === replacedNode
    if (isSame && last.author === author && last.reason === reason && last.batch === batch)
      return last
    const key = [node, replacedNode, author, reason, batch].join('\0')
    let origin = this.#origins.get(key)
    if (origin === undefined) {
      origin = { node, author, reason, batch, replacedNode }
      if (this.#origins.size >= POOLED_ORIGINS_MAX) this.#origins.clear()
      this.#origins.set(key, origin)
    }
    this.#last = origin
    return origin
  }
}

const POOLED_ORIGINS_MAX = 256

function wordOf(row: number): number {
  return (row % PAGE_ROWS) * ROW_WORDS
}

function timeAt(words: Uint32Array, at: number): number {
  return (words[at] as number) * WORD + (words[at + 1] as number)
}

function setTime(words: Uint32Array, at: number, timeMs: number): void {
  words[at] = timeMs / WORD
  words[at + 1] = timeMs % WORD
}

function stampOf(wallMs: number, logical: number, node: NodeId): Stamp {
  return { timestamp: { wallMs, logical }, node }
}
