import { once } from 'node:events'
import { type AddressInfo, createServer, Socket } from 'node:net'
import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import type { Connection } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import type { Libp2pNode } from '../../../cluster/libp2p/libp2p-node.ts'
import { PING_INTERVAL_MS } from '../../../cluster/libp2p/resource-limits.ts'
import { createIdentity, nodeIdOf } from '../../../cluster/libp2p/security/identity.ts'
import { HostilePeers, TOPIC } from '../../support/network/hostile-peer.ts'

const peers = new HostilePeers()
afterEach(async () => {
  vi.useRealTimers()
  await peers.stopAll()
})

const gossipOf = (node: Libp2pNode) => node.services.pubsub as GossipSub

/** Two connected nodes. Their timers run only when the test advances them. */
async function connectedPair(): Promise<[Libp2pNode, Libp2pNode]> {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date'],
  })
  const node = await peers.start(await createIdentity())
  const peer = await peers.start(await createIdentity())
  for (const each of [node, peer]) gossipOf(each).subscribe(TOPIC)
  await expect.poll(() => peer.dial(node.services.listening.current())).toBeDefined()
  for (const each of [node, peer])
    await expect.poll(() => gossipOf(each).getSubscribers(TOPIC)).toHaveLength(1)
  return [node, peer]
}

async function leave(peer: Libp2pNode, node: Libp2pNode): Promise<void> {
  await peer.hangUp(node.peerId)
  await expect.poll(() => node.getConnections()).toEqual([])
}

test('nothing remains of a peer that has left', async () => {
  const [node, peer] = await connectedPair()
  const gossip = gossipOf(node)
  await leave(peer, node)
  // A message that gossipsub reads after the end of the connection.
  const subscriptions = [{ topic: TOPIC, subscribe: true }]
  await gossip.handleReceivedRpc(peer.peerId, { subscriptions, messages: [] })
  await vi.advanceTimersByTimeAsync(120_000)
  expect({
    stored: (await node.peerStore.all()).length,
    subscribers: gossip.getSubscribers(TOPIC).length,
    scores: gossip.score.size,
  }).toEqual({ stored: 0, subscribers: 0, scores: 0 })
})

test('an idle connection carries pings, but opens no streams for them', async () => {
  const [node] = await connectedPair()
  await vi.advanceTimersByTimeAsync(PING_INTERVAL_MS / 2)
  const newStream = vi.spyOn(node.getConnections()[0] as Connection, 'newStream')
  const write = vi.spyOn(Socket.prototype, 'write')
  onTestFinished(() => write.mockRestore())
  await vi.advanceTimersByTimeAsync(PING_INTERVAL_MS)
  expect(newStream).not.toHaveBeenCalled()
  const isOnLoopback = (socket: unknown) => (socket as Socket).remoteAddress === '127.0.0.1'
  expect(write.mock.contexts.filter(isOnLoopback).length).toBeGreaterThan(1)
})

test('nothing remains of a peer that never answered', async () => {
  const [node, peer] = await connectedPair()
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const id = nodeIdOf(await createIdentity())
  const { port } = server.address() as AddressInfo
  await node.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}/p2p/${id}`)).catch(() => undefined)
  const stored = async () => (await node.peerStore.all()).map(({ id }) => id.toString())
  await expect.poll(stored).toContain(id)
  await vi.advanceTimersByTimeAsync(10_000)
  expect(await stored()).toEqual([peer.peerId.toString()])
})

test('gossipsub drops a peer at once, also if it was connected for days', async () => {
  const [node, peer] = await connectedPair()
  vi.setSystemTime(Date.now() + 2 * 86_400_000)
  const closed = new Promise((resolve) => node.addEventListener('peer:disconnect', resolve))
  await node.hangUp(peer.peerId)
  await closed
  await new Promise(setImmediate)
  expect(gossipOf(node).getPeers()).toEqual([])
})

test('gossipsub keeps the record of a message for minutes, not for an hour', async () => {
  const [node, peer] = await connectedPair()
  const gossip = gossipOf(node)
  await leave(peer, node)
  gossip.score.validateMessage('an id')
  await vi.advanceTimersByTimeAsync(200_000)
  expect(gossip.score.messageFirstSeenTimestampMs('an id')).toBeNull()
})
