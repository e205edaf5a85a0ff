import { renderTable } from '../base/terminal/table.ts'
import type { Terminal } from '../base/terminal/terminal.ts'

export function printTable(
  heading: readonly string[],
  rows: readonly (readonly string[])[],
  terminal: Terminal,
): void {
  for (const line of renderTable(heading, rows, terminal)) terminal.print(line)
}

/** Warns that a list lacks what these nodes know. */
export function printUnanswered(nodes: readonly string[], terminal: Terminal): void {
  if (nodes.length > 0) terminal.printError(`nodes without an answer: ${nodes.join(', ')}`)
}
