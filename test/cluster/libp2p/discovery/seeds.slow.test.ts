import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  DIAL_DELAY_MS,
  EAGER_CONNECTION_DELAY_MS,
} from '../../../../cluster/libp2p/resource-limits.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'
import { waitedMs } from '../../../support/patient-clock.ts'

const transports = new Libp2pTransports()

afterEach(() => transports.stopAll())

function withoutPeer(address: string | undefined): string {
  return address?.split('/p2p/')[0] ?? ''
}

function portOf(address: string | undefined): string {
  return withoutPeer(address).split('/tcp/')[1] ?? ''
}

describe('seeds', () => {
  test.for([
    ['with its peer id', (address: string) => address],
    ['without a peer id', (address: string) => withoutPeer(address)],
    ['as host and port', (address: string) => `127.0.0.1:${portOf(address)}`],
    ['as a host name', (address: string) => `localhost:${portOf(address)}`],
  ] as const)('link to the node found there, given %s', async ([, format]) => {
    const a = await transports.start('a')
    const recorder = new Recorder(a)
    const b = await transports.start('b', { seeds: a.addresses.map(format) })
    new Recorder(b)
    await until('they are linked', () => recorder.isLinked(b.self))
  })

  test('are dialled until a node answers, and again after a lost link, whichever node answers', async () => {
    const first = await transports.start('first')
    const listen = [withoutPeer(first.addresses[0])]
    await transports.stop('first')
    const b = await transports.start('b', { seeds: listen })
    const recorder = new Recorder(b)
    await until('b was refused twice', () => transports.faults('b').length >= 2)
    new Recorder(await transports.start('first', { listen }))
    await until('b is linked', () => recorder.isLinked(first.self))
    await transports.stop('first')
    await until('b has noticed', () => !recorder.isLinked(first.self))
    const second = await transports.start('second', { listen })
    new Recorder(second)
    await until('b is linked to the other', () => recorder.isLinked(second.self))
    expect(recorder.linkEvents).toEqual([
      `linked ${first.self}`,
      `unlinked ${first.self}`,
      `linked ${second.self}`,
    ])
  })

  test('that are the node itself are dropped', async () => {
    const a = await transports.start('a')
    const listen = [withoutPeer(a.addresses[0])]
    await transports.stop('a')
    const again = await transports.start('a', { listen, seeds: listen })
    const recorder = new Recorder(again)
    await until('it has found itself', () => transports.faults('a').length > 0)
    expect(transports.faults('a')).toEqual([{ type: 'self-dialled', address: listen[0] }])
    expect(recorder.linkEvents).toEqual([])
  })

  test('that are invalid are an error at the start', async () => {
    await expect(transports.start('a', { seeds: ['somewhere'] })).rejects.toThrow(
      /seed "somewhere": it has no port/,
    )
  })

  test('that accept a connection but send nothing time out', async () => {
    const silent = await listenSilently()
    const { port } = silent.address() as { port: number }
    const a = await transports.start('a', { seeds: [`127.0.0.1:${port}`] })
    new Recorder(a)
    const failed = () => until('it has failed', () => transports.faults('a').length > 0)
    expect(await waitedMs(failed)).toBeLessThan(2_500)
    expect(transports.faults('a')[0]).toMatchObject({ type: 'dial-failed' })
    silent.close()
  })
})

test('a seed is not dialled if the node there has already connected', async () => {
  const a = await transports.start('a')
  const recorder = new Recorder(a)
  const toA = await Detour.open(portOf(a.addresses[0]))
  const b = await transports.start('b', { seeds: [toA.address] })
  const toB = await Detour.open(portOf(b.addresses[0]))
  a.join(toB.address)
  await until('a has connected', () => toB.isQuiet)
  // The delay of the seed does not pass during the handshake, however busy the machine is.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  new Recorder(b)
  while (!recorder.isLinked(b.self)) await nextTurn()
  b.addPeer(a.self, [`/ip4/127.0.0.1/tcp/${toA.port}`])
  await vi.advanceTimersByTimeAsync(EAGER_CONNECTION_DELAY_MS)
  vi.useRealTimers()
  await until('a has connected for gossipsub', () => toB.connections >= 2)
  await sleep(2 * DIAL_DELAY_MS)
  // The link, its witness, and a connection of libp2p.
  expect([toB.connections, toA.connections]).toEqual([3, 0])
  for (const detour of [toA, toB]) detour.close()
})

function listenSilently(): Promise<Server> {
  const server = createServer((socket) => socket.on('error', () => undefined).resume())
  return new Promise((resolve) => {
    server.listen(0, '127.0.0.1', () => resolve(server))
  })
}

const QUIET_MS = 1_000

/** Passes connections on to a port, and counts them. */
class Detour {
  connections = 0
  readonly #server: Server
  #lastByteMs = Number.POSITIVE_INFINITY

  private constructor(port: number) {
    this.#server = createServer((socket) => {
      this.connections += 1
      const target = connect(port, '127.0.0.1')
      for (const end of [socket, target]) {
        end.on('error', () => undefined)
        end.on('data', () => {
          this.#lastByteMs = performance.now()
        })
      }
      socket.pipe(target).pipe(socket)
    })
  }

  static async open(port: string): Promise<Detour> {
    const detour = new Detour(Number(port))
    await once(detour.#server.listen(0, '127.0.0.1'), 'listening')
    return detour
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  /** Whether bytes have passed, but none recently. */
  get isQuiet(): boolean {
    return performance.now() - this.#lastByteMs > QUIET_MS
  }

  close(): void {
    this.#server.close()
  }
}
