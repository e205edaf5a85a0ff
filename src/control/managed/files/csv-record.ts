import { CsvError, parse } from 'csv-parse/sync'

/** Cells of spreadsheets (RFC 4180). */

const QUOTE = '"'
const DELIMITERS = [',', ';', '\t', '|']

/**
 * Reads the cells of one record. Spaces around a cell count only inside of quotes. A quote within a
 * cell is an ordinary character, as in `Monitor 27" Ltd`.
 *
 * Returns `unclosed` if a quoted cell has no end, and `misquoted` if it continues after its end.
 */
export function parseCells(text: string, delimiter: string): string[] | 'unclosed' | 'misquoted' {
  // A call of the parser takes 20 µs, and all other work of an import takes 60 µs for a row.
  if (!text.includes(QUOTE)) return text.split(delimiter).map((cell) => cell.trim())
  try {
    return parse(text, { delimiter, trim: true, relax_quotes: true })[0] ?? []
  } catch (error) {
    if (!(error instanceof CsvError)) throw error
    return error.code === 'CSV_QUOTE_NOT_CLOSED' ? 'unclosed' : 'misquoted'
  }
}

/** The cells of a line whose last cell may continue on the next one. None if it is misquoted. */
export function cellsOfLine(line: string, delimiter: string): string[] {
  const first = parseCells(line, delimiter)
  const cells = first === 'unclosed' ? parseCells(line + QUOTE, delimiter) : first
  return typeof cells === 'string' ? [] : cells
}

/** The delimiter that separates most names of a heading. */
export function delimiterOf(heading: string): string {
  const counts = DELIMITERS.map((delimiter) => cellsOfLine(heading, delimiter).length)
  return DELIMITERS[counts.indexOf(Math.max(...counts))] as string
}

/** A number that a spreadsheet has shortened to its first digits: `1.23457E+15` */
export const SHORTENED_NUMBER = /^\d(?:[.,]\d+)?E[+-]\d+$/i
/**
 * Spreadsheets calculate cells that begin like a formula, also after a control character. An
 * apostrophe keeps them as text.
 */
const FORMULA = /^'*(?:[=+\-@\p{Cc}]|\d(?:[.,]\d+)?E[+-]\d+$)/iu
const NEEDS_QUOTES = /[",;\t|\r\n]|^\s|\s$/

export function renderCell(value: string): string {
  const text = FORMULA.test(value) ? `'${value}` : value
  return NEEDS_QUOTES.test(text) ? quoted(text) : text
}

/** Excel accepts no longer text in a formula. */
const FORMULA_TEXT_CHARS_MAX = 255

/** A cell that a spreadsheet does not turn into a number or a date: `="00123"`. */
export function renderTextCell(value: string): string {
  const fitsFormula = value.length <= FORMULA_TEXT_CHARS_MAX && !/\p{Cc}/u.test(value)
  return quoted(fitsFormula ? `=${quoted(value)}` : `'${value}`)
}

function quoted(text: string): string {
  return `"${text.replaceAll(QUOTE, '""')}"`
}

/** The value of a cell that `renderCell` has written. */
export function cellValue(text: string): string {
  return text.startsWith("'") && FORMULA.test(text) ? text.slice(1) : text
}
