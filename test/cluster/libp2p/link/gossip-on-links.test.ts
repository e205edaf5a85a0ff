import { afterEach, expect, test, vi } from 'vitest'
import { GossipOnLinks } from '../../../../cluster/libp2p/link/gossip-on-links.ts'
import { Links } from '../../../../cluster/libp2p/link/links.ts'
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
  const recorder = new Recorder(await transports.start('peer', { seeds: sender.addresses }))
  await until('gossip arrives on the link', () => {
    sender.broadcast(Buffer.from('probe'))
    return onFrame.mock.calls.length > 0
  })
  const heard = () => recorder.frames.map(({ frame }) => Buffer.from(frame).toString())
  const broadcast = (text: string) => sender.broadcast(new TextEncoder().encode(text))
  return { onFrame, heard, broadcast }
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
  vi.spyOn(Links.prototype, 'isCongested').mockReturnValue(true)
  broadcast('around')
  await until('it has arrived', () => heard().includes('around'))
  expect(onFrame.mock.calls.filter(([, frame]) => contains(frame, 'around'))).toEqual([])
})
