import { afterEach, describe, expect, onTestFinished, test } from 'vitest'
import { RefusedLinks } from '../../../../cluster/libp2p/discovery/refused-links.ts'
import { REFUSED_AGAIN_MS, REFUSED_LINK_MS } from '../../../../cluster/libp2p/resource-limits.ts'
import type { Libp2pTransportOptions } from '../../../../cluster/libp2p/transport.ts'
import { compareNodeIds, type NodeId } from '../../../../crdt/node-id.ts'
import { freePorts } from '../../../chaos/free-ports.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { TcpProxy } from '../../../support/network/tcp-proxy.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

describe('a transport', () => {
  const transports = new Libp2pTransports()
  afterEach(() => transports.stopAll())

  const keyOf = (digit: string) =>
    Buffer.from(`/key/swarm/psk/1.0.0/\n/base16/\n${digit.repeat(64)}`)

  async function start(name: string, options: Partial<Libp2pTransportOptions> = {}) {
    const transport = await transports.start(name, { preSharedKey: keyOf('a'), ...options })
    const recorder = new Recorder(transport)
    const address = (transport.addresses[0] as string).replace(/\/p2p.*/, '')
    return { transport, recorder, address, refused: () => transport.listRefusedLinks?.(true) ?? [] }
  }

  test.each<[string, Partial<Libp2pTransportOptions>]>([
    ['has another key', { preSharedKey: keyOf('b') }],
    ['has another cluster name', { topic: 'weir/other' }],
    ['does not allow it', { allow: [] }],
  ])('lists a seed that %s, and the seed lists nothing', async (_, options) => {
    const seed = await start('seed', options)
    const node = await start('node', { seeds: [seed.address] })
    await until('the seed is listed', () => node.refused().length > 0)
    expect([node.refused(), seed.refused()]).toEqual([[seed.address], []])
    await transports.stop('seed')
    await until('the seed is no longer listed', () => node.refused().length === 0)
  })

  test('lists a seed that has its identity', async () => {
    const seed = await start('twin')
    onTestFinished(() => seed.transport.stop())
    const node = await start('twin', { seeds: [seed.address] })
    await until('the seed is listed', () => node.refused().length > 0)
  })

  test('lists a seed that has a link to its identity already', async () => {
    // The node with the lower id opens the link, and this one must not.
    const names = ['one', 'other']
    const [lower, higher] = (await Promise.all(names.map((name) => start(name))))
      .map((node, at) => ({ ...node, name: names[at] as string }))
      .sort((a, b) => compareNodeIds(a.transport.self, b.transport.self))
    if (lower === undefined || higher === undefined) throw new Error('two nodes are needed')
    onTestFinished(() => higher.transport.stop())
    higher.transport.join(lower.address)
    await until('they are linked', () => lower.recorder.isLinked(higher.transport.self))
    const copy = await start(higher.name, { seeds: [lower.address] })
    await until('the seed is listed', () => copy.refused().length > 0)
    expect(copy.recorder.isLinked(lower.transport.self)).toBe(false)
  })

  test('does not list a seed after a link to it has ended', async () => {
    const seed = await start('seed')
    const node = await start('node', { seeds: [seed.address] })
    await until('they are linked', () => node.recorder.isLinked(seed.transport.self))
    node.transport.disconnect(seed.transport.self, 'the test ends the link')
    await until('the link has ended', () => !node.recorder.isLinked(seed.transport.self))
    expect(node.refused()).toEqual([])
  })

  test('does not list a member whose address another node has got', async () => {
    const gone = await start('gone')
    await transports.stop('gone')
    const [heir, node] = [await start('heir'), await start('node')]
    node.transport.addPeer(gone.transport.self, [heir.address])
    await until('they are linked', () => node.recorder.isLinked(heir.transport.self))
    expect(node.refused()).toEqual([])
  })

  test('does not list a proxy behind which nothing runs', async () => {
    const [port = 0, closedPort = 0] = await freePorts(2)
    const proxy = new TcpProxy(port, closedPort)
    await proxy.start()
    onTestFinished(() => proxy.stop())
    const node = await start('node', { seeds: [proxy.address], acceptedKeys: [keyOf('b')] })
    await until('a dial has failed', () => transports.faults('node').length > 0)
    expect(node.refused()).toEqual([])
  })
})

test('a node with several addresses is listed once, until it is no longer dialled', () => {
  const refused = new RefusedLinks({ has: () => false, isConnected: () => false })
  refused.onAnswer('/ip4/10.0.0.1/tcp/4001', 'a' as NodeId, 0)
  refused.onAnswer('/ip4/10.0.1.1/tcp/4001', 'a' as NodeId, 0)
  refused.onAnswer('/ip6/fd00::1/tcp/4001', undefined, 0)
  expect(refused.list(REFUSED_LINK_MS, true)).toHaveLength(1)
  expect(refused.list(REFUSED_LINK_MS + 1, true)).toEqual([])
})

test('a slow handshake counts only before the first link, and a timeout ends no refusal', () => {
  const refused = new RefusedLinks({ has: () => false, isConnected: () => false })
  const [first, second] = ['/ip4/10.0.0.1/tcp/4001', '/ip4/10.0.0.2/tcp/4001']
  refused.onFailure(first, undefined, { isAnswered: true, isLate: true }, 0)
  refused.onLinkUp('a' as NodeId)
  refused.onFailure(second, undefined, { isAnswered: true, isLate: true }, 0)
  refused.onFailure(first, undefined, { isAnswered: false, isLate: true }, 0)
  expect(refused.list(0, true)).toEqual([first])
})

describe('for a node in service', () => {
  const ADDRESS = '/ip4/10.0.0.1/tcp/4001'
  const peer = 'a' as NodeId

  test('a node that starts slowly does not count', () => {
    const refused = new RefusedLinks({ has: () => false, isConnected: () => true })
    for (const nowMs of [0, 5_000, 10_000]) {
      refused.onFailure(
        '/ip4/10.0.0.2/tcp/4001',
        undefined,
        { isAnswered: true, isLate: true },
        nowMs,
      )
      refused.onAnswer(ADDRESS, peer, nowMs)
      expect(refused.list(nowMs, false)).toEqual([])
    }
  })

  test.each<[string, (refused: RefusedLinks, nowMs: number) => void]>([
    [
      'handshakes',
      (refused, nowMs) =>
        refused.onFailure(ADDRESS, peer, { isAnswered: true, isLate: false }, nowMs),
    ],
    ['connections', (refused, nowMs) => refused.onAnswer(ADDRESS, peer, nowMs)],
  ])('a node counts if it ends %s for longer than it takes to stop', (_, dial) => {
    const refused = new RefusedLinks({ has: () => false, isConnected: () => false })
    const lists = [0, 500, REFUSED_AGAIN_MS].map((nowMs) => {
      dial(refused, nowMs)
      return refused.list(nowMs, false)
    })
    expect(lists).toEqual([[], [], [ADDRESS]])
  })
})
