import { ballast, grownLength, reserve } from './reserved-memory.ts'

/**
 * The memory of one rule: rows in flat typed arrays behind an open-addressing index. It grows in a
 * few large steps, so that no key needs an allocation; see `grownLength`. Rows keep their numbers.
 *
 * A key is a linked list of rows. The first row represents the key and the first known actor. Each
 * further actor with admissions for this key has its own row behind it.
 *
 *     row     hash high, hash low, next row + 1, flags and actor  4 words, and the data behind them
 *     index   row + 1 of a key, by linear probing                 at least 2 words per key
 *
 * Rows may be longer than the table needs. The other data of a row (its buckets and rings) follows
 * directly, because a decision that touches one cache line of a row soon touches the next.
 */
export const NO_ROW = -1

const HI = 0
const LO = 1
const NEXT = 2
const FLAGS = 3
/** Words at the start of a row that belong to the table. Even, because doubles may follow. */
export const ROW_HEADER_WORDS = 4

/**
 * The part of the flags word that holds the number of the row's actor, which is below 2^16.
 */
const ACTOR_MASK = 0xffff
/** Flags of a row, one bit each. `HEAD` is set on the first row of a key. */
export const HEAD = 0x1_0000
export const ACTING = 0x2_0000
export const DIRTY = 0x4_0000
/**
 * The key's level is higher than its admissions, because a partition share charged some checks more
 * than their cost.
 */
export const PARTITION_MULTIPLIED = 0x8_0000
/** The row counts tokens that were given back. */
export const CREDIT = 0x10_0000
/** The row is in the queue of dirty keys, and stays there even if it is reused for another key. */
export const QUEUED = 0x20_0000
/** The row counts tokens that were taken beyond the burst. */
export const DEBT = 0x40_0000
/** Another node has decided the key, so this one knows its levels only from the counts. */
export const ESTIMATED = 0x80_0000
/** Envoys have had quotas of the key, so several nodes count it even in a healthy cluster. */
export const ALLOTTED = 0x100_0000

/** A table reports its memory to V8 only when it uses more rows than this: see `knownMemory`. */
const KNOWN_ROWS_MIN = 256

export class KeyTable {
  readonly rowsMax: number
  #words: Uint32Array
  readonly #stride: number
  readonly #onGrowth: ((words: Uint32Array) => void) | undefined
  #index: Uint32Array
  #indexMask: number
  // Only the table changes these three numbers.
  keyCount = 0
  /** Rows in use: a key has one for each of its actors. */
  rowCount = 0
  /** Rows from here on were never used. A sweep has to visit those below. */
  highWaterRow = 0
  /** Head of the list of free rows, linked through their next words. */
  #freeListHead = 0
  /**
   * A buffer that is never read or written, and about as large as the memory in use. V8 does not
   * count the table's own memory (see `reserve`), but it counts this. So it frees a large table
   * soon after that is dropped, and a small table causes no collections.
   */
  knownMemory = new ArrayBuffer(0)
  #knownRows = 0

  /** A row has `stride` words. `onGrowth` gets the new `words`, which replace the former ones. */
  constructor(rowsMax: number, stride = ROW_HEADER_WORDS, onGrowth?: (words: Uint32Array) => void) {
    const rows = grownLength(1, rowsMax)
    this.rowsMax = rowsMax
    this.#stride = stride
    this.#onGrowth = onGrowth
    this.#words = reserve(Uint32Array, rows * stride)
    this.#index = createIndex(rows, rowsMax)
    this.#indexMask = this.#index.length - 1
  }

  /** The memory of all rows. Valid until the next row is added. */
  get words(): Uint32Array {
    return this.#words
  }

  get isFull(): boolean {
    return this.rowCount === this.rowsMax
  }

