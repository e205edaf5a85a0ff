import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { expect } from 'vitest'

/** A cluster for somebody who tries Weir, and the text that it prints for him. */
export interface FirstSteps {
  readonly process: ChildProcess
  readonly text: string
}

/** Runs a command that prints the first steps, and waits for the last line of them. */
export async function startFirstSteps(
  command: string,
  args: readonly string[],
  cwd = process.cwd(),
): Promise<FirstSteps> {
  const child = spawn(command, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  const lines: string[] = []
  for await (const line of createInterface({ input: child.stdout })) {
    lines.push(line)
    if (line.startsWith('Ctrl-C')) return { process: child, text: lines.join('\n') }
  }
  throw new Error(`${command} ended before the cluster was ready:\n${lines.join('\n')}`)
}

/**
 * Runs each `curl` command of the text, and expects the answers that are printed below it. Returns
 * the number of answers.
 */
export async function expectPromisedAnswers(text: string): Promise<number> {
  const commands = text.matchAll(/^ {2}(curl .*)\n((?: {6}\S.*\n)*)/gm)
  let count = 0
  for (const [, command = '', answers = ''] of commands) {
    // Descriptions follow in the same line.
    const output = await runInShell(command.replace(/ {3}.*/, ''))
    const lines = output.split('\n')
    for (const [index, answer] of answers.trimEnd().split('\n').entries()) {
      const isKept = contains(lines[index] ?? '', answer)
      expect(isKept, `${command}\n${answers}but the answer is:\n${output}`).toBe(true)
      if (answer !== '') count += 1
    }
  }
  return count
}

/** Rejects if the command fails. */
export async function runInShell(command: string): Promise<string> {
  const { stdout } = await promisify(execFile)('sh', ['-c', command], { maxBuffer: 2 ** 26 })
  return stdout
}

/** In a printed answer, ` ...` is any text, and words in brackets explain. */
function contains(line: string, answer: string): boolean {
  const parts = answer
    .replace(/ \(.*\)$/, '')
    .split('...')
    .map((part) => part.trim())
  let from = 0
  return parts.every((part) => {
    const at = line.indexOf(part, from)
    from = at + part.length
    return at >= 0
  })
}
