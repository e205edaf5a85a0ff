import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'
import { BlockDecoder, hasRawBytes } from '../byte-text.ts'
import { quote } from './diagnostic.ts'

// Where the bytes of files and bodies become text. They are UTF-8, unless a byte-order mark says
// UTF-16. No encoding is guessed, because a wrong guess changes keys and names.

const STRICT = { fatal: true }
const STREAM = { stream: true }
/** The longest byte-order mark. */
const MARK_BYTES = 3

/** Bytes that are no text. The message says what is wrong; the reader adds its own fix. */
export class TextError extends Error {
  override readonly name = 'TextError'
  /** Both begin at 1. */
  readonly line: number
  readonly column: number

  constructor(text: string) {
    const at = Math.max(0, text.search(FAULT))
    super(text[at] === '\0' ? ZERO_FAULT : BYTE_FAULT)
    const lines = text.slice(0, at).split(/\r\n|\n|\r/)
    this.line = lines.length
    this.column = (lines.at(-1)?.length ?? 0) + 1
  }

  /** It quotes nothing, because the text can be secret. */
  get placedMessage(): string {
    return `line ${this.line}, column ${this.column} ${this.message}`
  }
}

export const SAVE_AS_UTF_8 = 'save the file as UTF-8'

/** UTF-16 without a mark is often valid UTF-8, but has a zero byte in each letter of ASCII. */
const FAULT = /[\0\udc80-\udcff]/u

export const ZERO_FAULT = 'has a zero byte, like UTF-16 without a byte-order mark'
const BYTE_FAULT = 'has bytes that are not UTF-8'

/** The text of a complete file or body, without its mark. @throws TextError */
export function decodeText(bytes: Uint8Array): string {
  try {
    const text = new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8', STRICT).decode(bytes)
    if (!text.includes('\0')) return text
  } catch {
    // The decoder does not say where the fault is.
  }
  throw new TextError(decodeWithFaults(bytes))
}

/** Like `decodeText`, but each fault stays in the text, as a zero or a raw byte. */
export function decodeWithFaults(bytes: Uint8Array): string {
  const decode = decoderFor(bytes)
  return withoutMark(decode(bytes) + decode())
}

/** Like `decodeWithFaults`, for a file of any size. Its reader decides what a faulty line means. */
export async function* decodeBlocks(blocks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let start = Buffer.alloc(0)
  let decode: Decode | undefined
  let isStart = true
  for await (const block of blocks) {
    if (decode === undefined) start = Buffer.concat([start, block])
    if (start.length < MARK_BYTES) continue
    const bytes = decode === undefined ? start : block
    decode ??= decoderFor(start)
    const text = decode(bytes)
    yield isStart ? withoutMark(text) : text
    isStart &&= text === ''
  }
  const rest = decode?.() ?? decodeWithFaults(start)
  yield isStart ? withoutMark(rest) : rest
}

/** Without a block, it returns the end of the text. */
type Decode = (block?: Uint8Array) => string

function decoderFor(start: Uint8Array): Decode {
  const encoding = getBOMEncoding(start) ?? 'utf-8'
  if (encoding === 'utf-8') {
    const decoder = new BlockDecoder()
    return (block) => decoder.decode(block)
  }
  // What is not valid in UTF-16 becomes a raw byte, too.
  const decoder = new TextDecoder(encoding, { ignoreBOM: true })
  return (block) => decoder.decode(block, block && STREAM).replaceAll('\ufffd', '\udcfd')
}

function withoutMark(text: string): string {
  return text.replace(/^\ufeff/, '')
}

/** Only zeros at the start of a line count, because an exported key can contain one. */
export function beginsWithZero(line: string): boolean {
  return line[0] === '\0' || line[1] === '\0'
}

/** Says why a line or row of `decodeBlocks` is no text, and how to save the file. */
export function findTextError(line: string): string | undefined {
  const hasZero = beginsWithZero(line)
  if (!hasZero && !hasRawBytes(line)) return undefined
  const end = line.search(FAULT) + CONTEXT_CHARS
  const context = line.slice(Math.max(0, end - 2 * CONTEXT_CHARS), end)
  const shown = quote(context.replace(new RegExp(FAULT, 'gu'), '?'))
  return `${shown} ${hasZero ? ZERO_FAULT : BYTE_FAULT}: ${SAVE_AS_UTF_8}, in a spreadsheet as "CSV UTF-8"`
}

/** An error shows so many characters before and after a fault. */
const CONTEXT_CHARS = 20

/**
 * The text of a body whose sender has named its charset. A byte-order mark comes first.
 *
 * @throws RangeError if the charset is unknown, TypeError if the bytes are not valid in it.
 */
export function decodeCharset(bytes: Uint8Array, charset: string): string {
  return new TextDecoder(getBOMEncoding(bytes) ?? charset, STRICT).decode(bytes)
}

/** Ends each line with LF that ends with CR alone, as on old Macs. All characters keep their offsets. */
export function withLineFeeds(text: string): string {
  return text.replace(/\r(?!\n)/g, '\n')
}
