import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect as connectHttp2 } from 'node:http2'
import { get } from 'node:https'
import { connect } from 'node:net'
import { promisify } from 'node:util'
import { compressionAlgorithms } from '@grpc/grpc-js'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import {
  DESCRIPTORS_MAX,
  HTTP2_PING_INTERVAL_MS,
  MESSAGE_BYTES_MAX,
} from '../../../../src/protocols/envoy/server/resource-limits.ts'
import { readCertificate } from '../../../../src/protocols/server/auth/certificate.ts'
import { RateLimitClient, SHOULD_RATE_LIMIT } from '../../../support/envoy/rate-limit-client.ts'
import { encodeMessage } from '../../../support/envoy/rate-limit-protocol.ts'
import { startRateLimitServer } from '../../../support/envoy/rate-limit-servers.ts'
import { Authority } from '../../../support/network/certificates.ts'

const ANN = { entries: [{ key: 'user', value: 'ann' }] }

type Started = Awaited<ReturnType<typeof startRateLimitServer>>
let started: Started
let client: RateLimitClient

beforeAll(async () => {
  started = await startRateLimitServer()
  client = new RateLimitClient(started.url)
})
afterEach(() => {
  started.service.isServing = true
  started.draining.active = false
})
afterAll(async () => {
  client.close()
  await started.server.close()
})

describe('ShouldRateLimit', () => {
  test('answers each descriptor', async () => {
    const request = { domain: 'shop', descriptors: [ANN, ANN] }
    const currentLimit = { requestsPerUnit: 5, unit: 'MINUTE' }
    const status = {
      code: 'OK',
      currentLimit,
      limitRemaining: 4,
      durationUntilReset: { seconds: 7 },
    }
    expect(await client.call(request)).toEqual({ overallCode: 'OK', statuses: [status, status] })
  })

  test('passes on how long the client waits', async () => {
    await client.call({ domain: 'shop', descriptors: [ANN] }, 60_000)
    const { timeoutMs } = started.service.requests.at(-1) ?? {}
    expect(timeoutMs).toBeGreaterThan(30_000)
    expect(timeoutMs).toBeLessThanOrEqual(60_000)
  })

  test('answers a thousand calls at a time on one connection', async () => {
    const calls = Array.from({ length: 1_000 }, () => client.call({ domain: 'slow' }))
    await expect.poll(() => started.service.waiting).toBe(1_000)
    started.service.release()
    for (const answer of await Promise.all(calls)) expect(answer).toEqual({ overallCode: 'OK' })
  })

  test('answers a call that is split into many frames', async () => {
    const value = 'x'.repeat(MESSAGE_BYTES_MAX - 100)
    const descriptors = [{ entries: [{ key: 'user', value }] }]
    expect(await client.call({ domain: 'shop', descriptors })).toMatchObject({ overallCode: 'OK' })
    expect(started.service.requests.at(-1)?.request.descriptors).toMatchObject(descriptors)
  })

  test('survives a client that cancels', async () => {
    const cancelled = await client.call({ domain: 'slow' }, 50)
    expect(cancelled).toMatchObject({ error: 'DEADLINE_EXCEEDED' })
    started.service.release()
    expect(await client.call({ domain: 'shop' })).toEqual({ overallCode: 'OK' })
  })

  test('passes on the error of the service, in any language', async () => {
    const answer = await client.call({ domain: '' })
    expect(answer).toEqual({ error: 'UNKNOWN', details: 'the domain is empty – 100 %' })
  })

  test('hides a defect from clients, and reports it', async () => {
    const answer = await client.call({ domain: 'defect' })
    expect(answer).toEqual({ error: 'INTERNAL', details: 'the node failed to answer' })
    expect(started.defects.splice(0)).toEqual([new Error('a defect')])
  })

  test('refuses messages that are malformed, too long or have too many descriptors', async () => {
    const malformed = await client.send(SHOULD_RATE_LIMIT, Buffer.from('ffffffffff', 'hex'))
    expect(malformed).toMatchObject({ error: 'INTERNAL' })
    const long = await client.call({ domain: 'x'.repeat(5_000_000) })
    expect(long).toMatchObject({ error: 'RESOURCE_EXHAUSTED' })
    const descriptors = Array.from({ length: DESCRIPTORS_MAX + 1 }, () => ANN)
    const many = await client.call({ domain: 'shop', descriptors })
    expect(many).toMatchObject({ error: 'RESOURCE_EXHAUSTED' })
    expect(await client.call({ domain: 'shop' })).toEqual({ overallCode: 'OK' })
  })

  test.each([
    ['gzip', 'shop', { overallCode: 'OK' }],
    ['gzip', 'x'.repeat(MESSAGE_BYTES_MAX), { error: 'RESOURCE_EXHAUSTED' }],
    ['deflate', 'shop', { error: 'UNIMPLEMENTED' }],
  ] as const)(
    'reads only gzip, up to the usual size: %s, case %#',
    async (name, domain, answer) => {
      const zipping = new RateLimitClient(started.url, undefined, {
        'grpc.default_compression_algorithm': compressionAlgorithms[name],
      })
      expect(await zipping.call({ domain })).toMatchObject(answer)
      zipping.close()
    },
  )

  test('says that reflection is unimplemented while its stream is open', async () => {
    const session = connectHttp2(started.url)
    const call = session.request({
      ':method': 'POST',
      ':path': '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
      'content-type': 'application/grpc',
    })
    const [answer] = await once(call, 'response')
    expect(answer['grpc-status']).toBe('12')
    session.destroy()
  })

  test.each(['/envoy.service.ratelimit.v3.RateLimitService/Nope', '/a', '/constructor'])(
    'is the only method: %s is unimplemented',
    async (method) => {
      expect(await client.send(method, Buffer.alloc(0))).toMatchObject({ error: 'UNIMPLEMENTED' })
    },
  )
})

