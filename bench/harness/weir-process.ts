import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'

/** The top folder of the checkout, also for code that runs from `dist/`. */
export const root = dirname(createRequire(import.meta.url).resolve('weir/package.json'))

/** The command `weir` as it ships. */
export const WEIR_COMMAND = join(root, 'dist/bin/main.js')

export interface WeirProcess<Announcement> {
  /** The line of JSON that the process prints when it is ready. */
  readonly announcement: Announcement
  readonly process: ChildProcess
  /** Lines of standard error. */
  readonly log: readonly string[]
}

/**
 * Starts `weir` with these arguments, `--json` among them, and waits until it is ready. A channel
 * connects it to this process, so that it ends when this process does.
 *
 * @param prefix The command that runs the command, as in `ip netns exec a`.
 * @param program The file to run, if it is not the current build: a script, or an executable file.
 * @throws Error with the log if the process ends before it is ready.
 */
export async function startWeir<Announcement>(
  args: readonly string[],
  prefix: readonly string[] = [],
  program = WEIR_COMMAND,
): Promise<WeirProcess<Announcement>> {
  const runtime = program.endsWith('.js') ? [process.execPath] : []
  const [command = '', ...rest] = [...prefix, ...runtime, program, ...args]
  const child = spawn(command, rest, {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    // Without a flag for it, a node would write into the home, and inherit the counts of an earlier run.
    env: { ...withoutOptions(process.env), WEIR_DATA_DIR: 'none' },
  })
  const log: string[] = []
  const { stdout, stderr } = child
  if (stdout === null || stderr === null) throw new Error('there are no pipes')
  createInterface({ input: stderr }).on('line', (line) => log.push(line))
  const line = await Promise.race([
    once(createInterface({ input: stdout }), 'line').then(([text]) => text as string),
    // Not `exit`: the log may still be on its way then.
    once(child, 'close').then(() => undefined),
  ])
  if (line === undefined) {
    throw new Error(`weir ${args.join(' ')} ended before it was ready:\n${log.join('\n')}`)
  }
  return { announcement: JSON.parse(line) as Announcement, process: child, log }
}

export function isRunning(child: ChildProcess): boolean {
  return child.exitCode === null && child.signalCode === null
}

/** Options in the environment are meant for another node. */
export function withoutOptions(variables: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(variables).filter(([name]) => !name.startsWith('WEIR_')))
}
