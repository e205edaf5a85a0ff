import cluster from 'node:cluster'
import { statSync } from 'node:fs'
import type { Server, Socket } from 'node:net'
import { createInterface } from 'node:readline'
import type { Logger } from 'pino'
import type { NodeRuns } from '../node-runs.ts'
import { Slots } from './slots.ts'

/** A node that was busy or starting is dialled again. Also how soon a process takes over a free address. */
export const SIBLINGS_INTERVAL_MS = 1_000

/** What a process says to each sibling that connects to its slot. */
interface Greeting {
  readonly addresses: readonly string[]
  readonly hasStarted: boolean
}

/** A process can have several nodes. Each joins the one that its siblings have created in the same order. */
const openGroups = new Set<string>()

/** Whether PM2 or `node:cluster` has started this process, and may run further ones with the same code. */
export function isWorker(): boolean {
  return cluster.isWorker || process.argv[1]?.endsWith('ProcessContainerFork.js') === true
}

function pidNamespace(): number | undefined {
  return statSync('/proc/self/ns/pid', { throwIfNoEntry: false })?.ino
}

/** The other workers of this application on this machine. They find each other without seeds. */
export class Siblings {
  /** The number of this process, from 0. No sibling has the same. */
  readonly index: number
  /** Whether there were any when this process took its number. Later ones find this process. */
  readonly exist: boolean
  /** Resolves when one is found whose application has started. */
  readonly started = Promise.withResolvers<void>()
  /** Equal in all siblings, and in no other process. */
  readonly group: string
  readonly #server: Server
  readonly #visitors: Set<Socket>
  readonly #visited = new Map<Socket, Greeting | undefined>()
  #runs: NodeRuns | undefined
  #log: Logger | undefined
  #timer: NodeJS.Timeout | undefined

  /** The order of the calls tells the nodes of a process apart, so nothing is awaited before it is noted. */
  static async find(clusterName: string): Promise<Siblings> {
    // One PM2 starts many applications. Containers can share a network, and have equal process ids.
    const program = process.env.pm_id === undefined ? process.argv[1] : process.env.name
    const groupOf = (order: number) =>
      JSON.stringify([pidNamespace(), process.ppid, program, clusterName, order])
    let order = 0
    while (openGroups.has(groupOf(order))) order++
    const group = groupOf(order)
    openGroups.add(group)
    return Siblings.#join(group).catch((error: unknown) => {
      openGroups.delete(group)
      throw error
    })
  }

  static async #join(group: string): Promise<Siblings> {
    const slots = new Slots(group)
    const visitors = new Set<Socket>()
    let siblings: Siblings | undefined
    // Each process takes its slot before it looks for others, so two of them cannot miss each other.
    const slot = await slots.claim([], (socket) => {
      visitors.add(socket.unref())
      socket.on('error', () => undefined).on('close', () => visitors.delete(socket))
      if (siblings !== undefined) siblings.#greet(socket)
    })
    siblings = new Siblings(group, slot, visitors, await slots.visitOthers(slot.index))
    return siblings
  }

  private constructor(
    group: string,
    slot: { readonly index: number; readonly server: Server },
    visitors: Set<Socket>,
    visited: readonly Socket[],
  ) {
    this.index = slot.index
    this.exist = visited.length > 0
    this.group = group
    this.#server = slot.server
    this.#visitors = visitors
    for (const socket of visited) {
      this.#visited.set(socket, undefined)
      socket.on('close', () => this.#visited.delete(socket))
      createInterface({ input: socket })
        .on('error', () => undefined)
        .once('line', (line) => this.#onGreeting(socket, line))
    }
  }

  /** Whether one of those that existed still runs. */
  get areRunning(): boolean {
    return this.#visited.size > 0
  }

  /** Lets the node join those of the siblings. Call it when the node has begun to look for others. */
  connect(runs: NodeRuns, log: Logger): void {
    this.#runs = runs
    this.#log = log
    for (const socket of this.#visitors) this.#greet(socket)
    this.#dial()
    this.#timer = setInterval(() => this.#dial(), SIBLINGS_INTERVAL_MS).unref()
  }

  /** Frees the number. */
  close(): void {
    clearInterval(this.#timer)
    this.#server.close()
    for (const socket of [...this.#visitors, ...this.#visited.keys()]) socket.destroy()
    openGroups.delete(this.group)
  }

  #greet(socket: Socket): void {
    const run = this.#runs?.current
    if (run === undefined) return
    const greeting: Greeting = {
      addresses: run.transport?.localAddresses ?? [],
      hasStarted: run.protocols.status.hasStarted,
    }
    socket.write(`${JSON.stringify(greeting)}\n`)
  }

  #onGreeting(socket: Socket, line: string): void {
    this.#attempt(() => {
      const greeting = JSON.parse(line) as Greeting
      if (!socket.destroyed) this.#visited.set(socket, greeting)
      if (greeting.hasStarted) this.started.resolve()
    })
    this.#dial()
  }

  #dial(): void {
    for (const greeting of this.#visited.values())
      this.#attempt(() => this.#runs?.current.transport?.discover(greeting?.addresses ?? []))
  }

  /** Any process of the machine can hold a slot, so a greeting may be anything. */
  #attempt(step: () => void): void {
    try {
      step()
    } catch (err) {
      this.#log?.debug({ event: 'transport_fault', err })
    }
  }
}
