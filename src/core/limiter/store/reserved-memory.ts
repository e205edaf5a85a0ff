/**
 * Large buffers whose pages take memory only when they are first used.
 *
 * An ordinary buffer comes from `calloc`. After a large one was freed, glibc serves the next from used
 * pages and fills all of them with zeros, so an empty table would take its full size. V8 maps a buffer
 * with a `maxByteLength` itself, and returns its pages to the operating system when it is collected.
 */

/** Smaller buffers are not worth a mapping, of which a process has a limited number. */
const MAPPED_BYTES_MIN = 128 * 1024
/** Higher: tables reserve more addresses than they use. Lower: they copy more, and checks wait for that. */
const GROWTH_FACTOR = 4
const LENGTH_MIN = 64

interface ArrayType<Numbers> {
  readonly BYTES_PER_ELEMENT: number
  new (buffer: ArrayBufferLike, byteOffset: number, length: number): Numbers
}

/**
 * An array of zeros. Its buffer is shared only because V8 does not count those. V8 would count the whole
 * size of an `ArrayBuffer`, even if it is unused, and start garbage collections because of it.
 *
 * Give each further view of the buffer a length, too. Otherwise V8 reads the length at each access.
 */
export function reserve<Numbers>(type: ArrayType<Numbers>, length: number): Numbers {
  const bytes = length * type.BYTES_PER_ELEMENT
  return new type(new SharedArrayBuffer(bytes, mapping(bytes)), 0, length)
}

/**
 * The size to which an array grows that needs `length` elements: `lengthMax`, or a quarter of it, a
 * sixteenth and so on. So the addresses that a table reserves follow its keys, and a growth copies at most
 * a quarter of a full table.
 */
export function grownLength(length: number, lengthMax: number): number {
  let grown = lengthMax
  while (grown / GROWTH_FACTOR >= Math.max(LENGTH_MIN, length))
    grown = Math.ceil(grown / GROWTH_FACTOR)
  return grown
}

/** Some numbers for each row of a table. All are 0 at first, and only those up to the last written one exist. */
export class RowNumbers {
  readonly #lengthMax: number
  #numbers: Float64Array = NO_NUMBERS

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax
  }

  get(at: number): number {
    return at >= 0 && at < this.#numbers.length ? (this.#numbers[at] as number) : 0
  }

  set(at: number, value: number): void {
    if (at >= this.#numbers.length) {
      const grown = reserve(Float64Array, grownLength(at + 1, this.#lengthMax))
      grown.set(this.#numbers)
      this.#numbers = grown
    }
    this.#numbers[at] = value
  }

  clear(): void {
    this.#numbers = NO_NUMBERS
  }
}

const NO_NUMBERS = new Float64Array(0)

/** A buffer that is never used, and that V8 counts. */
export function ballast(bytes: number): ArrayBuffer {
  return new ArrayBuffer(bytes, mapping(bytes))
}

function mapping(bytes: number): { maxByteLength?: number } {
  return bytes < MAPPED_BYTES_MIN ? {} : { maxByteLength: bytes }
}
