import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { isListening } from '../../bench/harness/program.ts'
import { isRunning, withoutOptions } from '../../bench/harness/weir-process.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { within } from '../support/processes/real-node.ts'

/** A running application, with all its worker processes. */
export class Instance {
  /** What it has printed. */
  log = ''
  readonly #process: ChildProcess
  readonly #port: number

  constructor(command: readonly string[], folder: string, port: number, nodes: readonly string[]) {
    const [program = '', ...words] = command
    // Frameworks behave differently under NODE_ENV=test.
    const { NODE_ENV: _, ...inherited } = withoutOptions(process.env)
    const env = { ...inherited, PORT: `${port}`, WEIR_URL: nodes.join() }
    this.#port = port
    // In a process group of its own, so that its workers end with it.
    this.#process = spawn(program, words, { cwd: folder, env, detached: true })
    const record = (text: unknown) => {
      this.log += text
    }
    this.#process.on('error', record)
    this.#process.stdout?.on('data', record)
    this.#process.stderr?.on('data', record)
    process.once('exit', this.#kill)
  }

  async ready(): Promise<void> {
    await within(PATIENCE_MS, async () => !isRunning(this.#process) || isListening(this.#port), 100)
    if (!isRunning(this.#process)) throw new Error(`the application has ended:\n${this.log}`)
    const { status } = await this.get('/health')
    if (status !== 200) throw new Error(`/health answers ${status}:\n${this.log}`)
  }

  /** Resolves when the response is complete. Each request has a new connection, so any worker may get it. */
  async get(path: string): Promise<Response> {
    const headers = { connection: 'close' }
    const response = await fetch(`http://127.0.0.1:${this.#port}${path}`, { headers })
    await response.arrayBuffer()
    return response
  }

  async stop(): Promise<void> {
    process.off('exit', this.#kill)
    const ended = isRunning(this.#process) ? once(this.#process, 'exit') : undefined
    this.#kill()
    await ended
  }

  readonly #kill = (): void => {
    const { pid } = this.#process
    try {
      if (pid !== undefined) process.kill(-pid, 'SIGKILL')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }
}
