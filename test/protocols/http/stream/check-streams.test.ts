import { once } from 'node:events'
import { Agent, request } from 'node:http'
import type { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { closeServer } from '../../../../src/protocols/http/draining.ts'
import { connections } from '../../../../src/protocols/server/connections.ts'
import { listen } from '../../../../src/protocols/server/listen-address.ts'
import {
  BATCH_BODY_BYTES_MAX,
  BATCH_CHECKS_MAX,
  KEEP_ALIVE_MS,
  SERVER_CLOSE_TIMEOUT_MS,
  STREAM_PENDING_MAX,
} from '../../../../src/protocols/server/resource-limits.ts'
import { openRawStream, turnsUntil } from '../../../support/http/check-streams.ts'
import { buildServers } from '../../../support/http/http-servers.ts'
import { startServers } from '../../../support/http/test-servers.ts'
import { usePatientTimers } from '../../../support/patient-clock.ts'
import { makeLate } from '../../../support/processes/late-nodes.ts'

const BODY = { rule: 'per-user', key: 'a' }
const CHECK = [1, 500, BODY]
const FIRST_ANSWER = [[1, { allowed: true, remaining: 2 }, 0]]

function lineOf(count: number, check: unknown = CHECK): string {
  return `${JSON.stringify(new Array(count).fill(check))}\n`
}

/** A node with one stream. `nodeSocket` is the node's end of it. */
async function start() {
  const servers = await startServers()
  const accepted = once(servers.data.server, 'connection')
  const stream = await openRawStream(servers.url)
  const [nodeSocket] = (await accepted) as [Socket]
  return { ...servers, stream, nodeSocket }
}

function useFakeTime(): void {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())
}

test.each([
  ['h2c', 'POST', '/v1/check', JSON.stringify(BODY), 200],
  ['websocket', 'POST', '/v1/check', JSON.stringify(BODY), 200],
  ['websocket', 'GET', '/v1/forward-auth', '', 204],
  ['websocket', 'GET', '/v1/stream', '', 400],
  ['weir-checks/1', 'GET', '/livez', '', 200],
])(
  'with Upgrade: %s, %s %s stays an ordinary request',
  async (upgrade, method, path, body, status) => {
    const { url } = await startServers()
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    onTestFinished(() => agent.destroy())
    const headers = { connection: 'upgrade', upgrade, 'content-type': 'application/json' }
    for (const isSecond of [false, true]) {
      const sent = request(url + path, { method, headers, agent }).end(body)
      const [response] = await once(sent, 'response')
      await once(response.resume(), 'end')
      expect([response.statusCode, sent.reusedSocket]).toEqual([status, isSecond])
    }
  },
)

test('the onRequest hook of a program decides who gets a stream', async () => {
  const { data } = buildServers()
  data.addHook('onRequest', async ({ headers }, reply) => {
    await nextTurn()
    if (headers.authorization !== 'open') await reply.code(401).send()
  })
  const url = await listen(data, '127.0.0.1:0')
  onTestFinished(() => closeServer(data))
  expect((await openRawStream(url)).status).toBe(401)
  const stream = await openRawStream(url, 'authorization: open\r\n')
  expect(await stream.ask(CHECK)).toMatchObject(FIRST_ANSWER)
})

test.each([
  ['no JSON', '[[1,\n', 'is not JSON'],
  ['no list', '{}\n', 'is not a list'],
  ['a check without an id', `${JSON.stringify([CHECK, [0, 500, BODY]])}\n`, 'an id from 1'],
  ['too many checks', lineOf(BATCH_CHECKS_MAX + 1), `up to ${BATCH_CHECKS_MAX} checks`],
  ['too many bytes', ' '.repeat(BATCH_BODY_BYTES_MAX + 1), 'is longer than'],
])('a line with %s ends the stream, and counts nothing', async (_, line, detail) => {
  const { stream, url } = await start()
  const ended = once(stream.socket, 'end')
  stream.socket.write(line)
  const problem = { code: 'invalid_request', detail: expect.stringContaining(detail) }
  expect(await stream.read()).toMatchObject([[0, problem, {}]])
  await ended
  expect(await (await openRawStream(url)).ask(CHECK)).toMatchObject(FIRST_ANSWER)
})

