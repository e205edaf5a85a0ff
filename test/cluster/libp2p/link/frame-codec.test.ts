import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  encodeFrame,
  FrameDecoder,
  OversizeFrameError,
} from '../../../../cluster/libp2p/link/frame-codec.ts'

const BYTES_MAX = 300

function* decode(decoder: FrameDecoder, chunk: Uint8Array): Generator<Uint8Array> {
  decoder.push(chunk)
  for (let frame = decoder.next(); frame !== undefined; frame = decoder.next()) yield frame
}

describe('frames on a byte stream', () => {
  test('are decoded unchanged, however the bytes are split', async () => {
    const frames = fc.array(fc.uint8Array({ maxLength: BYTES_MAX, size: 'max' }))
    const cuts = fc.iterator(fc.nat({ max: 400 }))
    await fc.assert(
      fc.property(frames, cuts, (sent, sizes) => {
        const bytes = Buffer.concat(sent.map((frame) => encodeFrame(frame)))
        const decoder = new FrameDecoder(BYTES_MAX)
        const received: Uint8Array[] = []
        for (let at = 0; at < bytes.byteLength;) {
          const size = sizes.next().value ?? 1
          received.push(...decode(decoder, bytes.subarray(at, at + size)))
          at += size
        }
        expect(received).toEqual(sent)
      }),
    )
  })

  test('have a big-endian length prefix', () => {
    expect([...encodeFrame(new Uint8Array(258))].slice(0, 5)).toEqual([0, 0, 1, 2, 0])
  })

  test('keep their kind, and gossip has the same limit', () => {
    const kinds = ['gossip', 'message', 'gossip'] as const
    const bytes = Buffer.concat(kinds.map((kind) => encodeFrame(new Uint8Array(BYTES_MAX), kind)))
    const decoder = new FrameDecoder(BYTES_MAX)
    expect(Array.from(decode(decoder, bytes), () => decoder.kind)).toEqual(kinds)
    const large = encodeFrame(new Uint8Array(BYTES_MAX + 1), 'gossip')
    expect(() => [...decode(decoder, large)]).toThrow(OversizeFrameError)
  })

  test('above the limit are an error as soon as the length is known', () => {
    const decoder = new FrameDecoder(BYTES_MAX)
    expect([...decode(decoder, Uint8Array.of(0, 0, 1))]).toEqual([])
    expect(() => [...decode(decoder, Uint8Array.of(0x2d))]).toThrow(OversizeFrameError)
  })

  test('before an error are still delivered', () => {
    const decoder = new FrameDecoder(BYTES_MAX)
    const frames = decode(decoder, Uint8Array.of(0, 0, 0, 1, 5, 0xff, 0xff, 0xff, 0xff, 1, 2))
    expect(frames.next().value).toEqual(Uint8Array.of(5))
    expect(() => frames.next()).toThrow('a frame of 4294967295 bytes was announced')
  })
})
