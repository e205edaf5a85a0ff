import { ProtocolError } from '../protocol-error.ts'
import { decodeHuffman } from './huffman.ts'
import { type HeaderField, STATIC_TABLE } from './static-table.ts'

/** Size of the dynamic table: the default of HTTP/2. */
const TABLE_BYTES = 4_096

/** The first bits of a field say how it is represented (RFC 7541, section 6). */
const INDEXED = 0x80
const WITH_INDEXING = 0x40
const TABLE_SIZE = 0x20
/** The numbers in these first bytes have the remaining bits. */
const INDEXED_MAX = 0x7f
const WITH_INDEXING_MAX = 0x3f
const TABLE_SIZE_MAX = 0x1f
const WITHOUT_INDEXING_MAX = 0x0f
const HUFFMAN = 0x80
const LENGTH_MAX = 0x7f

/** A number of more bits would be no length and no index. */
const NUMBER_BITS_MAX = 28

/** Decodes the headers of one connection. All its header blocks must be decoded, in their order. */
export class HeaderDecoder {
  readonly #table = new DynamicTable(TABLE_BYTES)
  #block: Buffer = Buffer.alloc(0)
  #at = 0

  /**
   * Calls `onField` for each field.
   *
   * @throws ProtocolError if the block is malformed.
   */
  decode(block: Buffer, onField: (field: HeaderField) => void): void {
    this.#block = block
    this.#at = 0
    let isFirst = true
    while (this.#at < block.length) {
      const first = block[this.#at] as number
      if (first >= INDEXED) onField(this.#field(this.#number(INDEXED_MAX)))
      else if (first >= WITH_INDEXING) {
        const field = this.#literal(WITH_INDEXING_MAX)
        this.#table.add(field)
        onField(field)
      } else if (first >= TABLE_SIZE) {
        const bytes = this.#number(TABLE_SIZE_MAX)
        if (!isFirst || bytes > TABLE_BYTES) throw new ProtocolError('COMPRESSION_ERROR')
        this.#table.resize(bytes)
        continue
      } else onField(this.#literal(WITHOUT_INDEXING_MAX))
      isFirst = false
    }
  }

  #field(index: number): HeaderField {
    const field =
      index <= STATIC_TABLE.length
        ? STATIC_TABLE[index - 1]
        : this.#table.at(index - STATIC_TABLE.length - 1)
    if (field === undefined) throw new ProtocolError('COMPRESSION_ERROR')
    return field
  }

  #literal(indexMax: number): HeaderField {
    const index = this.#number(indexMax)
    const name = index === 0 ? this.#text() : this.#field(index).name
    return { name, value: this.#text() }
  }

  #text(): string {
    const isHuffman = ((this.#block[this.#at] ?? 0) & HUFFMAN) !== 0
    const length = this.#number(LENGTH_MAX)
    const end = this.#at + length
    if (end > this.#block.length) throw new ProtocolError('COMPRESSION_ERROR')
    const text = isHuffman
      ? decodeHuffman(this.#block.subarray(this.#at, end))
      : this.#block.toString('latin1', this.#at, end)
    this.#at = end
    return text
  }

  /** A number that begins in the lowest bits of a byte. If all are set, further bytes follow. */
  #number(firstMax: number): number {
    let number = this.#byte() & firstMax
    if (number < firstMax) return number
    for (let bits = 0; bits < NUMBER_BITS_MAX; bits += 7) {
      const byte = this.#byte()
      number += (byte & 0x7f) << bits
      if (byte < 0x80) return number
    }
    throw new ProtocolError('COMPRESSION_ERROR')
  }

  #byte(): number {
    const byte = this.#block[this.#at++]
    if (byte === undefined) throw new ProtocolError('COMPRESSION_ERROR')
    return byte
  }
}

/** What each field takes of the table's size, in addition to its texts (RFC 7541, section 4.1). */
const FIELD_BYTES = 32

export function fieldBytes({ name, value }: HeaderField): number {
  return name.length + value.length + FIELD_BYTES
}

/** The fields that a client has sent recently, the newest first. */
class DynamicTable {
  readonly #fields: HeaderField[] = []
  #bytes = 0
  #bytesMax: number

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  at(index: number): HeaderField | undefined {
    return this.#fields[index]
  }

  add(field: HeaderField): void {
    this.#fields.unshift(field)
    this.#bytes += fieldBytes(field)
    this.#evict()
  }

  resize(bytesMax: number): void {
    this.#bytesMax = bytesMax
    this.#evict()
  }

  #evict(): void {
    while (this.#bytes > this.#bytesMax)
      this.#bytes -= fieldBytes(this.#fields.pop() as HeaderField)
  }
}
