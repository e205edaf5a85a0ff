import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { parseSeedAddress } from '../../../../cluster/libp2p/discovery/seed-address.ts'
import type {
  Libp2pTransport,
  Libp2pTransportOptions,
} from '../../../../cluster/libp2p/transport.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { NameServer, startSilentNameServer } from '../../../support/network/name-server.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

const transports = new Libp2pTransports()
let names: NameServer

beforeEach(async () => {
  names = await NameServer.start()
})

afterEach(async () => {
  await transports.stopAll()
  await names.stop()
})

interface TestNode {
  readonly transport: Libp2pTransport
  readonly recorder: Recorder
}

/**
 * How often names are resolved: more often than by default, so that tests need not wait ten
 * seconds, but not before a link is open on a busy machine. Otherwise its peer is dialled again.
 */
const DISCOVERY_POLL_MS = 400

async function start(
  name: string,
  options: Partial<Libp2pTransportOptions> = {},
): Promise<TestNode> {
  const transport = await transports.start(name, options)
  return { transport, recorder: new Recorder(transport) }
}

/** A node at this address. */
function startAt(listen: string, ...seeds: readonly string[]): Promise<TestNode> {
  const discovery = { seeds, nameServers: [names.address], discoveryPollMs: DISCOVERY_POLL_MS }
  return start(listen, { listen: [listen], ...discovery })
}

function areLinked(a: TestNode, b: TestNode): boolean {
  return a.recorder.isLinked(b.transport.self) && b.recorder.isLinked(a.transport.self)
}

/** A port that is free at 127.0.0.1 is rarely in use at the neighbouring addresses. */
async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  server.close()
  await once(server, 'close')
  return port
}

function portOf({ transport }: TestNode): number {
  return Number(/\/tcp\/(\d+)/.exec(transport.addresses[0] ?? '')?.[1])
}

// On other systems 127.0.0.1 is the only loopback address, and a name with several addresses has
// one port.
describe.skipIf(process.platform !== 'linux')('a name with the addresses of many nodes', () => {
  test('is resolved again while one of its nodes is linked: nodes that start later are found', async () => {
    const port = await freePort()
    names.host('weir.test', '127.0.0.1')
    const first = await startAt(`127.0.0.1:${port}`)
    const second = await startAt(`127.0.0.2:${port}`, `weir.test:${port}`)
    await until('the second has found the first', () => areLinked(first, second))

    const third = await startAt(`127.0.0.3:${port}`)
    names.host('weir.test', '127.0.0.1', '127.0.0.2', '127.0.0.3')
    await until('the second has found the third', () => areLinked(second, third))
    const queries = names.asked('A', 'weir.test')
    await until('it looks on', () => names.asked('A', 'weir.test') > queries + 2)
    expect(second.recorder.linkEvents).toHaveLength(2)
    expect(areLinked(first, third)).toBe(false)
  })

  test('connects the parts of a cluster that started separately', async () => {
    const port = await freePort()
    names.host('left.test', '127.0.0.1', '127.0.0.2')
    names.host('right.test', '127.0.0.3', '127.0.0.4')
    const left = [
      await startAt(`127.0.0.1:${port}`, `left.test:${port}`),
      await startAt(`127.0.0.2:${port}`, `left.test:${port}`),
    ] as const
    const right = [
      await startAt(`127.0.0.3:${port}`, `right.test:${port}`),
      await startAt(`127.0.0.4:${port}`, `right.test:${port}`),
    ] as const
    await until('each half is linked', () => areLinked(...left) && areLinked(...right))
    expect(left.some((a) => right.some((b) => areLinked(a, b)))).toBe(false)

    const all = [1, 2, 3, 4].map((last) => `127.0.0.${last}`)
    names.host('left.test', ...all)
    await until('all are linked', () => left.every((a) => right.every((b) => areLinked(a, b))))
  })

  test('is resolved again if it was unknown, and if the found node is gone', async () => {
    const port = await freePort()
    const first = await startAt(`127.0.0.1:${port}`, `weir.test:${port}`)
    await until('it was asked for twice', () => names.asked('A', 'weir.test') >= 2)
    expect(transports.faults(`127.0.0.1:${port}`)[0]).toMatchObject({
      type: 'dial-failed',
      address: `/dns/weir.test/tcp/${port}`,
      reason: 'ENOTFOUND',
    })
    names.host('weir.test', '127.0.0.2')
    const second = await startAt(`127.0.0.2:${port}`)
    await until('the second is found', () => areLinked(first, second))
    await transports.stop(`127.0.0.2:${port}`)
    names.host('weir.test', '127.0.0.3')
    const third = await startAt(`127.0.0.3:${port}`)
    await until('the third is found', () => areLinked(first, third))
  })

  test('causes no connection to an address that a linked peer announces', async () => {
    const port = await freePort()
    names.host('weir.test', '127.0.0.3')
    const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.3')
    await once(server, 'listening')
    let dialled = 0
    server.on('connection', () => dialled++)
    const first = await startAt(`127.0.0.1:${port}`)
    const second = await startAt(`127.0.0.2:${port}`)
    first.transport.addPeer(second.transport.self, second.transport.addresses)
    await until('they are linked', () => areLinked(first, second))
    const { self } = first.transport
    second.transport.addPeer(self, [`/ip4/127.0.0.3/tcp/${port}/p2p/${self}`])
    second.transport.join(`weir.test:${port}`)
    await until('it looks', () => names.asked('A', 'weir.test') >= 3)
    expect(dialled).toBe(0)

    await transports.stop(`127.0.0.1:${port}`)
    await until('no peer is linked any more, and it dials', () => dialled > 0)
    server.close()
  })
})

