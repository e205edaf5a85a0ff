import { setTimeout as delay } from 'node:timers/promises'
import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, describe, expect, test } from 'vitest'
import { GOSSIP_STREAM_MS } from '../../../cluster/libp2p/resource-limits.ts'
import { nodeIdOf } from '../../../cluster/libp2p/security/identity.ts'
import { FRAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import {
  FRAMES,
  HostilePeers,
  orderedIdentities,
  TOPIC,
  writeTo,
} from '../../support/network/hostile-peer.ts'
import { Libp2pTransports, until } from '../../support/network/libp2p-transports.ts'
import { Recorder } from '../../support/network/transport-recorder.ts'

const transports = new Libp2pTransports()
const hostiles = new HostilePeers()

afterEach(async () => {
  await hostiles.stopAll()
  await transports.stopAll()
})

/** A peer that has dialled a node and has opened a stream for frames. */
async function openStream(peerHas: 'the lower id' | 'the higher id') {
  const [low, high] = await orderedIdentities()
  const [peerKey, privateKey] = peerHas === 'the lower id' ? [low, high] : [high, low]
  const victim = await transports.start('victim', { privateKey })
  const recorder = new Recorder(victim)
  const hostile = await hostiles.start(peerKey)
  const connection = await hostile.dial(multiaddr(victim.addresses[0]))
  const stream = await connection.newStream(FRAMES)
  return { recorder, hostile, id: nodeIdOf(peerKey), connection, stream }
}

describe('a peer that violates the frame protocol', () => {
  test('is disconnected for a length above the limit, before its frame is read', async () => {
    const { recorder, hostile, id, stream } = await openStream('the lower id')
    await until('it is linked', () => recorder.isLinked(id))
    function* oversize() {
      yield Uint8Array.of(0, 0, 0, 1, 42)
      yield Uint8Array.of(0xff, 0xff, 0xff, 0xff)
      for (let i = 0; i < 1_000; i++) yield new Uint8Array(FRAME_BYTES_MAX)
    }
    const written = writeTo(stream, oversize())
    await until('it is dropped', () => !recorder.isLinked(id))
    await until('its connections are closed', () => hostile.getConnections().length === 0)
    expect(recorder.from(id)).toEqual([Uint8Array.of(42)])
    expect(transports.faults('victim')).toContainEqual({
      type: 'oversize-frame',
      peer: id,
      bytes: 0xffff_ffff,
    })
    // The muxer's window, not the 64 MB that the peer announced.
    expect(written.taken()).toBeLessThan(2 * 1024 * 1024)
  })

  test('is disconnected for opening a stream that only the other side may open', async () => {
    const { recorder, hostile, id, stream } = await openStream('the higher id')
    writeTo(stream, [Uint8Array.of(0, 0, 0, 1, 42)])
    await until('it is dropped', () => hostile.getConnections().length === 0)
    expect(recorder.frames).toEqual([])
    expect(transports.faults('victim')).toContainEqual({
      type: 'unexpected-stream',
      peer: id,
    })
  })

  test('is disconnected for a second stream besides the first', async () => {
    const { recorder, id, connection } = await openStream('the lower id')
    await until('it is linked', () => recorder.isLinked(id))
    const second = await connection.newStream(FRAMES)
    writeTo(second, [Uint8Array.of(0, 0, 0, 1, 42)])
    await until('it is dropped', () => !recorder.isLinked(id))
    expect(recorder.frames).toEqual([])
    expect(recorder.linkEvents).toEqual([`linked ${id}`, `unlinked ${id}`])
  })

  test('is disconnected if it does not read and its send queue reaches the limit', async () => {
    // The source of the stream is never read.
    const { recorder, id } = await openStream('the lower id')
    await until('it is linked', () => recorder.isLinked(id))
    const frame = new Uint8Array(FRAME_BYTES_MAX)
    let sent = 0
    while (recorder.guarded.send(id, frame)) sent += 1
    expect(sent).toBe(63)
    await until('it is dropped', () => !recorder.isLinked(id))
    expect(transports.faults('victim').map(({ type }) => type)).toContain('backlog-exceeded')
  })
})

describe('a peer with two connections', () => {
  async function connectTwice() {
    const [low, high] = await orderedIdentities()
    const victim = await transports.start('victim', { privateKey: low })
    const recorder = new Recorder(victim)
    const peer = await hostiles.start(high)
    const id = nodeIdOf(high)
    const first = await peer.dial(multiaddr(victim.addresses[0]))
    const { streamsOutbound } = peer.services.pubsub as unknown as GossipSub
    await until('it is linked', () => recorder.isLinked(id) && streamsOutbound.size > 0)
    // Uses another name of the host, because libp2p would reuse the connection otherwise.
    const second = await peer.dial(
      multiaddr(victim.addresses[0]?.replace('/ip4/127.0.0.1', '/dns4/localhost')),
      { force: true },
    )
    expect(peer.getConnections()).toHaveLength(2)
    return { first, second, peer, isLinked: () => recorder.isLinked(id) }
  }

  test('keeps its link if the one closes that carries nothing', async () => {
    const { second, peer, isLinked } = await connectTwice()
    await second.close()
    await delay(GOSSIP_STREAM_MS + 200)
    expect([isLinked(), peer.getConnections().length]).toEqual([true, 1])
  })

  test('loses both if the one closes that carries its gossip', async () => {
    const { first, peer, isLinked } = await connectTwice()
    await first.close()
    await until('both are closed', () => peer.getConnections().length === 0)
    expect(isLinked()).toBe(false)
  })
})

describe('an unknown peer', () => {
  test('with another topic, from another cluster, never links', async () => {
    const a = await transports.start('a')
    const recorderA = new Recorder(a)
    const b = await transports.start('b', { topic: 'weir/other', seeds: a.addresses })
    const recorderB = new Recorder(b)
    const faults = () => [...transports.faults('a'), ...transports.faults('b')]
    await until('somebody has noticed', () => faults().some(({ type }) => type === 'link-failed'))
    expect([...recorderA.linkEvents, ...recorderB.linkEvents]).toEqual([])
  })
})

describe('a peer that invents topics', () => {
  test('leaves no state: 20,000 subscriptions, in one message and in many', async () => {
    const [low, high] = await orderedIdentities()
    const victim = await hostiles.start(high)
    victim.services.pubsub.subscribe(TOPIC)
    const hostile = await hostiles.start(low)
    const [address] = victim.services.listening.current()
    await hostile.dial(multiaddr(address))
    const { streamsOutbound } = hostile.services.pubsub as unknown as GossipSub
    await until('their gossipsubs have met', () => streamsOutbound.has(nodeIdOf(high)))
    // The flood keeps this process busy, and a stream that is still opening would time out.
    const { streamsInbound } = victim.services.pubsub as unknown as GossipSub
    await until('the victim reads the stream', () => streamsInbound.has(nodeIdOf(low)))
    const bogus = (from: number, count: number) => {
      const topics = Array.from({ length: count }, (_, i) => `bogus-${from + i}`)
      const subscriptions = topics.map((topic) => ({ subscribe: true, topic }))
      streamsOutbound.get(nodeIdOf(high))?.push(RPC.encode({ subscriptions, messages: [] }))
    }
    bogus(0, 20_000)
    for (let from = 0; from < 20_000; from += 100) bogus(from, 100)
    hostile.services.pubsub.subscribe(TOPIC)
    const { pubsub } = victim.services
    await until('the last message is processed', () => pubsub.getSubscribers(TOPIC).length === 1)
    const { topics } = pubsub as unknown as { readonly topics: ReadonlyMap<string, unknown> }
    expect([...topics.keys()]).toEqual([TOPIC])
  })
})
