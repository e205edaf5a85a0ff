import { quote } from '../../../base/documents/diagnostic.ts'
import { CommandError } from '../../../base/terminal/exit-code.ts'
import {
  cellsOfLine,
  cellValue,
  delimiterOf,
  SHORTENED_NUMBER,
} from '../../../control/managed/files/csv-record.ts'
import {
  type CsvRecord,
  findBinaryError,
  RecordReader,
  readLines,
} from '../../../control/managed/files/record-reader.ts'
import type { LimitsInput } from '../../../rules/limits-input.ts'
import { visitorKey } from '../../../rules/matching/ip-address.ts'
import { parseLimits } from '../../command-options.ts'

const CUSTOMERS_MAX = 1_000_000

export interface Customer {
  /** Begins at 1. */
  readonly line: number
  readonly key: string
  readonly descriptors: Readonly<Record<string, string>>
  readonly limits: LimitsInput | undefined
}

interface Heading {
  readonly columns: readonly string[]
  readonly keyIndex: number
}

const ONLY_KEYS: Heading = { columns: ['key'], keyIndex: 0 }

/** Reads one key from each line, or the rows of a spreadsheet below a heading. Throws `CommandError`. */
export async function readCustomers(
  chunks: AsyncIterable<Uint8Array>,
  keyColumn: string | undefined,
  warn: (warning: string) => void,
): Promise<Customer[]> {
  const customers = new Map<string, Customer>()
  const firstLines = new Map<string, number>()
  let heading: Heading | undefined
  const reader = new RecordReader()
  for await (const record of readRecords(chunks, reader)) {
    const { line, text } = record
    // Spreadsheets keep rows whose cells were deleted, also in a list without a heading.
    if (/^[\s,;]*$/.test(text)) continue
    let { cells } = record
    if (heading === undefined) {
      heading = readHeading(record, keyColumn, reader.delimiter)
      if (heading !== ONLY_KEYS) continue
      reader.delimiter = ','
      cells = cellsOfLine(text, reader.delimiter)
    }
    if (heading === ONLY_KEYS && isHeading(text))
      throw lineError(
        line,
        'it names the columns, so it must be the first: remove the lines above it',
      )
    const customer = readCustomer(cells, heading, line)
    const { key, descriptors, limits } = customer
    const id = JSON.stringify([key, descriptors, limits])
    // Addresses of one visitor show the same use, unless the rule counts single ones.
    const visitor = visitorKey(key)
    const first = firstLines.get(visitor)
    if (first === undefined) firstLines.set(visitor, line)
    else {
      const result = customers.has(id)
        ? 'this row is left out'
        : 'do not invoice the same use twice'
      warn(`line ${line}: warning: ${quote(visitor)} is also in line ${first}: ${result}`)
    }
    if (!customers.has(id)) customers.set(id, customer)
    if (customers.size > CUSTOMERS_MAX)
      throw lineError(line, `the list has more than ${CUSTOMERS_MAX} customers: divide it`)
  }
  if (customers.size === 0)
    throw lineError(1, 'the list has no customers: write a key in each line')
  return [...customers.values()]
}

async function* readRecords(chunks: AsyncIterable<Uint8Array>, reader: RecordReader) {
  for await (const lines of readLines(chunks)) {
    for (const line of lines) {
      const binaryError = findBinaryError(line)
      if (binaryError !== undefined) throw lineError(line.number, binaryError)
      const record = reader.read(line)
      if (record === undefined) continue
      if ('error' in record) throw lineError(record.line, record.error)
      yield record
    }
  }
  const unclosed = reader.end()
  if (unclosed !== undefined) throw lineError(unclosed.line, unclosed.error)
}

function readHeading(
  { line, cells: columns }: CsvRecord,
  keyColumn: string | undefined,
  delimiter: string | undefined,
): Heading {
  const names = columns.map((column) => column.toLowerCase())
  const wanted = keyColumn ?? 'key'
  const keyIndex = names.indexOf(wanted.toLowerCase())
  if (keyIndex < 0) {
    // Keys such as auth0|42 are common.
    if (keyColumn === undefined && (columns.length === 1 || delimiter === '|')) return ONLY_KEYS
    throw lineError(
      line,
      `the column ${quote(wanted)} is missing: name the columns in the first line, such as key,plan,since, or choose one with --key-column`,
    )
  }
  const repeated = names.find((name, at) => name !== '' && names.indexOf(name) < at)
  if (repeated !== undefined)
    throw lineError(line, `two columns are named ${quote(repeated)}: remove one`)
  return { columns, keyIndex }
}

/** A list with a title looks like bare keys, and each of its rows would be invoiced as one key. */
function isHeading(text: string): boolean {
  const delimiter = delimiterOf(text)
  const names = cellsOfLine(text.toLowerCase(), delimiter)
  return delimiter !== '|' && names.length > 1 && names.includes('key')
}

function readCustomer(
  cells: readonly string[],
  { columns, keyIndex }: Heading,
  line: number,
): Customer {
  const key = cells[keyIndex] ?? ''
  if (key === '') throw lineError(line, 'the key is empty: enter it, or remove the row')
  if (SHORTENED_NUMBER.test(key))
    throw lineError(
      line,
      `a spreadsheet has shortened the key ${quote(key)}: format the column as text, and enter the complete number again`,
    )
  const descriptors = new Map<string, string>()
  let limits: LimitsInput | undefined
  for (const [at, cell] of cells.entries()) {
    const name = columns[at]
    if (cell === '' || at === keyIndex || name === '') continue
    if (name === undefined)
      throw lineError(
        line,
        `the cell ${quote(cell)} has no column: put quotes around cells that contain the separator`,
      )
    if (name.toLowerCase() === 'limits') limits = readLimits(cell, line)
    // People write "Plan" above the descriptor "plan".
    else descriptors.set(name, cell).set(name.toLowerCase(), cell)
  }
  return { line, key: cellValue(key), descriptors: Object.fromEntries(descriptors), limits }
}

function readLimits(cell: string, line: number): LimitsInput {
  try {
    return parseLimits(cell)
  } catch (error) {
    throw lineError(line, `the limits are not valid. ${(error as Error).message}`)
  }
}

function lineError(line: number, problem: string): CommandError {
  return new CommandError(`line ${line}: ${problem}`, { exit: 'configuration' })
}
