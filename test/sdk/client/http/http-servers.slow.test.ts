import dns from 'node:dns'
import { readFileSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import { createServer as createTlsServer, type ServerOptions } from 'node:https'
import { createServer as createTcpServer } from 'node:net'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import type { TLSSocket } from 'node:tls'
import {
  afterAll,
  beforeAll,
  describe,
  expect,
  type MockInstance,
  onTestFinished,
  test,
  vi,
} from 'vitest'
import { listenLocally, openClient } from '../../../support/http/test-servers.ts'
import { Authority, type Issued } from '../../../support/network/certificates.ts'
import { hasNginx, startNginx } from '../../../support/proxies/nginx.ts'
import { CHECK, DECISION } from '../sample-check.ts'

const decide: RequestListener = (request, response) => {
  request.resume().on('end', () => response.end(JSON.stringify(DECISION)))
}

function countConnections(server: Server): { count: number } {
  const connections = { count: 0 }
  server.on('connection', () => {
    connections.count += 1
  })
  return connections
}

describe('connections to a real server', () => {
  test('are used again', async () => {
    const server = createServer(decide)
    const connections = countConnections(server)
    const asking = openClient(`http://127.0.0.1:${await listenLocally(server)}`)
    for (let call = 0; call < 5; call++) expect(await asking.check(CHECK)).toMatchObject(DECISION)
    expect(connections.count).toBe(1)
  })

  test('are opened again if the server closes them while idle', async () => {
    const server = createServer({ keepAliveTimeout: 60_000 }, decide)
    const connections = countConnections(server)
    const asking = openClient(`http://127.0.0.1:${await listenLocally(server)}`)
    for (let call = 1; call <= 3; call++) {
      expect(await asking.check(CHECK)).toMatchObject(DECISION)
      expect(connections.count).toBe(call)
      server.closeIdleConnections()
      await delay(20)
    }
  })

  test.each([
    ['connection: close', { connection: 'close' }],
    ['a time after which the server closes them', { 'keep-alive': 'timeout=1' }],
  ])('are not used again after %s', async (_, headers) => {
    const server = createServer((request, response) => {
      response.setHeaders(new Map(Object.entries(headers)))
      decide(request, response)
    })
    const connections = countConnections(server)
    const asking = openClient(`http://127.0.0.1:${await listenLocally(server)}`)
    for (let call = 0; call < 3; call++) expect(await asking.check(CHECK)).toMatchObject(DECISION)
    expect(connections.count).toBe(3)
  })

  test('take batches whose request and response come in many pieces', async () => {
    const server = createServer(async (request, response) => {
      const { checks } = (await json(request)) as { checks: unknown[] }
      response.write('{"answers":[')
      checks.forEach((check, index) => {
        response.write(`${index === 0 ? '' : ','}${JSON.stringify({ ...DECISION, check })}`)
      })
      response.end(']}')
    })
    const asking = openClient(`http://127.0.0.1:${await listenLocally(server)}`)
    const checks = Array.from({ length: 1_000 }, (_, key) => ({ rule: 'ü', key: `${key}\r\n\r\n` }))
    const answers = await asking.checkAll(checks)
    expect(answers).toEqual(checks.map((check) => ({ ...DECISION, check })))
  })

  test('break if the server sends what was not asked for, and the next check succeeds', async () => {
    const server = createServer((request, response) => {
      decide(request, response)
      response.on('finish', () => request.socket.write('HTTP/1.1 408 Request Timeout\r\n\r\n'))
    })
    const asking = openClient(`http://127.0.0.1:${await listenLocally(server)}`)
    for (let call = 0; call < 3; call++) {
      expect(await asking.check(CHECK)).toMatchObject(DECISION)
      await delay(20)
    }
  })

  test.each([
    ['127.0.0.1', '127.0.0.1'],
    ['::1', '[::1]'],
  ])('find a server that listens on one address of its name: %s', async (host, literal) => {
    const port = await listenLocally(createServer(decide), host)
    const lookup = vi.spyOn(dns, 'lookup') as unknown as MockInstance
    lookup.mockImplementation((_name, _options, done) => {
      done(null, [
        { address: '127.0.0.1', family: 4 },
        { address: '::1', family: 6 },
      ])
    })
    onTestFinished(() => lookup.mockRestore())
    for (const name of [literal, 'node.test']) {
      expect(await openClient(`http://${name}:${port}`).check(CHECK)).toMatchObject(DECISION)
    }
    expect(lookup).toHaveBeenCalledOnce()
  })
})

test('a response that breaks off is a failure, and may be counted', async () => {
  const server = createTcpServer((socket) => {
    socket.once('data', () => socket.end('HTTP/1.1 200 OK\r\ncontent-length: 99\r\n\r\n{'))
  })
  const asking = openClient(`http://127.0.0.1:${await listenLocally(server)}`)
  expect(await asking.refund(CHECK)).toMatchObject({
    failure: { code: 'unreachable', mayBeCounted: true },
  })
})

describe('TLS', () => {
  let authority: Authority
  let node: Issued
  let app: Issued

  beforeAll(() => {
    authority = new Authority()
    node = authority.issue('node', 'node')
    app = authority.issue('app', 'app')
  })
  afterAll(() => authority.remove())

  const read = (file: string) => readFileSync(file, 'utf8')

  async function startTls(options: ServerOptions, listener = decide): Promise<number> {
    const files = { cert: read(node.cert), key: read(node.key) }
    return listenLocally(createTlsServer({ ...files, ...options }, listener))
  }

  test('sends the server name, and a certificate if the node requires one', async () => {
    const names: unknown[] = []
    const ca = read(authority.cert)
    const options = { ca, requestCert: true, rejectUnauthorized: true }
    const port = await startTls(options, (request, response) => {
      names.push((request.socket as TLSSocket & { servername: unknown }).servername)
      decide(request, response)
    })
    const tls = { ca, cert: read(app.cert), key: read(app.key) }
    for (const name of ['localhost', '127.0.0.1']) {
      const asking = openClient(`https://${name}:${port}`, { tls })
      for (let call = 0; call < 2; call++) expect(await asking.check(CHECK)).toMatchObject(DECISION)
    }
    expect(names).toEqual(['localhost', 'localhost', false, false])
    const refused = await openClient(`https://localhost:${port}`, { tls: { ca } }).check(CHECK)
    expect(refused).toMatchObject({ failure: { code: 'unreachable' } })
  })

  test.each([
    ['a certificate of an unknown authority', {}, 'certificate'],
    ['a file that is no certificate', { ca: 'x', cert: 'x' }, 'PEM'],
  ])('fails with %s', async (_, tls, detail) => {
    const asking = openClient(`https://localhost:${await startTls({})}`, { tls })
    expect(await asking.refund(CHECK)).toMatchObject({
      failure: {
        code: 'unreachable',
        detail: expect.stringContaining(detail),
        mayBeCounted: false,
      },
    })
  })
})

describe.skipIf(!hasNginx)('behind nginx', () => {
  test.each([
    ['HTTP/1.0 to the node, connections are kept', 'keepalive_requests 1000;'],
    ['connections are closed after each response', 'keepalive_timeout 0;'],
    ['chunks without a length', 'proxy_http_version 1.1; proxy_buffering off;'],
  ])('%s', async (_, settings) => {
    const node = await listenLocally(createServer(decide))
    const asking = openClient(await startNginx(`http://127.0.0.1:${node}`, settings))
    for (let round = 0; round < 3; round++) {
      const answers = await Promise.all(Array.from({ length: 100 }, () => asking.check(CHECK)))
      expect(answers.filter(({ failure }) => failure !== undefined)).toEqual([])
    }
  })
})
