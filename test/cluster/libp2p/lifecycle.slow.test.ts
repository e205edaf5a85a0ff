import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Dialler } from '../../../cluster/libp2p/discovery/dialler.ts'
import { Links } from '../../../cluster/libp2p/link/links.ts'
import { createLibp2pTransport } from '../../../cluster/libp2p/transport.ts'
import { Libp2pTransports, until } from '../../support/network/libp2p-transports.ts'
import { NameServer } from '../../support/network/name-server.ts'
import { Recorder } from '../../support/network/transport-recorder.ts'
import { waitedMs } from '../../support/patient-clock.ts'

const transports = new Libp2pTransports()

afterEach(() => transports.stopAll())

/** The resources that keep the process alive, by type. Timers that do not are not listed. */
function handles(): string {
  const kinds = ['TCPSocketWrap', 'TCPServerWrap', 'TCPWRAP', 'Timeout', 'Immediate']
  return process
    .getActiveResourcesInfo()
    .filter((kind) => kinds.includes(kind))
    .sort()
    .join()
}

describe('many nodes behind one IP address', () => {
  test('can all connect, send and receive', async () => {
    // With active scoring, a peer that shares its address with 14 others would be ignored.
    const names = Array.from({ length: 16 }, (_, number) => `leaf-${number}`)
    const hub = await transports.start('hub')
    const recorder = new Recorder(hub)
    const leaves: Recorder[] = []
    const dial = vi.spyOn(Dialler.prototype, 'dial')
    // Only gossipsub carries the broadcasts.
    vi.spyOn(Links.prototype, 'peersWithoutGossip').mockReturnValue([])
    onTestFinished(() => void vi.restoreAllMocks())
    for (const name of names) {
      const leaf = await transports.start(name, { seeds: hub.addresses })
      leaves.push(new Recorder(leaf))
      const connections = () => dial.mock.calls.filter(([, , , kind]) => kind === 'overlay').length
      await until(`${name} connects for gossipsub`, () => connections() === leaves.length)
      await Promise.all(dial.mock.results.map(({ value }) => value))
    }
    expect(names.flatMap((name) => transports.faults(name))).toEqual([])
    let turns = 0
    await until('the hub has heard all, and all have heard the hub', () => {
      turns += 1
      // Not much faster than nodes gossip; otherwise the test would only measure the load.
      if (turns % 40 === 1) {
        for (const { guarded } of [recorder, ...leaves]) guarded.broadcast(Uint8Array.of(turns))
      }
      return recorder.authors.size === 16 && leaves.every(({ authors }) => authors.has(hub.self))
    })
  })
})

describe('stopping', () => {
  test('takes at most a second with live peers, and leaves no resources behind', async () => {
    await until('what earlier tests have left is gone', () => handles() === '')
    // So rarely that a remaining timer would be visible.
    const gossipIntervalMs = 60_000
    const gone = await transports.start('gone')
    await transports.stop('gone')
    const a = await transports.start('a', { gossipIntervalMs })
    const recorder = new Recorder(a)
    const seeds = [...a.addresses, ...gone.addresses]
    const b = await transports.start('b', { gossipIntervalMs, seeds })
    new Recorder(b)
    await until('they are linked', () => recorder.isLinked(b.self))
    expect(await waitedMs(() => transports.stop('b'))).toBeLessThan(1_000)
    await until('a has noticed', () => !recorder.isLinked(b.self))
    await transports.stop('a')
    const emptied = () => until('the event loop is empty', () => handles() === '')
    expect(await waitedMs(emptied)).toBeLessThan(1_500)
  })

  test('sends queued frames first', async () => {
    const a = await transports.start('a')
    const recorder = new Recorder(a)
    const b = await transports.start('b', { seeds: a.addresses })
    const recorderB = new Recorder(b)
    await until('they are linked', () => recorder.isLinked(b.self) && recorderB.isLinked(a.self))
    for (let number = 0; number < 20; number++) b.send(a.self, new Uint8Array(10_000).fill(number))
    await transports.stop('b')
    await until('a has noticed', () => !recorder.isLinked(b.self))
    expect(recorder.from(b.self)).toHaveLength(20)
  })

  test('ends all events, sends nothing more, and may be called twice', async () => {
    const a = await transports.start('a')
    const recorder = new Recorder(a)
    const b = await transports.start('b', { seeds: a.addresses })
    const recorderB = new Recorder(b)
    await until('they are linked', () => recorder.isLinked(b.self) && recorderB.isLinked(a.self))
    await Promise.all([b.stop(), b.stop()])
    b.addPeer(a.self, a.addresses)
    b.broadcast(Uint8Array.of(1))
    expect(b.send(a.self, Uint8Array.of(1))).toBe(false)
    await until('a has noticed', () => !recorder.isLinked(b.self))
    await sleep(100)
    expect(recorderB.linkEvents).toEqual([`linked ${a.self}`])
  })
})

