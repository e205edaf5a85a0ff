import { compareStamps } from '../../crdt/stamp.ts'
import type { EntryWrite } from './entry.ts'
import { digestOfWrite, type EntryDigest } from './entry-digest.ts'
import { bitsOfId, ID_RADIX } from './entry-id.ts'
import { EntryRows } from './entry-rows.ts'

/** What a merged write has changed. */
export type EntryMerge =
  /** The write is the current one now. `replaced` was it before. */
  | { readonly type: 'applied'; readonly replaced: EntryWrite | undefined }
  /** The write is older than the current one. */
  | { readonly type: 'older'; readonly current: EntryWrite }
  /** The write was known already. */
  | { readonly type: 'known' }

/** Characters of an id that determine its bucket. */
const BUCKET_CHARACTERS = 3
const BUCKETS = ID_RADIX ** BUCKET_CHARACTERS
/** The longest prefix whose digest is kept up to date. */
const RANGE_CHARACTERS = BUCKET_CHARACTERS - 1
const RANGES = ID_RADIX ** RANGE_CHARACTERS
const NO_ROW = -1
const KNOWN: EntryMerge = { type: 'known' }

/**
 * The current write of each entry, for millions of entries. It merges like `LwwMapLattice`, but in
 * place: the latest stamp wins. A removal stays as a tombstone until `removeExpired` deletes it.
 *
 * Ids are hashes, so their first characters distribute them evenly over buckets. The buckets have
 * the order of the ids, so the table needs no index to list them. Each bucket is a linked list of
 * rows. Digests exist for each prefix of an id, so that two tables find their differences.
 */
export class EntryTable {
  readonly #rows = new EntryRows()
  /** The first row of each bucket. Allocated with the first write. */
  #heads = new Int32Array(0)
  readonly #digests = new Uint32Array(2 * RANGES)
  readonly #counts = new Uint32Array(RANGES)
  #rootHi = 0
  #rootLo = 0
  #count = 0
  #tombstones = 0
  #expiryRange = 0

  /** Number of entries that are set. */
  get size(): number {
    return this.#count - this.#tombstones
  }

  /** Number of entries with a current write, including removed ones. */
  get rows(): number {
    return this.#count
  }

  get(id: string): EntryWrite | undefined {
    const row = this.#findRow(id)
    return row === NO_ROW ? undefined : this.#rows.write(row, id)
  }

  merge(write: EntryWrite): EntryMerge {
    const { id } = write
    const row = this.#findRow(id)
    if (row === NO_ROW) {
      this.#fill(this.#addRow(id), write)
      return { type: 'applied', replaced: undefined }
    }
    const current = this.#rows.write(row, id)
    const order = compareWrites(write, current)
    if (order === 0) return KNOWN
    if (order < 0) return { type: 'older', current }
    this.#clear(row, current)
    this.#fill(row, write)
    return { type: 'applied', replaced: current }
  }

