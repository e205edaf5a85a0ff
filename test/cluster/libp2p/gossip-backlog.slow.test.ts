import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Links } from '../../../cluster/libp2p/link/links.ts'
import { Libp2pTransports, until } from '../../support/network/libp2p-transports.ts'
import { Recorder } from '../../support/network/transport-recorder.ts'

const FRAMES = 200
const PROBE = 0
const GOSSIP_INTERVAL_MS = 100
const transports = new Libp2pTransports()
// Only gossipsub carries broadcasts here, so the first one that arrives shows that it is ready.
beforeEach(() => void vi.spyOn(Links.prototype, 'peersWithoutGossip').mockReturnValue([]))
afterEach(async () => {
  await transports.stopAll()
  vi.restoreAllMocks()
})

/** Two linked transports. The peer has sent one frame to the sender. */
async function startPair() {
  const options = { gossipIntervalMs: GOSSIP_INTERVAL_MS }
  const sender = await transports.start('sender', options)
  const heardBySender = new Recorder(sender)
  const peer = await transports.start('peer', { ...options, seeds: sender.addresses })
  const heardByPeer = new Recorder(peer)
  const hasHeard = (content: number) => heardByPeer.frames.some(({ frame }) => frame[0] === content)
  await until('gossip arrives', () => {
    sender.broadcast(Uint8Array.of(1))
    return hasHeard(1)
  })
  await until('there is a link', () => heardByPeer.isLinked(sender.self))
  peer.send(sender.self, Uint8Array.of(0))
  await until('the peer has sent', () => heardBySender.frames.length === 1)
  return { sender, heardBySender, peer, hasHeard }
}

test('a peer that stops sending gets no gossip until it sends again', async () => {
  const { sender, heardBySender, peer, hasHeard } = await startPair()
  const silentAtMs = performance.now() + 10 * GOSSIP_INTERVAL_MS
  await until('the peer is silent', () => {
    sender.broadcast(Uint8Array.of(1))
    return performance.now() > silentAtMs
  })
  sender.broadcast(Uint8Array.of(2))
  peer.send(sender.self, Uint8Array.of(0))
  await until('the peer has sent again', () => heardBySender.frames.length === 2)
  await until('gossip arrives again', () => {
    peer.send(sender.self, Uint8Array.of(0))
    sender.broadcast(Uint8Array.of(3))
    return hasHeard(3)
  })
  expect(hasHeard(2)).toBe(false)
})

test('a node that was stalled sends gossip, although it has not heard its peers', async () => {
  const { sender, hasHeard } = await startPair()
  const stalledUntilMs = performance.now() + 3 * GOSSIP_INTERVAL_MS
  while (performance.now() < stalledUntilMs);
  sender.broadcast(Uint8Array.of(2))
  await until('gossip arrives', () => hasHeard(2))
})

test('a node does other work between the frames of a backlog', async () => {
  const sender = await transports.start('sender')
  new Recorder(sender)
  const receiver = await transports.start('receiver', { seeds: sender.addresses })
  let turn = 0
  let hasGossip = false
  /** The turn of the event loop in which each frame of the backlog arrived. */
  const turns: number[] = []
  receiver.attach({
    onFrame: (_from, frame) => {
      hasGossip = true
      // A probe may still be on its way when the backlog starts.
      if (frame[0] !== PROBE) turns.push(turn)
    },
    onLinkUp: () => undefined,
    onLinkDown: () => undefined,
    onConnectionRefused: () => undefined,
  })
  await until('gossip arrives', () => {
    sender.broadcast(Uint8Array.of(PROBE))
    return hasGossip
  })

  const countTurns = () => {
    turn += 1
    if (turns.length < FRAMES) setImmediate(countTurns)
  }
  countTurns()
  for (let number = 1; number <= FRAMES; number++) sender.broadcast(Uint8Array.of(number))
  await until('all frames have arrived', () => turns.length >= FRAMES)
  expect(new Set(turns).size).toBe(FRAMES)
})
