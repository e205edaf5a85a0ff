import { connect, type Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { type SharedPort, TOKEN_BYTES } from './shared-port.ts'

/** How long the end of a link waits for that of its witness. A system closes both within moments. */
const WAIT_MS = 50
/** A witness that ends this long before its link says nothing about the peer. */
const VALID_MS = 500
/** Keeps the connection in the tables of routers that forget idle ones. */
const KEEPALIVE_MS = 60_000

/**
 * An idle connection beside a link, which shows whether the peer's process has ended.
 *
 * The link cannot show that. If a process is killed while it has unread frames, its system resets the
 * link, and then refuses connections. A firewall that rejects does just the same. But a connection without
 * data is closed in order, by a FIN, and no firewall sends one. A node that gives up a link while it
 * lives on resets the witness.
 *
 * Both ends derive its token from the TLS session of the link. A node of release 0.8.0 does not know
 * the token, and closes the connection.
 */
export class Witness {
  #socket: Socket | undefined
  #end: Promise<boolean> | undefined
  #stopAccepting = (): void => undefined

  /** Call it at the dialler, when the acceptor has agreed to the link. */
  static dial(link: TLSSocket): Witness {
    const witness = new Witness()
    const { remoteAddress: host, remotePort: port } = link
    if (host === undefined || port === undefined) return witness
    const socket = connect({ host, port })
    socket.write(tokenOf(link))
    witness.#watch(socket)
    return witness
  }

  static accept(link: TLSSocket, sharedPort: SharedPort): Witness {
    const witness = new Witness()
    const token = tokenOf(link)
    witness.#stopAccepting = () => sharedPort.stopAccepting(token)
    sharedPort.accept(token, (socket) => {
      witness.#stopAccepting()
      witness.#watch(socket)
    })
    return witness
  }

  /** Call it when the link has ended. Undefined if there is no connection that could tell. */
  async isClosedByPeer(): Promise<boolean | undefined> {
    if (this.#end === undefined || this.#socket?.connecting) return undefined
    // After a stall the timer runs before the sockets are read, so their result has to come first.
    const silence = new Promise<boolean>((resolve) => {
      setTimeout(() => setImmediate(resolve, false), WAIT_MS).unref()
    })
    return Promise.race([this.#end, silence])
  }

  /** `livesOn`: this node gives up the link, and the peer must not take that for its end. */
  close(livesOn: boolean): void {
    this.#stopAccepting()
    const socket = this.#socket
    if (socket?.destroyed) return
    if (livesOn && socket?.readyState === 'open') socket.resetAndDestroy()
    else socket?.destroy()
  }

  #watch(socket: Socket): void {
    this.#socket = socket
    socket.on('error', () => undefined)
    socket.setKeepAlive(true, KEEPALIVE_MS).resume().unref()
    this.#end = new Promise((resolve) => {
      socket.once('end', () => resolve(true))
      socket.once('close', () => {
        resolve(false)
        setTimeout(() => {
          this.#end = undefined
        }, VALID_MS).unref()
      })
    })
  }
}

function tokenOf(link: TLSSocket): Buffer {
  return link.exportKeyingMaterial(TOKEN_BYTES, 'EXPORTER-weir-witness', Buffer.alloc(0))
}
