import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { createServer, type TLSSocket } from 'node:tls'
import type { Connection, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createLibp2pNode, type Libp2pNode } from '../../../../cluster/libp2p/libp2p-node.ts'
import { openDirectSocket } from '../../../../cluster/libp2p/link/direct-socket.ts'
import { encodeFrame } from '../../../../cluster/libp2p/link/frame-codec.ts'
import { SharedPort, TOKEN_BYTES } from '../../../../cluster/libp2p/link/shared-port.ts'
import {
  KEEPALIVE_INTERVAL_MS,
  KEEPALIVES_MISSED_MAX,
} from '../../../../cluster/libp2p/resource-limits.ts'
import { createIdentity } from '../../../../cluster/libp2p/security/identity.ts'
import { Authority } from '../../../support/network/certificates.ts'
import {
  FRAMES,
  HostilePeers,
  orderedIdentities,
  TOPIC,
} from '../../../support/network/hostile-peer.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

const PROTOCOL = '/test/shortcut'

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

function portOf({ node }: Endpoint): number {
  return node.services.listening.current()[0]?.toOptions().port ?? 0
}

function track<Tracked extends Socket>(socket: Tracked): Tracked {
  sockets.push(socket)
  return socket
}

/** Whatever the result is. */
function whenClosed(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    socket.on('error', () => undefined).on('close', () => resolve())
  })
}

/** The two ends: the connecting one and the accepting one. */
async function openDirectSockets(
  connecting: Endpoint,
  accepting: Endpoint,
): Promise<[TLSSocket, TLSSocket]> {
  const far = new Promise<TLSSocket>((resolve) => {
    void accepting.node.handle(PROTOCOL, ({ connection, stream }) => {
      resolve(openDirectSocket(connection, stream, accepting.port))
    })
  })
  const connection = await connecting.node.dial(accepting.node.services.listening.current())
  const stream = await connection.newStream(PROTOCOL)
  const ends = await Promise.all([openDirectSocket(connection, stream, connecting.port), far])
  ends.forEach(track)
  return ends
}

describe('a direct socket', () => {
  test('is a TLS socket at the port of libp2p, with its own keys', async () => {
    const [a, b] = [await start(), await start()]
    const [near, far] = await openDirectSockets(a, b)
    expect(near.remotePort).toBe(portOf(b))
    expect(far.getProtocol()).toBe('TLSv1.3')
    expect(far.getCipher().name).toBe('TLS_CHACHA20_POLY1305_SHA256')
    near.write('there')
    expect(String((await once(far, 'data'))[0])).toBe('there')
    far.write('and back')
    expect(String((await once(near, 'data'))[0])).toBe('and back')
  })

  test('leaves the port to libp2p before, during and after its connection', async () => {
    const [a, b, c] = [await start(), await start(), await start()]
    await openDirectSockets(a, b)
    const controller = new AbortController()
    const unclaimed = b.port
      .acceptSocket(randomBytes(TOKEN_BYTES), controller.signal)
      .catch(() => 'nobody')
    const connection = await c.node.dial(b.node.services.listening.current())
    expect(connection.remotePeer.equals(b.node.peerId)).toBe(true)
    controller.abort()
    expect(await unclaimed).toBe('nobody')
  })

  test('is not opened by a token with another key', async () => {
    const b = await start()
    let sent = Buffer.alloc(0)
    const stream = {
      sink: async (source: Iterable<Uint8Array>) => {
        sent = Buffer.concat([...source])
      },
      abort: () => undefined,
    } as unknown as Stream
    const accepting = openDirectSocket({ direction: 'inbound' } as Connection, stream, b.port)
    const refused = expect(accepting).rejects.toThrow()
    await until('it has invited', () => sent.length > 0)
    const token = sent.subarray(4, 4 + TOKEN_BYTES)
    const forged = Buffer.concat([sent.subarray(0, 4), token, randomBytes(32)])
    const attacker = { source: [forged], abort: () => undefined } as unknown as Stream
    const [address] = b.node.services.listening.current()
    const connection = { direction: 'outbound', remoteAddr: address } as Connection
    await expect(openDirectSocket(connection, attacker, new SharedPort())).rejects.toThrow()
    await refused
  })

  test('is refused to a peer with a certificate instead of the key', async () => {
    const authority = new Authority()
    const { cert, key } = authority.issue('thief', 'peer')
    const attacker = createServer({ cert: readFileSync(cert), key: readFileSync(key) })
    const listener = createTcpServer((socket) => {
      socket.once('readable', () => {
        socket.unshift((socket.read() as Buffer).subarray(TOKEN_BYTES))
        attacker.emit('connection', socket)
      })
    }).listen(0, '127.0.0.1')
    await once(listener, 'listening')
    const { port } = listener.address() as AddressInfo
    // As if every certificate were valid.
    vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0')
    const stream = { source: [encodeFrame(randomBytes(TOKEN_BYTES + 32))], abort: () => undefined }
    const connection = {
      direction: 'outbound',
      remoteAddr: multiaddr(`/ip4/127.0.0.1/tcp/${port}`),
    }
    await expect(
      openDirectSocket(connection as Connection, stream as unknown as Stream, new SharedPort()),
    ).rejects.toThrow(/certificate|key/)
    vi.unstubAllEnvs()
    listener.close()
    authority.remove()
  })
})

