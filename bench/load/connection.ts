import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { ResponseReader } from './response-reader.ts'

/** Has one request in flight at a time. */
export interface Connection {
  /**
   * `request` is a number from 0. `sinceMs` is when it was due, which is what its caller would have
   * waited from.
   */
  send(request: number, sinceMs: number): void
  close(): void
}

/** `bytes` are those of the answer, its head included. */
export type Answered = (connection: Connection, tookMs: number, bytes: number) => void

/** `url` is `http://host:port` or `unix:/path`, as nodes announce their listeners. */
export function socketTo(url: string): Socket {
  const { protocol, hostname: host, port } = new URL(url)
  if (protocol === 'unix:') return connect(url.slice(protocol.length))
  return connect({ host, port: Number(port), noDelay: true })
}

/** A plain socket, which costs less than what it loads. */
export async function openSocketConnection(
  url: string,
  requests: readonly Buffer[],
  answered: Answered,
): Promise<Connection> {
  const socket = socketTo(url)
  await once(socket, 'connect')
  const reader = new ResponseReader()
  let dueMs = 0
  const connection: Connection = {
    send(request, sinceMs) {
      dueMs = sinceMs
      socket.write(requests[request] as Buffer)
    },
    close: () => socket.destroy(),
  }
  socket.on('data', (chunk: Buffer) => {
    if (!reader.read(chunk)) return
    if (reader.status >= 300) throw new Error(`answered with ${reader.status}`)
    answered(connection, performance.now() - dueMs, reader.bytes)
  })
  socket.on('error', (error) => {
    throw error
  })
  return connection
}