describe('starting', () => {
  test('without a pre-shared key is possible on loopback only', async () => {
    await expect(
      createLibp2pTransport({
        listen: ['/ip4/0.0.0.0/tcp/0'],
        topic: 'weir/test',
        fanout: 3,
        gossipIntervalMs: 500,
        seeds: [],
      }),
    ).rejects.toThrow('/ip4/0.0.0.0/tcp/0 without a pre-shared key would let anybody join')
  })

  test('on a port in use is an error', async () => {
    const a = await transports.start('a')
    const listen = a.addresses.map((address) => address.split('/p2p/')[0] ?? '')
    await expect(transports.start('b', { listen })).rejects.toThrow(
      /^peers cannot be listened for at \/ip4\/127\.0\.0\.1\/tcp\/\d+: listen EADDRINUSE: [^\n]+: choose another address$/,
    )
  })

  test('announces the actual port, or the configured addresses instead', async () => {
    const a = await transports.start('a')
    expect(a.addresses).toHaveLength(1)
    expect(a.addresses[0]).toMatch(/^\/ip4\/127\.0\.0\.1\/tcp\/[1-9]\d*\/p2p\/12D3KooW\w+$/)
    const b = await transports.start('b', { announce: ['weir-2.example:4001'] })
    expect(b.addresses).toEqual([`/dns/weir-2.example/tcp/4001/p2p/${b.self}`])
  })

  test('before a listener is attached delays the report of new links', async () => {
    const a = await transports.start('a')
    const b = await transports.start('b', { seeds: a.addresses })
    const recorderB = new Recorder(b)
    await sleep(100)
    expect(recorderB.linkEvents.length).toBeLessThanOrEqual(1)
    const recorder = new Recorder(a)
    await until('they are linked', () => recorder.isLinked(b.self) && recorderB.isLinked(a.self))
  })
})

describe('addresses received from peers', () => {
  test('that are invalid cause no error: they are ignored and counted', async () => {
    const a = await transports.start('a')
    const recorder = new Recorder(a)
    const b = await transports.start('b')
    const recorderB = new Recorder(b)
    recorder.guarded.addPeer(b.self, ['nonsense', `${a.addresses[0]}`, ...b.addresses])
    await until('they are linked', () => recorderB.isLinked(a.self))
    expect(transports.faults('a').map(({ type }) => type)).toEqual(['bad-address', 'bad-address'])
  })

  test('confirm a death only if every one of them refuses', async () => {
    const names = await NameServer.start()
    const a = await transports.start('a', { nameServers: [names.address] })
    const recorder = new Recorder(a)
    const b = await transports.start('b')
    await transports.stop('b')
    recorder.guarded.addPeer(b.self, [...b.addresses, 'unknown.test:4001'])
    await until('both have failed twice', () => transports.faults('a').length >= 4)
    expect(recorder.linkEvents).toEqual([])
    await transports.stopAll()
    await names.stop()
  })
})

test.each(['localhost:0', 'LOCALHOST:0', '/dns4/localhost/tcp/0'])(
  'a node listens at the address of a name: %s',
  async (name) => {
    const { addresses } = await transports.start('named', { listen: [name] })
    expect(addresses).toEqual([expect.stringMatching(/^\/ip4\/127\.0\.0\.1\/tcp\/[1-9]/)])
  },
)
