import type { Calendar } from './calendar.ts'

/**
 * The replicated state of Weir: a G-Counter for every slice of time.
 *
 * Time is divided into slices of `sliceMs`. A ring contains the admissions of one actor in each of
 * the last `slices` slices. Only this actor adds to its ring; all other nodes raise their copy to
 * the counts that they receive. A count is therefore an absolute fact ("actor a admitted 7 in slice
 * j"), merging is the pointwise maximum, and old slices expire by themselves: no tombstones, and no
 * debt older than the ring.
 *
 * A ring is `1 + slices` words of flat memory. A million rings are therefore one allocation, and a
 * ring can be stored next to other columns of the same row:
 *
 *     [ head slice, modulo 2^32 | count of slice j at position j mod slices ... ]
 *
 * The live entries of a ring are the slices in `(head - slices, head]`. The entry at the head is
 * never 0, because only a count moves the head. An all-zero ring is empty.
 *
 * Slices are passed as full numbers, never modulo 2^32, because the position depends on all digits.
 * A ring is cleared long before its head is 2^31 slices old (3.4 years with the shortest slice).
 */

/**
 * How time is divided. Slice `j` covers `[j·sliceMs, (j+1)·sliceMs)` in milliseconds since 1970, or
 * unit `j` of a calendar.
 */
export interface Slicing {
  /** With a calendar: the number that represents the calendar on the wire. */
  readonly sliceMs: number
  /** Number of slices that a ring keeps. */
  readonly slices: number
  readonly calendar?: Calendar
}

/** Tokens by slice, from the slice `first` on. */
export interface SlicedTokens {
  readonly first: number
  readonly tokens: number[]
  /** Those of the tokens that were taken beyond the burst. Absent if there are none. */
  readonly owed?: readonly number[] | undefined
}

export function sliceAt(slicing: Slicing, atMs: number): number {
  const { calendar } = slicing
  return calendar === undefined ? Math.floor(atMs / slicing.sliceMs) : calendar.at(atMs).index
}

/** The oldest slice that a ring keeps if `slice` is the newest. */
export function oldestLive(slicing: Slicing, slice: number): number {
  return slice - slicing.slices + 1
}

/** The oldest slice whose counts may have changed since `sinceMs`. */
export function oldestChanged(slicing: Slicing, sinceMs: number): number {
  return slicing.calendar?.billing === undefined ? sliceAt(slicing, sinceMs) : 0
}

/**
 * The position of a slice in a ring: its number modulo `slices`. Slice numbers have more than 32
 * bits, for which the `%` operator calls into the C library. For integers below 2^53 this division
 * is exact enough.
 */
export function positionOf({ slices }: Slicing, slice: number): number {
  return slice - Math.floor(slice / slices) * slices
}

const EXPIRED = -1

/** Maximum count of an entry. */
export const COUNT_MAX = 0xffff_ffff

/** Number of words in a ring. */
export function wordsPerRing(slicing: Slicing): number {
  return 1 + slicing.slices
}

/** A column of a table in flat memory. Its entry in row `r` starts at word `offset + r·stride`. */
export interface Column {
  /** Replaced when the table grows. */
  words: Uint32Array
  readonly offset: number
  readonly stride: number
}

/**
 * A set of rings, addressed by number. Every operation is O(1), plus the number of skipped slices.
 */
export class SlicedCounters {
  readonly slicing: Slicing
  #words: Uint32Array
  readonly #offset: number
  readonly #stride: number

  /** Creates this many rings in separate memory, or uses rings in the given memory. */
  constructor(slicing: Slicing, memoryOrSize: number | Column) {
    const memory =
      typeof memoryOrSize === 'number' ? allocateColumn(slicing, memoryOrSize) : memoryOrSize
    this.slicing = slicing
    this.#words = memory.words
    this.#offset = memory.offset
    this.#stride = memory.stride
  }

  /** The table has grown, and `words` has a copy of the rings. */
  moveTo(words: Uint32Array): void {
    this.#words = words
  }

