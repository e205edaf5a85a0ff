import { compressionOf } from '../../../base/compression.ts'
import { decodeBlocks, findTextError } from '../../../base/documents/text-encoding.ts'
import { splitLines, type TextLine } from '../../../base/documents/text-lines.ts'
import { delimiterOf, parseCells } from './csv-record.ts'

/** Longer lines are cut, so that a file without line ends needs no more memory. */
const RECORD_CHARS_MAX = 64 * 1024

/** Workbooks and compressed files have such characters in their first line. */
const BINARY = /[^\P{Cc}\0\t\u0080-\u009f]/u
/** Excel accepts and some programs write this line above the heading. */
const SEPARATOR_LINE = /^sep=(.)$/i

/** A row of a spreadsheet. */
export interface CsvRecord {
  /** Its first line, from 1. */
  readonly line: number
  readonly text: string
  readonly cells: readonly string[]
}

export interface UnreadableRecord {
  readonly line: number
  /** What is wrong, and how to fix it. */
  readonly error: string
}

/** Reads the lines of a file of any size, in groups. */
export function readLines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly TextLine[]> {
  return splitLines(decodeBlocks(chunks), RECORD_CHARS_MAX)
}

/** Says what to do with a file that is no text at all, by its first line. */
export function findBinaryError({ number, text }: TextLine): string | undefined {
  if (number > 1 || !(BINARY.test(text) || findTextError(text))) return undefined
  // A raw byte is the lower half of its character.
  const { format } = compressionOf(Buffer.from(text, 'latin1').toString('latin1')) ?? {}
  if (format === 'zip') return 'the file is a workbook of a spreadsheet: save it as CSV'
  if (format !== undefined) return `the file is compressed with ${format}: unpack it first`
  return BINARY.test(text)
    ? 'the file is not text: unpack it, or save the workbook as CSV'
    : undefined
}

/** Says why a line that is no CSV cannot be read. */
export function findLineError(text: string): string | undefined {
  return text.length > RECORD_CHARS_MAX ? TOO_LONG : findTextError(text)
}

/**
 * Turns lines into records. The parser gets one record at a time, because its stream counts CRLF in
 * a cell as two lines, and ends at a record that is too long.
 */
export class RecordReader {
  /** Until it is set, the first record decides. */
  delimiter: string | undefined
  /** The beginning of a record whose quoted cell continues on the next line. */
  #open: { readonly line: number; readonly text: string } | undefined

  /** Returns the record that ends with this line, unless it is empty. */
  read({ number, text, end }: TextLine): CsvRecord | UnreadableRecord | undefined {
    const open = this.#open
    this.#open = undefined
    const line = open?.line ?? number
    const record = (open?.text ?? '') + text
    if (open === undefined && this.delimiter === undefined && SEPARATOR_LINE.test(text)) {
      this.delimiter = text.at(-1)
      return undefined
    }
    if (record.length > RECORD_CHARS_MAX) return { line, error: TOO_LONG }
    const cells = open === undefined || this.#endsRecord(text) ? this.#parse(record) : 'unclosed'
    if (cells !== 'unclosed') return this.#finish(line, record, cells)
    this.#open = { line, text: record + end }
    return undefined
  }

  /** Call it after the last line. */
  end(): UnreadableRecord | undefined {
    return this.#open && { line: this.#open.line, error: 'a quote is not closed: add it' }
  }

  /** Looks only at the new line, so that a long cell is not parsed again for each of its lines. */
  #endsRecord(line: string): boolean {
    return line.replaceAll('""', '').includes('"') && this.#parse(`"${line}`) !== 'unclosed'
  }

  #parse(text: string): ReturnType<typeof parseCells> {
    return parseCells(text, this.delimiter ?? delimiterOf(text))
  }

  #finish(
    line: number,
    text: string,
    cells: readonly string[] | 'misquoted',
  ): CsvRecord | UnreadableRecord | undefined {
    const error = findTextError(text)
    if (error !== undefined) return { line, error }
    if (cells === 'misquoted') return { line, error: /[\r\n]/.test(text) ? UNCLOSED : MISQUOTED }
    // Spreadsheets keep rows whose cells were deleted.
    if (cells.every((cell) => cell === '')) return undefined
    this.delimiter ??= delimiterOf(text)
    return { line, text, cells }
  }
}

const TOO_LONG = `the line is longer than ${RECORD_CHARS_MAX} characters, or a quote is not closed`
const MISQUOTED =
  'a cell continues after its closing quote: put quotes around the whole cell, and write each quote in it twice'
const UNCLOSED = 'a quote is not closed, so the lines up to the next quote are not read: add it'
