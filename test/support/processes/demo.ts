import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import type { DevAnnouncement } from '../../../src/cli/dev/output.ts'

/** `weir dev` on free ports. `ready` resolves with what it announces. */
export function startDemo(variables: Readonly<Record<string, string>> = {}) {
  const child = spawn(process.execPath, [WEIR_COMMAND, 'dev', '--port', '0', '--json'], {
    stdio: ['ignore', 'pipe', 'ignore'],
    env: { ...process.env, ...variables },
  })
  const lines: string[] = []
  const output = createInterface({ input: child.stdout }).on('line', (line) => lines.push(line))
  const ready = once(output, 'line').then(([line]) => JSON.parse(line) as DevAnnouncement)
  return { process: child, lines, ready }
}
