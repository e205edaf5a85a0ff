import { quote } from '../../../base/documents/diagnostic.ts'
import { suggestion } from '../../../base/documents/suggestion.ts'
import { delimiterOf, hasSingleQuote, parseCells } from './csv-record.ts'
import { COLUMNS, findRowError, findRowWarning, parseRow } from './limit-row.ts'
import { LINE_LENGTH_MAX, readLines, type TextLine } from './text-lines.ts'

/** The limits of one line, not validated. */
export interface FileItem {
  /** Begins at 1. */
  readonly line: number
  readonly value?: unknown
  /** Why the line cannot be read. */
  readonly error?: string
  /** Why the line may not mean what its author intended. */
  readonly warning?: string
}

/** A file that cannot be read at all. */
export class LimitFileError extends Error {
  override readonly name = 'LimitFileError'
}

/** Other names that columns often have. */
const COLUMN_NAMES: Readonly<Record<string, string>> = { rate: 'limits', limit: 'limits' }

/** Files that are neither CSV nor JSON lines, by their first characters, and what to do. */
const OTHER_FORMATS: readonly (readonly [start: string, advice: string])[] = [
  ['[', 'a JSON list: write one object in each line, without [ ]'],
  ['PK\x03\x04', 'a workbook of a spreadsheet: save it as CSV'],
  ['\x1f‹', 'compressed with gzip: unpack it first'],
]

/** Lines of a group, which is read at once. */
const GROUP_LINES = 100

/**
 * Reads limits from a file of any size, in groups: one JSON object per line, or the rows of a
 * spreadsheet below a heading.
 *
 * @throws LimitFileError
 */
export async function* readLimitFile(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly FileItem[]> {
  const reader = new LimitFileReader()
  for await (const lines of readLines(chunks)) {
    for (let at = 0; at < lines.length; at += GROUP_LINES) {
      yield reader.read(lines.slice(at, at + GROUP_LINES))
    }
  }
  yield reader.end()
}

/** The beginning of a record, which is not read again with each further line. */
interface OpenRecord {
  readonly line: number
  readonly parts: string[]
  /** The total length of `parts`. */
  readonly length: number
}

class LimitFileReader {
  #line = 0
  #format: 'json' | { readonly delimiter: string; readonly columns: readonly string[] } | undefined
  #delimiter: string | undefined
  /** The beginning of a record whose quoted cell continues on the next line. */
  #open: OpenRecord | undefined
  #hasLegacyLines = false

  read(lines: readonly TextLine[]): FileItem[] {
    return lines.flatMap((line) => {
      const item = this.#readLine(line)
      if (item === undefined) return []
      if (!line.isLegacy || this.#hasLegacyLines) return [item]
      this.#hasLegacyLines = true
      return [
        {
          ...item,
          warning: `not in UTF-8, so it is read as Windows-1252: ${quote(line.text)}: if these are not the right letters, save the file as UTF-8`,
        },
      ]
    })
  }

  end(): FileItem[] {
    if (this.#open === undefined) return []
    return [{ line: this.#open.line, error: 'a quote is not closed: add it' }]
  }

  #readLine({ text, end }: TextLine): FileItem | undefined {
    this.#line++
    const open = this.#open
    const { line, parts, length } = open ?? { line: this.#line, parts: [], length: 0 }
    this.#open = undefined
    if (length + text.length > LINE_LENGTH_MAX) {
      const error = `the line is longer than ${LINE_LENGTH_MAX} characters, or a quote is not closed`
      return { line, error }
    }
    if (open === undefined) {
      if (text.trim() === '') return undefined
      this.#format ??= text.trimStart().startsWith('{') ? 'json' : undefined
      if (this.#format === 'json') return parseJson(line, text)
    }
    parts.push(text)
    const isClosed = hasSingleQuote(text) === (open !== undefined)
    if (isClosed) return this.#readRecord(line, parts.join(''))
    parts.push(end)
    this.#open = { line, parts, length: length + text.length + end.length }
    return undefined
  }

  #readRecord(line: number, record: string): FileItem | undefined {
    if (this.#format === undefined || this.#format === 'json') {
      this.#readHeading(record)
      return undefined
    }
    const { delimiter, columns } = this.#format
    const cells = parseCells(record, delimiter)
    // Spreadsheets keep rows whose cells were deleted.
    if (cells.every((cell) => cell === '')) return undefined
    const error = findRowError(cells, columns)
    if (error !== undefined) return { line, error }
    const warning = findRowWarning(cells, columns)
    return { line, value: parseRow(cells, columns), ...(warning !== undefined && { warning }) }
  }

  #readHeading(record: string): void {
    const format = OTHER_FORMATS.find(([start]) => record.startsWith(start))
    if (format !== undefined) throw new LimitFileError(`the file is ${format[1]}`)
    // Excel accepts and some programs write this line.
    const [, delimiter] = /^sep=(.)$/i.exec(record) ?? []
    if (delimiter !== undefined) {
      this.#delimiter = delimiter
      return
    }
    const used = this.#delimiter ?? delimiterOf(record)
    const columns = parseCells(record, used).map((cell) => {
      const name = cell.toLowerCase()
      return COLUMN_NAMES[name] ?? name
    })
    if (columns.every((column) => column === '')) return
    const problem = findHeadingError(columns)
    if (problem !== undefined) {
      const message = `line ${this.#line}: ${problem}: the first line must name the columns, such as rule,key,limits,burst`
      throw new LimitFileError(message)
    }
    this.#format = { delimiter: used, columns }
  }
}

/** Spreadsheets keep columns that were once used, without a name. */
function findHeadingError(columns: readonly string[]): string | undefined {
  const named = columns.filter((column) => column !== '')
  const unknown = named.find((column) => !(COLUMNS as readonly string[]).includes(column))
  if (unknown !== undefined) {
    return `the column ${quote(unknown)} is unknown ${suggestion(unknown, COLUMNS)}`
  }
  return named.includes('limits') ? undefined : 'the column "limits" is missing'
}

function parseJson(line: number, text: string): FileItem {
  try {
    return { line, value: JSON.parse(text) as unknown }
  } catch (error) {
    return { line, error: `not JSON: ${error instanceof Error ? error.message : error}` }
  }
}
