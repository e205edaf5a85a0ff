import { INCARNATION_MAX } from '../../crdt/node-id.ts'
import { utf8Length } from '../../crdt/utf8.ts'

const PRINTABLE_ASCII = /^[ -~]*$/

/** Thrown at the first invalid field. `decodeMessage` catches it; it never leaves the codec. */
export class MalformedFrameError extends Error {}

/**
 * Reads a decoded MessagePack array field by field without trusting it. Each method states the
 * expected type and maximum size, and throws if the field differs.
 */
export class FrameReader {
  readonly #fields: readonly unknown[]
  #index: number

  constructor(fields: unknown, at = 0) {
    if (!Array.isArray(fields)) throw new MalformedFrameError()
    this.#fields = fields
    this.#index = at
  }

  get isAtEnd(): boolean {
    return this.#index === this.#fields.length
  }

  /** An integer in `[0, max]`. */
  uint(max: number = Number.MAX_SAFE_INTEGER): number {
    return asUint(this.#next(), max)
  }

  incarnation(): number {
    return this.uint(INCARNATION_MAX)
  }

  /** An unsigned 32-bit integer. */
  uint32(): number {
    return this.uint(0xffff_ffff)
  }

  boolean(): boolean {
    const field = this.#next()
    if (typeof field !== 'boolean') throw new MalformedFrameError()
    return field
  }

  /** A non-empty string of at most `bytesMax` bytes. Decoded UTF-8 contains no lone surrogates. */
  string(bytesMax: number): string {
    return asString(this.#next(), bytesMax)
  }

  /** A string of at most `bytesMax` bytes, or nil for an empty one. */
  text(bytesMax: number): string {
    return this.skipIf(null) ? '' : this.string(bytesMax)
  }

  /**
   * Bytes whose length is in `lengths`. Returns a copy, because the frame's buffer belongs to
   * the transport.
   */
  bytes(...lengths: readonly number[]): Uint8Array {
    const field = this.#next()
    if (!(field instanceof Uint8Array) || !lengths.includes(field.length))
      throw new MalformedFrameError()
    return new Uint8Array(field)
  }

  uints(most: number): number[] {
    return asUints(this.#array(most), Number.MAX_SAFE_INTEGER)
  }

  uint32s(most: number): number[] {
    return asUints(this.#array(most), 0xffff_ffff)
  }

  /** A nested array, which `read` must read to its end. */
  nested<Item>(read: (item: FrameReader) => Item): Item {
    const item = new FrameReader(this.#next())
    const value = read(item)
    item.assertEnd()
    return value
  }

  /** A list of arrays, each of which `read` must read to its end. */
  list<Item>(most: number, read: (item: FrameReader) => Item): Item[] {
    const items: Item[] = []
    for (const field of this.#array(most)) {
      const item = new FrameReader(field)
      items.push(read(item))
      item.assertEnd()
    }
    return items
  }

  strings(most: number, bytesMax: number): string[] {
    const fields = this.#array(most)
    for (const field of fields) asString(field, bytesMax)
    return fields as string[]
  }

  /** A flat array of equal tuples, each read by `read`. */
  tuples<Item>(most: number, read: (item: FrameReader) => Item): Item[] {
    const field = this.#next()
    const item = new FrameReader(field)
    const items: Item[] = []
    while (item.#index < item.#fields.length) {
      if (items.length >= most) throw new MalformedFrameError()
      items.push(read(item))
    }
    return items
  }

  /** Skips the next field if it has this value. Returns whether it had. */
  skipIf(field: unknown): boolean {
    const isNext = this.#fields[this.#index] === field
    if (isNext) this.#index += 1
    return isNext
  }

  /** Skips the next field if it is nil or an empty array. Returns whether it was. */
  skipIfEmpty(): boolean {
    const field = this.#fields[this.#index]
    const isEmpty = field === null || (Array.isArray(field) && field.length === 0)
    if (isEmpty) this.#index += 1
    return isEmpty
  }

  /** Reads an optional field. Undefined if the fields end here, or if the field is nil. */
  optional<Value>(read: (item: FrameReader) => Value): Value | undefined {
    if (this.isAtEnd || this.skipIf(null)) return undefined
    return read(this)
  }

  /** Throws if there is another field. */
  assertEnd(): void {
    if (!this.isAtEnd) throw new MalformedFrameError()
  }

  #array(most: number): readonly unknown[] {
    const field = this.#next()
    if (!Array.isArray(field) || field.length > most) throw new MalformedFrameError()
    return field
  }

  #next(): unknown {
    if (this.#index >= this.#fields.length) throw new MalformedFrameError()
    return this.#fields[this.#index++]
  }
}

function asString(field: unknown, bytesMax: number): string {
  if (typeof field !== 'string' || field.length === 0) throw new MalformedFrameError()
  if (field.length > bytesMax) throw new MalformedFrameError()
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  // Each frame of counts has dozens of ids, and a pattern reads them faster than a loop.
  const fits = field.length * 3 <= bytesMax || PRINTABLE_ASCII.test(field)
  if (!fits && utf8Length(field) > bytesMax) throw new MalformedFrameError()
  return field
}

/**
 * Iterates by index: V8 uses three different array kinds for small numbers, large numbers and a mix
 * of both, and `for...of` over them is slow.
 */
function asUints(fields: readonly unknown[], max: number): number[] {
  for (let at = 0; at < fields.length; at++) asUint(fields[at], max)
  return fields as number[]
}

function asUint(field: unknown, max: number): number {
  if (typeof field !== 'number' || !Number.isInteger(field)) throw new MalformedFrameError()
  if (field < 0 || field > max) throw new MalformedFrameError()
  return field
}
