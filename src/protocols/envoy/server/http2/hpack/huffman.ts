import { ProtocolError } from '../protocol-error.ts'

/** The number of bits of each byte's code (RFC 7541, appendix B). */
// biome-ignore format: sixteen in a line, so that the line is the first digit of the byte
const CODE_BITS = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28,
  28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,
  6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6,
  5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
  13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6,
  15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5,
  6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28,
  20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23,
  24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
  22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23,
  21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
  26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
  19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,
  20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23,
  26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
]
const CODE_BITS_MAX = 30

/** All codes with the same number of bits. They are consecutive, in the order of their bytes. */
interface CodeGroup {
  readonly firstCode: number
  readonly bytes: readonly number[]
}

const GROUPS: readonly CodeGroup[] = groupCodes()

function groupCodes(): CodeGroup[] {
  const groups: CodeGroup[] = []
  let nextCode = 0
  for (let bits = 0; bits <= CODE_BITS_MAX; bits++) {
    const bytes = CODE_BITS.flatMap((codeBits, byte) => (codeBits === bits ? [byte] : []))
    groups.push({ firstCode: nextCode, bytes })
    nextCode = (nextCode + bytes.length) * 2
  }
  return groups
}

/** Decodes a text in which frequent characters have short codes. */
export function decodeHuffman(encoded: Uint8Array): string {
  let text = ''
  let code = 0
  let bits = 0
  for (const byte of encoded) {
    for (let position = 7; position >= 0; position--) {
      code = (code << 1) | ((byte >> position) & 1)
      bits += 1
      const { firstCode, bytes } = GROUPS[bits] as CodeGroup
      const decoded = bytes[code - firstCode]
      if (decoded === undefined) {
        if (bits === CODE_BITS_MAX) throw new ProtocolError('COMPRESSION_ERROR')
        continue
      }
      text += String.fromCharCode(decoded)
      code = 0
      bits = 0
    }
  }
  // The last byte is filled with ones.
  if (bits > 7 || code !== 2 ** bits - 1) throw new ProtocolError('COMPRESSION_ERROR')
  return text
}
