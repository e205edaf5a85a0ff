import { once } from 'node:events'
import { connect } from 'node:http2'
import { Duplex } from 'node:stream'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  type Frame,
  FrameParser,
} from '../../../../../../src/protocols/envoy/server/http2/frame.ts'
import { encodeHeaders } from '../../../../../../src/protocols/envoy/server/http2/hpack/encode-headers.ts'
import { HeaderDecoder } from '../../../../../../src/protocols/envoy/server/http2/hpack/header-decoder.ts'
import { ProtocolError } from '../../../../../../src/protocols/envoy/server/http2/protocol-error.ts'

const HEADERS_FRAME = 1

function decode(decoder: HeaderDecoder, block: Buffer): Record<string, string> {
  const headers: Record<string, string> = {}
  decoder.decode(block, ({ name, value }) => {
    headers[name] = value
  })
  return headers
}

/** Returns the header blocks that Node's client sends for these requests, in their order. */
async function encodeWithNode(requests: readonly Record<string, string>[]): Promise<Buffer[]> {
  const blocks: Buffer[] = []
  const parser = new FrameParser()
  const collect = ({ type, content }: Frame) => {
    if (type === HEADERS_FRAME) blocks.push(Buffer.from(content))
  }
  const connection = new Duplex({
    read() {
      // The server says nothing.
    },
    write(bytes, _encoding, done) {
      parser.parse(bytes, collect)
      done()
    },
  })
  const session = connect('http://localhost', { createConnection: () => connection })
  await once(session, 'connect')
  for (const headers of requests)
    session.request({ ':authority': 'localhost', ...headers }).on('error', () => undefined)
  await expect.poll(() => blocks).toHaveLength(requests.length)
  session.destroy()
  return blocks
}

const name = fc.stringMatching(/^x-[a-z0-9-]{1,20}$/)
const value = fc.stringMatching(/^[!-~][ -~]{0,60}[!-~]$/)
const headers = fc.dictionary(name, value, { maxKeys: 12, noNullPrototype: true })

test('headers of another implementation are read, with its tables and codes', async () => {
  await fc.assert(
    fc.property(fc.array(headers, { minLength: 1, maxLength: 20 }), async (requests) => {
      const decoder = new HeaderDecoder()
      const blocks = await encodeWithNode(requests)
      const decoded = blocks.map((block) => decode(decoder, block))
      const pseudo = {
        ':method': 'GET',
        ':scheme': 'http',
        ':authority': 'localhost',
        ':path': '/',
      }
      expect(decoded).toEqual(requests.map((request) => ({ ...pseudo, ...request })))
    }),
    { numRuns: 30 },
  )
})

test('encoded headers are read back', async () => {
  await fc.assert(
    fc.property(headers, fc.nat(100_000), (fields, length) => {
      const sent = { ...fields, long: 'x'.repeat(length) }
      expect(decode(new HeaderDecoder(), encodeHeaders(sent))).toEqual(sent)
    }),
  )
})

test('random bytes are headers or an error of the protocol', async () => {
  const decoder = new HeaderDecoder()
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
      try {
        decode(decoder, Buffer.from(bytes))
      } catch (error) {
        expect(error).toBeInstanceOf(ProtocolError)
      }
    }),
    { numRuns: 2_000 },
  )
})
