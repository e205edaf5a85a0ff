import { run } from '../../src/cli/program.ts'
import { RecordedTerminal } from './recorded-terminal.ts'

/** Runs `weir` in this process. Returns its exit, what it prints, and then its errors. */
export async function outputOf(...words: readonly string[]): Promise<string[]> {
  const terminal = new RecordedTerminal()
  const exit = await run(words, terminal)
  return [exit, ...terminal.printed, ...terminal.errors]
}
