import { once } from 'node:events'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { expect, test } from 'vitest'
import { GOAWAY_NOTICE_MS } from '../../../../src/protocols/envoy/server/resource-limits.ts'
import {
  type Certificate,
  readCertificate,
} from '../../../../src/protocols/server/auth/certificate.ts'
import { RateLimitClient, SHOULD_RATE_LIMIT } from '../../../support/envoy/rate-limit-client.ts'
import { encodeMessage } from '../../../support/envoy/rate-limit-protocol.ts'
import { startRateLimitServer } from '../../../support/envoy/rate-limit-servers.ts'
import { HeldConnection } from '../../../support/http/held-connection.ts'
import { Authority } from '../../../support/network/certificates.ts'
import { usePatientTimers, waitedMs } from '../../../support/patient-clock.ts'

async function issueCertificate(): Promise<Certificate> {
  const authority = new Authority()
  const certificate = await readCertificate(authority.issue('server', 'weir'))
  authority.remove()
  return certificate
}

/** Sends one call and returns its `grpc-status`. Rejects if the call is lost. */
async function call(session: ClientHttp2Session, domain: string): Promise<unknown> {
  const stream = session.request({
    ':method': 'POST',
    ':path': SHOULD_RATE_LIMIT,
    'content-type': 'application/grpc',
  })
  const message = encodeMessage('RateLimitRequest', { domain })
  stream.end(Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]))
  stream.resume()
  const [trailers] = await once(stream, 'trailers')
  return trailers['grpc-status']
}

test.each(['http', 'https'])('a closing %s server answers the calls on the way', async (scheme) => {
  usePatientTimers()
  const certificate = scheme === 'https' ? await issueCertificate() : undefined
  const { server, url } = await startRateLimitServer(certificate)
  const connection = new HeldConnection(url)
  const session = connectHttp2(url, {
    createConnection: () =>
      certificate === undefined
        ? connection
        : connectTls({
            socket: connection,
            rejectUnauthorized: false,
            ALPNProtocols: ['h2'],
          }),
  })
  expect(await call(session, 'shop')).toBe('0')

  connection.hold()
  const late = Array.from({ length: 50 }, () => call(session, 'shop'))
  await expect.poll(() => connection.held.length).toBeGreaterThan(late.length)
  const goaway = once(session, 'goaway')
  const closed = server.close()
  await goaway
  connection.release()
  expect(await Promise.all(late)).toEqual(late.map(() => '0'))
  expect((await goaway).slice(0, 2)).toEqual([0, 2 ** 31 - 1])
  await closed
})

test('a closing server waits for the answer of a call', async () => {
  const { server, service, url } = await startRateLimitServer()
  const session = connectHttp2(url)
  const slow = call(session, 'slow')
  await expect.poll(() => service.waiting).toBe(1)
  const closed = server.close()
  setTimeout(() => service.release(), 2 * GOAWAY_NOTICE_MS)
  expect(await slow).toBe('0')
  await closed
})

test('a closing server does not wait for clients without a call', async () => {
  const { server, draining, url } = await startRateLimitServer()
  const { port } = new URL(url)
  const silent = connect(Number(port), '127.0.0.1')
  await once(silent, 'connect')
  await (await fetch(`${url}/healthcheck`)).text()
  const client = new RateLimitClient(url)
  const statuses: unknown[] = []
  client.watchHealth('', (status) => statuses.push(status))
  await expect.poll(() => statuses).toEqual(['SERVING'])

  draining.active = true
  expect(await waitedMs(() => server.close())).toBeLessThan(GOAWAY_NOTICE_MS + 2_000)
  await expect.poll(() => statuses).toEqual(['SERVING', 'NOT_SERVING', 'end'])
  client.close()
})

test('a closed server refuses a client whose TLS handshake ends later', async () => {
  const { server, url } = await startRateLimitServer(await issueCertificate())
  const accepted = once(server.server, 'connection')
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  await accepted
  const closed = server.close()
  const client = connectTls({ socket, rejectUnauthorized: false, ALPNProtocols: ['h2'] })
  client.on('error', () => undefined)
  client.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0')
  await closed
})

test.each([
  [60_000, '0'],
  [1, 'cut'],
])(
  'an old connection ends, and with a grace of %i ms its open call is %s',
  async (graceMs, end) => {
    usePatientTimers()
    const age = { maxMs: 1, graceMs }
    const { server, service, url } = await startRateLimitServer(
      undefined,
      undefined,
      undefined,
      age,
    )
    // The call is written with the first bytes, so it arrives before the end of the connection.
    const session = connectHttp2(url).on('error', () => undefined)
    const closed = new Promise((resolve) => session.once('close', () => resolve('cut')))
    const answer = call(session, 'slow').catch(() => 'cut')
    await new Promise((resolve) => session.once('goaway', resolve))
    await expect.poll(() => service.waiting).toBe(1)
    if (end === '0') service.release()
    expect(await Promise.race([answer, closed])).toBe(end)
    await closed
    await server.close()
  },
)
