import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import { createLibp2pNode, type Libp2pNode } from '../../../../cluster/libp2p/libp2p-node.ts'
import { readBytes } from '../../../../cluster/libp2p/link/direct-handshake.ts'
import { SharedPort, TOKEN_BYTES } from '../../../../cluster/libp2p/link/shared-port.ts'
import { createIdentity } from '../../../../cluster/libp2p/security/identity.ts'
import { TOPIC } from '../../../support/network/hostile-peer.ts'

interface Endpoint {
  readonly node: Libp2pNode
  readonly port: SharedPort
}

const running: Libp2pNode[] = []
const sockets: Socket[] = []

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy()
  await Promise.all(running.splice(0).map((node) => node.stop()))
})

async function start(): Promise<Endpoint> {
  const port = new SharedPort()
  const node = await createLibp2pNode({
    privateKey: await createIdentity(),
    preSharedKey: undefined,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    topic: TOPIC,
    fanout: 3,
    gossipIntervalMs: 60_000,
    isAllowed: () => true,
    sharedPort: port,
  })
  running.push(node)
  await node.start()
  return { node, port }
}

function connectTo({ node }: Endpoint): Socket {
  const port = node.services.listening.current()[0]?.toOptions().port ?? 0
  const socket = connect({ port, host: '127.0.0.1' })
  sockets.push(socket)
  return socket
}

/** Whatever the result is. */
function whenClosed(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    socket.on('error', () => undefined).on('close', () => resolve())
  })
}

test('a socket with a token is passed on without it, and libp2p gets the others', async () => {
  const [a, b] = [await start(), await start()]
  const token = randomBytes(TOKEN_BYTES)
  const accepted = new Promise<Socket>((resolve) => b.port.accept(token, resolve))
  connectTo(b).write(Buffer.concat([token, Buffer.from('rest')]))
  sockets.push(await accepted)
  expect(String(await readBytes(await accepted, 4))).toBe('rest')
  const connection = await a.node.dial(b.node.services.listening.current())
  expect(connection.remotePeer.equals(b.node.peerId)).toBe(true)
})

test('a shared port has no open sockets when its node stops', async () => {
  const b = await start()
  const silent = Array.from({ length: 3 }, () => connectTo(b))
  await Promise.all(silent.map((socket) => once(socket, 'connect')))
  const closed = Promise.all(silent.map(whenClosed))
  const stopped = b.node.stop()
  silent[0]?.end()
  silent[1]?.write('now')
  await turn()
  b.port.closeUnidentified()
  await Promise.all([closed, stopped])
  expect(b.node.status).toBe('stopped')
})

test('a shared port closes a socket that sends nothing', async () => {
  const silent = connectTo(await start())
  await whenClosed(silent)
  expect(silent.bytesRead).toBe(0)
})