  /** The ring's count for `slice`; 0 if the slice is not live in it. */
  count(ring: number, slice: number): number {
    if (slice < 0) return 0
    const base = this.#base(ring)
    const age = ((this.#words[base] as number) - slice) | 0
    if (age < 0 || age >= this.slicing.slices) return 0
    return this.#words[base + 1 + positionOf(this.slicing, slice)] as number
  }

  /** The first slice from `from` on in which the ring has a count. Infinite if there is none. */
  nextCounted(ring: number, from: number): number {
    const { slices } = this.slicing
    const newest = this.newest(ring, from)
    const oldest = Math.max(0, from, newest - slices + 1)
    if (oldest > newest) return Number.POSITIVE_INFINITY
    // Slice numbers are too large for V8's small integers, so the loop counts steps.
    const steps = (newest - oldest) | 0
    const words = this.#words
    const start = this.#base(ring) + 1
    let position = positionOf(this.slicing, oldest) | 0
    for (let step = 0; step <= steps; step++) {
      if (words[start + position] !== 0) return oldest + step
      if (++position === slices) position = 0
    }
    return Number.POSITIVE_INFINITY
  }

  /** The sum of the rings' counts for `slice`. */
  sum(rings: readonly number[], slice: number): number {
    if (slice < 0) return 0
    const { slices } = this.slicing
    const position = 1 + positionOf(this.slicing, slice)
    let sum = 0
    for (let at = 0; at < rings.length; at++) {
      const base = this.#base(rings[at] as number)
      const age = ((this.#words[base] as number) - slice) | 0
      if (age >= 0 && age < slices) sum += this.#words[base + position] as number
    }
    return sum
  }

  /**
   * Adds `amount` admissions of the ring's own actor to `slice`. Returns the increase of the count.
   * Does nothing if the slice has expired (the clock stood still for the length of a ring) or the
   * count is at its maximum.
   */
  add(ring: number, slice: number, amount: number): number {
    if (slice < 0 || amount <= 0) return 0
    const at = this.#claimWord(ring, slice)
    return at === EXPIRED ? 0 : this.#raiseTo(at, (this.#words[at] as number) + amount)
  }

  /**
   * Merges one entry: the count becomes the maximum of the current and the received one. Returns
   * the increase; 0 if the received count is not higher or its slice has expired.
   */
  raise(ring: number, slice: number, count: number): number {
    if (slice < 0 || count <= 0) return 0
    const at = this.#claimWord(ring, slice)
    return at === EXPIRED ? 0 : this.#raiseTo(at, count)
  }

  /** Whether any slice from `oldest` on has a count. */
  isLive(ring: number, oldest: number): boolean {
    const newest = this.newest(ring, oldest + this.slicing.slices - 1)
    // The entry at the head is never 0, so only a ring that may be empty needs a look at it.
    return newest >= oldest && ((newest | 0) !== 0 || this.count(ring, newest) > 0)
  }

  /**
   * The newest slice with a count in the ring, as the full slice number closest to `around`. For an
   * empty ring, the result is a multiple of 2^32.
   */
  newest(ring: number, around: number): number {
    return around + (((this.#words[this.#base(ring)] as number) - around) | 0)
  }

  clear(ring: number): void {
    const base = this.#base(ring)
    this.#words.fill(0, base, base + wordsPerRing(this.slicing))
  }

  #base(ring: number): number {
    return this.#offset + ring * this.#stride
  }

  /** The word of a slice that will get a count, or EXPIRED. */
  #claimWord(ring: number, slice: number): number {
    const base = this.#base(ring)
    const ahead = (slice - (this.#words[base] as number)) | 0
    if (ahead > 0) this.#advance(base, slice, ahead)
    else if (ahead < 0 && this.#isEmpty(base)) this.#words[base] = slice
    else if (ahead <= -this.slicing.slices) return EXPIRED
    return base + 1 + positionOf(this.slicing, slice)
  }

  #raiseTo(at: number, count: number): number {
    const newCount = Math.min(count, COUNT_MAX)
    const rise = newCount - (this.#words[at] as number)
    if (rise <= 0) return 0
    this.#words[at] = newCount
    return rise
  }

  /**
   * Invariant: the positions of the slices in `(old head, new head]` are cleared before they are
   * used.
   */
  #advance(base: number, slice: number, ahead: number): void {
    const { slices } = this.slicing
    if (ahead >= slices) this.#words.fill(0, base + 1, base + 1 + slices)
    else {
      for (let skipped = slice - ahead + 1; skipped <= slice; skipped++) {
        this.#words[base + 1 + positionOf(this.slicing, skipped)] = 0
      }
    }
    this.#words[base] = slice
  }

  #isEmpty(base: number): boolean {
    for (let word = base; word < base + wordsPerRing(this.slicing); word++) {
      if (this.#words[word] !== 0) return false
    }
    return true
  }
}

function allocateColumn(slicing: Slicing, rings: number): Column {
  const stride = wordsPerRing(slicing)
  return { words: new Uint32Array(rings * stride), offset: 0, stride }
}
