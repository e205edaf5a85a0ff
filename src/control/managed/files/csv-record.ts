/** Cells of spreadsheets (RFC 4180). */

const QUOTE = '"'
const DELIMITERS = [',', ';', '\t', '|']

/** Whether a line has a quote without a partner: a quoted cell begins or ends on another line. */
export function hasSingleQuote(line: string): boolean {
  let isSingle = false
  for (let at = line.indexOf(QUOTE); at >= 0; at = line.indexOf(QUOTE, at + 1)) {
    isSingle = !isSingle
  }
  return isSingle
}

/** The delimiter that separates most names of a heading. */
export function delimiterOf(heading: string): string {
  const [delimiter = ','] = DELIMITERS.toSorted(
    (a, b) => parseCells(heading, b).length - parseCells(heading, a).length,
  )
  return delimiter
}

/** Reads the cells of a record. Spaces around a cell count only inside of quotes. */
export function parseCells(text: string, delimiter: string): string[] {
  if (!text.includes(QUOTE)) return text.split(delimiter).map((cell) => cell.trim())
  const cells: string[] = []
  for (let at = 0; at <= text.length; ) {
    const quote = text.indexOf(QUOTE, at)
    const before = text.slice(at, Math.max(at, quote))
    // A tab can be a delimiter.
    const isQuoted = quote >= 0 && !before.includes(delimiter) && before.trim() === ''
    const cell = isQuoted ? quotedCell(text, quote + 1) : { value: undefined, end: at }
    const next = text.indexOf(delimiter, cell.end)
    const end = next < 0 ? text.length : next
    cells.push(cell.value ?? text.slice(at, end).trim())
    at = end + 1
  }
  return cells
}

/** `start`: the position after the first quote. A quote in the cell is written twice. */
function quotedCell(text: string, start: number): { readonly value: string; readonly end: number } {
  let end = text.indexOf(QUOTE, start)
  while (end >= 0 && text[end + 1] === QUOTE) end = text.indexOf(QUOTE, end + 2)
  if (end < 0) end = text.length
  return { value: text.slice(start, end).replaceAll('""', QUOTE), end: end + 1 }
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
