import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'

/** What happens to the next bytes of a connection that a NAT has forgotten. */
export type Fate = 'silence' | 'a reset'

interface Link {
  readonly sockets: readonly [client: Socket, node: Socket]
  fate?: Fate
}

function withForwardedFor(bytes: Buffer | string): string {
  return `${bytes}`.replace(' HTTP/1.1\r\n', '$&X-Forwarded-For: 127.0.0.1\r\n')
}

/** Passes on bytes, like a NAT or a Service of Kubernetes. It ends with the running test. */
export class TcpRelay {
  url = ''
  /** Where new connections go. */
  target: string
  /** Each response is this much late. */
  delayMs = 0
  /** Streams and pings get their answers at once, as at a node that is near, but forwards to a distant owner. */
  delaysOnlyChecks = false
  /** The most connections that were open at once. */
  peak = 0
  /** Called for all bytes of a client. */
  onRequest: (() => void) | undefined
  /** Whether it names the client in each request, like a proxy of HTTP. */
  isProxy = false
  /** The connection of the next request breaks: before the node gets it, or in place of the response. */
  losesNext: 'request' | 'response' | undefined
  readonly #links = new Set<Link>()
  readonly #server = createServer({ noDelay: true }, (client) => this.#link(client))

  private constructor(target: string) {
    this.target = target
  }

  static async start(target: string): Promise<TcpRelay> {
    const relay = new TcpRelay(target)
    const server = relay.#server.listen({ host: '127.0.0.1', port: 0, backlog: 2_048 })
    await once(server, 'listening')
    relay.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    onTestFinished(() => {
      server.close()
      for (const { sockets } of relay.#links) for (const socket of sockets) socket.destroy()
    })
    return relay
  }

  /** The open connections carry nothing any more, and their clients do not know it. New ones work. */
  forgetConnections(fate: Fate): void {
    for (const link of this.#links) link.fate = fate
  }

  #link(client: Socket): void {
    const { hostname, port } = new URL(this.target)
    const node = connect({ host: hostname, port: Number(port), noDelay: true })
    const link: Link = { sockets: [client, node] }
    this.peak = Math.max(this.peak, this.#links.add(link).size)
    const toClient = (act: () => void, isPrompt = false) => {
      if (link.fate !== undefined) return
      if (this.delayMs === 0 || isPrompt) act()
      else setTimeout(act, this.delayMs)
    }
    client
      .on('data', (bytes) => {
        this.onRequest?.()
        const loses = this.losesNext
        this.losesNext = undefined
        if (loses === 'response') node.prependListener('data', () => client.destroy())
        if (loses === 'request') client.destroy()
        else if (link.fate === undefined) node.write(this.isProxy ? withForwardedFor(bytes) : bytes)
        else if (link.fate === 'a reset') client.resetAndDestroy()
      })
      .on('error', () => undefined)
      .on('close', () => {
        this.#links.delete(link)
        node.destroy()
      })
    node
      .on('data', (bytes) => {
        const isPrompt = this.delaysOnlyChecks && /101 Switching|"live":/.test(`${bytes}`)
        toClient(() => client.write(bytes), isPrompt)
      })
      .on('error', () => undefined)
      .on('close', () => toClient(() => client.end()))
  }
}