test.each([
  ['low', 'low'],
  [' High ', 'high'],
  ['urgent', 'normal'],
  [undefined, 'normal'],
])('passes on the priority %j as %s', async (sent, priority) => {
  const metadata = sent === undefined ? {} : { 'weir-priority': sent }
  await client.call({ domain: 'shop', descriptors: [ANN] }, 10_000, metadata)
  expect(started.service.requests.at(-1)).toMatchObject({ priority })
})

describe('a call that is not as gRPC defines it', () => {
  const shop = encodeMessage('RateLimitRequest', { domain: 'shop' })
  const frame = (message: Buffer, compressed = 0) => {
    const prefix = Buffer.from([compressed, 0, 0, 0, message.length])
    return Buffer.concat([prefix, message])
  }

  test.each([
    ['no message', Buffer.alloc(0), {}, '12'],
    ['two messages', Buffer.concat([frame(shop), frame(shop)]), {}, '12'],
    ['half a prefix', Buffer.alloc(3), {}, '13'],
    ['half a message', frame(shop).subarray(0, -1), {}, '13'],
    ['a compressed message without its encoding', frame(shop, 1), {}, '13'],
    ['a message that is not gzip', frame(shop, 1), { 'grpc-encoding': 'gzip' }, '13'],
    ['a malformed timeout', frame(shop), { 'grpc-timeout': '20 ms' }, '13'],
  ])('fails with %s', async (_, body, headers, status) => {
    const session = connectHttp2(started.url)
    const call = session.request({
      ':method': 'POST',
      ':path': SHOULD_RATE_LIMIT,
      'content-type': 'application/grpc+proto',
      ...headers,
    })
    call.end(body)
    const [answer] = await once(call, 'response')
    expect([answer[':status'], answer['grpc-status']]).toEqual([200, status])
    session.close()
  })
})

describe('health', () => {
  test('is SERVING as long as the service is, and the node is not draining', async () => {
    const { service, draining } = started
    expect(await client.health('ratelimit')).toEqual({ status: 'SERVING' })
    expect(await client.health('')).toEqual({ status: 'SERVING' })
    expect(await client.health('other')).toMatchObject({ error: 'NOT_FOUND' })
    service.isServing = false
    expect(await client.health('')).toEqual({ status: 'NOT_SERVING' })
    service.isServing = true
    draining.active = true
    expect(await client.health('ratelimit')).toEqual({ status: 'NOT_SERVING' })
  })

  test('can be watched', async () => {
    const statuses: unknown[] = []
    const cancel = client.watchHealth('ratelimit', (status) => statuses.push(status))
    await expect.poll(() => statuses).toEqual(['SERVING'])
    started.draining.active = true
    await expect.poll(() => statuses).toEqual(['SERVING', 'NOT_SERVING'])
    cancel()
  })
})

