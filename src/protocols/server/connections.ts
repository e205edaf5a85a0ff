import type { Server, Socket } from 'node:net'
import { openFilesMax } from '../../base/open-files.ts'
import { responseOf } from './callers/half-closed-http.ts'
import { CONNECTIONS_MAX, CONNECTIONS_SHARE_OF_FILES } from './resource-limits.ts'

interface Entry {
  /** What had arrived when it last had its turn to be closed. -1 at first, because its request may be unread. */
  bytesRead: number
  /** Whether its caller waits for an answer. */
  isBusy: () => boolean
}

/**
 * Bounds the connections of callers, so that files remain for peers and for the data directory. At the bound, a
 * new connection replaces one that has long been idle. It is refused only if all others are busy.
 *
 * This is the clock algorithm of caches, so requests pay nothing for it.
 */
class Connections {
  max = Math.min(CONNECTIONS_MAX, Math.floor(CONNECTIONS_SHARE_OF_FILES * openFilesMax()))
  /** By their TCP sockets. The first has the next turn. */
  readonly #entries = new Map<Socket, Entry>()

  /** Its connections are busy while a response of HTTP/1 is outstanding, unless `setBusyTest` says otherwise. */
  addServer(server: Server, onRefused?: () => void): void {
    server.prependListener('connection', (socket: Socket) => {
      const hasRoom = this.#entries.size < this.max || this.#closeIdle()
      if (!hasRoom) {
        onRefused?.()
        // The listeners of the server expect an open socket. It reads nothing before the next turn.
        process.nextTick(() => socket.destroy())
        return
      }
      this.#entries.set(socket, { bytesRead: -1, isBusy: () => !!responseOf(socket) })
      socket.once('close', () => this.#entries.delete(socket))
    })
    server.prependListener('secureConnection', (socket: Socket) =>
      this.setBusyTest(socket, () => !!responseOf(socket)),
    )
  }

  /** `socket` can be one of TLS. */
  setBusyTest(socket: Socket, isBusy: () => boolean): void {
    // Node.js has this property in all versions, but does not document it.
    const { _parent: tcp } = socket as Socket & { _parent?: Socket | null }
    const entry = this.#entries.get(tcp ?? socket)
    if (entry !== undefined) entry.isBusy = isBusy
  }

  /** A connection that was used since its last turn moves to the end. So two rounds find any idle one. */
  #closeIdle(): boolean {
    let turns = 2 * this.#entries.size
    for (const [socket, entry] of this.#entries) {
      if (turns-- === 0) break
      this.#entries.delete(socket)
      const { bytesRead } = socket
      if (bytesRead === entry.bytesRead && !entry.isBusy()) {
        socket.destroy()
        return true
      }
      entry.bytesRead = bytesRead
      this.#entries.set(socket, entry)
    }
    return false
  }
}

/** One for all servers, because the limit of open files is that of the process. */
export const connections = new Connections()
