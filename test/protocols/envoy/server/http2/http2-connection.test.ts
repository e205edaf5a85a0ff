import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  encodeFrame,
  FRAME_FLAGS,
  type Frame,
  FrameParser,
  PREFACE,
  uint32,
} from '../../../../../src/protocols/envoy/server/http2/frame.ts'
import { encodeHeaders } from '../../../../../src/protocols/envoy/server/http2/hpack/encode-headers.ts'
import { Http2Connection } from '../../../../../src/protocols/envoy/server/http2/http2-connection.ts'
import type { Http2Stream } from '../../../../../src/protocols/envoy/server/http2/http2-stream.ts'
import {
  encodeSettings,
  SETTINGS,
} from '../../../../../src/protocols/envoy/server/http2/settings.ts'
import {
  CONCURRENT_STREAMS_MAX,
  INCOMPLETE_BYTES_MAX,
  MESSAGE_BYTES_MAX,
} from '../../../../../src/protocols/envoy/server/resource-limits.ts'
import { HEADER_BYTES_MAX } from '../../../../../src/protocols/server/resource-limits.ts'

const { ACK, END_HEADERS, END_STREAM } = FRAME_FLAGS
const REQUEST = encodeHeaders({ ':method': 'POST', ':scheme': 'http', ':path': '/' })
const STATUS = encodeHeaders({ ':status': 200 })
const TRAILERS = encodeHeaders({ 'grpc-status': 0 })
const NAMES = [
  ...['DATA', 'HEADERS', 'PRIORITY', 'RST_STREAM', 'SETTINGS', 'PUSH_PROMISE', 'PING', 'GOAWAY'],
  ...['WINDOW_UPDATE', 'CONTINUATION'],
]

/** A connection with a client that can send any frames. */
class Exchange {
  readonly requests: Http2Stream[] = []
  readonly incomplete = { bytes: 0 }
  readonly connection: Http2Connection
  hasEnded = false
  #sent: Buffer[] = []

  constructor() {
    this.connection = new Http2Connection({
      send: (bytes) => this.#sent.push(bytes),
      end: () => {
        this.hasEnded = true
      },
      onRequest: (stream) => this.requests.push(stream),
      incomplete: this.incomplete,
    })
    this.receive(PREFACE, encodeFrame('SETTINGS', 0, 0, Buffer.alloc(0)))
    this.takeAnswers()
  }

  receive(...frames: readonly Buffer[]): void {
    this.connection.receive(Buffer.concat(frames))
  }

  open(id: number, flags = END_HEADERS | END_STREAM): void {
    this.receive(encodeFrame('HEADERS', flags, id, REQUEST))
  }

