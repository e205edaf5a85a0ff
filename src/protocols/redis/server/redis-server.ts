import { createServer, type ListenOptions, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import type { Certificate } from '../../server/auth/certificate.ts'
import { connections } from '../../server/connections.ts'
import { openServer } from '../../server/open-server.ts'
import { HANDSHAKE_TIMEOUT_MS, SERVER_CLOSE_TIMEOUT_MS } from '../../server/resource-limits.ts'
import { IDLE_CHECK_INTERVAL_MS, TCP_KEEP_ALIVE_MS } from '../resource-limits.ts'
import { type ConnectionContext, ConnectionQueue, RedisConnection } from './redis-connection.ts'

export interface RedisServerDependencies extends Omit<ConnectionContext, 'turns'> {
  readonly countRefusedConnection: () => void
}

const SOCKET_OPTIONS = {
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: TCP_KEEP_ALIVE_MS,
  // A client that has sent all its commands may end its side before it reads the replies.
  allowHalfOpen: true,
}

/** Answers Redis clients. */
export class RedisServer {
  readonly server: Server
  readonly #context: ConnectionContext
  readonly #connections = new Map<Socket, RedisConnection>()
  #lastId = 0
  #timer: NodeJS.Timeout | undefined

  constructor(dependencies: RedisServerDependencies, certificate: Certificate | undefined) {
    this.#context = { ...dependencies, turns: new ConnectionQueue() }
    const onConnection = (socket: Socket) => this.#accept(socket)
    this.server =
      certificate === undefined
        ? createServer(SOCKET_OPTIONS, onConnection)
        : createTlsServer(
            { ...SOCKET_OPTIONS, ...certificate, handshakeTimeout: HANDSHAKE_TIMEOUT_MS },
            onConnection,
          )
    connections.addServer(this.server, dependencies.countRefusedConnection)
    dependencies.lateCallers?.addServer(this.server)
  }

  /** Returns the URL of the server, with the port in use, or the path of its Unix socket. */
  listen(options: ListenOptions): Promise<string> {
    this.#timer = setInterval(() => {
      const nowMs = performance.now()
      for (const connection of this.#connections.values()) connection.checkTimeouts(nowMs)
    }, IDLE_CHECK_INTERVAL_MS).unref()
    const scheme = 'setSecureContext' in this.server ? 'rediss' : 'redis'
    return openServer(this.server, options, scheme)
  }

  /** Stops listening, and closes each connection when its commands are answered. */
  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.server.close(resolve))
    for (const connection of this.#connections.values()) connection.close()
    const deadline = setTimeout(() => {
      for (const socket of this.#connections.keys()) socket.destroy()
    }, SERVER_CLOSE_TIMEOUT_MS)
    await closed
    clearTimeout(deadline)
    clearInterval(this.#timer)
  }

  #accept(socket: Socket): void {
    // The socket closes after an error, which is usually that the client is gone.
    socket.on('error', () => undefined)
    this.#lastId += 1
    const connection = new RedisConnection(this.#lastId, socket, this.#context, performance.now())
    this.#connections.set(socket, connection)
    connections.setBusyTest(socket, () => connection.isAnswering)
    socket.on('close', () => this.#connections.delete(socket))
    // A TLS handshake can end after the server has closed.
    if (!this.server.listening) connection.close()
  }
}
