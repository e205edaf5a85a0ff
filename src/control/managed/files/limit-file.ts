import { quote } from '../../../base/documents/diagnostic.ts'
import { suggestion } from '../../../base/documents/suggestion.ts'
import { beginsWithZero } from '../../../base/documents/text-encoding.ts'
import type { TextLine } from '../../../base/documents/text-lines.ts'
import { COLUMNS, findRowError, findRowWarning, parseRow } from './limit-row.ts'
import {
  type CsvRecord,
  findBinaryError,
  findLineError,
  RecordReader,
  readLines,
} from './record-reader.ts'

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
const COLUMN_NAMES = new Map([
  ['rate', 'limits'],
  ['limit', 'limits'],
])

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

class LimitFileReader {
  readonly #records = new RecordReader()
  #format: 'json' | 'csv' | undefined
  #columns: readonly string[] | undefined

  read(lines: readonly TextLine[]): FileItem[] {
    return lines.flatMap((line) => this.#readLine(line) ?? [])
  }

  end(): FileItem[] {
    const unclosed = this.#records.end()
    return unclosed === undefined ? [] : [unclosed]
  }

  #readLine(line: TextLine): FileItem | undefined {
    this.#format ??= formatOf(line)
    if (this.#format === 'json') return parseJson(line)
    const record = this.#records.read(line)
    if (record === undefined) return undefined
    if (this.#columns !== undefined)
      return 'error' in record ? record : toItem(record, this.#columns)
    if ('error' in record) throw new LimitFileError(`line ${record.line}: ${record.error}`)
    this.#columns = readHeading(record)
    return undefined
  }
}

/** Undefined for an empty line. @throws LimitFileError */
function formatOf(line: TextLine): 'json' | 'csv' | undefined {
  const binaryError = findBinaryError(line)
  if (binaryError !== undefined) throw new LimitFileError(binaryError)
  const text = line.text.trim()
  if (text === '') return undefined
  // UTF-16 without a mark fails as a heading, with one error for all lines.
  if (beginsWithZero(text)) return 'csv'
  if (text.startsWith('['))
    throw new LimitFileError('the file is a JSON list: write one object in each line, without [ ]')
  return text.startsWith('{') ? 'json' : 'csv'
}

function toItem({ line, cells }: CsvRecord, columns: readonly string[]): FileItem {
  const error = findRowError(cells, columns)
  if (error !== undefined) return { line, error }
  const warning = findRowWarning(cells, columns)
  return { line, value: parseRow(cells, columns), ...(warning !== undefined && { warning }) }
}

/** Returns the names of the columns. @throws LimitFileError */
function readHeading({ line, cells }: CsvRecord): readonly string[] {
  const columns = cells.map((cell) => {
    const name = cell.toLowerCase()
    return COLUMN_NAMES.get(name) ?? name
  })
  const problem = findHeadingError(columns)
  if (problem === undefined) return columns
  throw new LimitFileError(
    `line ${line}: ${problem}: the first line must name the columns, such as rule,key,limits,burst`,
  )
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

function parseJson({ number: line, text }: TextLine): FileItem | undefined {
  if (text.trim() === '') return undefined
  const unreadable = findLineError(text)
  if (unreadable !== undefined) return { line, error: unreadable }
  try {
    return { line, value: JSON.parse(text) as unknown }
  } catch (error) {
    return { line, error: `not JSON: ${error instanceof Error ? error.message : error}` }
  }
}