test.each([[null], ['text'], [{ checks: [BODY] }], [{ ...BODY, explain: true }]])(
  'the body %j fails alone',
  async (body) => {
    const { stream } = await start()
    const results = await stream.ask([2, 500, body], CHECK)
    expect(results).toMatchObject([[2, { code: 'invalid_request' }, {}], ...FIRST_ANSWER])
  },
)

test('a body above the limit of a request is refused alone, before its schema is read', async () => {
  const { stream } = await start()
  const results = await stream.ask([2, 500, { all: new Array(10_000).fill({}) }], CHECK)
  expect(results).toMatchObject([[2, { code: 'body_too_large' }, {}], ...FIRST_ANSWER])
})

test('a node reads no more from a client that does not read, until it does', async () => {
  const { stream, nodeSocket } = await start()
  stream.socket.pause()
  // The answer to an invalid check is long, so the buffers are full soon.
  const line = lineOf(BATCH_CHECKS_MAX, [1, 500, { ...BODY, cost: 99 }])
  await turnsUntil(() => stream.socket.write(line) && nodeSocket.isPaused())
  const { writableLength } = nodeSocket
  stream.socket.write(line)
  for (let turn = 0; turn < 10; turn++) await nextTurn()
  expect(nodeSocket.writableLength).toBeLessThanOrEqual(writableLength)
  stream.socket.removeAllListeners('data').resume().end()
  await once(stream.socket, 'end')
})

test('a node reads no more while too many checks wait for their owner', async () => {
  const { stream, node, nodeSocket } = await start()
  node.remote.add(BODY.key)
  stream.socket.write(lineOf(BATCH_CHECKS_MAX).repeat(10))
  await turnsUntil(() => nodeSocket.isPaused())
  expect(node.waiting).toBeGreaterThanOrEqual(STREAM_PENDING_MAX)
  expect(node.waiting).toBeLessThan(2 * STREAM_PENDING_MAX)
  node.deliver()
  await turnsUntil(() => node.waiting > 0)
})

test('a late node rejects the checks of the tenant that has used most of its time', async () => {
  const { url, shedding } = await startServers({ tenantKey: '{header.x-tenant}' })
  const greedy = await openRawStream(url, 'x-tenant: greedy\r\n')
  const small = await openRawStream(url, 'x-tenant: small\r\n')
  await greedy.ask(...new Array(200).fill([1, 500, { ...BODY, cost: 0 }]))
  makeLate(shedding)
  const headers = { 'retry-after': '1', 'weir-priority': 'normal' }
  expect(await greedy.ask(CHECK)).toMatchObject([[1, { code: 'overloaded' }, headers]])
  expect(await small.ask(CHECK)).toMatchObject(FIRST_ANSWER)
})

test('a draining node asks to end its streams, and opens no more', async () => {
  const { stream, draining, url } = await start()
  draining.begin()
  expect(await stream.read()).toBe('closing')
  expect(await stream.ask(CHECK)).toMatchObject(FIRST_ANSWER)
  expect((await openRawStream(url)).status).toBe(503)
})

test('a client that does not end its stream does not delay the shutdown', async () => {
  usePatientTimers()
  const { data } = await start()
  const startMs = performance.now()
  await closeServer(data)
  expect(performance.now() - startMs).toBeLessThan(SERVER_CLOSE_TIMEOUT_MS / 5)
})

test('a stream without complete lines is cut after the time of an idle connection', async () => {
  useFakeTime()
  const { stream, nodeSocket } = await start()
  for (let round = 0; round < 3; round++) {
    vi.advanceTimersByTime(KEEP_ALIVE_MS - 1)
    await stream.ask(CHECK)
  }
  stream.socket.write('[')
  await once(nodeSocket, 'data')
  vi.advanceTimersByTime(2 * KEEP_ALIVE_MS)
  expect(nodeSocket.destroyed).toBe(true)
})

test('at the limit of connections, an idle stream makes room, and one that waits stays', async () => {
  const { stream: waiting, url, node } = await start()
  node.remote.add('far')
  const forwarded = waiting.ask([1, 500, { ...BODY, key: 'far' }])
  await turnsUntil(() => node.waiting === 1)
  const idle = await openRawStream(url)
  const { max } = connections
  connections.max = 2
  onTestFinished(() => {
    connections.max = max
  })
  const closed = once(idle.socket, 'end')
  expect((await openRawStream(url)).status).toBe(101)
  await closed
  node.deliver()
  expect(await forwarded).toMatchObject([[1, { owner: 'n2' }, 0]])
})
