import { describe, expect, test } from 'vitest'
import {
  BATCH_BODY_BYTES_MAX,
  BODY_BYTES_MAX,
  HEADER_BYTES_MAX,
  HEADERS_TIMEOUT_MS,
  KEEP_ALIVE_MS,
  REQUEST_TIMEOUT_MS,
} from '../../../src/protocols/server/resource-limits.ts'
import { buildServers, postCheck } from '../../support/http/http-servers.ts'
import { rawExchange } from '../../support/http/raw-exchange.ts'
import { startServers } from '../../support/http/test-servers.ts'

const CHECK = '{"rule":"per-user","key":"a"}'

describe('a body', () => {
  test.each([
    ['as long as the limit', BODY_BYTES_MAX, 200],
    ['longer than the limit', BODY_BYTES_MAX + 1, 413],
  ])('%s is accepted or rejected by its length in bytes', async (_what, bytes, status) => {
    const { data } = buildServers()
    expect((await postCheck(data, CHECK.padEnd(bytes))).statusCode).toBe(status)
  })

  test('is measured in bytes, not in characters', async () => {
    const { data } = buildServers()
    const key = '€'.repeat(BODY_BYTES_MAX / 3)
    const reply = await postCheck(data, { rule: 'per-user', key })
    expect(reply.json().code).toBe('body_too_large')
  })

  test('of a batch has its own limit', async () => {
    const { data } = buildServers()
    const batch = `{"checks":[${CHECK}]}`
    expect((await postCheck(data, batch.padEnd(BATCH_BODY_BYTES_MAX))).statusCode).toBe(200)
    const reply = await postCheck(data, batch.padEnd(BATCH_BODY_BYTES_MAX + 1))
    expect(reply.json()).toMatchObject({ status: 413, code: 'body_too_large' })
  })

  test.each(['', '{', '{"rule":}', '\u0000', CHECK + CHECK, `'${CHECK}'`])(
    'that is not JSON is malformed: %j',
    async (text) => {
      const { data } = buildServers()
      expect((await postCheck(data, text)).json()).toMatchObject({
        status: 400,
        code: 'malformed_json',
      })
    },
  )

  test.each(['text/plain', 'application/x-www-form-urlencoded', 'nonsense'])(
    'of type %s is not supported',
    async (type) => {
      const { data } = buildServers()
      const reply = await postCheck(data, CHECK, { 'content-type': type })
      expect(reply.json()).toMatchObject({ status: 415, code: 'unsupported_media_type' })
    },
  )
})

test.each([
  ['a rule', { rule: 'a\u202eb\u009b2J', key: 'a' }],
  ['a property', { rule: 'per-user', key: 'a', 'a\u202eb\u009b2J': 1 }],
])('the detail of an error shows the control characters of %s', async (_what, body) => {
  const { data } = buildServers()
  const problem = (await postCheck(data, body)).json()
  expect(problem.detail).toContain(String.raw`a\u202eb\u009b2J`)
})

describe('a path', () => {
  test('that is unknown is answered with the known ones', async () => {
    const { data, admin } = buildServers()
    const onData = await data.inject({ method: 'POST', url: '/v2/check', payload: '{' })
    expect(onData.statusCode).toBe(404)
    expect(onData.json().known).toEqual([
      'POST /v1/check',
      'ANY /v1/gate',
      'ANY /v1/forward-auth',
      'ANY /v1/ext-authz',
      'ANY /v1/ext-authz/*',
      'POST /v1/refund',
      'POST /v1/penalty',
      'POST /v1/usage',
      'POST /v1/reserve',
      'POST /v1/settle',
      'POST /v1/report',
      'POST /v1/failures',
      'GET, HEAD /v1/stream',
      'GET, HEAD /livez',
      'GET, HEAD /readyz',
      'GET, HEAD /startupz',
      'GET, HEAD /healthcheck',
      'GET, HEAD /metrics',
    ])
    const onAdmin = await admin.inject('/v1/check')
    expect(onAdmin.json().known).toContain('GET, HEAD /api/v1/debug/:key')
  })

  test('of the other server is answered with a text that names both servers and the known routes', async () => {
    const { data, admin } = buildServers()
    const { detail: onData } = (await data.inject('/api/v1/cluster')).json()
    expect(onData).toContain(
      'the data server (inspection and administration are on the admin server)',
    )
    expect(onData).toContain('Known routes: POST /v1/check; ANY /v1/gate; ')
    const { detail: onAdmin } = (await admin.inject('/v1/check')).json()
    expect(onAdmin).toContain('the admin server (checks are on the data server)')
    expect(onAdmin).toContain('GET, HEAD /api/v1/debug/:key; ')
  })

  test.each(['GET', 'PUT', 'DELETE', 'OPTIONS', 'PROPFIND'])(
    'that exists with another method is rejected for %s',
    async (method) => {
      const { data } = buildServers()
      const reply = await data.inject({ method: method as 'GET', url: '/v1/check', payload: '{' })
      expect(reply.json()).toMatchObject({ status: 405, code: 'method_not_allowed' })
      expect(reply.headers.allow).toBe('POST')
    },
  )

  test('with an invalid percent-encoding is malformed', async () => {
    const { data } = buildServers()
    const reply = await data.inject('/v1/%zz')
    expect(reply.json()).toMatchObject({ status: 400, code: 'malformed_http' })
  })
})

describe('bytes on a socket', () => {
  test.each([
    ['not HTTP', 'rubbish\r\n\r\n', 400, 'malformed_http'],
    [
      'a whole URL with another method',
      'GET http://a/v1/check?b HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n',
      405,
      'method_not_allowed',
    ],
    [
      'endless headers',
      `GET /livez HTTP/1.1\r\nHost: a\r\nX-Long: ${'x'.repeat(HEADER_BYTES_MAX)}\r\n\r\n`,
      431,
      'headers_too_large',
    ],
  ])(
    'that are %s get a response, and the connection is closed',
    async (_what, text, status, code) => {
      const reply = await rawExchange((await startServers()).url, text)
      const [head = '', body = ''] = reply.split('\r\n\r\n')
      expect(head).toMatch(new RegExp(`^HTTP/1\\.1 ${status} `))
      expect(JSON.parse(body)).toMatchObject({ status, code })
    },
  )

  test('that are not a complete request in time get a response, and the connection is closed', async () => {
    const { data, url } = await startServers()
    data.server.headersTimeout = 1
    const reply = await rawExchange(url, 'GET /livez HTTP/1.1\r\n')
    expect(reply).toMatch(/^HTTP\/1\.1 408 .*"code":"request_timeout"/s)
  })
})

test('a server has the configured limits', () => {
  const { server } = buildServers().data
  expect(server).toMatchObject({
    headersTimeout: HEADERS_TIMEOUT_MS,
    requestTimeout: REQUEST_TIMEOUT_MS,
    keepAliveTimeout: KEEP_ALIVE_MS,
  })
})
