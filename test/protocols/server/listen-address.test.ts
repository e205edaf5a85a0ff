import { once } from 'node:events'
import { rename, stat, writeFile } from 'node:fs/promises'
import { get, type IncomingMessage } from 'node:http'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { closeServer } from '../../../src/protocols/http/draining.ts'
import { listen, parseListenAddress } from '../../../src/protocols/server/listen-address.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { startServers } from '../../support/http/test-servers.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

describe('a listen address', () => {
  test.each([
    ['127.0.0.1:8080', { type: 'tcp', host: '127.0.0.1', port: 8080 }],
    ['localhost:0', { type: 'tcp', host: '127.0.0.1', port: 0 }],
    ['LOCALHOST:0', { type: 'tcp', host: '127.0.0.1', port: 0 }],
    ['[::1]:65535', { type: 'tcp', host: '::1', port: 65_535 }],
    [':8080', { type: 'tcp', host: '::', port: 8080 }],
    ['node-1.example:9090', { type: 'tcp', host: 'node-1.example', port: 9090 }],
    ['unix:/run/weir.sock', { type: 'unix', path: '/run/weir.sock' }],
  ])('%s is parsed', (text, address) => {
    expect(parseListenAddress(text)).toEqual(address)
  })

  test.each([
    '',
    '8080',
    'a:b',
    'host:',
    'host:65536',
    '::1:80',
    'unix:',
    'unix:weir.sock',
    'a:1:2',
  ])('"%s" is an error that shows a valid address', (text) => {
    expect(() => parseListenAddress(text)).toThrow(/127\.0\.0\.1:8080|\/run\/weir\/weir\.sock/)
  })
})

test('a server on port 0 returns its actual port', async () => {
  const { url } = await startServers()
  expect(url).toMatch(/^http:\/\/127\.0\.0\.1:[1-9]\d*$/)
  expect((await fetch(`${url}/livez`)).status).toBe(200)
})

test('a server on all addresses uses IPv4 if the host has no IPv6', async () => {
  const { data } = buildServers()
  const listenOnce = data.server.listen.bind(data.server)
  vi.spyOn(data.server, 'listen').mockImplementation(((options: { host: string }) => {
    if (options.host !== '::') return listenOnce(options)
    const error = Object.assign(new Error('listen EAFNOSUPPORT'), { code: 'EAFNOSUPPORT' })
    process.nextTick(() => data.server.emit('error', error))
    return data.server
  }) as typeof data.server.listen)
  const { port } = new URL(await listen(data, ':0'))
  expect((await fetch(`http://127.0.0.1:${port}/livez`)).status).toBe(200)
  await closeServer(data)
})

describe('a server on a Unix socket', () => {
  let path: string

  beforeEach(() => {
    path = join(folderOfTest().folder, 'weir.sock')
  })

  test('accepts owner and group, and removes the socket when it closes', async () => {
    const { data } = buildServers()
    expect(await listen(data, `unix:${path}`)).toBe(`unix:${path}`)
    expect((await stat(path)).mode & 0o777).toBe(0o660)
    expect(await statusOver(path, '/v1/gate?rule=per-user&key=a')).toBe(204)
    await closeServer(data)
    await expect(stat(path)).rejects.toThrow('ENOENT')
  })

  test('replaces a stale socket', async () => {
    await leaveStaleSocket(path)
    await startServers({}, `unix:${path}`)
    expect(await statusOver(path, '/livez')).toBe(200)
  })

  test('does not replace a socket that is in use', async () => {
    await startServers({}, `unix:${path}`)
    const second = buildServers().data
    await expect(listen(second, `unix:${path}`)).rejects.toThrow(
      'another process listens on this socket',
    )
    expect(await statusOver(path, '/livez')).toBe(200)
    await closeServer(second)
  })

  test('does not remove a file that is not a socket', async () => {
    await writeFile(path, 'precious')
    const { data } = buildServers()
    await expect(listen(data, `unix:${path}`)).rejects.toThrow('not a socket')
    expect((await stat(path)).size).toBe(8)
    await closeServer(data)
  })
})

function statusOver(socketPath: string, path: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get({ socketPath, path }, (reply: IncomingMessage) => {
      reply.resume().on('end', () => resolve(reply.statusCode))
    }).on('error', reject)
  })
}

/**
 * Creates a socket file without a listener: closing removes the original name, not the current one.
 */
async function leaveStaleSocket(path: string): Promise<void> {
  const server: Server = createServer().listen(`${path}.old`)
  await once(server, 'listening')
  await rename(`${path}.old`, path)
  server.close()
  await once(server, 'close')
}
