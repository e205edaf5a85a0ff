import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { encodeFrame } from '../../../../cluster/libp2p/link/frame-codec.ts'
import {
  KEEPALIVE_INTERVAL_MS,
  KEEPALIVES_MISSED_MAX,
} from '../../../../cluster/libp2p/resource-limits.ts'
import { FRAMES, HostilePeers, orderedIdentities } from '../../../support/network/hostile-peer.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

describe('a link', () => {
  const transports = new Libp2pTransports()
  const hostiles = new HostilePeers()
  afterEach(() => Promise.all([transports.stopAll(), hostiles.stopAll()]))

  test('between two nodes is direct', async () => {
    const a = await transports.start('a')
    const b = await transports.start('b', { seeds: a.addresses })
    const [atA, atB] = [new Recorder(a), new Recorder(b)]
    await until('they are linked', () => atA.isLinked(b.self) && atB.isLinked(a.self))
    expect([...transports.faults('a'), ...transports.faults('b')]).toEqual([])
  })

  test.each(['peer', 'node'])(
    'is a stream of libp2p if the peer knows no direct links, and the %s dials',
    async (dialler) => {
      const [low, high] = await orderedIdentities()
      const node = await transports.start('node', { privateKey: low })
      const recorder = new Recorder(node)
      const peer = await hostiles.start(high)
      if (dialler === 'peer') await peer.dial(multiaddr(node.addresses[0]))
      else node.join(String(peer.services.listening.current()[0]))
      await until('it is linked', () => recorder.linkEvents.length === 1)
      expect(peer.getConnections().map(({ status }) => status)).toEqual(['open'])
      expect(transports.faults('node')).toContainEqual({
        type: 'no-direct-link',
        peer: String(peer.peerId),
      })
    },
  )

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