describe('a service', () => {
  test('resolves to the hosts and ports of its SRV records', async () => {
    const first = await startAt('127.0.0.1:0')
    const [second, third] = [await start('second'), await start('third')]
    names.host('host.test', '127.0.0.1')
    const at = (node: TestNode) => ({ host: 'host.test', port: portOf(node) })
    names.service('_weir._tcp.weir.test', at(first), at(second))
    const client = await start('seeker', {
      seeds: ['srv:_weir._tcp.weir.test'],
      nameServers: [names.address],
      discoveryPollMs: DISCOVERY_POLL_MS,
    })
    await until('both are found', () => areLinked(client, first) && areLinked(client, second))
    names.service('_weir._tcp.weir.test', at(second), at(third))
    await until('the third is found', () => areLinked(client, third))
    expect(client.recorder.linkEvents.filter((event) => event.startsWith('unlinked'))).toEqual([])
  })

  test('is found while the first name server is down', async () => {
    const silent = await startSilentNameServer()
    const first = await startAt('127.0.0.1:0')
    names.host('host.test', '127.0.0.1')
    names.service('_weir._tcp.weir.test', { host: 'host.test', port: portOf(first) })
    const nameServers = [`127.0.0.1:${silent.address().port}`, names.address]
    const seeds = ['srv:_weir._tcp.weir.test']
    const second = await start('seeker', { seeds, nameServers })
    await until('it is found', () => areLinked(first, second))
    silent.close()
  })
})

/** So many seeds that the name server of these tests does not know. */
function unknownHosts(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `node-${at}.test:4001`)
}

describe('a seed that is added while the node runs', () => {
  test('is used like an initial seed, once', async () => {
    const first = await startAt('127.0.0.1:0')
    const second = await start('second')
    for (const time of [1, 2]) {
      expect(second.transport.join(first.transport.addresses[0] ?? ''), `${time}`).toBe(true)
    }
    await until('they are linked', () => areLinked(first, second))
    expect(() => second.transport.join('somewhere')).toThrow(/seed "somewhere": it has no port/)
  })

  test('is refused if there are too many', async () => {
    const { transport } = await startAt('127.0.0.1:0')
    const joined = unknownHosts(70).map((seed) => transport.join(seed))
    expect(joined.filter((isTaken) => isTaken)).toHaveLength(64)
    expect(unknownHosts(1).map((seed) => transport.join(seed))).toEqual([true])
  })

  test('also counts together with the initial seeds', async () => {
    const starting = startAt('127.0.0.1:0', ...unknownHosts(65))
    await expect(starting).rejects.toThrow(/65 seeds: give 64 at most/)
  })
})

/** Whether multicast packets of this machine return to it, as peers on it would receive them. */
async function hasMulticast(): Promise<boolean> {
  const socket = createSocket({ type: 'udp4', reuseAddr: true })
  try {
    socket.bind(0)
    await once(socket, 'listening')
    socket.addMembership('224.0.0.251')
    const recorder = once(socket, 'message', { signal: AbortSignal.timeout(1_000) })
    socket.send('?', socket.address().port, '224.0.0.251')
    await recorder
    return true
  } catch {
    return false
  } finally {
    socket.close()
  }
}

describe('multicast discovery', () => {
  test('connects nodes of the same cluster that use it, and no others', async (context) => {
    if (!(await hasMulticast())) context.skip('multicast does not work on this machine')
    const first = await start('first', { seeds: ['mdns'] })
    const stranger = await start('stranger', { seeds: ['mdns'], topic: 'weir/other' })
    const silent = await start('silent')
    const second = await start('second', { seeds: ['mdns'] })
    await until('they are linked', () => areLinked(first, second))
    expect(stranger.recorder.linkEvents).toEqual([])
    expect(silent.recorder.linkEvents).toEqual([])
    for (const name of ['first', 'second', 'stranger']) {
      expect(transports.faults(name), name).toEqual([])
    }
  })
})

describe('a seed', () => {
  test.for([
    ['10.0.0.7:4001', 'address'],
    ['weir.example:4001', 'address'],
    ['srv:4001', 'address'],
    ['srv:_weir._tcp.example.com', 'service'],
    ['mdns', 'multicast'],
    ['mdns:4001', 'address'],
  ] as const)('%s is parsed as %s', ([text, type]) => {
    expect(parseSeedAddress(text).type).toBe(type)
  })

  test.for([
    ['srv:weir.example.com', '"weir.example.com" is no name of a service'],
    ['srv:_weir._tcp', '"_weir._tcp" is no name of a service'],
    ['srv:_weir._tcp.ex ample', '"_weir._tcp.ex ample" is no name of a service'],
    ['srv:_weir._tcp.example.com:4001', 'is no name of a service'],
    ['srv:', '"" is no name of a service'],
    ['weir.example', 'it has no port'],
  ] as const)('%s is invalid because %s', ([text, problem]) => {
    expect(() => parseSeedAddress(text)).toThrow(problem)
    expect(() => parseSeedAddress(text)).toThrow(/or mdns$/)
  })
})