  /**
   * The current writes whose ids begin with `prefix`, in code unit order of the ids, from `afterId`
   * on (exclusive). Changes meanwhile may or may not be included.
   */
  *writes(prefix = '', afterId = ''): Generator<EntryWrite, void> {
    if (this.#count === 0) return
    const [first, end] = bucketsOf(prefix)
    const start = afterId === '' ? first : Math.max(first, bucketOf(afterId))
    for (let bucket = start; bucket < end; bucket++) {
      const isRangeEmpty = this.#counts[rangeOf(bucket)] === 0
      if (isRangeEmpty)
        bucket |= ID_RADIX - 1 // The last bucket of the range.
      else if (this.#heads[bucket] !== NO_ROW) {
        for (const write of this.#writesOfBucket(bucket)) if (write.id > afterId) yield write
      }
    }
  }

  /** Number of current writes whose ids begin with `prefix`, which has at most two characters. */
  count(prefix: string): number {
    const [first, end] = bucketsOf(prefix).map(rangeOf) as [number, number]
    let count = 0
    for (let range = first; range < end; range++) count += this.#counts[range] as number
    return count
  }

  /** Fingerprint of the whole table. Both words are 0 if it is empty. */
  get digest(): EntryDigest {
    return { hi: this.#rootHi, lo: this.#rootLo }
  }

  /**
   * The digests of the 64 prefixes that are one character longer than `prefix`, which has at most
   * two characters. Two words for each.
   */
  childDigests(prefix: string): number[] {
    const digests = new Array<number>(2 * ID_RADIX).fill(0)
    if (this.#count === 0) return digests
    if (prefix.length === RANGE_CHARACTERS) {
      for (const write of this.writes(prefix)) {
        const child = bitsOfId(write.id, prefix.length, 1)
        addDigest(digests, child, digestOfWrite(write))
      }
      return digests
    }
    const [first, end] = bucketsOf(prefix).map(rangeOf) as [number, number]
    for (let range = first; range < end; range++) {
      const child = Math.floor(((range - first) * ID_RADIX) / (end - first))
      const hi = this.#digests[2 * range] as number
      addDigest(digests, child, { hi, lo: this.#digests[2 * range + 1] as number })
    }
    return digests
  }

  /**
   * Deletes tombstones that were written before `beforeMs`. Each call examines the next of 4,096
   * parts of the table.
   */
  removeExpired(beforeMs: number): void {
    if (this.#tombstones === 0) return
    const range = this.#expiryRange
    this.#expiryRange = (range + 1) % RANGES
    if (this.#counts[range] === 0) return
    for (let child = 0; child < ID_RADIX; child++) {
      this.#removeExpiredOf(range * ID_RADIX + child, beforeMs)
    }
  }

  #removeExpiredOf(bucket: number, beforeMs: number): void {
    let previous = NO_ROW
    let row = this.#heads[bucket] as number
    while (row !== NO_ROW) {
      const next = this.#rows.next(row)
      if (this.#rows.isTombstone(row) && this.#rows.wallMs(row) < beforeMs) {
        this.#clear(row, this.#rows.write(row, this.#rows.idOf(row, bucket)))
        this.#rows.remove(row)
        this.#count -= 1
        if (previous === NO_ROW) this.#heads[bucket] = next
        else this.#rows.setNext(previous, next)
      } else previous = row
      row = next
    }
  }

  #writesOfBucket(bucket: number): EntryWrite[] {
    const writes: EntryWrite[] = []
    for (let row = this.#heads[bucket] as number; row !== NO_ROW; row = this.#rows.next(row)) {
      writes.push(this.#rows.write(row, this.#rows.idOf(row, bucket)))
    }
    return writes.length === 1 ? writes : writes.sort((a, b) => (a.id < b.id ? -1 : 1))
  }

  #findRow(id: string): number {
    return this.#count === 0 ? NO_ROW : this.#rows.find(id, this.#heads[bucketOf(id)] as number)
  }

  #addRow(id: string): number {
    if (this.#heads.length === 0) this.#heads = new Int32Array(BUCKETS).fill(NO_ROW)
    const bucket = bucketOf(id)
    const row = this.#rows.add(id, this.#heads[bucket] as number)
    this.#heads[bucket] = row
    this.#count += 1
    return row
  }

  #fill(row: number, write: EntryWrite): void {
    this.#rows.setWrite(row, write)
    if (write.value === null) this.#tombstones += 1
    this.#toggleDigest(write.id, digestOfWrite(write), 1)
  }

  /** Removes the write of a row from everything that is derived from it. */
  #clear(row: number, write: EntryWrite): void {
    this.#rows.clearWrite(row)
    if (write.value === null) this.#tombstones -= 1
    this.#toggleDigest(write.id, digestOfWrite(write), -1)
  }

  #toggleDigest(id: string, { hi, lo }: EntryDigest, count: 1 | -1): void {
    const range = bitsOfId(id, 0, RANGE_CHARACTERS)
    this.#digests[2 * range] = (this.#digests[2 * range] as number) ^ hi
    this.#digests[2 * range + 1] = (this.#digests[2 * range + 1] as number) ^ lo
    this.#counts[range] = (this.#counts[range] as number) + count
    this.#rootHi = (this.#rootHi ^ hi) >>> 0
    this.#rootLo = (this.#rootLo ^ lo) >>> 0
  }
}

/**
 * The order of `LwwMapLattice`. Only a faulty node writes two values with the same stamp; then a
 * removal wins, or the larger text.
 */
function compareWrites(a: EntryWrite, b: EntryWrite): number {
  const order = compareStamps(a.stamp, b.stamp)
  if (order !== 0 || a.value === b.value) return order
  if (a.value === null || b.value === null) return a.value === null ? 1 : -1
  return a.value < b.value ? -1 : 1
}

function bucketOf(id: string): number {
  return bitsOfId(id, 0, BUCKET_CHARACTERS)
}

function rangeOf(bucket: number): number {
  return Math.floor(bucket / ID_RADIX)
}

/** The first bucket of a prefix of at most three characters, and the one after the last. */
function bucketsOf(prefix: string): readonly [number, number] {
  const { length } = prefix
  const size = ID_RADIX ** (BUCKET_CHARACTERS - length)
  const first = bitsOfId(prefix, 0, length) * size
  return [first, first + size]
}

function addDigest(digests: number[], child: number, { hi, lo }: EntryDigest): void {
  digests[2 * child] = ((digests[2 * child] as number) ^ hi) >>> 0
  digests[2 * child + 1] = ((digests[2 * child + 1] as number) ^ lo) >>> 0
}
