import { once } from 'node:events'
import { createRequire } from 'node:module'
import { connect } from 'node:net'
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import type { MultiaddrConnection } from '@libp2p/interface'
import { preSharedKey as pnet } from '@libp2p/pnet'
import { tcp } from '@libp2p/tcp'
import { createLibp2p } from 'libp2p'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { parsePeerAddress } from '../../../../cluster/libp2p/discovery/peer-address.ts'
import { createLibp2pNode } from '../../../../cluster/libp2p/libp2p-node.ts'
import { AcceptedKeys } from '../../../../cluster/libp2p/security/accepted-keys.ts'
import { KeyringProtector } from '../../../../cluster/libp2p/security/connection-protector.ts'
import { createIdentity } from '../../../../cluster/libp2p/security/identity.ts'
import { generatePreSharedKey } from '../../../../cluster/libp2p/security/pre-shared-key.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

const xsalsa20 = createRequire(import.meta.url)('xsalsa20')
const [KEY, OTHER_KEY] = [generatePreSharedKey(), generatePreSharedKey()]
const transports = new Libp2pTransports()
afterEach(async () => {
  await transports.stopAll()
  vi.restoreAllMocks()
})

test.each([
  ['one key', []],
  ['two keys', [OTHER_KEY]],
])('with %s, each cipher ends with its connection', async (_keys, acceptedKeys) => {
  const [used, finalised] = ['update', 'finalize'].map(
    (method) => vi.spyOn(xsalsa20.prototype, method).mock.contexts,
  ) as [unknown[], unknown[]]
  const node = await transports.start('node', { preSharedKey: KEY, acceptedKeys })
  new Recorder(node)
  const { host, port } = parsePeerAddress(node.addresses[0] as string)
  for (const bytes of [0, 10, 24, 100, 2_000]) {
    const socket = connect({ host, port }).on('error', () => undefined)
    socket.end(Buffer.alloc(bytes, 'x')).resume()
    await once(socket, 'close')
  }
  const before = new Set(used).size
  new Recorder(await transports.start('peer', { preSharedKey: KEY, seeds: node.addresses }))
  // Each end has one for each direction, and the node tries a key with another one.
  await until('the peer has connected', () => new Set(used).size >= before + 5)
  await transports.stop('peer')

  const open = () => new Set(used.filter((cipher) => !finalised.includes(cipher))).size
  expect(used).not.toHaveLength(0)
  await expect.poll(open).toBe(0)
})

test.each(['dials', 'accepts'])('a node %s a private network of libp2p', async (role) => {
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const own = await createLibp2pNode({
    privateKey: await createIdentity(),
    preSharedKey: KEY,
    listen,
    topic: 'weir/test',
    fanout: 3,
    gossipIntervalMs: 500,
    isAllowed: () => true,
  })
  await own.start()
  const other = await createLibp2p({
    addresses: { listen },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionProtector: pnet({ psk: KEY, timeout: 60_000 }),
  })
  onTestFinished(async () => void (await Promise.all([own.stop(), other.stop()])))
  const [from, to] = role === 'dials' ? [own, other] : [other, own]
  const dial = () => from.dial(to.getMultiaddrs()).then(({ status }) => status)
  await expect.poll(dial).toBe('open')
})

test('a connection with an unknown key gets the nonce, and then fails without a timeout', async () => {
  const source = (async function* () {
    yield Buffer.alloc(100, 'x')
  })()
  let sentBytes = 0
  const sink: MultiaddrConnection['sink'] = async (chunks) => {
    for await (const chunk of chunks) sentBytes += chunk.length
  }
  const raw = { source, sink, timeline: {} } as MultiaddrConnection
  const connection = await new KeyringProtector(new AcceptedKeys([KEY])).create().protect(raw)
  const failure = connection.source.next().catch((error: Error) => [error.message, sentBytes])
  await new Promise(setImmediate)
  await connection.sink(
    (async function* () {
      yield* []
    })(),
  )
  expect(await failure).toEqual(['the other end has another cluster key', 24])
})
