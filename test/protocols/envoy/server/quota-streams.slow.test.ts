import { once } from 'node:events'
import { type ClientHttp2Session, connect, constants, type Settings } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { gzipSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { BucketAction } from '../../../../src/protocols/envoy/quota-protocol.ts'
import { packMessage } from '../../../../src/protocols/envoy/server/grpc/message.ts'
import { GRPC_STATUSES } from '../../../../src/protocols/envoy/server/grpc/status.ts'
import {
  encodeFrame,
  FRAME_FLAGS,
  PREFACE,
  UINT31_MAX,
  uint32,
} from '../../../../src/protocols/envoy/server/http2/frame.ts'
import { encodeHeaders } from '../../../../src/protocols/envoy/server/http2/hpack/encode-headers.ts'
import { encodeSettings, SETTINGS } from '../../../../src/protocols/envoy/server/http2/settings.ts'
import {
  INCOMPLETE_BYTES_MAX,
  MESSAGE_TIMEOUT_MS,
  QUOTA_ACTIONS_MAX,
  QUOTA_REPORT_BYTES_MAX,
  QUOTA_STREAMS_MAX,
  QUOTA_UNSENT_BYTES_MAX,
} from '../../../../src/protocols/envoy/server/resource-limits.ts'
import { bucketOf, QuotaClient, STREAM_QUOTAS } from '../../../support/envoy/quotas/quota-client.ts'
import { encodeReport } from '../../../support/envoy/quotas/quota-messages.ts'
import { RecordingQuotas } from '../../../support/envoy/quotas/recording-quotas.ts'
import { RateLimitClient } from '../../../support/envoy/rate-limit-client.ts'
import { startRateLimitServer } from '../../../support/envoy/rate-limit-servers.ts'

const MIB = 1024 * 1024
const USAGE = { bucket: bucketOf('ann'), elapsedMs: 5_000, allowed: 3, denied: 2 }
const REPORT = { domain: 'shop', usages: [USAGE] }
const PACKED = packMessage(encodeReport(REPORT))
const HEADERS = { ':method': 'POST', ':path': STREAM_QUOTAS, 'content-type': 'application/grpc' }
const LARGE: BucketAction = { type: 'abandon', bucket: bucketOf('x'.repeat(MIB)) }

let quotas: RecordingQuotas
let started: Awaited<ReturnType<typeof startRateLimitServer>>

beforeEach(async () => {
  quotas = new RecordingQuotas()
  started = await startRateLimitServer(undefined, undefined, quotas)
})
afterEach(() => {
  vi.useRealTimers()
  // Not awaited: the clients of the test close after this.
  void started.server.close()
})

const poll = <Value>(read: () => Value) => expect.poll(read)

function openClient(url = started.url): QuotaClient {
  const client = new QuotaClient(url)
  onTestFinished(() => client.close())
  return client
}

function openSession(settings: Settings = {}): ClientHttp2Session {
  const session = connect(started.url, { settings, maxSessionMemory: 1_000 })
  onTestFinished(() => session.destroy())
  return session.on('error', () => undefined)
}

/** A stream that takes any bytes. */
function openStream(session = openSession()) {
  const stream = session.request(HEADERS).on('error', () => undefined)
  const status = new Promise<number>((resolve) => {
    for (const event of ['response', 'trailers']) {
      stream.on(event, (fields) => {
        if ('grpc-status' in fields) resolve(Number(fields['grpc-status']))
      })
    }
  })
  const write = (bytes: Buffer) => new Promise((resolve) => stream.write(bytes, resolve))
  return { stream: stream.resume(), status, write }
}

function prefixOf(length: number): Buffer {
  return Buffer.concat([Buffer.of(0), uint32(length)])
}

describe('a quota stream', () => {
  test('carries reports and actions, and repeats the first domain', async () => {
    const client = openClient()
    client.report([USAGE])
    client.report([USAGE], '')
    await poll(() => quotas.reports).toEqual([REPORT, REPORT])
    const actions = Array.from({ length: 10 * QUOTA_ACTIONS_MAX }, (_, at): BucketAction => {
      return { type: 'assign', bucket: bucketOf(`${at}`), forSeconds: 9, limit: 'deny' }
    })
    quotas.streams[0]?.send(actions)
    await poll(() => client.messages).toBe(10)
    expect(client.actions).toEqual(actions)
    expect(quotas.streams[0]?.address).toMatch(/^127\.0\.0\.1:\d+$/)
    client.end()
    expect(await client.ended).toBe('OK')
    expect(quotas.closed).toBe(1)
  })

  test('finds messages that are split over frames, or share one', async () => {
    const { write } = openStream()
    for (const byte of PACKED) await write(Buffer.of(byte))
    await write(Buffer.concat([PACKED, PACKED, PACKED.subarray(0, 9)]))
    await write(PACKED.subarray(9))
    await poll(() => quotas.reports).toEqual([REPORT, REPORT, REPORT, REPORT])
  })

  test('takes more bytes than all windows have', async () => {
    const client = openClient()
    for (let sent = 0; sent < 5; sent++) client.report([{ bucket: bucketOf('x'.repeat(5 * MIB)) }])
    await poll(() => quotas.reports.length).toBe(5)
  })

  test('outlasts the timeout of messages', async () => {
    vi.useFakeTimers({ toFake: ['setInterval'] })
    const { stream, write } = openStream()
    await once(stream, 'response')
    vi.advanceTimersByTime(3 * MESSAGE_TIMEOUT_MS)
    vi.useRealTimers()
    await write(PACKED)
    await poll(() => quotas.reports).toEqual([REPORT])
    expect(quotas.closed).toBe(0)
  })

  test('closes its session when the connection is lost, and then sends nothing', async () => {
    const session = openSession()
    await once(openStream(session).stream, 'response')
    session.destroy()
    await poll(() => quotas.closed).toBe(1)
    quotas.streams[0]?.send([LARGE])
    expect(started.defects).toEqual([])
  })

  test('is UNIMPLEMENTED without a service', async () => {
    const { server, url } = await startRateLimitServer()
    expect(await openClient(url).ended).toBe('UNIMPLEMENTED')
    await server.close()
  })

  test('ends when the server closes, also if its client does not read', async () => {
    const client = openClient()
    openStream(openSession({ initialWindowSize: 0 }))
    await poll(() => quotas.streams.length).toBe(2)
    for (const stream of quotas.streams) stream.send([{ type: 'abandon', bucket: USAGE.bucket }])
    const closed = started.server.close()
    expect(quotas.closed).toBe(2)
    expect(await client.ended).toBe('UNAVAILABLE')
    await closed
  })

  test.each(['open', 'onReport', 'onClose'] as const)('reports a defect in %s', async (method) => {
    quotas.defect = method
    const client = openClient()
    client.report([USAGE])
    client.end()
    expect(await client.ended).toBe(method === 'onClose' ? 'OK' : 'INTERNAL')
    expect(started.defects).toEqual([new Error(`a defect in ${method}`)])
    expect(quotas.closed).toBe(method === 'open' ? 0 : 1)
  })
})

test('a report can be compressed', async () => {
  const zipped = packMessage(gzipSync(encodeReport(REPORT))).fill(1, 0, 1)
  const stream = openSession().request({ ...HEADERS, 'grpc-encoding': 'gzip' })
  stream.on('error', () => undefined).end(Buffer.concat([zipped, PACKED]))
  await poll(() => quotas.reports).toEqual([REPORT, REPORT])
})

describe('bad input ends the stream', () => {
  const noDomain = packMessage(encodeReport({ domain: '', usages: [] }))
  test.each([
    ['no report', Buffer.concat([packMessage(Buffer.of(0x12, 9)), PACKED]), 'INTERNAL'],
    ['no domain', Buffer.concat([noDomain, PACKED]), 'INVALID_ARGUMENT'],
    ['a compressed message', Buffer.of(1, 0, 0, 0, 0), 'INTERNAL'],
    ['a message that is cut off', PACKED.subarray(0, 9), 'INTERNAL'],
    ['a message that is too long', prefixOf(QUOTA_REPORT_BYTES_MAX + 1), 'RESOURCE_EXHAUSTED'],
  ] as const)('%s', async (_, bytes, expected) => {
    const { stream, status } = openStream()
    stream.end(bytes)
    expect(await status).toBe(GRPC_STATUSES[expected])
    expect(quotas).toMatchObject({ reports: [], closed: 1 })
    expect(started.defects).toEqual([])
  })
})

describe('limits', () => {
  test('a stream too many is refused until another closes', async () => {
    const session = openSession()
    const [first] = Array.from({ length: QUOTA_STREAMS_MAX }, () => openStream(session))
    await poll(() => quotas.streams.length).toBe(QUOTA_STREAMS_MAX)
    expect(await openClient().ended).toBe('RESOURCE_EXHAUSTED')
    first?.stream.close()
    await poll(() => quotas.closed).toBe(1)
    openClient().report([USAGE])
    await poll(() => quotas.reports).toEqual([REPORT])
  })

  test('incomplete reports have limited memory, which is not that of other calls', async () => {
    const begun = Buffer.concat([prefixOf(QUOTA_REPORT_BYTES_MAX), Buffer.alloc(15 * MIB)])
    const length = INCOMPLETE_BYTES_MAX / QUOTA_REPORT_BYTES_MAX + 1
    const streams = Array.from({ length }, () => openStream())
    for (const { write } of streams) void write(begun)
    const first = await Promise.race(streams.map(({ status }) => status))
    expect(first).toBe(GRPC_STATUSES.RESOURCE_EXHAUSTED)
    const client = new RateLimitClient(started.url)
    onTestFinished(() => client.close())
    const descriptors = [{ entries: LARGE.bucket }]
    expect(await client.call({ domain: 'shop', descriptors })).toMatchObject({ overallCode: 'OK' })
  })

  test('a client that does not extend its window loses its stream', async () => {
    const { stream } = openStream(openSession({ initialWindowSize: 0 }))
    await once(stream, 'response')
    quotas.streams[0]?.send(new Array(QUOTA_UNSENT_BYTES_MAX / MIB + 1).fill(LARGE))
    expect(quotas.closed).toBe(0)
    await poll(() => stream.rstCode).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM)
    expect(quotas.closed).toBe(1)
  })

  test('a client with large windows that does not read loses its stream', async () => {
    const socket = connectTcp(Number(new URL(started.url).port), '127.0.0.1')
    onTestFinished(() => void socket.destroy())
    const frames = [
      encodeFrame('SETTINGS', 0, 0, encodeSettings({ [SETTINGS.INITIAL_WINDOW_SIZE]: UINT31_MAX })),
      encodeFrame('WINDOW_UPDATE', 0, 0, uint32(2 ** 30)),
      encodeFrame(
        'HEADERS',
        FRAME_FLAGS.END_HEADERS,
        1,
        encodeHeaders({ ':scheme': 'http', ...HEADERS }),
      ),
    ]
    socket.on('error', () => undefined).write(Buffer.concat([PREFACE, ...frames]))
    await poll(() => quotas.streams.length).toBe(1)
    for (let sent = 0; sent < 2 * QUOTA_UNSENT_BYTES_MAX; sent += MIB) {
      quotas.streams[0]?.send([LARGE])
      await new Promise(setImmediate)
    }
    expect(quotas.closed).toBe(1)
  })
})