describe('HTTP/1 at the same port', () => {
  const post = (body: string) => fetch(`${started.url}/json`, { method: 'POST', body })

  test('keeps the bytes of a value that is not UTF-8', async () => {
    const descriptors = [{ entries: [{ key: 'user', value: 'jörg' }] }]
    const body = Buffer.from(JSON.stringify({ domain: 'shop', descriptors }), 'latin1')
    await (await fetch(`${started.url}/json`, { method: 'POST', body })).text()
    const [descriptor] = started.service.requests.at(-1)?.request.descriptors ?? []
    expect(descriptor?.entries).toEqual([{ key: 'user', value: 'j\udcf6rg' }])
  })

  test('answers /json', async () => {
    const request = { domain: 'shop', hits_addend: 1, descriptors: [{ ...ANN, hitsAddend: '2' }] }
    const answer = await post(JSON.stringify(request))
    expect([answer.status, answer.headers.get('content-type')]).toEqual([200, 'application/json'])
    const currentLimit = { requestsPerUnit: 5, unit: 'MINUTE' }
    expect(await answer.json()).toEqual({
      overallCode: 'OK',
      statuses: [{ code: 'OK', currentLimit, limitRemaining: 4, durationUntilReset: '7s' }],
    })
    const { request: received } = started.service.requests.at(-1) ?? {}
    expect(received).toEqual({
      domain: 'shop',
      hitsAddend: 1,
      descriptors: [{ ...ANN, hitsAddend: 2 }],
    })
    expect((await post('{"domain": "over"}')).status).toBe(429)
  })

  test.each([
    ['{', 'the body is not JSON'],
    ['{"domain": "shop", "colour": 1}', 'the body has the unknown field "colour"'],
    ['{"domain": 5}', 'the body.domain must be a text'],
    ['{"descriptors": [{"entries": [5]}]}', 'the body.descriptors[0].entries[0] must be an object'],
    ['{"hitsAddend": -1}', 'the body.hitsAddend must be a whole number from 0 to 4294967295'],
    ['{}', 'the domain is empty – 100 %'],
  ])('refuses %s', async (body, message) => {
    const answer = await post(body)
    expect([answer.status, await answer.text()]).toEqual([400, `${message}\n`])
  })

  test('answers /healthcheck', async () => {
    const healthy = await fetch(`${started.url}/healthcheck`)
    expect([healthy.status, await healthy.text()]).toEqual([200, 'OK'])
    started.service.isServing = false
    expect((await fetch(`${started.url}/healthcheck`)).status).toBe(500)
    expect((await fetch(started.url)).status).toBe(404)
  })

  test('is recognised in a request that arrives byte by byte', async () => {
    const socket = connect(Number(new URL(started.url).port), '127.0.0.1').setNoDelay()
    let answer = ''
    socket.setEncoding('utf8').on('data', (text) => {
      answer += text
    })
    for (const byte of 'PUT /healthcheck HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n') {
      socket.write(byte)
      await new Promise(setImmediate)
    }
    await once(socket, 'end')
    expect(answer).toContain('200 OK')
  })
})

describe('a connection', () => {
  const open = () => connect(Number(new URL(started.url).port), '127.0.0.1')

  test('ends when its client closes it without a request', async () => {
    const socket = open()
    await once(socket.end().resume(), 'close')
  })

  test('ends when its client goes away during a call', async () => {
    const { server, service, url } = await startRateLimitServer()
    const session = connectHttp2(url)
    const headers = { 'content-type': 'application/grpc', ':method': 'POST' }
    const call = session.request({ ...headers, ':path': SHOULD_RATE_LIMIT })
    call.on('error', () => undefined)
    call.end(Buffer.from('00000000060a04736c6f77', 'hex'))
    await expect.poll(() => service.waiting).toBe(1)
    session.destroy()
    const connections = promisify(server.server.getConnections.bind(server.server))
    await expect.poll(() => connections()).toBe(0)
    service.release()
    await server.close()
  })

  test.each([0, 100, 4_096, 65_536])(
    'serves a client with a header table of %i bytes, also after a change',
    async (headerTableSize) => {
      const session = connectHttp2(started.url, { settings: { headerTableSize } })
      const statusOfCall = async () => {
        const headers = { 'content-type': 'application/grpc', ':method': 'POST' }
        const call = session.request({ ...headers, ':path': SHOULD_RATE_LIMIT })
        call.end(Buffer.alloc(5))
        const [answer] = await once(call.resume(), 'response')
        return answer[':status']
      }
      expect([await statusOfCall(), await statusOfCall()]).toEqual([200, 200])
      for (const changed of [50, 4_096]) {
        await new Promise((resolve) => session.settings({ headerTableSize: changed }, resolve))
        expect(await statusOfCall()).toBe(200)
      }
      session.close()
    },
  )

  test('is closed when its client does not answer pings', async () => {
    vi.useFakeTimers({ toFake: ['setInterval'] })
    const { server, url } = await startRateLimitServer()
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    // The start of a connection, and empty settings.
    socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0')
    await once(socket, 'data')
    vi.advanceTimersByTime(2 * HTTP2_PING_INTERVAL_MS)
    await once(socket.resume(), 'close')
    vi.useRealTimers()
    await server.close()
  })
})

describe('a server with a certificate', () => {
  const authority = new Authority()
  afterAll(() => authority.remove())

  test('speaks TLS, for gRPC and HTTP/1', async () => {
    const files = authority.issue('server', 'weir')
    const secure = await startRateLimitServer(await readCertificate(files))
    expect(secure.url).toMatch(/^https:/)
    const ca = readFileSync(authority.cert)
    const secureClient = RateLimitClient.secure(secure.url, ca)
    expect(await secureClient.call({ domain: 'shop' })).toEqual({ overallCode: 'OK' })
    const plainClient = new RateLimitClient(secure.url)
    expect(await plainClient.call({ domain: 'shop' })).toMatchObject({ error: 'UNAVAILABLE' })
    const [answer] = await once(get(`${secure.url}/healthcheck`, { ca }), 'response')
    expect(answer.resume().statusCode).toBe(200)
    for (const client of [secureClient, plainClient]) client.close()
    await secure.server.close()
  })
})
