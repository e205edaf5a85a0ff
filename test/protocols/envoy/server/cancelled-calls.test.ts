import { connect, constants } from 'node:http2'
import { expect, test } from 'vitest'
import { packMessage } from '../../../../src/protocols/envoy/server/grpc/message.ts'
import { SHOULD_RATE_LIMIT } from '../../../support/envoy/rate-limit-client.ts'
import { encodeMessage } from '../../../support/envoy/rate-limit-protocol.ts'
import { startRateLimitServer } from '../../../support/envoy/rate-limit-servers.ts'
import { HeldConnection } from '../../../support/http/held-connection.ts'

const DESCRIPTORS = [{ entries: [{ key: 'user', value: 'ann' }] }]
const HEADERS = {
  ':method': 'POST',
  ':path': SHOULD_RATE_LIMIT,
  'content-type': 'application/grpc',
}

const RESET_FRAME_BYTES = 13

test('calls that were cancelled before the node could read them are not counted', async () => {
  const { server, service, url } = await startRateLimitServer()
  const connection = new HeldConnection(url)
  connection.hold()
  const session = connect(url, { createConnection: () => connection })
  const call = (domain: string) => {
    const stream = session.request(HEADERS)
    stream.on('error', () => undefined)
    const message = encodeMessage('RateLimitRequest', { domain, descriptors: DESCRIPTORS })
    return stream.end(packMessage(message))
  }
  const cancelled = Array.from({ length: 20 }, () => call('cancelled'))
  call('waiting')
  // Node writes the frames in a later turn of the event loop.
  const messages = () => connection.held.toString('latin1').match(/cancelled|waiting/g)
  await expect.poll(messages).toHaveLength(cancelled.length + 1)
  const { length } = connection.held
  for (const stream of cancelled) stream.close(constants.NGHTTP2_CANCEL)
  const resetBytes = cancelled.length * RESET_FRAME_BYTES
  await expect.poll(() => connection.held.length).toBeGreaterThanOrEqual(length + resetBytes)
  connection.release()
  await expect.poll(() => service.requests.length).toBeGreaterThan(0)
  expect(service.requests.map(({ request }) => request.domain)).toEqual(['waiting'])
  session.destroy()
  await server.close()
})
