import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'

/** A proxy on loopback that can end and return, like that of a service mesh. */
export class TcpProxy {
  readonly address: string
  /** Runs first for each connection, and may close it. */
  onConnection: (socket: Socket) => void = () => undefined
  readonly #port: number
  readonly #targetPort: number
  readonly #sockets = new Set<Socket>()
  readonly #server = createServer({ noDelay: true }, (socket) => this.#forward(socket))

  constructor(port: number, targetPort: number) {
    this.address = `127.0.0.1:${port}`
    this.#port = port
    this.#targetPort = targetPort
  }

  async start(): Promise<void> {
    if (!this.#server.listening)
      await once(this.#server.listen(this.#port, '127.0.0.1'), 'listening')
  }

  /** Open connections stay. */
  refuse(): void {
    this.#server.close()
  }

  stop(): void {
    this.refuse()
    for (const socket of this.#sockets) socket.destroy()
  }

  #forward(socket: Socket): void {
    this.onConnection(socket)
    if (socket.destroyed) return
    const ends = [
      socket,
      connect({ host: '127.0.0.1', port: this.#targetPort, noDelay: true }),
    ] as const
    for (const end of ends) {
      this.#sockets.add(end)
      end.on('error', () => undefined)
      end.on('close', () => {
        this.#sockets.delete(end)
        for (const each of ends) each.destroySoon()
      })
    }
    socket.pipe(ends[1]).pipe(socket)
  }
}
