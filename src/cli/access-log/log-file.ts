import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { pipeline, type Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { compressionOf } from '../../base/compression.ts'
import { decodeBlocks } from '../../base/documents/text-encoding.ts'
import { splitLines, type TextLine } from '../../base/documents/text-lines.ts'

/** Longer lines are shortened, so that a file without line breaks does not fill the memory. */
const LINE_CHARS_MAX = 262_144

/** The file is in a format that must be converted first. */
export class LogFormatError extends Error {
  override readonly name = 'LogFormatError'
}

/**
 * Reads the lines of a text file, also in gzip, in one list for each block of the file. `-` is the
 * standard input. Bytes that are not UTF-8 stay different, so that they give the same keys as on a node.
 *
 * @throws LogFormatError, or the error of the system or the decompressor.
 */
export function readLogLines(file: string): AsyncGenerator<readonly TextLine[]> {
  return splitLines(readText(file), LINE_CHARS_MAX)
}

/** A log has runs of zeros if it was emptied while a program wrote to it, or after a crash. */
const HOLE = /^\0+|\0{4,}|\0+$/g

async function* readText(file: string): AsyncGenerator<string> {
  for await (const text of decodeBlocks(await openDecompressed(file)))
    yield text.includes('\0') ? text.replace(HOLE, '') : text
}

async function openDecompressed(file: string): Promise<AsyncIterable<Uint8Array>> {
  const stream = createReadStream(file === '-' ? '/dev/stdin' : file)
  const compressed = compressionOf(await peek(stream))
  if (compressed?.format === 'gzip') {
    // An error of the file destroys the decompressor, whose reader then gets the error.
    return pipeline(stream, createGunzip(), () => undefined)
  }
  if (compressed === undefined) return stream
  stream.destroy()
  const { format, command } = compressed
  throw new LogFormatError(
    `${file} is compressed with ${format}: use "${command} ${file} | weir rules replay RULES -"`,
  )
}

/** Returns the first bytes, which stay in the stream. */
async function peek(stream: Readable): Promise<string> {
  await once(stream, 'readable')
  const block: Buffer | null = stream.read()
  if (block === null) return ''
  stream.unshift(block)
  return block.toString('latin1', 0, 8)
}
