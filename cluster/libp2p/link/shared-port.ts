import { Server, type Socket } from 'node:net'
import type { Listener, Transport } from '@libp2p/interface'
import { INBOUND_UPGRADE_TIMEOUT_MS } from '../resource-limits.ts'

export const TOKEN_BYTES = 16
/**
 * Sockets that have sent nothing yet. A further one replaces the oldest. A peer sends at once, so only strangers
 * fill this. Higher: they take the files that snapshots need.
 */
export const UNIDENTIFIED_SOCKETS_MAX = 128

/**
 * Accepts direct sockets on libp2p's port, so that peers need no second port. A direct socket
 * starts with a token. All other sockets are passed to libp2p.
 */
export class SharedPort {
  readonly #expectedTokens = new Map<string, (socket: Socket) => void>()
  /** Sockets that have not sent any data yet. */
  readonly #unidentifiedSockets = new Set<Socket>()
  #server: Server | undefined

  /** Passes each socket that starts with this token to `onSocket`. */
  accept(token: Uint8Array, onSocket: (socket: Socket) => void): void {
    this.#expectedTokens.set(tokenKey(token), onSocket)
  }

  /** Undoes `accept`. */
  stopAccepting(token: Uint8Array): void {
    this.#expectedTokens.delete(tokenKey(token))
  }

  /** Treats a socket of another port as one of its own. */
  adopt(socket: Socket): void {
    if (this.#server?.listening) this.#server.emit('connection', socket)
    else socket.destroy()
  }

  /** Shares the ports on which this transport will listen. */
  share(transport: Transport): Transport {
    const createListener = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      const listener = createListener(options)
      this.#intercept(serverOf(listener))
      return listener
    }
    return transport
  }

  /**
   * Closes sockets that have not sent any data yet. libp2p is about to stop and does not know them.
   */
  closeUnidentified(): void {
    for (const socket of this.#unidentifiedSockets) socket.destroy()
  }

  #intercept(server: Server): void {
    const libp2pListeners = server.listeners('connection') as ((socket: Socket) => void)[]
    const passToLibp2p = (socket: Socket) => {
      // libp2p's listener throws if it gets a socket after it has stopped.
      if (!server.listening) socket.destroy()
      else for (const listener of libp2pListeners) listener.call(server, socket)
    }
    server.removeAllListeners('connection')
    server.once('listening', () => {
      this.#server = server
    })
    server.on('connection', (socket) => {
      for (const oldest of this.#unidentifiedSockets) {
        if (this.#unidentifiedSockets.size < UNIDENTIFIED_SOCKETS_MAX) break
        this.#unidentifiedSockets.delete(oldest)
        oldest.destroy()
      }
      this.#identify(socket, passToLibp2p)
    })
  }

  /** In both protocols, the connecting side sends first. */
  #identify(socket: Socket, passToLibp2p: (socket: Socket) => void): void {
    const closeSocket = () => socket.destroy()
    this.#unidentifiedSockets.add(socket)
    socket.on('error', closeSocket)
    socket.on('close', () => this.#unidentifiedSockets.delete(socket))
    socket.setTimeout(INBOUND_UPGRADE_TIMEOUT_MS, closeSocket)
    socket.once('readable', () => {
      this.#unidentifiedSockets.delete(socket)
      socket.setTimeout(0, closeSocket)
      const head: Buffer | null = socket.read()
      const acceptDirect = head && this.#expectedTokens.get(tokenKey(head.subarray(0, TOKEN_BYTES)))
      const rest = acceptDirect ? head.subarray(TOKEN_BYTES) : head
      if (rest !== null && rest.length > 0) socket.unshift(rest)
      if (acceptDirect) acceptDirect(socket)
      else passToLibp2p(socket)
    })
  }
}

function tokenKey(token: Uint8Array): string {
  return Buffer.from(token).toString('hex')
}

/** The TCP server, which libp2p's listener has but does not declare. */
function serverOf(listener: Listener): Server {
  const { server } = listener as unknown as { readonly server?: unknown }
  if (server instanceof Server) return server
  throw new Error('this version of @libp2p/tcp keeps its server elsewhere: see shared-port.ts')
}
