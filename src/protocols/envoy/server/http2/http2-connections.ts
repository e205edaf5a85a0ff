import type { Socket } from 'node:net'
import type { LateCallers } from '../../../server/callers/late-callers.ts'
import { connections } from '../../../server/connections.ts'
import { SERVER_CLOSE_TIMEOUT_MS } from '../../../server/resource-limits.ts'
import { GOAWAY_NOTICE_MS, HTTP2_PING_INTERVAL_MS, MESSAGE_TIMEOUT_MS } from '../resource-limits.ts'
import { Http2Connection } from './http2-connection.ts'
import type { Http2Stream } from './http2-stream.ts'
import type { IncompleteBodies } from './request-body.ts'

export interface RequestListener {
  /** Called when the headers of a request have arrived. */
  readonly onOpen: (stream: Http2Stream, socket: Socket) => void
  /** Called when its body has arrived, unless `onOpen` has called `readParts`. */
  readonly onRequest: (stream: Http2Stream) => void
}

/** When a client is asked to connect again, and how long its open calls have after that. */
export interface ConnectionAge {
  readonly maxMs: number
  readonly graceMs: number
}

/** Ages differ by up to this share, so that clients do not all connect at the same time. */
const AGE_JITTER = 0.1
/** A timer with a longer delay would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1

/** The HTTP/2 connections of a server. */
export class Http2Connections {
  readonly #listener: RequestListener
  readonly #age: ConnectionAge | undefined
  readonly #lateCallers: LateCallers | undefined
  readonly #incomplete: IncompleteBodies = { bytes: 0 }
  readonly #connections = new Map<Http2Connection, Socket>()
  #timers: readonly NodeJS.Timeout[] = []

  /** Without `age`, connections stay open. */
  constructor(listener: RequestListener, age?: ConnectionAge, lateCallers?: LateCallers) {
    this.#lateCallers = lateCallers
    this.#age = age
    this.#listener = listener
  }

  add(socket: Socket): void {
    const writer = new SocketWriter(socket)
    const lateCallers = this.#lateCallers
    const connection: Http2Connection = new Http2Connection({
      send: writer.send,
      end: writer.end,
      onOpen: (stream) => this.#listener.onOpen(stream, socket),
      onRequest: (stream) => {
        if (!lateCallers?.isLate(socket)) return this.#listener.onRequest(stream)
        void lateCallers
          .stillListens(socket, () => connection.ping())
          .then((listens) => listens && !stream.isClosed && this.#listener.onRequest(stream))
      },
      incomplete: this.#incomplete,
    })
    this.#connections.set(connection, socket)
    connections.setBusyTest(socket, () => connection.hasCalls)
    socket.on('data', (chunk: Buffer) => connection.receive(chunk))
    socket.on('end', () => {
      connection.onClientEnded()
      // Some answers never end, such as that of a health watch.
      socket.setTimeout(SERVER_CLOSE_TIMEOUT_MS, () => socket.destroy())
    })
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      this.#connections.delete(connection)
      connection.onLost()
    })
    if (this.#age !== undefined) limitAge(connection, socket, this.#age)
    if (this.#timers.length === 0) this.#startTimers()
  }

  /**
   * Closes all connections, and loses no call. Clients learn first that they must use another
   * connection. Calls that they have sent before are still answered.
   */
  async close(deadlineMs: number): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer)
    if (this.#connections.size === 0) return
    for (const connection of this.#connections.keys()) connection.announceClose()
    await new Promise((resolve) => setTimeout(resolve, GOAWAY_NOTICE_MS))
    const sockets = [...this.#connections.values()]
    const deadline = setTimeout(() => {
      for (const socket of sockets) socket.destroy()
    }, deadlineMs)
    const closed = sockets.map((socket) => new Promise((resolve) => socket.once('close', resolve)))
    for (const connection of this.#connections.keys()) connection.close()
    await Promise.all(closed)
    clearTimeout(deadline)
  }

  #startTimers(): void {
    const pings = setInterval(() => {
      for (const [connection, socket] of this.#connections) if (!connection.ping()) socket.destroy()
    }, HTTP2_PING_INTERVAL_MS)
    const bodies = setInterval(() => {
      for (const connection of this.#connections.keys()) connection.expireBodies()
    }, MESSAGE_TIMEOUT_MS)
    this.#timers = [pings.unref(), bodies.unref()]
  }
}

function limitAge(
  connection: Http2Connection,
  socket: Socket,
  { maxMs, graceMs }: ConnectionAge,
): void {
  let timer: NodeJS.Timeout | undefined
  const after = (ms: number, action: () => void) => {
    if (ms <= TIMER_MS_MAX) timer = setTimeout(action, ms).unref()
  }
  after(maxMs * (1 + AGE_JITTER * (2 * Math.random() - 1)), () => {
    connection.announceClose()
    after(GOAWAY_NOTICE_MS, () => {
      connection.close()
      after(graceMs, () => socket.destroy())
    })
  })
  socket.once('close', () => clearTimeout(timer))
}

/**
 * Sends everything that was written in one step of the event loop in one packet. Each packet costs a
 * system call here, and wakes the client. If the client does not read its answers, nothing more is
 * read from it.
 */
class SocketWriter {
  readonly #socket: Socket
  #waiting: Buffer[] = []
  #isEnding = false

  constructor(socket: Socket) {
    this.#socket = socket
    socket.on('drain', () => socket.resume())
  }

  readonly send = (bytes: Buffer): void => {
    if (this.#waiting.push(bytes) === 1) queueMicrotask(this.#flush)
  }

  /** Closes the connection after everything is sent. */
  readonly end = (): void => {
    this.#isEnding = true
    if (this.#waiting.length === 0) queueMicrotask(this.#flush)
  }

  readonly #flush = (): void => {
    const waiting = this.#waiting
    this.#waiting = []
    const socket = this.#socket
    if (socket.destroyed) return
    if (waiting.length > 0) {
      const bytes = waiting.length === 1 ? (waiting[0] as Buffer) : Buffer.concat(waiting)
      if (!socket.write(bytes)) socket.pause()
    }
    if (this.#isEnding) socket.end(() => socket.destroy())
  }
}
