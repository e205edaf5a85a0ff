import type { Column } from '../../../../crdt/sliced-counter.ts'
import { DIRTY, HEAD, type KeyTable, QUEUED } from './key-table.ts'

/**
 * Number of recently taken keys that are remembered as in use. With more of them, an ownership
 * transfer takes longer.
 */
const RECENT_KEYS_MAX = 1_024
/**
 * Maximum number of keys that request a flush at the same time. Further keys wait for the next
 * delta.
 */
export const FLUSH_REQUESTS_MAX = 16_384
/** Stands in place of the unsent tokens of a key that has requested a flush. */
const URGENT = 0xffff_ffff

export interface Deferral {
  /** The replicas in the round that has deferred the key. Both lists are empty after a further admission. */
  replicas: readonly string[]
  /** Those of them that lack its present counts. */
  waiting: readonly string[]
  /** The start of the time span of the round that has first deferred the key. */
  readonly sinceMs: number
}
const NO_REPLICAS: readonly string[] = []

/**
 * The keys with admissions that have not been sent to the other replicas, and their number of
 * unsent tokens.
 *
 * A key with many unsent tokens requests an early flush. If it is used at a steady rate, a crash
 * loses no more than this share of its burst. (A burst within one instant is lost completely.)
 */
export class DirtyKeys {
  readonly #table: KeyTable
  #words: Uint32Array
  readonly #offset: number
  readonly #stride: number
  readonly #onFlushRequest: (() => void) | undefined
  /**
   * Contains each row at most once. A row whose key was removed keeps its place, for the next key
   * in this row.
   */
  readonly #queue = new RowQueue()
  /** Keys that request a flush. Some may have been taken or removed meanwhile. */
  #flushRequests: number[] = []
  /** The recently taken keys: a ring of at most `RECENT_KEYS_MAX`. */
  readonly #recentKeys: number[] = []
  #takenCount = 0
  /** Undefined until the first `takeChanged`. */
  #changed: Set<number> | undefined
  /** Number of calls of `add`. */
  writes = 0
  /** By how much a count may be older than the change that has made its key dirty. */
  #lateMs = 0
  /** Dirty keys that some replicas get in a later round, and those that this round has resumed. */
  #deferred = new Map<number, Deferral>()
  #resumed = new Map<number, Deferral>()

  /**
   * The unsent tokens of a key are stored in one word of its table row, which `column` describes.
   */
  constructor(table: KeyTable, column: Column, onFlushRequest?: () => void) {
    this.#table = table
    this.#words = column.words
    this.#offset = column.offset
    this.#stride = column.stride
    this.#onFlushRequest = onFlushRequest
  }

  /** The table has grown, and `words` has a copy of its rows. */
  moveTo(words: Uint32Array): void {
    this.#words = words
  }

  get flushRequested(): boolean {
    return this.#flushRequests.length > 0
  }

