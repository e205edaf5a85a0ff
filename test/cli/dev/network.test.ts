import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { setTimeout as after } from 'node:timers/promises'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { DevNetwork } from '../../../src/cli/dev/network.ts'
import { findFreePorts, LOOPBACK, listenOnLoopback } from '../../../src/cli/dev/ports.ts'

// The node `a` sends back what it receives. `b` stays on its side of a split, and `c` does not.

let network: DevNetwork
let port: number
let received: string
let accepted: Socket[]
let closers: (() => unknown)[]

beforeEach(async () => {
  network = new DevNetwork()
  received = ''
  accepted = []
  const node = createServer((socket) => {
    accepted.push(socket)
    socket.on('error', () => undefined).pipe(socket)
    socket.on('data', (bytes) => (received += bytes))
  })
  port = await network.plugIn('a', await listenOnLoopback(node, 0))
  closers = [() => node.close(), () => network.unplug('a')]
})
afterEach(() => {
  network.heal()
  for (const close of closers) close()
})

async function connectFrom(sender: string): Promise<Socket> {
  const socket = connect(port, LOOPBACK)
  closers.push(() => socket.destroy())
  await once(socket, 'connect')
  network.onOpened(sender, { localPort: socket.localPort, remotePort: port })
  return socket
}

async function echo(socket: Socket, text: string): Promise<string> {
  socket.write(text)
  return `${await once(socket, 'data')}`
}

it('delays the bytes across a split until it heals, and delivers all others', async () => {
  const [b, c] = [await connectFrom('b'), await connectFrom('c')]
  expect(await echo(c, '1')).toBe('1')
  network.split(['c'])
  const late = echo(c, 'x')
  await echo(b, '2')
  await echo(b, '3')
  expect(received).toBe('123')
  network.heal()
  expect(await late).toBe('x')
})

it('does not show across a split that a connection has ended', async () => {
  const [b, c] = [await connectFrom('b'), await connectFrom('c')]
  await echo(b, '1')
  await echo(c, '2')
  network.split(['c'])
  c.destroy()
  await echo(b, '3')
  await echo(b, '4')
  const open = () => accepted.filter(({ readable }) => readable).length
  expect(open()).toBe(2)
  network.heal()
  await expect.poll(open).toBe(1)
})

it('opens connections during a split only within a side', async () => {
  network.split(['c'])
  const c = await connectFrom('c')
  c.write('x')
  expect(await echo(await connectFrom('b'), '1')).toBe('1')
  network.heal()
  await once(c.resume(), 'close')
  expect({ received, connections: accepted.length }).toEqual({ received: '1', connections: 1 })
})

it('refuses connections to a dead node, and has the same port after a restart', async () => {
  network.unplug('a')
  await expect(connectFrom('b')).rejects.toThrow('ECONNREFUSED')
  expect(await network.plugIn('a', port)).toBe(port)
})

/** Connects to `a` while it restarts: its relay is open, but it does not listen yet. */
async function connectDuringRestart() {
  const [peerPort = 0] = await findFreePorts(1)
  network.unplug('a')
  await network.plugIn('a', peerPort)
  const socket = await connectFrom('b')
  socket.resume().write('1')
  await after(300)
  return { socket, peerPort }
}

// To its peers, a node that closes a connection in the handshake "has another secret".
it('keeps a connection open until a restarting node listens', async () => {
  const { socket, peerPort } = await connectDuringRestart()
  expect(socket.readableEnded).toBe(false)
  const node = createServer((peer) => peer.on('error', () => undefined).pipe(peer))
  closers.push(() => node.close())
  await listenOnLoopback(node, peerPort)
  expect(`${await once(socket, 'data')}`).toBe('1')
})

it('closes a waiting connection if the restart fails', async () => {
  const { socket } = await connectDuringRestart()
  network.unplug('a')
  await expect.poll(() => socket.destroyed).toBe(true)
})
