import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { encodeFrame, OversizeFrameError } from '../../../../cluster/libp2p/link/frame-codec.ts'
import { SendQueueFullError } from '../../../../cluster/libp2p/link/peer-channel.ts'
import { PeerSocket } from '../../../../cluster/libp2p/link/peer-socket.ts'
import {
  KEEPALIVE_ANSWER_INTERVALS,
  KEEPALIVES_MISSED_MAX,
} from '../../../../cluster/libp2p/resource-limits.ts'
import { FRAME_BYTES_MAX } from '../../../../cluster/wire/resource-limits.ts'
import { until } from '../../../support/network/libp2p-transports.ts'

const sockets: Socket[] = []

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy()
})

async function pair(): Promise<[Socket, Socket]> {
  const server = createServer({ noDelay: true }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const near = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [far] = (await once(server, 'connection')) as [Socket]
  server.close()
  sockets.push(near, far)
  return [near, far]
}

describe('a peer socket', () => {
  test('writes the frames of one turn together, and those of the next turn without waiting', async () => {
    const [near, far] = await pair()
    const written = vi.spyOn(near, '_writev' as never)
    const received: Uint8Array[] = []
    void new PeerSocket(far).run((frame) => received.push(frame))
    const peerSocket = new PeerSocket(near)
    for (const byte of [1, 2, 3]) expect(peerSocket.send(Uint8Array.of(byte))).toBe(true)
    await until('they have come', () => received.length === 3)
    expect(received).toEqual([1, 2, 3].map((byte) => Uint8Array.of(byte)))
    expect(written).toHaveBeenCalledTimes(1)
  })

  test('fails for a frame above the limit, before it is read', async () => {
    const [near, far] = await pair()
    const received: Uint8Array[] = []
    const ended = new PeerSocket(far).run((frame) => received.push(frame))
    near.write(encodeFrame(Uint8Array.of(7)))
    near.write(Uint8Array.of(0xff, 0xff, 0xff, 0xff, 1, 2, 3))
    expect(await ended).toBeInstanceOf(OversizeFrameError)
    expect(received).toEqual([Uint8Array.of(7)])
  })

  test('fails if too much data is queued for a peer that does not read', async () => {
    const [near] = await pair()
    const peerSocket = new PeerSocket(near)
    const ended = peerSocket.run(() => undefined)
    const frame = new Uint8Array(FRAME_BYTES_MAX)
    let sent = 0
    while (peerSocket.send(frame)) sent += 1
    expect(sent).toBe(63)
    expect(await ended).toBeInstanceOf(SendQueueFullError)
    expect(peerSocket.send(Uint8Array.of(1))).toBe(false)
  })

  test('sends everything before it closes, and receives frames until then', async () => {
    const [near, far] = await pair()
    const [atNear, atFar]: [number[], number[]] = [[], []]
    const peerSocket = new PeerSocket(near)
    const ended = peerSocket.run((frame) => atNear.push(frame.byteLength))
    const other = new PeerSocket(far)
    const otherEnded = other.run((frame) => atFar.push(frame.byteLength))
    for (let size = 1; size <= 20; size++) peerSocket.send(new Uint8Array(1_000 * size))
    other.send(Uint8Array.of(1))
    const closed = peerSocket.close()
    expect(peerSocket.send(Uint8Array.of(1))).toBe(false)
    await closed
    expect(await Promise.all([ended, otherEnded])).toEqual([undefined, undefined])
    expect(atFar).toHaveLength(20)
    expect(atNear).toEqual([1])
  })
})

describe('the other end of a peer socket', () => {
  test('is read again after a pause', async () => {
    const [near, far] = await pair()
    const received: number[] = []
    const peerSocket = new PeerSocket(far)
    void peerSocket.run((frame) => received.push(frame[0] as number))
    const pausedMs = performance.now()
    peerSocket.pause(100)
    near.write(encodeFrame(Uint8Array.of(5)))
    await until('it has come', () => received.length === 1)
    expect(performance.now() - pausedMs).toBeGreaterThan(95)
  })

  test('delivers no frames during a pause, even if they have been read', async () => {
    const [near, far] = await pair()
    const receivedMs: number[] = []
    const peerSocket = new PeerSocket(far)
    void peerSocket.run(() => {
      receivedMs.push(performance.now())
      peerSocket.pause(50)
    })
    near.write(Buffer.concat([1, 2, 3].map((byte) => encodeFrame(Uint8Array.of(byte)))))
    await until('all are told', () => receivedMs.length === 3)
    const [first = 0, second = 0, third = 0] = receivedMs
    expect(second - first).toBeGreaterThan(45)
    expect(third - second).toBeGreaterThan(45)
  })

  test('answers a frame with a keepalive, which is no frame, and is closed if it does not', async () => {
    const [near, far] = await pair()
    const received: Uint8Array[] = []
    const peerSocket = new PeerSocket(near)
    const ended = peerSocket.run((frame) => received.push(frame))
    const other = new PeerSocket(far)
    void other.run((frame) => received.push(frame))
    const check = ({ keepalive }: PeerSocket, intervals: number) => {
      for (let interval = 0; interval < intervals; interval++) keepalive.check()
    }
    peerSocket.send(Uint8Array.of(1))
    await until('the frame arrives', () => received.length > 0)
    check(other, KEEPALIVE_ANSWER_INTERVALS)
    await until('the keepalive arrives', () => near.bytesRead > 0)
    check(peerSocket, 2 * KEEPALIVES_MISSED_MAX)
    expect(received).toEqual([Uint8Array.of(1)])

    expect(peerSocket.send(Uint8Array.of(2))).toBe(true)
    check(peerSocket, KEEPALIVES_MISSED_MAX + 1)
    expect(await ended).toEqual(new Error('nothing has been heard of the peer for 12.5 s'))
  })

  test('is closed without an error on request', async () => {
    const [near, far] = await pair()
    const peerSocket = new PeerSocket(near)
    const ended = peerSocket.run(() => undefined)
    const otherEnded = new PeerSocket(far).run(() => undefined)
    peerSocket.abort(undefined)
    expect(await ended).toBeUndefined()
    await otherEnded
  })
})