describe('a shared port', () => {
  test('has no open sockets when its node stops', async () => {
    const b = await start()
    const controller = new AbortController()
    const expected = b.port.acceptSocket(randomBytes(TOKEN_BYTES), controller.signal)
    const silent = Array.from({ length: 3 }, () =>
      track(connect({ port: portOf(b), host: '127.0.0.1' })),
    )
    await Promise.all(silent.map((socket) => once(socket, 'connect')))
    const closed = Promise.all(silent.map(whenClosed))
    const stopped = b.node.stop()
    silent[0]?.end()
    silent[1]?.write('now')
    await turn()
    b.port.closeUnidentified()
    await Promise.all([closed, stopped])
    controller.abort(new Error('enough'))
    await expect(expected).rejects.toThrow('enough')
  })

  test('closes silent sockets, and does not wait forever for an expected one', async () => {
    const b = await start()
    const controller = new AbortController()
    const expected = b.port.acceptSocket(randomBytes(TOKEN_BYTES), controller.signal)
    const silent = track(connect({ port: portOf(b), host: '127.0.0.1' }))
    await whenClosed(silent)
    controller.abort(new Error('enough'))
    await expect(expected).rejects.toThrow('enough')
  })
})

describe('a link', () => {
  const transports = new Libp2pTransports()
  const hostiles = new HostilePeers()
  afterEach(() => Promise.all([transports.stopAll(), hostiles.stopAll()]))

  test('uses a direct socket between nodes', async () => {
    const a = await transports.start('a')
    const b = await transports.start('b', { seeds: a.addresses })
    const [atA, atB] = [new Recorder(a), new Recorder(b)]
    await until('they are linked', () => atA.isLinked(b.self) && atB.isLinked(a.self))
    expect([...transports.faults('a'), ...transports.faults('b')]).toEqual([])
  })

  test('uses the libp2p stream if the peer does not support direct sockets', async () => {
    const [low, high] = await orderedIdentities()
    const node = await transports.start('node', { privateKey: low })
    const recorder = new Recorder(node)
    const peer = await hostiles.start(high)
    const connection = await peer.dial(multiaddr(node.addresses[0]))
    await until('it is linked', () => recorder.linkEvents.length === 1)
    expect(connection.status).toBe('open')
    expect(transports.faults('node').map(({ type }) => type)).toEqual(['no-shortcut'])
  })

  test('on a libp2p stream sends keepalives, and is closed when the peer sends none', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    onTestFinished(() => void vi.useRealTimers())
    const [low, high] = await orderedIdentities()
    const node = await transports.start('node', { privateKey: low })
    const recorder = new Recorder(node)
    const peer = await hostiles.start(high)
    await peer.unhandle(FRAMES)
    let keepalives = 0
    // Answers the first keepalives with a frame each.
    await peer.handle(FRAMES, ({ stream }) => {
      async function* answers() {
        for await (const _ of stream.source) {
          if (++keepalives <= KEEPALIVES_MISSED_MAX) yield encodeFrame(Uint8Array.of(1))
        }
      }
      stream.sink(answers()).catch(() => undefined)
    })
    await peer.dial(multiaddr(node.addresses[0]))
    await until('it is linked', () => recorder.linkEvents.length === 1)
    for (let sent = 1; sent <= 2 * KEEPALIVES_MISSED_MAX; sent++) {
      vi.advanceTimersByTime(KEEPALIVE_INTERVAL_MS)
      const frames = Math.min(sent, KEEPALIVES_MISSED_MAX)
      await until('it is answered', () => keepalives === sent && recorder.frames.length === frames)
    }
    vi.advanceTimersByTime(KEEPALIVE_INTERVAL_MS)
    await until('the link is closed', () => recorder.linkEvents.length === 2)
    const error = new Error('nothing has been heard of the peer for 12.5 s')
    expect(transports.faults('node').at(-1)).toMatchObject({ type: 'link-failed', error })
  })
})
