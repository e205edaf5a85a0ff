import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { parsePeerAddress } from '../../../../cluster/libp2p/discovery/peer-address.ts'
import { DirectHandshake, readBytes } from '../../../../cluster/libp2p/link/direct-handshake.ts'
import { TOKEN_BYTES } from '../../../../cluster/libp2p/link/shared-port.ts'
import {
  DIRECT_HANDSHAKE_TIMEOUT_MS,
  RATIONED_TARGETS_MIN,
  RELINK_PAUSE_MS,
} from '../../../../cluster/libp2p/resource-limits.ts'
import { createIdentity, nodeIdOf } from '../../../../cluster/libp2p/security/identity.ts'
import { generatePreSharedKey } from '../../../../cluster/libp2p/security/pre-shared-key.ts'
import type { Libp2pTransportOptions } from '../../../../cluster/libp2p/transport.ts'
import { SMALL_CLUSTER_MEMBERS_MAX } from '../../../../cluster/membership/cluster-mode.ts'
import { Authority } from '../../../support/network/certificates.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

const secret = generatePreSharedKey()
const transports = new Libp2pTransports()
afterEach(() => transports.stopAll())

/** A node that knows so many peers that its dials take turns. */
async function start(name: string, options: Partial<Libp2pTransportOptions> = {}) {
  const transport = await transports.start(name, { preSharedKey: secret, ...options })
  const heard = new Recorder(transport)
  for (let peer = 0; peer < SMALL_CLUSTER_MEMBERS_MAX; peer++)
    transport.addPeer(nodeIdOf(await createIdentity()), [])
  return { transport, heard }
}

type Node = Awaited<ReturnType<typeof start>>
const dial = (from: Node, { transport }: Node) =>
  from.transport.addPeer(transport.self, transport.addresses)

async function diallerWith(key: Uint8Array) {
  const identity = await createIdentity()
  const options = { identity, secret: key, topic: 'weir/test' }
  return { handshake: new DirectHandshake(options, () => undefined), self: nodeIdOf(identity) }
}

