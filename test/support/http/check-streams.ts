import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { STREAM_PATH, STREAM_PROTOCOL } from '../../../src/protocols/http/stream/protocol.ts'
import type { Client } from '../../../src/sdk/client/index.ts'
import { listenLocally } from './test-servers.ts'

/** Passes on the bytes between clients and a node, and records those of the clients. */
export class Relay {
  url = ''
  /** What clients have sent. */
  sent = ''
  readonly #sockets = new Set<Socket>()
  readonly #silent = new Set<Socket>()
  #isPaused = false
  readonly #server: Server

  private constructor(nodeUrl: string) {
    this.#server = createServer({ noDelay: true }, (client) => {
      const node = connect({ host: '127.0.0.1', port: portOf(nodeUrl), noDelay: true })
      for (const socket of [client, node]) this.#sockets.add(socket.on('error', () => undefined))
      node.on('close', () => client.end()).pipe(client)
      client.on('close', () => node.destroy())
      client.on('data', (bytes) => {
        this.sent += bytes.toString('latin1')
        if (!this.#isPaused && !this.#silent.has(client)) node.write(bytes)
      })
    })
  }

  static async start(nodeUrl: string): Promise<Relay> {
    const relay = new Relay(nodeUrl)
    relay.url = `http://127.0.0.1:${await listenLocally(relay.#server)}`
    onTestFinished(() => relay.kill())
    return relay
  }

  /** The number of checks in each line of a stream. Withdrawals are left out. */
  get lineSizes(): number[] {
    return (this.sent.match(/\[\[\d+,[1-9].*\n/g) ?? []).map((line) => JSON.parse(line).length)
  }

  count(request: 'POST /v1/check' | 'GET /v1/stream'): number {
    return this.sent.split(request).length - 1
  }

  /** The node gets nothing more, also on new connections. */
  pause(): void {
    this.#isPaused = true
  }

  /** The node gets nothing more on the present connections, as if a firewall had forgotten them. */
  forgetConnections(): void {
    for (const socket of this.#sockets) this.#silent.add(socket)
  }

  kill(): void {
    this.#server.close()
    this.closeConnections()
  }

  closeConnections(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}

export function portOf(url: string): number {
  return Number(new URL(url).port)
}

/** Waits without a timer, so it also works in fake time. */
export async function turnsUntil(isDone: () => boolean): Promise<void> {
  do await nextTurn()
  while (!isDone())
}

let keys = 0

/** Sends checks without cost until each relay has seen one on a stream. Each gets equally many. */
export async function openStreams(client: Client, ...relays: Relay[]): Promise<void> {
  for (const relay of relays) relay.sent = ''
  while (relays.some(({ lineSizes }) => lineSizes.length === 0)) {
    for (const _ of relays) {
      const answer = await client.check({ rule: 'per-user', key: `first-${keys++}`, cost: 0 })
      expect(answer.failure).toBeUndefined()
    }
  }
  for (const relay of relays) relay.sent = ''
}

/** A stream whose lines the test writes. It never ends its side of the connection by itself. */
export async function openRawStream(url: string, headerLines = '') {
  const socket = connect({ host: '127.0.0.1', port: portOf(url), allowHalfOpen: true })
  onTestFinished(() => void socket.destroy())
  let received = ''
  socket.setEncoding('utf8').on('error', () => undefined)
  socket.on('data', (text) => {
    received += text
  })
  socket.write(
    `GET ${STREAM_PATH} HTTP/1.1\r\nhost: weir\r\nconnection: upgrade\r\nupgrade: ${STREAM_PROTOCOL}\r\n${headerLines}\r\n`,
  )
  while (!received.includes('\r\n\r\n')) await once(socket, 'data')
  let readUntil = received.indexOf('\r\n\r\n') + 4
  /** The next line of the node. */
  async function read(): Promise<unknown> {
    while (!received.includes('\n', readUntil)) await once(socket, 'data')
    const start = readUntil
    readUntil = received.indexOf('\n', start) + 1
    return JSON.parse(received.slice(start, readUntil))
  }
  function ask(...checks: unknown[]): Promise<unknown> {
    socket.write(`${JSON.stringify(checks)}\n`)
    return read()
  }
  return { socket, status: Number(received.split(' ')[1]), read, ask }
}
