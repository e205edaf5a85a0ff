import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setImmediate as turn } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import { closeServer } from '../../../src/protocols/http/draining.ts'
import { listen } from '../../../src/protocols/server/listen-address.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { waitedMs } from '../../support/patient-clock.ts'

/** Much longer than a close without requests in flight, and much shorter than one that hangs. */
const DEADLINE_MS = 2_000

const agent = new Agent({ keepAlive: true })
afterEach(() => agent.destroy())

async function openDoor() {
  const doors = buildServers()
  const url = await listen(doors.data, '127.0.0.1:0')
  return { ...doors, url, gate: (key: string) => `${url}/v1/gate?rule=per-user&key=${key}` }
}

/** Sends one request on a keep-alive connection and reads its response. */
async function fetchKept(url: string): Promise<IncomingMessage> {
  const request = get(url, { agent })
  const [reply] = (await once(request, 'response')) as [IncomingMessage]
  await text(reply)
  return reply
}

describe('a server in service', () => {
  test('keeps connections open, and has only its router as request listener', async () => {
    const { data, gate } = await openDoor()
    expect((await fetchKept(gate('a'))).headers.connection).toBe('keep-alive')
    expect(data.server.listenerCount('request')).toBe(1)
    await closeServer(data)
  })
})

describe('a draining server', () => {
  test('is not ready, still answers checks, and sends Connection: close', async () => {
    const { data, draining, gate, url } = await openDoor()
    await fetchKept(gate('a'))
    draining.begin()
    draining.begin()
    const check = await fetchKept(gate('a'))
    expect([check.statusCode, check.headers.connection]).toEqual([204, 'close'])
    const ready = await fetchKept(`${url}/readyz`)
    expect([ready.statusCode, ready.headers.connection]).toEqual([503, 'close'])
    await closeServer(data)
  })
})

describe('a closing server', () => {
  test('does not wait for idle connections', async () => {
    const { data, gate } = await openDoor()
    await Promise.all(['a', 'b', 'c'].map((key) => fetchKept(gate(key))))
    expect(await waitedMs(() => closeServer(data, 10 * DEADLINE_MS))).toBeLessThan(DEADLINE_MS)
  })

  test('answers requests in flight, and then closes their connections', async () => {
    const { data, node, gate } = await openDoor()
    node.remote.add('far')
    const inFlight = fetchKept(gate('far'))
    await expect.poll(() => node.waiting).toBe(1)
    const took = waitedMs(() => closeServer(data, 10 * DEADLINE_MS))
    await turn()
    node.deliver()
    expect((await inFlight).statusCode).toBe(204)
    expect(await took).toBeLessThan(DEADLINE_MS)
  })

  test('accepts no new connections', async () => {
    const { data, node, gate } = await openDoor()
    node.remote.add('far')
    const inFlight = fetchKept(gate('far'))
    await expect.poll(() => node.waiting).toBe(1)
    const closed = closeServer(data)
    await expect.poll(() => data.server.listening).toBe(false)
    node.deliver()
    await inFlight
    await closed
  })

  test('rejects new requests on open connections, and refers to another node', async () => {
    const { data, node, url } = await openDoor()
    node.remote.add('far')
    const { hostname, port } = new URL(url)
    const accepted: Socket[] = []
    data.server.on('connection', (one) => accepted.push(one))
    const keeper = fetchKept(`${url}/v1/gate?rule=per-user&key=far`)
    // A connection with an incomplete request is not idle and stays open, once the server has read from it.
    const socket = connect(Number(port), hostname).setEncoding('utf8')
    const response = text(socket)
    socket.write('GET /v1/gate?rule=per-user&key=a HTTP/1.1\r\n')
    await expect.poll(() => node.waiting).toBe(1)
    await expect.poll(() => accepted.filter(({ bytesRead }) => bytesRead > 0).length).toBe(2)
    const closed = closeServer(data)
    await expect.poll(() => data.server.listening).toBe(false)
    socket.write('Host: weir\r\n\r\n')
    const received = await response
    expect(received).toMatch(/^HTTP\/1\.1 503 /)
    expect(received).toMatch(/^Retry-After: 1\r$/m)
    expect(received).toMatch(/^Connection: close\r$/m)
    expect(received).toContain('"code":"draining"')
    node.deliver()
    await keeper
    await closed
  })

  test('cuts the remaining connections at the deadline', async () => {
    const { data, node, gate } = await openDoor()
    node.remote.add('far')
    const lost = expect(fetchKept(gate('far'))).rejects.toThrow('socket hang up')
    await expect.poll(() => node.waiting).toBe(1)
    expect(await waitedMs(() => closeServer(data, 50))).toBeLessThan(DEADLINE_MS)
    await lost
    node.deliver()
  })
})
