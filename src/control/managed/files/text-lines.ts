import { isUtf8 } from 'node:buffer'
import { decodeWindows1252, encodingOf } from '../../../base/documents/text-encoding.ts'

/** One line of a file. */
export interface TextLine {
  readonly text: string
  /** The characters that end it: LF, CRLF or CR. Empty at the end of the file. */
  readonly end: string
  /** Whether the line is not in UTF-8, and was read as Windows-1252. */
  readonly isLegacy: boolean
}

/** Longer lines are cut, so that a file without line ends needs no more memory. */
export const LINE_LENGTH_MAX = 64 * 1024

/** The longest byte-order mark. */
const MARK_BYTES = 3
const LINE_ENDS = /(\r\n|\n|\r)/

/**
 * Reads the lines of a file of any size, in groups. The file can be in UTF-8, UTF-16 or Windows-1252,
 * because spreadsheets write all of them.
 */
export async function* readLines(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly TextLine[]> {
  let rest: Buffer = Buffer.alloc(0)
  for await (const chunk of toAsciiCompatible(chunks)) {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    const length = completeLength(bytes)
    rest = bytes.subarray(length, length + LINE_LENGTH_MAX + 1)
    if (length > 0) yield splitLines(bytes.subarray(0, length))
  }
  if (rest.length > 0) yield splitLines(rest)
}

/**
 * Converts UTF-16 to UTF-8, and removes the byte-order mark. Afterwards, line ends are ASCII bytes
 * in every encoding.
 */
async function* toAsciiCompatible(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let start: Buffer | undefined = Buffer.alloc(0)
  let utf16: InstanceType<typeof TextDecoder> | undefined
  for await (const chunk of chunks) {
    let bytes: Buffer = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    if (start !== undefined) {
      bytes = Buffer.concat([start, bytes])
      start = bytes.length < MARK_BYTES ? bytes : undefined
      if (start !== undefined) continue
      const encoding = encodingOf(bytes)
      if (encoding !== 'utf-8') utf16 = new TextDecoder(encoding)
      else if (bytes.readUIntBE(0, MARK_BYTES) === 0xefbbbf) bytes = bytes.subarray(MARK_BYTES)
    }
    yield utf16 === undefined ? bytes : Buffer.from(utf16.decode(bytes, { stream: true }))
  }
  if (start !== undefined) yield start
}

/** The length of the complete lines. A CR at the end may be the first half of a CRLF. */
function completeLength(bytes: Buffer): number {
  const lineFeed = bytes.lastIndexOf('\n')
  const carriageReturn = bytes.subarray(lineFeed + 1, -1).lastIndexOf('\r')
  return lineFeed + 1 + carriageReturn + 1
}

/** A file that several programs have written can have lines in different encodings. */
function splitLines(bytes: Buffer): TextLine[] {
  const hasLegacyLines = !isUtf8(bytes)
  const parts = bytes.toString(hasLegacyLines ? 'latin1' : 'utf8').split(LINE_ENDS)
  const lines: TextLine[] = []
  for (let at = 0; at < parts.length; at += 2) {
    const end = parts[at + 1] ?? ''
    const line = parts[at] as string
    if (line === '' && end === '') continue
    lines.push(hasLegacyLines ? decodeLine(line, end) : { text: line, end, isLegacy: false })
  }
  return lines
}

/** `latin1`: one character for each byte. */
function decodeLine(latin1: string, end: string): TextLine {
  const bytes = Buffer.from(latin1, 'latin1')
  const isLegacy = !isUtf8(bytes)
  return { text: isLegacy ? decodeWindows1252(bytes) : bytes.toString(), end, isLegacy }
}
