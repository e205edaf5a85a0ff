import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type Server, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { describe, expect, onTestFinished, test } from 'vitest'
import { connections } from '../../../src/protocols/server/connections.ts'
import { Authority } from '../../support/network/certificates.ts'

function certificate() {
  const authority = new Authority()
  onTestFinished(() => authority.remove())
  const { cert, key } = authority.issue('node', 'node')
  return { cert: readFileSync(cert), key: readFileSync(key) }
}

/** A server with room for three connections. It holds the requests for `/held`. */
async function start(hasTls: boolean) {
  const { max } = connections
  connections.max = 3
  const server: Server = hasTls ? createTlsServer(certificate()) : createServer()
  const held: ServerResponse[] = []
  const counts = { refused: 0 }
  server.on('request', ({ url }, response) =>
    url === '/held' ? held.push(response) : response.end(),
  )
  connections.addServer(server, () => counts.refused++)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(async () => {
    connections.max = max
    server.closeAllConnections()
    await once(server.close(), 'close')
  })
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  const open = (): Socket =>
    (hasTls ? connectTls({ ...address, rejectUnauthorized: false }) : connect(address)).on(
      'error',
      () => undefined,
    )
  return { open, held, counts }
}

/** Resolves to whether the answer comes. */
function ask(socket: Socket, path = '/'): Promise<boolean> {
  socket.write(`GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`)
  return new Promise((resolve) => {
    if (socket.destroyed) resolve(false)
    socket.once('data', () => resolve(true)).once('close', () => resolve(false))
  })
}

describe.for([false, true])('at the limit of connections, with TLS: %s', (hasTls) => {
  test('new ones replace idle ones, and those in use stay', async () => {
    const { open, held, counts } = await start(hasTls)
    const waiting = ask(open(), '/held')
    await expect.poll(() => held).toHaveLength(1)
    const idle = open()
    await ask(idle)
    const frequent = open()
    await ask(frequent)
    expect(await ask(open())).toBe(true)
    expect([await ask(idle), await ask(frequent)]).toEqual([false, true])
    held[0]?.end()
    expect(await waiting).toBe(true)
    expect(counts.refused).toBe(0)
  })

  test('a new one is refused while all wait for an answer', async () => {
    const { open, held, counts } = await start(hasTls)
    const waiting = [1, 2, 3].map(() => ask(open(), '/held'))
    await expect.poll(() => held).toHaveLength(3)
    expect(await ask(open())).toBe(false)
    expect(counts.refused).toBe(1)
    for (const response of held) response.end()
    expect(await Promise.all(waiting)).toEqual([true, true, true])
    expect(await ask(open())).toBe(true)
  })
})
