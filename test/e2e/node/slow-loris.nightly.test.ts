import { randomUUID } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, describe, expect, test } from 'vitest'
import { closeServer } from '../../../src/protocols/http/draining.ts'
import { listen } from '../../../src/protocols/server/listen-address.ts'
import {
  HEADERS_TIMEOUT_MS,
  REQUEST_TIMEOUT_MS,
  TIMEOUT_CHECK_INTERVAL_MS,
} from '../../../src/protocols/server/resource-limits.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { within } from '../../support/processes/real-node.ts'

// Who opens many connections and says little on them does not keep others out.

/** For a slow machine. Without Weir's timeouts, Node closes no connection within a minute. */
const SLACK_MS = 30_000

const sockets = new Set<Socket>()
const opened: ReturnType<typeof buildServers>['data'][] = []
afterAll(async () => {
  for (const socket of sockets) socket.destroy()
  await Promise.all(opened.map((door) => closeServer(door)))
})

async function openDoor() {
  const { data } = buildServers()
  const url = await listen(data, '127.0.0.1:0')
  opened.push(data)
  return { url, data }
}

/** A connection that begins like this, and how long it lasted. */
function slow(url: string, beginning: string): { socket: Socket; lastedMs: Promise<number> } {
  const { hostname, port } = new URL(url)
  const socket = connect(Number(port), hostname).resume()
  const startMs = performance.now()
  sockets.add(socket)
  socket.on('error', () => undefined)
  if (beginning !== '') socket.write(beginning)
  // `once` would reject if the node closes the connection with a reset.
  const lastedMs = new Promise<number>((resolve) => {
    socket.once('close', () => resolve(performance.now() - startMs))
  })
  return { socket, lastedMs }
}

const HEAD = 'POST /v1/check HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n'

/** Says a byte now and then, as long as the connection is open. */
function drip({ socket }: { readonly socket: Socket }): void {
  const timer = setInterval(() => socket.write('a'), 500)
  socket.once('close', () => clearInterval(timer))
}

async function statusOf(url: string): Promise<number> {
  const reply = await fetch(`${url}/v1/gate?rule=per-user&key=${randomUUID()}`, {
    headers: { connection: 'close' },
  })
  await reply.arrayBuffer()
  return reply.status
}

// What takes so long is waiting: all at once.
describe.concurrent('a thousand slow connections', () => {
  test.each([
    ['say nothing', '', HEADERS_TIMEOUT_MS],
    ['begin a head', 'GET /livez HTTP/1.1\r\nX-A: ', HEADERS_TIMEOUT_MS],
    ['begin a body', `${HEAD}Content-Length: 100\r\n\r\n{`, REQUEST_TIMEOUT_MS],
    ['begin a chunk', `${HEAD}Transfer-Encoding: chunked\r\n\r\n5\r\n{`, REQUEST_TIMEOUT_MS],
  ])('that %s let others be served, and are closed in time', async (_, beginning, timeoutMs) => {
    const { url, data } = await openDoor()
    let accepted = 0
    data.server.on('connection', () => accepted++)
    const all: ReturnType<typeof slow>[] = []
    // A thousand at once overflow the system's queue, and the node never sees some of them.
    while (all.length < 1_000) {
      const batch = Array.from({ length: 250 }, () => slow(url, beginning))
      if (beginning !== '') for (const one of batch) drip(one)
      all.push(...batch)
      await within(SLACK_MS, async () => accepted === all.length)
    }
    for (let asked = 0; asked < 50; asked++) expect(await statusOf(url)).toBe(204)
    const lasted = await Promise.all(all.map(({ lastedMs }) => lastedMs))
    expect(Math.max(...lasted)).toBeLessThan(timeoutMs + TIMEOUT_CHECK_INTERVAL_MS + SLACK_MS)
    expect(await statusOf(url)).toBe(204)
  })
})

describe.concurrent('a slow body on the admin server', () => {
  const begin = async (path: string) => {
    const { admin } = buildServers()
    const url = await listen(admin, '127.0.0.1:0')
    opened.push(admin)
    const connection = slow(
      url,
      `POST ${path} HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 10000\r\n\r\n{`,
    )
    drip(connection)
    return connection
  }

  test('is closed in time', async () => {
    const { lastedMs } = await begin('/api/v1/rate-limits')
    expect(await lastedMs).toBeLessThan(REQUEST_TIMEOUT_MS + SLACK_MS)
  })

  test('may take any time if it is an import', async () => {
    const { socket, lastedMs } = await begin('/api/v1/rate-limits/import')
    const ended = await Promise.race([
      lastedMs,
      delay(REQUEST_TIMEOUT_MS + 4 * TIMEOUT_CHECK_INTERVAL_MS, 'open'),
    ])
    expect(ended).toBe('open')
    socket.destroy()
  })
})