  /** What the server has sent since the last call, such as `HEADERS 1`. */
  takeAnswers(): string[] {
    const names: string[] = []
    const sent = Buffer.concat([PREFACE, ...this.#sent])
    this.#sent = []
    new FrameParser().parse(sent, ({ type, streamId, content }: Frame) => {
      const detail = type === 0 ? ` ${content.length} bytes` : ''
      names.push(`${NAMES[type]} ${streamId}${detail}`)
    })
    return names
  }
}

describe('an answer', () => {
  test('is sent at once if the client accepts it', () => {
    const exchange = new Exchange()
    exchange.open(1)
    exchange.requests[0]?.respond(STATUS, Buffer.alloc(100), TRAILERS)
    expect(exchange.takeAnswers()).toEqual(['HEADERS 1', 'DATA 1 100 bytes', 'HEADERS 1'])
  })

  test('waits for the window of its stream', () => {
    const exchange = new Exchange()
    const settings = encodeSettings({ [SETTINGS.INITIAL_WINDOW_SIZE]: 10 })
    exchange.receive(encodeFrame('SETTINGS', 0, 0, settings))
    exchange.open(1)
    exchange.requests[0]?.respond(STATUS, Buffer.alloc(25), TRAILERS)
    expect(exchange.takeAnswers()).toEqual(['SETTINGS 0', 'HEADERS 1', 'DATA 1 10 bytes'])
    exchange.receive(encodeFrame('WINDOW_UPDATE', 0, 1, uint32(10)))
    expect(exchange.takeAnswers()).toEqual(['DATA 1 10 bytes'])
    const larger = encodeSettings({ [SETTINGS.INITIAL_WINDOW_SIZE]: 20 })
    exchange.receive(encodeFrame('SETTINGS', 0, 0, larger))
    expect(exchange.takeAnswers()).toEqual(['SETTINGS 0', 'DATA 1 5 bytes', 'HEADERS 1'])
  })

  test('waits for the window of the connection', () => {
    const exchange = new Exchange()
    for (const id of [1, 3]) exchange.open(id)
    for (const request of exchange.requests) request.respond(STATUS, Buffer.alloc(60_000), TRAILERS)
    const sent = exchange.takeAnswers()
    expect(sent.filter((frame) => frame === 'HEADERS 1')).toHaveLength(2)
    expect(sent.at(-1)).toBe('DATA 3 5535 bytes')
    exchange.receive(encodeFrame('WINDOW_UPDATE', 0, 0, uint32(60_000)))
    expect(exchange.takeAnswers().at(-1)).toBe('HEADERS 3')
  })

  test('is not sent after the client has cancelled', () => {
    const exchange = new Exchange()
    exchange.open(1)
    exchange.receive(encodeFrame('RST_STREAM', 0, 1, uint32(8)))
    exchange.requests[0]?.respond(STATUS, Buffer.alloc(1), TRAILERS)
    expect(exchange.takeAnswers()).toEqual([])
  })
})

describe('a body', () => {
  test('that continues after its end resets the stream, unless it is answered already', () => {
    const exchange = new Exchange()
    for (const id of [1, 3]) exchange.open(id)
    exchange.requests[1]?.respond(STATUS, Buffer.alloc(1), TRAILERS)
    exchange.takeAnswers()
    exchange.receive(...[1, 3].map((id) => encodeFrame('DATA', END_STREAM, id, Buffer.alloc(1))))
    expect(exchange.takeAnswers()).toEqual(['RST_STREAM 1'])
  })

  const part = Buffer.alloc(16_384, 'x')

  test('may arrive in parts, of which none keeps other bytes in memory', () => {
    const exchange = new Exchange()
    exchange.open(1, END_HEADERS)
    exchange.receive(encodeFrame('DATA', 0, 1, Buffer.from('ab')))
    expect(exchange.incomplete.bytes).toBeGreaterThan(0)
    exchange.receive(encodeFrame('DATA', END_STREAM, 1, Buffer.from('cd')))
    expect(exchange.requests[0]?.body.take().toString()).toBe('abcd')
    expect(exchange.incomplete.bytes).toBe(0)
  })

  test('that is too long is passed on before its end', () => {
    const exchange = new Exchange()
    exchange.open(1, END_HEADERS)
    for (let sent = 0; sent <= MESSAGE_BYTES_MAX; sent += part.length)
      exchange.receive(encodeFrame('DATA', 0, 1, part))
    expect(exchange.requests[0]?.body.length).toBeGreaterThan(MESSAGE_BYTES_MAX)
    exchange.requests[0]?.respondWithHeaders(STATUS)
    expect(exchange.takeAnswers().slice(-2)).toEqual(['HEADERS 1', 'RST_STREAM 1'])
    exchange.receive(encodeFrame('DATA', END_STREAM, 1, part))
    expect(exchange.hasEnded).toBe(false)
    expect(exchange.incomplete.bytes).toBe(0)
  })

  test('fails if all bodies take too much memory', () => {
    const exchange = new Exchange()
    exchange.incomplete.bytes = INCOMPLETE_BYTES_MAX
    exchange.open(1, END_HEADERS)
    exchange.receive(encodeFrame('DATA', 0, 1, part))
    expect(exchange.requests[0]?.bodyFailure).toBe('no_memory')
  })

  test('fails if it does not arrive', () => {
    const exchange = new Exchange()
    exchange.open(1, END_HEADERS)
    exchange.connection.expireBodies()
    expect(exchange.requests).toEqual([])
    exchange.connection.expireBodies()
    expect(exchange.requests[0]?.bodyFailure).toBe('late')
  })
})

describe('a client', () => {
  test('gets no more streams than it may open', () => {
    const exchange = new Exchange()
    for (let index = 0; index <= CONCURRENT_STREAMS_MAX; index++) exchange.open(2 * index + 1)
    expect(exchange.requests).toHaveLength(CONCURRENT_STREAMS_MAX)
    expect(exchange.takeAnswers()).toEqual([`RST_STREAM ${2 * CONCURRENT_STREAMS_MAX + 1}`])
  })

  test.each([
    ['too long', encodeHeaders({ a: 'x'.repeat(2 * HEADER_BYTES_MAX) })],
    ['large when decoded', Buffer.from(bomb(), 'latin1')],
  ])('loses only the call whose headers are %s', (_, fields) => {
    const exchange = new Exchange()
    exchange.open(1)
    // The last field enters the table, and the next call refers to it.
    const block = Buffer.concat([REQUEST, fields, Buffer.from('\x40\x01b\x01c', 'latin1')])
    for (let at = 0; at < block.length; at += 16_384) {
      const flags = at + 16_384 >= block.length ? END_HEADERS : 0
      const part = block.subarray(at, at + 16_384)
      exchange.receive(encodeFrame(at === 0 ? 'HEADERS' : 'CONTINUATION', flags, 3, part))
    }
    const next = Buffer.concat([REQUEST, Buffer.of(0xbe)])
    exchange.receive(encodeFrame('HEADERS', END_HEADERS | END_STREAM, 5, next))
    expect([exchange.takeAnswers(), exchange.hasEnded]).toEqual([['RST_STREAM 3'], false])
    expect(exchange.requests.map(({ headers }) => headers.get('b'))).toEqual([undefined, 'c'])
  })

  test.each([
    ['more than a megabyte of headers', [['HEADERS', 0, 'x'.repeat(16_384)], ...continuations(64)]],
    [
      'headers without end',
      [['HEADERS', 0, ''], ...Array.from({ length: 64 }, () => ['CONTINUATION', 0, ''] as const)],
    ],
  ] as const)('is disconnected if it sends %s', (_, frames) => {
    const exchange = new Exchange()
    for (const [type, flags, content] of frames)
      exchange.receive(encodeFrame(type, flags, 1, Buffer.from(content, 'latin1')))
    expect([exchange.takeAnswers(), exchange.hasEnded]).toEqual([['GOAWAY 0'], true])
  })

  test('keeps its calls when the connection closes', () => {
    const exchange = new Exchange()
    exchange.open(1)
    exchange.connection.announceClose()
    exchange.open(3)
    exchange.connection.close()
    exchange.open(5)
    expect(exchange.requests.map(({ id }) => id)).toEqual([1, 3])
    for (const request of exchange.requests) {
      expect(exchange.hasEnded).toBe(false)
      request.respondWithHeaders(STATUS)
    }
    expect(exchange.hasEnded).toBe(true)
  })

  test('keeps them if it has sent a whole new call before it learns of the close', () => {
    const exchange = new Exchange()
    exchange.open(1)
    exchange.connection.close()
    exchange.takeAnswers()
    exchange.open(3, END_HEADERS)
    exchange.receive(encodeFrame('DATA', END_STREAM, 3, Buffer.from('body')))
    exchange.receive(encodeFrame('RST_STREAM', 0, 3, uint32(8)))
    exchange.requests[0]?.respondWithHeaders(STATUS)
    expect(exchange.takeAnswers()).toEqual(['HEADERS 1'])
  })

  test('that does not answer a ping is known', () => {
    const { connection } = new Exchange()
    expect([connection.ping(), connection.ping()]).toEqual([true, false])
    connection.receive(encodeFrame('PING', ACK, 0, Buffer.alloc(8)))
    expect(connection.ping()).toBe(true)
  })

  test('can send anything without harm', async () => {
    const frame = fc
      .tuple(fc.nat(10), fc.nat(255), fc.nat(7), fc.uint8Array({ maxLength: 40 }))
      .map(([type, flags, id, content]) => {
        const bytes = encodeFrame('DATA', flags, id, content)
        bytes[3] = type
        return bytes
      })
    const request = fc.nat(3).map((id) => encodeFrame('HEADERS', END_HEADERS, 2 * id + 1, REQUEST))
    await fc.assert(
      fc.property(fc.array(fc.oneof(frame, request), { maxLength: 30 }), (frames) => {
        const exchange = new Exchange()
        exchange.receive(...frames)
        for (const stream of exchange.requests) stream.respond(STATUS, Buffer.alloc(9), TRAILERS)
        exchange.connection.close()
        exchange.connection.onLost()
        for (const { isClosed } of exchange.requests) expect(isClosed).toBe(true)
        expect(exchange.incomplete.bytes).toBe(0)
      }),
      { numRuns: 2_000 },
    )
  })
})

function continuations(count: number) {
  return Array.from({ length: count }, () => ['CONTINUATION', 0, 'x'.repeat(16_384)] as const)
}

/** One long field in the table, and many references to it. */
function bomb(): string {
  const value = 'x'.repeat(100)
  const field = `\x40\x01a${String.fromCharCode(value.length)}${value}`
  return field + '\xbe'.repeat(HEADER_BYTES_MAX / value.length)
}