  /** The key requests an early flush when it has more than `flushTokens` unsent tokens. */
  add(key: number, tokens: number, flushTokens: number): void {
    this.writes += 1
    this.#changed?.add(key)
    const at = this.#offset + key * this.#stride
    if (!this.#table.hasFlag(key, DIRTY)) {
      if (!this.#table.hasFlag(key, QUEUED)) this.#queue.push(key)
      this.#table.setFlag(key, DIRTY | QUEUED)
      this.#words[at] = 0
      if (this.#resumed.size > 0) this.#resumed.delete(key)
    }
    const before = this.#words[at] as number
    const deferral = this.deferralOf(key)
    if (deferral !== undefined) deferral.replicas = deferral.waiting = NO_REPLICAS
    const isUrgent = before + tokens > flushTokens
    this.#words[at] = isUrgent ? URGENT : before + tokens
    if (isUrgent && before !== URGENT) this.#requestFlush(key)
  }

  /** A count of this age has changed. */
  onLateCount(ageMs: number): void {
    this.#lateMs = Math.max(this.#lateMs, ageMs)
  }

  /** The time of the oldest count of a key that may be unsent, if earlier rounds cover all before `sinceMs`. */
  unsentSinceMs(key: number, sinceMs: number): number {
    return Math.max(0, Math.min(sinceMs, this.deferralOf(key)?.sinceMs ?? sinceMs) - this.#lateMs)
  }

  /** Whether a key that was just taken had requested an early flush. */
  isUrgent(key: number): boolean {
    return this.#words[this.#offset + key * this.#stride] === URGENT
  }

  /**
   * Sets a key aside that was just taken. It keeps its unsent tokens, so it becomes urgent as early as if
   * no replica had got it.
   */
  defer(key: number, deferral: Deferral): void {
    this.#table.setFlag(key, DIRTY | QUEUED)
    this.#deferred.set(key, deferral)
  }

  /** Puts the deferred keys at the front of the queue, except those whose replicas all go on waiting. */
  resume(goesOnWaiting?: (replica: string) => boolean): void {
    if (this.#deferred.size + this.#resumed.size === 0) return
    const queue = this.#queue
    const later = queue.size
    const resumed = new Map<number, Deferral>()
    this.#deferred.forEach((deferral, key) => {
      const { waiting } = deferral
      if (goesOnWaiting && waiting.length > 0 && waiting.every(goesOnWaiting)) return
      this.#deferred.delete(key)
      resumed.set(key, deferral)
      queue.push(key)
    })
    for (let left = later; left > 0; left--) {
      const key = queue.shift()
      queue.push(key)
      // A round that has not ended still has resumed keys.
      const deferral = this.#resumed.get(key)
      if (deferral !== undefined) resumed.set(key, deferral)
    }
    this.#resumed = resumed
  }

  /** Undefined unless an earlier round has deferred the key. */
  deferralOf(key: number): Deferral | undefined {
    if (this.#deferred.size + this.#resumed.size === 0) return undefined
    return this.#deferred.get(key) ?? this.#resumed.get(key)
  }

  #requestFlush(key: number): void {
    if (this.#flushRequests.length < FLUSH_REQUESTS_MAX) this.#flushRequests.push(key)
    this.#onFlushRequest?.()
  }

  /** Number of keys to take. Some of them may have been removed meanwhile. */
  get size(): number {
    return this.#queue.size
  }

  /** Takes the oldest dirty keys, at most `most`. Skips keys that were removed meanwhile. */
  take(most: number): number[] {
    const keys: number[] = []
    for (let left = Math.min(this.size, most); left > 0; left--) {
      const key = this.#queue.shift()
      const isDirty = this.#table.hasFlag(key, DIRTY)
      this.#table.clearFlag(key, DIRTY | QUEUED)
      if (!isDirty) continue
      keys.push(key)
      this.#remember(key)
    }
    if (this.size === 0 && this.flushRequested)
      this.#flushRequests = this.#flushRequests.filter((key) => this.#deferred.has(key))
    return keys
  }

  /**
   * At most `most` of the keys that request a flush. They stay dirty, and request a flush again
   * after further admissions.
   */
  takeFlushRequests(most: number): number[] {
    const keys = this.#flushRequests
      .splice(0, most)
      .filter((key) => this.#table.hasFlag(key, DIRTY))
    for (const key of keys) this.#words[this.#offset + key * this.#stride] = 0
    return keys
  }

  /**
   * The keys that have changed since the last call, at first those in use. Only for a node that has left,
   * because all keys count as sent afterwards.
   */
  takeChanged(): number[] {
    const keys = [...(this.#changed ?? this.recentKeys())]
    this.#changed = new Set()
    this.take(this.size)
    return keys.filter((key) => this.#table.hasFlag(key, HEAD))
  }

  /** The key counts as sent. It keeps its place in the queue, for its next admission. */
  markSent(key: number): void {
    this.#table.clearFlag(key, DIRTY)
    this.#remember(key)
  }

  #remember(key: number): void {
    this.#recentKeys[this.#takenCount++ % RECENT_KEYS_MAX] = key
  }

  /** Keys in use: the dirty ones and those taken recently. Some may have been removed meanwhile. */
  recentKeys(): Set<number> {
    return new Set([...this.#recentKeys, ...this.#deferred.keys(), ...this.#queue])
  }
}

/**
 * A first-in, first-out queue of table rows in flat memory. The memory doubles when it is full and
 * shrinks when the queue is empty.
 */
export class RowQueue {
  #ring = new Int32Array(CAPACITY_MIN)
  #head = 0
  /** Only the queue changes it. */
  size = 0

  push(row: number): void {
    if (this.size === this.#ring.length) this.#resize(this.#ring.length * 2)
    this.#ring[(this.#head + this.size) & (this.#ring.length - 1)] = row
    this.size += 1
  }

  /** Removes and returns the oldest row. The queue must not be empty. */
  shift(): number {
    const row = this.#ring[this.#head] as number
    this.#head = (this.#head + 1) & (this.#ring.length - 1)
    this.size -= 1
    if (this.size === 0 && this.#ring.length > CAPACITY_MIN) this.#resize(CAPACITY_MIN)
    return row
  }

  /** From the oldest to the newest. */
  *[Symbol.iterator](): IterableIterator<number> {
    for (let at = 0; at < this.size; at++) yield this.#at(at)
  }

  #at(offset: number): number {
    return this.#ring[(this.#head + offset) & (this.#ring.length - 1)] as number
  }

  #resize(rows: number): void {
    const ring = new Int32Array(rows)
    for (let at = 0; at < this.size; at++) ring[at] = this.#at(at)
    this.#ring = ring
    this.#head = 0
  }
}

/** Initial capacity; a power of two. */
const CAPACITY_MIN = 1_024
