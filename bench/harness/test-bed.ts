import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { ServeAnnouncement, WorkersAnnouncement } from '../../src/cli/server/serve-context.ts'
import { type Limit, NEVER_REFUSED, rulesYaml } from '../load/workload.ts'
import { type Core, cores } from './cores.ts'
import { JobProcess } from './job-process.ts'
import { isListening } from './program.ts'
import { isRunning, startWeir, WEIR_COMMAND, withoutOptions } from './weir-process.ts'

const PROCESSES = resolve(import.meta.dirname, '../processes')

const LISTEN_MS_MAX = 5_000
const LISTEN_POLL_MS = 20

interface ServedUrl {
  readonly url: string
}

export type ServedNode = ServeAnnouncement & ServedUrl
export type ServedWorkers = WorkersAnnouncement & ServedUrl

/**
 * The processes of one bench, each on its core, and a folder for their files. All gone once it is
 * closed.
 */
export class TestBed {
  /** What runs as a node, unless a stand has its own program. */
  static program = WEIR_COMMAND
  readonly folder = mkdtempSync(join(tmpdir(), 'weir-bench-'))
  readonly #running: ChildProcess[] = []
  readonly #cores = cores()
  readonly #atExit = () => this.#end()
  readonly #program: string

  constructor(program = TestBed.program) {
    this.#program = program
    process.once('exit', this.#atExit)
  }

  /** Runs something with a stand of its own. */
  static async with<Result>(
    use: (stand: TestBed) => Promise<Result>,
    program?: string,
  ): Promise<Result> {
    const stand = new TestBed(program)
    try {
      return await use(stand)
    } finally {
      await stand.close()
    }
  }

  /** One of the files in `processes/`. */
  worker<Job, Result>(
    name: string,
    core: Core,
    nodeFlags: readonly string[] = [],
  ): JobProcess<Job, Result> {
    const script = join(PROCESSES, `${name}.js`)
    return new JobProcess(
      name,
      this.#start(core, [process.execPath, ...nodeFlags, script], 'inherit'),
    )
  }

  /** Lets a new process on the server's core do one job, and ends it. */
  async runJob<Job, Result>(
    name: string,
    job: Job,
    nodeFlags?: readonly string[],
  ): Promise<Result> {
    const worker = this.worker<Job, Result>(name, 'server', nodeFlags)
    const result = await worker.ask(job)
    await this.end(worker.pid)
    return result
  }

  /** A node without peers, on the server's core. */
  singleNode(flags: readonly string[] = [], listen = '127.0.0.1:0'): Promise<ServedNode> {
    return this.node('bench', 'server', ['--listen', listen, '--peer-listen', 'none', ...flags])
  }

  /** Writes a file into the folder, and returns its path. */
  write(name: string, text: string): string {
    const path = join(this.folder, name)
    writeFileSync(path, text)
    return path
  }

  /** A real node: `weir serve` with the bench's rule. `prefix` is as in `startWeir`. */
  node(
    name: string,
    core: Core,
    flags: readonly string[],
    limit: Limit = NEVER_REFUSED,
    prefix: readonly string[] = [],
  ): Promise<ServedNode> {
    return this.#serve(name, [...prefix, ...this.#cores.before(core)], flags, limit)
  }

  /** So many workers behind one address, the same otherwise. */
  workers(
    name: string,
    core: Core,
    count: number,
    flags: readonly string[],
  ): Promise<ServedWorkers> {
    const prefix = this.#cores.before(core)
    return this.#serve(name, prefix, ['--workers', `${count}`, ...flags], NEVER_REFUSED)
  }

  async #serve<Announcement extends ServeAnnouncement | WorkersAnnouncement>(
    name: string,
    prefix: readonly string[],
    flags: readonly string[],
    limit: Limit,
  ): Promise<Announcement & ServedUrl> {
    // Nodes of two clusters may have one name, and would read each other's rules as soon as these
    // are written.
    const rules = this.write(`${name}-${this.#running.length}.yaml`, rulesYaml(limit))
    const args = [
      ...['serve', '--json', '--name', name, '--rules', rules],
      ...['--admin', '127.0.0.1:0', '--log-level', 'warn', ...flags],
    ]
    const started = await startWeir<Announcement>(args, prefix, this.#program)
    const { announcement, process: child } = started
    this.#running.push(child)
    child.stderr?.on('data', (chunk: Buffer) => process.stderr.write(chunk))
    return { ...announcement, url: announcement.http[0] as string }
  }

  /** Some other program that listens on a port, once it does: its process. */
  async listener(
    core: Core,
    port: number,
    words: readonly string[],
    host?: string,
  ): Promise<number> {
    const child = this.#start(core, words, 'ignore')
    const endMs = performance.now() + LISTEN_MS_MAX
    while (!(await isListening(port, host))) {
      if (!isRunning(child)) throw new Error(`${words[0]} ended at once`)
      if (performance.now() > endMs) throw new Error(`${words[0]} did not listen on port ${port}`)
      await delay(LISTEN_POLL_MS)
    }
    return child.pid as number
  }

  /** Runs some other program to its end, and returns what it prints. */
  async output(core: Core, words: readonly string[]): Promise<string> {
    const child = this.#start(core, words, 'pipe')
    const chunks: Buffer[] = []
    child.stdout?.on('data', (chunk: Buffer) => chunks.push(chunk))
    const [code] = await once(child, 'close')
    if (code !== 0) throw new Error(`${words[0]} ended with ${code}`)
    return Buffer.concat(chunks).toString()
  }

  /** Resolves when a process of this stand has ended. */
  async end(pid: number, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const child = this.#running.find((one) => one.pid === pid && isRunning(one))
    if (child?.kill(signal)) await once(child, 'exit')
  }

  async close(): Promise<void> {
    process.off('exit', this.#atExit)
    const running = this.#running.filter(isRunning)
    this.#end()
    await Promise.all(running.map((child) => isRunning(child) && once(child, 'exit')))
  }

  #end(): void {
    for (const child of this.#running.filter(isRunning)) child.kill('SIGKILL')
    rmSync(this.folder, { recursive: true, force: true })
  }

  /** The channel tells a child that this process is gone, however it went. */
  #start(
    core: Core,
    words: readonly string[],
    output: 'inherit' | 'ignore' | 'pipe',
  ): ChildProcess {
    const [command = '', ...args] = [...this.#cores.before(core), ...words]
    const channel = output !== 'inherit' ? [] : ['ipc' as const]
    const child = spawn(command, args, {
      stdio: ['ignore', output, 'inherit', ...channel],
      env: withoutOptions(process.env),
    })
    this.#running.push(child)
    return child
  }
}
