import { isUtf8 } from 'node:buffer'

/**
 * Reads bytes as text without loss. A usual decoder replaces all bytes that are not UTF-8 by one
 * character, and so gives several clients one key. Here each becomes a raw byte: a lone surrogate
 * from U+DC80 to U+DCFF, which no valid text contains.
 */

const RAW_BYTE_OFFSET = 0xdc00
const RAW_BYTE = /[\udc80-\udcff]/u
const CHARACTER_BYTES_MAX = 4

export function decodeBytes(bytes: Buffer, start = 0, end = bytes.length): string {
  const text = bytes.toString('utf8', start, end)
  // The replacement character can also be in the text itself.
  if (!text.includes('\ufffd') || isUtf8(bytes.subarray(start, end))) return text
  // No character has more code units than bytes.
  const units = Buffer.allocUnsafe(2 * (end - start))
  let written = 0
  for (let at = start; at < end;) {
    const length = characterLength(bytes, at, end)
    if (length > 1)
      written += units.write(bytes.toString('utf8', at, at + length), written, 'utf16le')
    else
      written = units.writeUInt16LE(
        (bytes[at] as number) + (length === 0 ? RAW_BYTE_OFFSET : 0),
        written,
      )
    at += length || 1
  }
  return units.toString('utf16le', 0, written)
}

/** Like `decodeBytes`, for bytes that arrive in blocks. A character can span two of them. */
export class BlockDecoder {
  #rest: Buffer = Buffer.alloc(0)

  /** Without a block, it returns the end of the text. */
  decode(block?: Uint8Array): string {
    const bytes = block === undefined ? this.#rest : Buffer.concat([this.#rest, block])
    const tail = bytes.subarray(1 - CHARACTER_BYTES_MAX)
    const first = block === undefined ? -1 : tail.findLastIndex((byte) => byte >= 0xc0)
    const end = first < 0 ? bytes.length : bytes.length - tail.length + first
    this.#rest = bytes.subarray(end)
    return decodeBytes(bytes, 0, end)
  }
}

/** The bytes of the character at this place, or 0 if it is not valid (RFC 3629, section 4). */
function characterLength(bytes: Buffer, at: number, end: number): number {
  const first = bytes[at] as number
  if (first < 0x80) return 1
  // The first byte begins with as many ones as the character has bytes.
  const length = Math.clz32(~(first << 24))
  if (first < 0xc2 || length > CHARACTER_BYTES_MAX || at + length > end) return 0
  if (((bytes[at + 1] as number) & 0xc0) !== 0x80) return 0
  return isUtf8(bytes.subarray(at, at + length)) ? length : 0
}

export function hasRawBytes(text: string): boolean {
  return RAW_BYTE.test(text)
}

/** The byte that a character stands for. Undefined if it is no raw byte. */
export function rawByteOf(character: string): number | undefined {
  return hasRawBytes(character) ? character.charCodeAt(0) - RAW_BYTE_OFFSET : undefined
}

/** One character can consist of encoded and raw bytes. */
const BYTE_SEQUENCE = /(?:%[\da-fA-F]{2}|[\udc80-\udcff])+/gu
const BYTE = /%..|./gu
const NOT_ENCODED_ASCII = /%(?![0-7][\da-fA-F])/

/** Decodes percent-encoding. A `%` without two hexadecimal digits stays. */
export function decodePercent(text: string): string {
  if (!text.includes('%')) return text
  // The usual case. The built-in decoder is faster, but throws for some other texts.
  if (!NOT_ENCODED_ASCII.test(text)) return decodeURIComponent(text)
  return text.replace(BYTE_SEQUENCE, (sequence) => {
    const bytes = sequence.match(BYTE) ?? []
    return decodeBytes(
      Buffer.from(bytes.map((one) => rawByteOf(one) ?? Number.parseInt(one.slice(1), 16))),
    )
  })
}
