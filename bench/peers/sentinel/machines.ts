import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { NetworkLinks } from '../../../test/chaos/network-links.ts'
import { JobProcess } from '../../harness/job-process.ts'
import { TestBed } from '../../harness/test-bed.ts'
import { isRunning, startWeir } from '../../harness/weir-process.ts'
import type { Connection, SteadyJob } from '../../processes/steady-application.ts'
import { MACHINES } from './workload.ts'

const APPLICATION = resolve(import.meta.dirname, '../../processes/steady-application.js')
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** The machine that all faults hit. It has the primary of Redis. */
export const FAULTY_MACHINE = 0

export type Application = JobProcess<SteadyJob, unknown>

/** A limiter that runs on the three machines. */
export interface Deployment {
  /** One for each machine. */
  readonly applications: readonly Application[]
  readonly servers: readonly ChildProcess[]
  /** The primary or the node on the faulty machine. */
  readonly decider: ChildProcess
}

/** Three network namespaces at one switch, their processes, and a folder for their files. */
export class Machines {
  readonly stand: TestBed
  readonly #links = new NetworkLinks(MACHINES.map(nameOf))
  readonly #running: ChildProcess[] = []
  #isClosed = false

  private constructor(stand: TestBed) {
    this.stand = stand
    // The processes end before their folder is removed, because Sentinels write into it.
    process.prependOnceListener('exit', this.#killAll)
  }

  /** Runs something on new machines, and removes them afterwards or at a signal. */
  static async with<Result>(use: (machines: Machines) => Promise<Result>): Promise<Result> {
    // Under npm, Ctrl-C arrives twice. Without a lasting listener, the second one ends the clean-up.
    const exit = () => process.exit(1)
    for (const signal of SIGNALS) process.on(signal, exit)
    try {
      return await TestBed.with(async (stand) => {
        const machines = new Machines(stand)
        try {
          return await use(machines)
        } finally {
          await machines.#close()
        }
      })
    } finally {
      for (const signal of SIGNALS) process.off(signal, exit)
    }
  }

  addressOf(machine: number): string {
    return this.#links.addressOf(nameOf(machine))
  }

  /** Starts a program on a machine. */
  start(machine: number, words: readonly string[], stdio: StdioOptions): ChildProcess {
    const [command = '', ...args] = [...this.#links.under(nameOf(machine)), ...words]
    return this.#keep(spawn(command, args, { stdio }))
  }

  /** Runs a program on a machine to its end, and returns what it prints. */
  async output(machine: number, words: readonly string[]): Promise<string> {
    const child = this.start(machine, words, ['ignore', 'pipe', 'ignore'])
    const chunks: Buffer[] = []
    child.stdout?.on('data', (chunk: Buffer) => chunks.push(chunk))
    await once(child, 'close')
    return Buffer.concat(chunks).toString()
  }

  async startNode(machine: number, args: readonly string[]): Promise<ChildProcess> {
    const started = await startWeir(args, this.#links.under(nameOf(machine)))
    return this.#keep(started.process)
  }

  /** Starts an application on each machine. Each has the server on its own machine first in its list. */
  startApplications(type: Connection['type'], port: number): Promise<Application[]> {
    const start = async (machine: number) => {
      const words = [process.execPath, APPLICATION]
      // Both clients log the failures that the table counts. A failed job is reported over the channel.
      const child = this.start(machine, words, ['ignore', 'ignore', 'ignore', 'ipc'])
      const application: Application = new JobProcess(`application of ${type}`, child)
      const hosts = MACHINES.map((step) => this.addressOf((machine + step) % MACHINES.length))
      await application.ask({ connect: { type, hosts, port } })
      return application
    }
    return Promise.all(MACHINES.map(start))
  }

  /** Drops all packets to and from the machine, without an error for either side. */
  cutOff(machine: number): void {
    this.#links.pull(nameOf(machine))
  }

  reconnect(machine: number): void {
    this.#links.plug(nameOf(machine))
  }

  /** If one limiter fails to start, another one may still start processes after the end. */
  #keep(child: ChildProcess): ChildProcess {
    this.#running.push(child)
    if (!this.#isClosed) return child
    child.kill('SIGKILL')
    throw new Error('the machines are removed')
  }

  readonly #killAll = (): void => {
    for (const child of this.#running) child.kill('SIGKILL')
  }

  async #close(): Promise<void> {
    this.#isClosed = true
    process.off('exit', this.#killAll)
    this.#killAll()
    await Promise.all(this.#running.filter(isRunning).map((child) => once(child, 'exit')))
    this.#links.remove()
  }
}

function nameOf(machine: number): string {
  return `m${machine}`
}
