import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { setTimeout as after } from 'node:timers/promises'
import type { OpenedConnection } from './own-connections.ts'
import { ANY_PORT, LOOPBACK, listenOnLoopback } from './ports.ts'

/** A connection that no node reports in this time is from another program. */
const REPORT_TIMEOUT_MS = 5_000
const RETRY_MS = 50

interface Relay {
  readonly server: Server
  readonly port: number
}

/** A connection from one node to another. */
interface Link {
  readonly from: string
  readonly to: string
  readonly incoming: Socket
  /** Absent if the connection was opened across a split: it has never arrived. */
  readonly outgoing?: Socket
}

/**
 * The network between the nodes of the demo. Each node advertises the port of a relay, so that all
 * bytes between nodes pass through this process. A split looks like lost packets: nothing arrives,
 * not even the end of a connection, and the nodes have to detect it by themselves.
 */
export class DevNetwork {
  readonly #relays = new Map<string, Relay>()
  readonly #links = new Set<Link>()
  /** By the ports of a connection. The report of its sender may come before or after it. */
  readonly #senders = new Map<string, string>()
  readonly #waiting = new Map<string, (sender: string) => void>()
  #cutOff: readonly string[] = []

  /** The nodes on the smaller side. Empty if the network is whole. */
  get cutOff(): readonly string[] {
    return this.#cutOff
  }

  /** Opens a relay to `peerPort`. Returns its port, which is the same after a restart. */
  async plugIn(node: string, peerPort: number): Promise<number> {
    const server = createServer({ noDelay: true }, (socket) => {
      void this.#accept(socket, node, peerPort)
    })
    const port = await listenOnLoopback(server, this.#relays.get(node)?.port ?? ANY_PORT)
    this.#relays.set(node, { server, port })
    return port
  }

  /** Refuses new connections, as the host of a dead process does. That is how peers know a crash. */
  unplug(node: string): void {
    this.#relays.get(node)?.server.close()
  }

  onOpened(sender: string, { localPort, remotePort }: OpenedConnection): void {
    const ports = `${localPort} ${remotePort}`
    const resolve = this.#waiting.get(ports)
    if (resolve === undefined) this.#senders.set(ports, sender)
    else resolve(sender)
  }

  /** Separates these nodes from all others. */
  split(nodes: readonly string[]): void {
    this.heal()
    this.#cutOff = nodes
    for (const { incoming, outgoing } of this.#cutLinks()) {
      incoming.unpipe()
      outgoing?.unpipe()
    }
  }

  /** Connections that both nodes have kept open deliver their delayed bytes, as TCP does. */
  heal(): void {
    const links = this.#cutLinks()
    this.#cutOff = []
    for (const link of links) {
      const { incoming, outgoing } = link
      if (incoming.writable && outgoing?.writable) incoming.pipe(outgoing).pipe(incoming)
      else this.#close(link)
    }
  }

  #cutLinks(): Link[] {
    return [...this.#links].filter((link) => this.#isCut(link))
  }

  #isCut({ from, to }: Pick<Link, 'from' | 'to'>): boolean {
    return this.#cutOff.includes(from) !== this.#cutOff.includes(to)
  }

  async #accept(incoming: Socket, to: string, peerPort: number): Promise<void> {
    incoming.on('error', () => undefined)
    const from = await this.#senderOf(incoming)
    if (from === undefined || incoming.destroyed) incoming.destroy()
    else if (this.#isCut({ from, to })) this.#discard({ from, to, incoming })
    else await this.#connect({ from, to, incoming }, peerPort)
  }

  /**
   * A relay opens before its node listens, so the connection waits for the node. If the relay closed
   * it, the sender would warn that the node has another secret.
   */
  async #connect(link: Link, port: number): Promise<void> {
    while (!link.incoming.destroyed && this.#relays.get(link.to)?.server.listening) {
      const outgoing = connect({ host: LOOPBACK, port, noDelay: true })
      outgoing.on('error', () => undefined)
      try {
        await once(outgoing, 'connect')
        return this.#forward({ ...link, outgoing })
      } catch {
        await after(RETRY_MS)
      }
    }
    link.incoming.destroy()
  }

  async #senderOf({ remotePort, localPort }: Socket): Promise<string | undefined> {
    const ports = `${remotePort} ${localPort}`
    const sender =
      this.#senders.get(ports) ??
      (await new Promise<string | undefined>((resolve) => {
        this.#waiting.set(ports, resolve)
        setTimeout(resolve, REPORT_TIMEOUT_MS, undefined).unref()
      }))
    this.#senders.delete(ports)
    this.#waiting.delete(ports)
    return sender
  }

  #discard(link: Link): void {
    this.#links.add(link)
    link.incoming.on('close', () => this.#close(link)).resume()
  }

  #forward(link: Required<Link>): void {
    const { incoming, outgoing } = link
    this.#links.add(link)
    // While the connection waited, the sender may have given up, or a split may have begun.
    if (incoming.destroyed) this.#close(link)
    else if (!this.#isCut(link)) incoming.pipe(outgoing).pipe(incoming)
    for (const socket of [incoming, outgoing]) {
      socket.on('close', () => {
        if (!this.#isCut(link)) this.#close(link)
      })
    }
  }

  #close(link: Link): void {
    this.#links.delete(link)
    for (const socket of [link.incoming, link.outgoing]) socket?.end(() => socket.destroy())
  }
}
