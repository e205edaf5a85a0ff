import { Socket } from 'node:net'
import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import { afterEach, expect, test, vi } from 'vitest'
import { GossipOnLinks } from '../../../../cluster/libp2p/link/gossip-on-links.ts'
import { Links } from '../../../../cluster/libp2p/link/links.ts'
import { PeerSocket } from '../../../../cluster/libp2p/link/peer-socket.ts'
import {
  GOSSIP_QUEUED_BYTES_MAX,
  GOSSIP_RPC_BYTES_MAX,
} from '../../../../cluster/libp2p/resource-limits.ts'
import type { Libp2pTransport } from '../../../../cluster/libp2p/transport.ts'
import { FRAME_BYTES_MAX } from '../../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

const transports = new Libp2pTransports()
afterEach(async () => {
  vi.restoreAllMocks()
  await transports.stopAll()
})

/** Two transports between which gossip arrives on the link. */
async function startPair() {
  const onFrame = vi.spyOn(GossipOnLinks.prototype, 'onFrame')
  const sender = await transports.start('sender')
  new Recorder(sender)
  const peer = await transports.start('peer', { seeds: sender.addresses })
  const recorder = new Recorder(peer)
  await until('gossip arrives on the link', () => {
    sender.broadcast(Buffer.from('probe'))
    return onFrame.mock.calls.length > 0
  })
  const heard = () => recorder.frames.map(({ frame }) => Buffer.from(frame).toString())
  const broadcast = (text: string) => sender.broadcast(new TextEncoder().encode(text))
  return { onFrame, heard, broadcast, sender, peer }
}

/** Each of them has peers outside of its mesh. */
async function startSix() {
  const names = ['author', 'b', 'c', 'd', 'e', 'f']
  // No peer sends heartbeats, and none may count as silent.
  const nodes = await Promise.all(names.map((name) => transports.start(name)))
  const recorders = nodes.map((node) =>
    Object.assign(new Recorder(node), { isSilent: () => false }),
  )
  for (const node of nodes) for (const { self, addresses } of nodes) node.addPeer(self, addresses)
  const sendGossip = vi.spyOn(Links.prototype, 'sendGossip')
  await until('all have connections for gossipsub', () => {
    for (const node of nodes) node.broadcast(Buffer.from('probe'))
    return new Set(sendGossip.mock.contexts).size === nodes.length
  })
  return { nodes, recorders }
}

const contains = (frame: Uint8Array, text: string) => Buffer.from(frame).includes(text)

test('a broadcast arrives on the link, and only once', async () => {
  const { onFrame, heard, broadcast } = await startPair()
  broadcast('first')
  broadcast('second')
  await until('both have arrived', () => heard().includes('second'))
  expect(heard().filter((text) => text !== 'probe')).toEqual(['first', 'second'])
  expect(onFrame.mock.calls.filter(([, frame]) => contains(frame, 'first'))).toHaveLength(1)
})

test('a broadcast shares its write with the frames of its turn', async () => {
  const { heard, broadcast, sender, peer } = await startPair()
  const writes: Buffer[] = []
  const prototype = Socket.prototype as Required<Socket>
  const { _writev } = prototype
  vi.spyOn(prototype, '_writev').mockImplementation(function (this: Socket, chunks, done) {
    writes.push(Buffer.concat(chunks.map(({ chunk }) => chunk)))
    _writev.call(this, chunks, done)
  })
  // As in a node, whose ticks do not run within a promise.
  setImmediate(() => {
    sender.send(peer.self, Buffer.from('heartbeat'))
    broadcast('round')
  })
  await until('it has arrived', () => heard().includes('round'))
  expect(writes.filter((one) => contains(one, 'heartbeat') && contains(one, 'round'))).toHaveLength(
    1,
  )
})

test('a message that was changed on its way, or cannot be read, is ignored', async () => {
  const { heard, broadcast } = await startPair()
  const { sendGossip } = Links.prototype
  vi.spyOn(Links.prototype, 'sendGossip').mockImplementation(function (this: Links, peer, frame) {
    sendGossip.call(this, peer, Uint8Array.of(0xff, 0xff))
    const changed = Buffer.from(frame).toString('latin1').replace('signed', 'forged')
    return sendGossip.call(this, peer, Buffer.from(changed, 'latin1'))
  })
  broadcast('signed')
  broadcast('last')
  await until('the last one has arrived', () => heard().includes('last'))
  expect(heard().filter((text) => text !== 'probe')).toEqual(['last'])
})