/** Returns the port of a server on loopback. */
async function serve(onSocket: (socket: Socket) => void): Promise<number> {
  const server = createServer((socket) => onSocket(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** Opens a socket to a node as a dialler would, and reads the node's greeting. */
async function greetedBy({ transport }: Node, key = secret) {
  const { handshake, self } = await diallerWith(key)
  const { host, port } = parsePeerAddress(transport.addresses[0] as string)
  const plain = connect({ host, port }).on('error', () => undefined)
  await once(plain, 'connect')
  const socket = await handshake.connect(plain, new AbortController().signal)
  const { peer } = await handshake.readGreeting(socket, 'acceptor')
  return { handshake, socket, peer, self }
}

test('two nodes that dial each other keep one link, which also carries their first broadcast', async () => {
  const [a, b] = [await start('a'), await start('b')]
  dial(a, b)
  dial(b, a)
  await until(
    'both are linked',
    () => a.heard.isLinked(b.transport.self) && b.heard.isLinked(a.transport.self),
  )
  a.transport.send(b.transport.self, Uint8Array.of(1))
  await until('the frame arrives', () => b.heard.frames.length === 1)
  b.transport.broadcast(Uint8Array.of(2))
  await until('the broadcast arrives', () => a.heard.frames.length > 0)
  expect(a.heard.linkEvents).toEqual([`linked ${b.transport.self}`])
  await transports.stop('b')
  await until('the end is confirmed', () =>
    a.heard.linkEvents.includes(`refused ${b.transport.self}`),
  )
})

test.each([
  ['its process ends with unread frames', 'destroy', true],
  ['a firewall rejects all packets', 'resetAndDestroy', false],
] as const)('a link that is reset because %s: the witness tells', async (_, end, isClosed) => {
  const [a, b] = [await start('a'), await start('b')]
  const closings: boolean[] = []
  const onLinkDown = (_peer: unknown, isClosedByPeer: boolean) => closings.push(isClosedByPeer)
  Object.assign(a.heard, { needsBroadcasts: () => false, onLinkDown })
  const { host, port } = parsePeerAddress(b.transport.addresses[0] as string)
  const sockets: Socket[] = []
  const front = await serve((socket) => {
    sockets.push(socket)
    socket.pipe(connect({ host, port }).on('error', () => undefined)).pipe(socket)
  })
  a.transport.addPeer(b.transport.self, [`/ip4/127.0.0.1/tcp/${front}`])
  await until('the witness has sent its token', () => sockets[1]?.bytesRead === TOKEN_BYTES)
  sockets[0]?.resetAndDestroy()
  sockets[1]?.[end]()
  await until('the link has ended', () => closings.length > 0)
  expect(closings[0]).toBe(isClosed)
})

/** Returns how long a late node needs until it has three of them again. */
async function loseLinks(count: number): Promise<number> {
  const node = await start('node')
  // A dial for gossipsub that is under way would bring its link back without a pause.
  Object.assign(node.heard, { needsBroadcasts: () => false, isLate: () => true })
  const peers: Node[] = []
  while (peers.length < count + 1) peers.push(await start(`peer ${peers.length}`))
  const linkUps = () => node.heard.linkEvents.filter((event) => event.startsWith('linked')).length
  for (const peer of peers) dial(node, peer)
  await until('all are linked', () => linkUps() === peers.length, 10_000)

  const lostMs = performance.now()
  for (const { transport } of peers.slice(1)) {
    transport.disconnect(node.transport.self, 'split')
    node.transport.disconnect(transport.self, 'split')
  }
  await until('three are linked again', () => linkUps() >= peers.length + 3, 10_000)
  return performance.now() - lostMs
}

// After a split, a node learns within moments of all links that only its peers have closed.
test('a late node that loses many links at once opens them again with pauses', async () => {
  expect(await loseLinks(RATIONED_TARGETS_MIN + 2)).toBeGreaterThan(2 * RELINK_PAUSE_MS)
}, 30_000)

test('a late node that loses a few links opens them again without pauses', async () => {
  expect(await loseLinks(RATIONED_TARGETS_MIN - 1)).toBeLessThan(2 * RELINK_PAUSE_MS)
}, 30_000)

test('a node links a peer that has the secret and signs this session', async () => {
  const node = await start('a')
  const { handshake, socket, peer, self } = await greetedBy(node)
  expect(peer).toBe(node.transport.self)
  expect(socket.getProtocol()).toBe('TLSv1.3')
  expect(socket.getCipher().name).toBe('TLS_CHACHA20_POLY1305_SHA256')
  socket.write(await handshake.greeting(socket, 'dialler'))
  expect([...(await readBytes(socket, 1))]).toEqual([1])
  expect(node.heard.linkEvents).toEqual([`linked ${self}`])
})

test('a greeting of another session, or of the other role, opens no link', async () => {
  const node = await start('a')
  const [one, other] = [await greetedBy(node), await greetedBy(node)]
  other.socket.write(await one.handshake.greeting(one.socket, 'dialler'))
  one.socket.write(await one.handshake.greeting(one.socket, 'acceptor'))
  for (const { socket } of [one, other])
    await expect(readBytes(socket, 1)).rejects.toThrow('closed')
  expect(node.heard.linkEvents).toEqual([])
})

test('a handshake that began before its key was removed opens no link', async () => {
  const a = await start('a')
  const { handshake, socket, self } = await greetedBy(a)
  a.transport.replaceKeys([generatePreSharedKey()])
  socket.write(await handshake.greeting(socket, 'dialler'))
  await expect(readBytes(socket, 1)).rejects.toThrow('closed')
  expect(a.heard.isLinked(self)).toBe(false)
})

test('a peer with another secret gets no greeting', async () => {
  await expect(greetedBy(await start('a'), generatePreSharedKey())).rejects.toThrow()
})

test('a server with a certificate instead of the key is not taken for a node', async () => {
  const authority = new Authority()
  onTestFinished(() => authority.remove())
  const { cert, key } = authority.issue('other', 'peer')
  const server = createTlsServer({ cert: readFileSync(cert), key: readFileSync(key) })
  const port = await serve((socket) => {
    socket.once('readable', () => {
      socket.unshift((socket.read() as Buffer).subarray(TOKEN_BYTES))
      server.emit('connection', socket)
    })
  })
  // As if every certificate were valid.
  vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0')
  onTestFinished(() => void vi.unstubAllEnvs())
  const { handshake } = await diallerWith(secret)
  const socket = connect({ host: '127.0.0.1', port })
  await once(socket, 'connect')
  await expect(handshake.connect(socket, new AbortController().signal)).rejects.toThrow(
    /certificate|key/,
  )
})

test('a node whose link is refused reports that, and lists the address', async () => {
  const a = await start('a', { allow: [nodeIdOf(await createIdentity())] })
  const b = await start('b', { seeds: a.transport.addresses })
  await expect
    .poll(() => transports.faults('b'))
    .toContainEqual(expect.objectContaining({ type: 'link-failed', reason: 'LinkRefusedError' }))
  expect(b.transport.listRefusedLinks?.(true)).toHaveLength(1)
})

// Otherwise it would soon enforce the full limits alone.
test('a new node knows that its seed answers while that is still starting', async () => {
  const seed = await transports.start('seed')
  const node = await transports.start('node', { seeds: seed.addresses })
  const heard = new Recorder(node)
  await until('it has an answer', () => node.listRefusedLinks?.(true).length === 1)
  new Recorder(seed)
  await until('they are linked', () => heard.isLinked(seed.self))
  expect(node.listRefusedLinks?.(true)).toEqual([])
})

test('a node that is its own seed does not count as refusing itself', async () => {
  const node = await transports.start('node')
  new Recorder(node)
  node.join(node.addresses[0]?.split('/p2p/')[0] as string)
  await until('it has found itself', () =>
    transports.faults('node').some(({ type }) => type === 'self-dialled'),
  )
  expect(node.listRefusedLinks?.(true)).toEqual([])
})

test('with few peers, a host that accepts a socket and stays silent ends the dial after its timeout', async () => {
  const port = await serve((socket) => socket.resume())
  new Recorder(await transports.start('node', { seeds: [`127.0.0.1:${port}`], dialTimeoutMs: 50 }))
  // The longer timeout of the handshake would allow only one.
  const timeouts = () =>
    transports
      .faults('node')
      .filter((fault) => 'reason' in fault && fault.reason === 'TimeoutError')
  await until('two dials have ended', () => timeouts().length >= 2, 2 * DIRECT_HANDSHAKE_TIMEOUT_MS)
  expect(timeouts()[0]).toMatchObject({ type: 'dial-failed' })
})

test('a peer that is not on the allow list is refused', async () => {
  const node = await start('a', { allow: [nodeIdOf(await createIdentity())] })
  const { handshake, socket, self } = await greetedBy(node)
  socket.write(await handshake.greeting(socket, 'dialler'))
  expect([...(await readBytes(socket, 1))]).toEqual([0])
  expect(transports.faults('a')).toContainEqual({ type: 'not-allowed', peer: self })
  expect(node.heard.linkEvents).toEqual([])
})

test('another node at the address of a peer is not taken for it', async () => {
  const [a, b] = [await start('a'), await start('b')]
  const peer = nodeIdOf(await createIdentity())
  a.transport.addPeer(peer, [b.transport.addresses[0]?.split('/p2p/')[0] as string])
  const hasFailed = () => transports.faults('a').some(({ type }) => type === 'dial-failed')
  await until('the dial ends', () => hasFailed() || a.heard.linkEvents.length > 0, 5000)
  expect(a.heard.isLinked(peer)).toBe(false)
})
