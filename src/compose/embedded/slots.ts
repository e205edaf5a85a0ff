import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hasCode } from '../../base/data-file.ts'

// The processes of one application on one machine have numbered slots. A process holds its slot by listening on a
// local socket with that number in its name. The kernel gives a name to one process, and frees it when that ends.

/** The workers of a large machine, and those that replace them in a reload. */
export const SLOTS_MAX = 128

/** The sockets of one application. */
export class Slots {
  readonly #name: string
  readonly #platform: NodeJS.Platform

  /** `application` is equal in all its processes, and differs from that of other applications. */
  constructor(application: string, platform = process.platform) {
    this.#name = `weir-${createHash('sha256').update(application).digest('hex').slice(0, 16)}`
    this.#platform = platform
  }

  /**
   * Takes the first free slot, and tries those in `preferred` before the others. `onVisit` gets the connections
   * of other processes.
   *
   * @throws Error if all are taken
   */
  async claim(
    preferred: readonly number[],
    onVisit: (socket: Socket) => void,
  ): Promise<{ readonly index: number; readonly server: Server }> {
    const all = Array.from({ length: SLOTS_MAX }, (_, index) => index)
    for (const index of new Set([...preferred.filter((one) => all.includes(one)), ...all])) {
      const server = (await this.#listen(index)) ?? (await this.#replaceStale(index))
      if (server !== undefined) return { index, server: server.on('connection', onVisit) }
    }
    throw new Error(`this application has ${SLOTS_MAX} processes with a node: start fewer`)
  }

  /** Connects to the holders of all other slots. The kernel also accepts for a process that is busy. */
  async visitOthers(own: number): Promise<Socket[]> {
    const visits = Array.from({ length: SLOTS_MAX }, (_, index) =>
      index === own ? undefined : this.#visit(index),
    )
    return (await Promise.all(visits)).filter((socket) => socket !== undefined)
  }

  /** Linux and Windows have names that are no files. */
  #pathOf(index: number): string {
    const name = `${this.#name}-${index}`
    if (this.#platform === 'linux') return `\0${name}`
    return this.#platform === 'win32' ? `\\\\.\\pipe\\${name}` : join(tmpdir(), name)
  }

  /** Undefined if the name is taken. */
  async #listen(index: number): Promise<Server | undefined> {
    // PM2 would take a shared listener for that of the application, and end the former process too early.
    const server = createServer().listen({ path: this.#pathOf(index), exclusive: true })
    try {
      await once(server, 'listening')
      // A process without free descriptors cannot accept, and still holds its slot.
      return server.on('error', ignore).unref()
    } catch (error) {
      if (hasCode(error, ['EADDRINUSE'])) return undefined
      throw error
    }
  }

  /** The file of a socket outlives a killed process. */
  async #replaceStale(index: number): Promise<Server | undefined> {
    if (this.#platform === 'linux' || this.#platform === 'win32') return undefined
    const visit = await this.#visit(index)
    if (visit !== undefined) return void visit.destroy()
    await rm(this.#pathOf(index), { force: true })
    return this.#listen(index)
  }

  #visit(index: number): Promise<Socket | undefined> {
    const socket = connect(this.#pathOf(index)).on('error', ignore)
    return once(socket, 'connect').then(() => socket.unref(), ignore)
  }
}

function ignore(): undefined {
  return undefined
}