  find(hi: number, lo: number): number {
    const words = this.#words
    const stride = this.#stride
    for (let slot = lo & this.#indexMask; ; slot = (slot + 1) & this.#indexMask) {
      const row = (this.#index[slot] as number) - 1
      if (row === NO_ROW) return NO_ROW
      if (words[row * stride + LO] === lo && words[row * stride + HI] === hi) return row
    }
  }

  /** Inserts a key that is not in the table yet. Returns NO_ROW if all rows are in use. */
  insert(hi: number, lo: number, actor: number): number {
    const row = this.#allocateRow(hi, lo, actor | HEAD)
    if (row === NO_ROW) return NO_ROW
    this.#addToIndex(row)
    this.keyCount += 1
    return row
  }

  #addToIndex(key: number): void {
    let slot = this.lo(key) & this.#indexMask
    while (this.#index[slot] !== 0) slot = (slot + 1) & this.#indexMask
    this.#index[slot] = key + 1
  }

  /** The row of `actor` in the list of a key. */
  findActorRow(key: number, actor: number): number {
    for (let row = key; row !== NO_ROW; row = this.next(row)) {
      if (this.actor(row) === actor) return row
    }
    return NO_ROW
  }

  /** Adds a row for a new actor of this key. Returns NO_ROW if all rows are in use. */
  addActorRow(key: number, actor: number): number {
    const row = this.#allocateRow(this.hi(key), this.lo(key), actor)
    if (row === NO_ROW) return NO_ROW
    this.#words[row * this.#stride + NEXT] = this.#words[key * this.#stride + NEXT] as number
    this.#words[key * this.#stride + NEXT] = row + 1
    return row
  }

  /** Removes the row after `row` from its list. */
  removeNextRow(row: number): void {
    const removed = this.next(row)
    this.#words[row * this.#stride + NEXT] = this.#words[removed * this.#stride + NEXT] as number
    this.#freeRow(removed)
  }

  /** Removes a key. Its other rows must have been removed before. */
  removeKey(key: number): void {
    this.#removeFromIndex(key)
    this.#freeRow(key)
    this.keyCount -= 1
  }

  next(row: number): number {
    return (this.#words[row * this.#stride + NEXT] as number) - 1
  }

  hi(row: number): number {
    return this.#words[row * this.#stride + HI] as number
  }

  lo(row: number): number {
    return this.#words[row * this.#stride + LO] as number
  }

  actor(row: number): number {
    return (this.#words[row * this.#stride + FLAGS] as number) & ACTOR_MASK
  }

  setActor(row: number, actor: number): void {
    this.clearFlag(row, ACTOR_MASK | CREDIT | DEBT)
    this.setFlag(row, actor)
  }

  hasFlag(row: number, flag: number): boolean {
    return ((this.#words[row * this.#stride + FLAGS] as number) & flag) !== 0
  }

  setFlag(row: number, flag: number): void {
    const at = row * this.#stride + FLAGS
    this.#words[at] = (this.#words[at] as number) | flag
  }

  clearFlag(row: number, flag: number): void {
    const at = row * this.#stride + FLAGS
    this.#words[at] = (this.#words[at] as number) & ~flag
  }

  #allocateRow(hi: number, lo: number, flags: number): number {
    let row = this.#freeListHead - 1
    if (row !== NO_ROW) this.#freeListHead = this.#words[row * this.#stride + NEXT] as number
    else if (this.highWaterRow < this.rowsMax) row = this.#useNextRow()
    else return NO_ROW
    this.rowCount += 1
    const base = row * this.#stride
    this.#words[base + HI] = hi
    this.#words[base + LO] = lo
    this.#words[base + NEXT] = 0
    this.#words[base + FLAGS] = flags | ((this.#words[base + FLAGS] as number) & QUEUED)
    return row
  }

  #useNextRow(): number {
    if (this.highWaterRow * this.#stride === this.#words.length) this.#grow()
    const row = this.highWaterRow++
    if (row >= Math.max(KNOWN_ROWS_MIN, this.#knownRows)) {
      this.#knownRows = Math.min(this.rowsMax, row * 2)
      const rowBytes = this.#stride * this.#words.BYTES_PER_ELEMENT
      const bytes = this.#knownRows * rowBytes + this.#index.byteLength
      this.knownMemory = ballast(bytes)
    }
    return row
  }

  #grow(): void {
    const rows = grownLength(this.highWaterRow + 1, this.rowsMax)
    const words = reserve(Uint32Array, rows * this.#stride)
    words.set(this.#words)
    this.#words = words
    this.#index = createIndex(rows, this.rowsMax)
    this.#indexMask = this.#index.length - 1
    for (let row = 0; row < this.highWaterRow; row++)
      if (this.hasFlag(row, HEAD)) this.#addToIndex(row)
    this.#onGrowth?.(words)
  }

  #freeRow(row: number): void {
    this.rowCount -= 1
    const at = row * this.#stride
    this.#words[at + FLAGS] = (this.#words[at + FLAGS] as number) & QUEUED
    this.#words[at + NEXT] = this.#freeListHead
    this.#freeListHead = row + 1
  }

  /**
   * Backward-shift deletion (Knuth, TAOCP 6.4, algorithm R): without tombstones, probe sequences
   * stay short.
   */
  #removeFromIndex(key: number): void {
    const index = this.#index
    const mask = this.#indexMask
    let hole = this.lo(key) & mask
    while (index[hole] !== key + 1) hole = (hole + 1) & mask
    for (let slot = (hole + 1) & mask; index[slot] !== 0; slot = (slot + 1) & mask) {
      const home = this.lo((index[slot] as number) - 1) & mask
      if (((slot - home) & mask) < ((slot - hole) & mask)) continue
      index[hole] = index[slot] as number
      hole = slot
    }
    index[hole] = 0
  }
}

/** Each probe of another key's slot reads its row, so the index is sparse until the table is large. */
function createIndex(rows: number, rowsMax: number): Uint32Array {
  return reserve(Uint32Array, nextPowerOfTwo(Math.min(rows * 4, rowsMax * 2)))
}

function nextPowerOfTwo(least: number): number {
  let power = 1
  while (power < least) power *= 2
  return power
}