test('gossip uses the stream of libp2p while the link is congested', async () => {
  const { onFrame, heard, broadcast } = await startPair()
  vi.spyOn(PeerSocket.prototype, 'queuedBytes', 'get').mockReturnValue(GOSSIP_QUEUED_BYTES_MAX + 1)
  broadcast('around')
  await until('it has arrived', () => heard().includes('around'))
  expect(onFrame.mock.calls.filter(([, frame]) => contains(frame, 'around'))).toEqual([])
})

test('a peer that does not offer it gets gossip on the stream of libp2p', async () => {
  vi.spyOn(Links.prototype, 'peersWithoutGossip').mockReturnValue([])
  const sendGossip = vi.spyOn(Links.prototype, 'sendGossip')
  const sender = await transports.start('sender')
  new Recorder(sender)
  vi.spyOn(GossipOnLinks.prototype, 'attach').mockImplementation(() => undefined)
  const recorder = new Recorder(await transports.start('peer', { seeds: sender.addresses }))
  await until('gossip arrives', () => {
    sender.broadcast(Uint8Array.of(1))
    return recorder.isLinked(sender.self) && recorder.frames.length > 3
  })
  expect(sendGossip).not.toHaveBeenCalled()
})

test('announcements use the links, and bring a message that the mesh has lost', async () => {
  const { nodes, recorders } = await startSix()
  const [author] = nodes as [Libp2pTransport]
  const { send } = PeerSocket.prototype
  let announcements = 0
  // A peer that has no connection for gossipsub yet would get the broadcast directly.
  vi.spyOn(Links.prototype, 'peersWithoutGossip').mockReturnValue([])
  // Only the stream of libp2p still carries messages, and only a request puts one there.
  vi.spyOn(PeerSocket.prototype, 'send').mockImplementation(function (this: PeerSocket, ...args) {
    if (!contains(args[0], 'ihave')) return true
    announcements += 1
    return send.apply(this, args)
  })
  await until('a peer has requested a message', () => {
    author.broadcast(new TextEncoder().encode('lost'))
    return recorders.some(({ frames }) => frames.some(({ frame }) => contains(frame, 'lost')))
  })
  expect(announcements).toBeGreaterThan(0)
})

test.each([
  ['/weir/meshsub-ihave/1.2.0', ['link', 'link']],
  ['/meshsub/1.2.0', ['stream', 'stream']],
])('a peer with %s gets a message and an announcement by %j', (protocol, expected) => {
  const ways: string[] = []
  const gossip = new GossipOnLinks('topic')
  gossip.send = () => ways.push('link') > 0
  const pubsub = {
    multicodecs: [],
    streamsOutbound: new Map([['peer', { protocol }]]),
    sendRpc: (_peer: string, _rpc: object) => ways.push('stream'),
  }
  gossip.attach(pubsub)
  pubsub.sendRpc('peer', { subscriptions: [], messages: [{ topic: 'topic' }] })
  const ihave = [{ topicID: 'topic', messageIDs: [Uint8Array.of(1)] }]
  pubsub.sendRpc('peer', { subscriptions: [], messages: [], control: { ihave, graft: [] } })
  expect(ways).toEqual(expected)
})

test('a backlog above its limit is dropped', async () => {
  const gossip = new GossipOnLinks('topic')
  const lengths: (number | undefined)[] = []
  gossip.attach({
    multicodecs: [],
    peers: new Map([['peer', {}]]),
    handleReceivedMessage: (_from: unknown, { data }: RPC.Message) => lengths.push(data?.length),
  })
  const frameOf = (bytes: number) =>
    RPC.Message.encode({ topic: 'topic', data: new Uint8Array(bytes) })
  const large = frameOf(FRAME_BYTES_MAX - 1_000)
  for (let frame = 0; frame < 200; frame++) gossip.onFrame('peer' as NodeId, large)
  gossip.onFrame('peer' as NodeId, frameOf(1))
  await until('the small message has arrived', () => lengths.includes(1))
  // The first one does not wait.
  expect(lengths).toHaveLength(1 + Math.floor(GOSSIP_RPC_BYTES_MAX / large.length) + 1)
})
