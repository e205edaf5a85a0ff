/** The first byte of a length that takes several bytes. */
const LONG_LENGTH = 0x7f

/**
 * Sets the size of the header table to 0 (RFC 7541, section 6.3). A client that reduces its table
 * requires this at the beginning of the next headers (RFC 9113, section 4.3.1).
 */
export const TABLE_SIZE_0 = Buffer.of(0x20)

/**
 * Encodes headers as plain texts, which every decoder reads without a table. Names are in lower case,
 * and those that begin with a colon come first.
 */
export function encodeHeaders(headers: Readonly<Record<string, string | number>>): Buffer {
  const parts = Object.entries(headers).flatMap(([name, value]) => [
    Buffer.of(0),
    encodeText(name),
    encodeText(String(value)),
  ])
  return Buffer.concat(parts)
}

function encodeText(text: string): Buffer {
  const bytes = Buffer.from(text, 'latin1')
  return Buffer.concat([encodeLength(bytes.length), bytes])
}

function encodeLength(length: number): Buffer {
  if (length < LONG_LENGTH) return Buffer.of(length)
  const bytes = [LONG_LENGTH]
  let rest = length - LONG_LENGTH
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80)
  return Buffer.from([...bytes, rest])
}
