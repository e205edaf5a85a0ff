import { hasRawBytes } from '../../base/byte-text.ts'
import { cellsOfLine, delimiterOf } from '../../control/managed/files/csv-record.ts'
import type { LoggedRequest } from './logged-request.ts'
import { NamedValues } from './named-values.ts'

/** The names of the values in the W3C format, as of IIS and CloudFront. */
const W3C_FIELDS = /^#Fields:\s*/i
/** Other lines of this format that begin with `#`. */
const W3C_DIRECTIVE = /^#[A-Z][\w-]*:/i
/** Excel accepts and some programs write this line above the heading. */
const SEPARATOR_LINE = /^"?sep=.?"?[,;\t|]*$/i
/** Spreadsheets keep rows whose cells were deleted. */
const EMPTY_ROW = /^[,;|"\s]+$/
/** A quick test for the heading of a table, which has a column for the time or for whole lines. */
const MAY_BE_HEADING = /time|date|start|msec|\bts\b|log|m(?:essage|sg)/i

/** Reads the lines below a heading that names their values. */
export class LogTable {
  #names: readonly string[] = []
  #split: (line: string) => readonly string[] = () => []

  get hasColumns(): boolean {
    return this.#names.length > 1
  }

  /** Returns whether the line describes the file, or is an empty row. */
  readDirective(line: string): boolean {
    if (W3C_FIELDS.test(line)) {
      this.#names = splitUnquoted(line.replace(W3C_FIELDS, ''))
      this.#split = (text) => splitW3c(text, this.#names.length)
      return true
    }
    return W3C_DIRECTIVE.test(line) || SEPARATOR_LINE.test(line) || EMPTY_ROW.test(line)
  }

  /** Returns whether the line names the columns of requests. It can follow a title or another table. */
  readHeading(line: string): boolean {
    if (!MAY_BE_HEADING.test(line)) return false
    const delimiter = delimiterOf(line)
    const names = splitCells(line, delimiter)
    if (names.length < 2 || !NamedValues.canDescribeRequest(names)) return false
    this.#split = (text) => splitCells(text, delimiter)
    this.#names = names
    return true
  }

  /** `parseLine` parses the line of a server that a column contains. */
  parse(
    line: string,
    parseLine: (line: string) => LoggedRequest | undefined,
  ): LoggedRequest | undefined {
    if (!this.hasColumns) return undefined
    const cells = this.#split(line)
    if (cells.length !== this.#names.length) return undefined
    const values = new NamedValues()
    for (const [index, name] of this.#names.entries()) values.add(name, cells[index] ?? '')
    return values.toRequest() ?? values.innerRequest(parseLine)
  }
}

/**
 * The format puts quotes around values with spaces, such as `"a=1; b=2"`. IIS and CloudFront escape
 * the spaces instead, and write quotes as they are.
 */
function splitW3c(line: string, columns: number): readonly string[] {
  if (!line.includes('"')) return splitUnquoted(line)
  const cells = splitCells(line.trim(), line.includes('\t') ? '\t' : ' ')
  // Several spaces can separate two values.
  const values = cells.length > columns ? cells.filter((cell) => cell !== '') : cells
  return values.length === columns ? values : splitUnquoted(line)
}

function splitUnquoted(line: string): readonly string[] {
  return line.trim().split(line.includes('\t') ? '\t' : / +/)
}

/** The parser would replace raw bytes, so they pass it as characters for private use. */
function splitCells(line: string, delimiter: string): readonly string[] {
  if (!hasRawBytes(line)) return cellsOfLine(line, delimiter)
  const cells = cellsOfLine(line.replace(/[\udc80-\udcff]/gu, '\udbff$&'), delimiter)
  return cells.map((cell) => cell.replaceAll('\udbff', ''))
}
