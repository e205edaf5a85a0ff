import { INCARNATION_MAX, type NodeId } from '../../crdt/node-id.ts'
import { utf8Length } from '../../crdt/utf8.ts'

const PRINTABLE_ASCII = /^[ -~]*$/

/** Thrown at the first invalid field. `decodeMessage` catches it; it never leaves the codec. */
export class MalformedFrameError extends Error {}

/**
 * Reads a decoded MessagePack array field by field without trusting it. Each method states the
 * expected type and maximum size, and throws if the field differs or is missing. One reader serves
 * the whole frame: it enters a nested array, and returns to the outer one at its end.
 */
export class FrameReader {
  /** The author of the frame, which other nodes may have relayed. */
  sender: NodeId | undefined
  #fields: readonly unknown[] = []
  #index = 0

  /** Begins to read a frame at the field `at`. */
  open(fields: readonly unknown[], at = 0, sender?: NodeId): this {
    this.sender = sender
    this.#fields = fields
    this.#index = at
    return this
  }

  get isAtEnd(): boolean {
    return this.#index === this.#fields.length
  }

  /** An integer in `[0, max]`. */
  uint(max: number = Number.MAX_SAFE_INTEGER): number {
    const field = this.#fields[this.#index++]
    if (!Number.isInteger(field) || (field as number) < 0 || (field as number) > max)
      throw new MalformedFrameError()
    return field as number
  }

  incarnation(): number {
    return this.uint(INCARNATION_MAX)
  }

  /** An unsigned 32-bit integer. */
  uint32(): number {
    return this.uint(0xffff_ffff)
  }

  boolean(): boolean {
    const field = this.#fields[this.#index++]
    if (typeof field !== 'boolean') throw new MalformedFrameError()
    return field
  }

  /** A non-empty string of at most `bytesMax` bytes. Decoded UTF-8 contains no lone surrogates. */
  string(bytesMax: number): string {
    return asString(this.#fields[this.#index++], bytesMax)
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
    const field = this.#fields[this.#index++]
    if (!(field instanceof Uint8Array) || !lengths.includes(field.length))
      throw new MalformedFrameError()
    return new Uint8Array(field)
  }

  /**
   * Iterates by index: V8 uses three different array kinds for small numbers, large numbers and a mix
   * of both, and `for...of` over them is slow.
   */
  uints(most: number, max: number = Number.MAX_SAFE_INTEGER): number[] {
    const fields = this.#array(most) as number[]
    for (let at = 0; at < fields.length; at++) {
      const field = fields[at] as number
      if (!Number.isInteger(field) || field < 0 || field > max) throw new MalformedFrameError()
    }
    return fields
  }

  uint32s(most: number): number[] {
    return this.uints(most, 0xffff_ffff)
  }

  /** A nested array, which `read` must read to its end. */
  nested<Item>(read: (item: FrameReader) => Item): Item {
    const inner = this.#array(Number.POSITIVE_INFINITY)
    const fields = this.#fields
    const index = this.#index
    this.#fields = inner
    this.#index = 0
    const value = read(this)
    if (this.#index !== inner.length) throw new MalformedFrameError()
    this.#fields = fields
    this.#index = index
    return value
  }

  /** A list of arrays, each of which `read` must read to its end. */
  list<Item>(most: number, read: (item: FrameReader) => Item): Item[] {
    return this.tuples(most, (items) => items.nested(read))
  }

  strings(most: number, bytesMax: number): string[] {
    const fields = this.#array(most)
    for (const field of fields) asString(field, bytesMax)
    return fields as string[]
  }

  /** A flat array of equal tuples, each read by `read`. */
  tuples<Item>(most: number, read: (item: FrameReader) => Item): Item[] {
    const items: Item[] = []
    const inner = this.#array(Number.POSITIVE_INFINITY)
    if (inner.length === 0) return items
    const fields = this.#fields
    const index = this.#index
    this.#fields = inner
    this.#index = 0
    while (this.#index < inner.length) {
      if (items.length >= most) throw new MalformedFrameError()
      items.push(read(this))
    }
    this.#fields = fields
    this.#index = index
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

  /** Whether an optional field follows. It does not if the fields end here, or if it is nil, which is skipped. */
  hasField(): boolean {
    return this.#index < this.#fields.length && !this.skipIf(null)
  }

  optional<Value>(read: (item: FrameReader) => Value): Value | undefined {
    return this.hasField() ? read(this) : undefined
  }

  #array(most: number): readonly unknown[] {
    const field = this.#fields[this.#index++]
    if (!Array.isArray(field) || field.length > most) throw new MalformedFrameError()
    return field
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
