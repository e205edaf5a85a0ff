import { type ChildProcess, spawn } from 'node:child_process'
import cluster from 'node:cluster'
import { extname } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { flagName, formatOption, variableName } from '../base/options/option-text.ts'
import { isSea } from '../base/runtime.ts'
import { CommandError, EXIT_CODES } from '../base/terminal/exit-code.ts'
import type { ServerOptions } from '../compose/options/option-table.ts'
import type { ServeAnnouncement } from './server/serve-context.ts'
import { DRAIN_MESSAGE, STOP_MESSAGE } from './server/stop-signal.ts'

export type EnvironmentVariables = Readonly<Record<string, string | undefined>>

/** The main module of this process, compiled or not. */
const MAIN_MODULE = fileURLToPath(new URL(`./main${extname(import.meta.url)}`, import.meta.url))
/** The arguments of Node that start a node. The executable file contains the main module. */
const SERVE_ARGUMENTS = [...(isSea() ? [] : [MAIN_MODULE]), 'serve', '--json']
const STDIO = ['ignore', 'pipe', 'inherit', 'ipc'] as const

/**
 * Starts a node in its own process group, so that Ctrl-C only reaches this process, which then
 * stops the node. The node also stops when its IPC channel closes, which happens if this process is
 * killed.
 */
export function spawnNode(
  name: string,
  flags: Readonly<Record<string, string>>,
  variables: EnvironmentVariables,
): ChildNode {
  const args = Object.entries({ '--name': name, ...flags }).flat()
  const child = spawn(process.execPath, [...SERVE_ARGUMENTS, ...args], {
    stdio: [...STDIO],
    detached: true,
    env: { ...variables, ...unsetOptions(variables) },
  })
  return new ChildNode(name, child)
}

/**
 * Starts a worker of `node:cluster`. It shares the data addresses with the other workers and ends
 * with this process.
 */
export function forkWorkerNode(
  { secret, ...options }: Partial<ServerOptions> & Pick<ServerOptions, 'name'>,
  variables: EnvironmentVariables,
): ChildNode {
  const args = Object.entries(options).map(
    ([name, value]) => `${flagName(name)}=${formatOption(value)}`,
  )
  const [exec, ...others] = [...SERVE_ARGUMENTS, ...args]
  cluster.setupPrimary({ exec, args: others, stdio: [...STDIO] })
  const worker = cluster.fork({
    ...unsetOptions(variables),
    [variableName('secret')]: secret ?? undefined,
  })
  // `node:cluster` repeats the error that `exited` reports. Without a listener it would be thrown
  // and end this process with all workers.
  worker.on('error', () => undefined)
  return new ChildNode(options.name, worker.process)
}

/** A node in its own process: `weir serve --json`. */
export class ChildNode {
  readonly name: string
  /** Resolves when the node listens. Rejects with a `CommandError` if the process ends first. */
  readonly listening: Promise<ServeAnnouncement>
  /** Resolves with a text that says how the process ended. Never rejects. */
  readonly exited: Promise<string>
  readonly #process: ChildProcess

  constructor(name: string, process: ChildProcess) {
    this.name = name
    this.#process = process
    this.exited = waitForExit(this.#process)
    this.listening = this.#readAnnouncement()
  }

  get isRunning(): boolean {
    return this.exitCode === null && this.#process.signalCode === null
  }

  get exitCode(): number | null {
    return this.#process.exitCode
  }

  /** Makes the node reload its rules and credentials. Call only while it listens. */
  reload(): void {
    this.#process.kill('SIGHUP')
  }

  onMessage(listener: (message: unknown) => void): void {
    this.#process.on('message', listener)
  }

  sendDrainMessage(): void {
    this.#sendMessage(DRAIN_MESSAGE)
  }

  sendStopMessage(): void {
    this.#sendMessage(STOP_MESSAGE)
  }

  stop(): void {
    this.#process.kill('SIGTERM')
  }

  kill(): void {
    this.#process.kill('SIGKILL')
  }

  #sendMessage(message: string): void {
    // An error means that the worker has already ended.
    this.#process.send(message, () => undefined)
  }

  async #readAnnouncement(): Promise<ServeAnnouncement> {
    const line = await firstLine(this.#process)
    if (line !== undefined) return JSON.parse(line) as ServeAnnouncement
    const exitText = await this.exited
    const exit = this.exitCode === EXIT_CODES.configuration ? 'configuration' : 'failure'
    throw new CommandError(`${this.name} ${exitText}`, { exit })
  }
}

/** The first line of a process's output. Undefined if the process ends without output. */
function firstLine({ stdout }: ChildProcess): Promise<string | undefined> {
  return new Promise((resolve) => {
    if (stdout === null) return resolve(undefined)
    const lines = createInterface({ input: stdout })
    lines.once('line', resolve)
    lines.once('close', () => resolve(undefined))
  })
}

/** Removes `WEIR_*` variables: they configure a different node. */
function unsetOptions(variables: EnvironmentVariables): Record<string, undefined> {
  const names = Object.keys(variables).filter((name) => name.startsWith('WEIR_'))
  return Object.fromEntries(names.map((name) => [name, undefined]))
}

function waitForExit(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once('error', (error) => resolve(`cannot be started: ${error.message}`))
    child.once('exit', (code, signal) => {
      resolve(signal === null ? `ended with exit code ${code}` : `was ended by ${signal}`)
    })
  })
}
