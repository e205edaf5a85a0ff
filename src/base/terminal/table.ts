import { printable } from './printable.ts'
import type { Terminal } from './terminal.ts'

const COLUMN_GAP = '   '
/** Columns do not become narrower than this. */
const WIDTH_MIN = 8

/** Renders a table with a bold heading. Its cells have several lines if the screen is too narrow. */
export function renderTable(
  heading: readonly string[],
  rows: readonly (readonly string[])[],
  terminal: Pick<Terminal, 'bold' | 'columns'>,
): string[] {
  const [first = '', ...others] = alignColumns([heading, ...rows], terminal.columns)
  return [terminal.bold(first), ...others]
}

/** Aligns the cells of all rows in columns, within `width` if possible. */
export function alignColumns(
  rows: readonly (readonly string[])[],
  width = Number.POSITIVE_INFINITY,
): string[] {
  const shown = rows.map((row) => row.map(printable))
  const widths = fittingWidths(shown, width)
  return shown.flatMap((row) => {
    const cells = row.map((cell, column) => wrapped(cell, widths[column] ?? 0))
    const height = Math.max(...cells.map((lines) => lines.length))
    return Array.from({ length: height }, (_, line) => {
      const parts = cells.map((lines, column) => padded(lines[line] ?? '', widths[column] ?? 0))
      return parts.join(COLUMN_GAP).trimEnd()
    })
  })
}

/** The width of each column. Words are only broken if the table does not fit otherwise. */
function fittingWidths(rows: readonly (readonly string[])[], available: number): number[] {
  const widths = widestOf(rows, (cell) => [cell])
  const words = widestOf(rows, (cell) => cell.split(' '))
  const gaps = COLUMN_GAP.length * (widths.length - 1)
  let excess = widths.reduce((sum, width) => sum + width, gaps) - available
  for (const minima of [words, widths.map(() => WIDTH_MIN)]) {
    for (; excess > 0; excess--) {
      const spare = widths.map((width, column) => (width > (minima[column] ?? 0) ? width : 0))
      const widest = Math.max(...spare)
      if (widest === 0) break
      widths[spare.lastIndexOf(widest)] = widest - 1
    }
  }
  return widths
}

/** The width of the widest part of each column. */
function widestOf(
  rows: readonly (readonly string[])[],
  partsOf: (cell: string) => readonly string[],
): number[] {
  const widths: number[] = []
  for (const row of rows) {
    for (const [column, cell] of row.entries()) {
      widths[column] = Math.max(widths[column] ?? 0, ...partsOf(cell).map(widthOf))
    }
  }
  return widths
}

function padded(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - widthOf(text)))
}

/** Breaks a text at spaces, and words that are too long anywhere. */
function wrapped(text: string, width: number): string[] {
  if (widthOf(text) <= width) return [text]
  const lines: string[] = []
  let line = ''
  for (const character of text) {
    if (widthOf(line + character) > width) {
      const space = character === ' ' ? line.length : line.lastIndexOf(' ')
      const end = space > 0 ? space : line.length
      lines.push(line.slice(0, end))
      line = line.slice(end).trimStart()
    }
    if (line !== '' || character !== ' ') line += character
  }
  return [...lines, line]
}

/** Emoji and the characters of East Asia are twice as wide as others. */
const WIDE =
  /[\p{Emoji_Presentation}\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\uff01-\uff60\u{20000}-\u{3ffff}]/gu
/** Accents and joiners are a part of the character before them. */
const COMBINING = /[\p{Mn}\p{Me}\u200c\u200d]/gu

/** The width of a text on a terminal, in columns. */
function widthOf(text: string): number {
  return [...text.replace(COMBINING, '').replace(WIDE, '--')].length
}
