import { simulate } from '../../../sim/command/program.ts'
import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'

/** The simulator has its own command line, which `npm run sim` also uses. */
export function sim(
  { words }: { readonly words: readonly string[] },
  terminal: Terminal,
): Promise<ExitCode> {
  return simulate(words, terminal)
}
