import { printable } from '../../src/base/terminal/printable.ts'
import type { Terminal } from '../../src/base/terminal/terminal.ts'

/** A terminal that records its output. Bold text is marked as in Markdown. */
export class RecordedTerminal implements Terminal {
  readonly printed: string[] = []
  readonly errors: string[] = []
  /** All that was printed as a file. */
  file = ''
  readonly variables: Readonly<Record<string, string | undefined>>

  constructor(variables: Readonly<Record<string, string | undefined>> = {}) {
    this.variables = variables
  }

  print(...lines: readonly string[]): void {
    this.printed.push(lines.map(printable).join('\n'))
  }

  printError(...lines: readonly string[]): void {
    this.errors.push(lines.map(printable).join('\n'))
  }

  printFile(content: string): void {
    this.file += content
  }

  coloured(line: string): string {
    return line
  }

  clear(): void {
    this.printed.push('(cleared)')
  }

  bold(text: string): string {
    return `**${text}**`
  }
}
