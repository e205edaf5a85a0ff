import { readFileSync } from 'node:fs'
import type { RequestListener, Server } from 'node:http'
import type { Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { buildDataServer } from '../../../../src/protocols/http/data-server.ts'
import { closeServer } from '../../../../src/protocols/http/draining.ts'
import { listen } from '../../../../src/protocols/server/listen-address.ts'
import type { Client, ClientOptions } from '../../../../src/sdk/client/index.ts'
import {
  openRawStream,
  openStreams,
  Relay,
  turnsUntil,
} from '../../../support/http/check-streams.ts'
import { buildServers } from '../../../support/http/http-servers.ts'
import { rawExchange } from '../../../support/http/raw-exchange.ts'
import { openClient, startScripted, startServers } from '../../../support/http/test-servers.ts'
import { Authority } from '../../../support/network/certificates.ts'
import { usePatientTimers } from '../../../support/patient-clock.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'
import { CHECK, DEADLINE_MS, DECISION } from '../sample-check.ts'

/** A node, and a client whose stream to it is open. */
async function start(options: Partial<ClientOptions> = {}) {
  const servers = await startServers()
  const relay = await Relay.start(servers.url)
  const client = openClient(relay.url, options)
  await openStreams(client, relay)
  return { ...servers, relay, client }
}

function checkMany(client: Client, count: number, key = 'a') {
  return Promise.all(Array.from({ length: count }, () => client.check({ ...CHECK, key })))
}

test('the checks of one turn leave in one line, and are decided in their order', async () => {
  const { client, relay } = await start()
  const answers = await checkMany(client, 4)
  expect(answers).toMatchObject([2, 1, 0, 0].map((remaining) => ({ remaining })))
  expect(answers.map(({ allowed }) => allowed)).toEqual([true, true, true, false])
  expect(relay.lineSizes).toEqual([4])
})

test.each([
  ['many checks', 1_200, 'a'],
  ['long checks', 400, '鍵'.repeat(85)],
])('%s are split into lines that the node accepts', async (_, count, key) => {
  const { client, relay } = await start()
  const descriptors = { note: key }
  const checks = Array.from({ length: count }, () => client.check({ ...CHECK, key, descriptors }))
  expect((await Promise.all(checks)).filter(({ failure }) => failure)).toEqual([])
  expect(relay.lineSizes.length).toBeGreaterThan(1)
})

test('a paused node gets only a part of many checks, so it cannot count them all later', async () => {
  const { client, relay } = await start({ deadlineMs: 300 })
  relay.pause()
  const answers = await checkMany(client, 1_000)
  expect(answers.filter(({ failure }) => failure?.code !== 'deadline')).toEqual([])
  expect(relay.lineSizes).toEqual([256])
})

test('a node that continues skips the checks that its client has given up', async () => {
  const { client, relay, url } = await start({ deadlineMs: 300 })
  relay.pause()
  await checkMany(client, 2)
  await turnsUntil(() => relay.sent.split(',0]]').length === 3)
  const { socket, read } = await openRawStream(url)
  socket.write(`${relay.sent}${JSON.stringify([[999, 500, { ...CHECK, key: 'a' }]])}\n`)
  expect(await read()).toMatchObject([[999, { remaining: 2 }, 0]])
})

test('a sidecar that has not answered yet gets only three connections', async () => {
  const { url, data } = await startServers()
  const [router] = data.server.listeners('request') as RequestListener[]
  const held: Parameters<RequestListener>[] = []
  data.server.removeAllListeners('request').on('request', (...call) => held.push(call))
  const relay = await Relay.start(url)
  const answers = checkMany(openClient(relay.url), 200)
  await turnsUntil(() => held.length >= 3)
  data.server.removeAllListeners('request').on('request', router as RequestListener)
  for (const call of held) router?.(...call)
  expect((await answers).filter(({ failure }) => failure)).toEqual([])
  // The stream takes over the checks that wait.
  expect(relay.count('POST /v1/check')).toBeLessThan(50)
  expect(held).toHaveLength(3)
})

test('a check does not wait for a slow one after the stream was refused', async () => {
  const { url, data } = await startServers()
  const [router] = data.server.listeners('request') as RequestListener[]
  const client = openClient(url, { deadlineMs: 3_000 })
  await client.check(CHECK)
  const held: Parameters<RequestListener>[] = []
  data.server.removeAllListeners('request').on('request', (request, response) => {
    if (request.method === 'GET') response.writeHead(404).end()
    else if (held.push([request, response]) === 4) for (const call of held) router?.(...call)
  })
  expect((await checkMany(client, 4)).filter(({ failure }) => failure)).toEqual([])
})

test('a stream that could not open because its node was busy is asked for again', async () => {
  const servers = await startServers()
  const relay = await Relay.start(servers.url)
  const [router] = servers.data.server.listeners('request') as RequestListener[]
  servers.data.server.removeAllListeners('request').on('request', (request, response) => {
    const isFirst = request.method === 'GET' && relay.count('GET /v1/stream') === 1
    if (isFirst) response.writeHead(503).end()
    else router?.(request, response)
  })
  const client = openClient(relay.url)
  await openStreams(client, relay)
  await checkMany(client, 2)
  expect(relay.lineSizes).toEqual([2])
})

test('a mistake of the caller is a rejection, also if the limiter fails', async () => {
  const { client, relay } = await start()
  relay.kill()
  await expect(client.checkKeys({ rule: 'per-user' } as never)).rejects.toThrow(TypeError)
})

test('one bad check fails alone', async () => {
  const { client, relay } = await start()
  const descriptors = { note: 'k'.repeat(300_000) }
  const checks = [CHECK, { ...CHECK, cost: -1 }, { ...CHECK, descriptors }, CHECK]
  expect(await Promise.allSettled(checks.map((check) => client.check(check)))).toMatchObject([
    { value: { remaining: 2 } },
    { reason: { code: 'invalid_request' } },
    { reason: { code: 'body_too_large' } },
    { value: { remaining: 1 } },
  ])
  expect(relay.lineSizes).toEqual([3])
})

test('a server that offers no stream gets no upgrade', async () => {
  const plain = await startScripted(() => ({ status: 200, body: DECISION }))
  const relay = await Relay.start(plain.url)
  const client = openClient(relay.url)
  for (let round = 0; round < 5; round++) await checkMany(client, 4)
  expect([relay.count('POST /v1/check'), relay.count('GET /v1/stream')]).toEqual([20, 0])
})

/** Sends checks until one does not arrive as an HTTP request. */
async function expectStream(server: Server, client: Client): Promise<void> {
  const onRequest = vi.fn()
  server.on('request', onRequest)
  await expect
    .poll(async () => {
      onRequest.mockClear()
      const answers = await checkMany(client, 3)
      return [onRequest.mock.calls, answers.filter(({ failure }) => failure)].flat().length
    })
    .toBe(0)
}

test('the request for a stream has the token, like every other one', async () => {
  const relay = await Relay.start((await startServers()).url)
  const client = openClient(relay.url, { token: 'secret\n' })
  while (relay.count('GET /v1/stream') === 0) await client.check(CHECK)
  const requests = relay.count('POST /v1/check') + 1
  expect(relay.sent.match(/\r\nauthorization: Bearer secret\r\n/g)).toHaveLength(requests)
})

test('a stream opens on a Unix socket', async () => {
  const { data, url } = await startServers({}, `unix:${folderOfTest().folder}/weir.sock`)
  await expectStream(data.server, openClient(url))
})

test('a stream opens with TLS', async () => {
  const authority = new Authority()
  onTestFinished(() => authority.remove())
  const files = authority.issue('node', 'node')
  const certificate = {
    cert: readFileSync(files.cert, 'utf8'),
    key: readFileSync(files.key, 'utf8'),
  }
  const data = buildDataServer(buildServers().dependencies, { certificate })
  const url = await listen(data, '127.0.0.1:0')
  onTestFinished(() => closeServer(data))
  const tls = { ca: readFileSync(authority.cert, 'utf8') }
  await expectStream(data.server, openClient(url, { tls }))
})

test('a draining node answers the checks on its stream, and the client ends it', async () => {
  const { client, relay, draining, data } = await start()
  const onStream = checkMany(client, 2)
  draining.begin()
  expect(await onStream).toMatchObject([{ remaining: 2 }, { remaining: 1 }])
  await expect
    .poll(() => new Promise((end) => data.server.getConnections((_, n) => end(n))))
    .toBe(1)
  expect(await client.check(CHECK)).toMatchObject({ remaining: 0 })
  await checkMany(client, 2)
  expect([relay.lineSizes, relay.count('GET /v1/stream')]).toEqual([[2], 0])
})

test('a closing node answers the checks that wait for their owner', async () => {
  const { client, node, data } = await start()
  const socketsOpen = () => new Promise((end) => data.server.getConnections((_, n) => end(n)))
  node.remote.add(CHECK.key)
  const answers = checkMany(client, 2)
  await turnsUntil(() => node.waiting === 2)
  const closed = closeServer(data)
  await expect.poll(socketsOpen).toBe(1)
  node.deliver()
  expect(await answers).toMatchObject([{ owner: 'n2' }, { owner: 'n2' }])
  await closed
})

test('a stream that goes silent is replaced', async () => {
  usePatientTimers()
  const { client, relay } = await start({ deadlineMs: DEADLINE_MS })
  relay.forgetConnections()
  expect(await client.check(CHECK)).toMatchObject({ failure: { code: 'deadline' } })
  // The idle HTTP connection is silent, too, and is not used.
  expect(await client.check(CHECK)).toMatchObject({ remaining: 2 })
  await openStreams(client, relay)
  expect(await client.check(CHECK)).toMatchObject({ remaining: 1 })
})

test('an old stream gets a successor before it ends, so that no check needs a request', async () => {
  usePatientTimers()
  const { client, relay } = await start()
  for (let passedMs = 0; passedMs < 31_000; passedMs += 100) {
    const answers = await checkMany(client, 2)
    expect(answers.flatMap(({ failure }) => failure ?? [])).toEqual([])
    vi.advanceTimersByTime(100)
  }
  expect(relay.count('GET /v1/stream')).toBeGreaterThanOrEqual(2)
  expect(relay.count('POST /v1/check')).toBe(0)
})

test.each(['grows old', 'is cut'])(
  'a stream that %s in a pause is replaced at once',
  async (end) => {
    usePatientTimers()
    const relay = await Relay.start((await startServers()).url)
    // The client takes this form of the loopback address for another machine.
    const client = openClient(relay.url.replace('127.0.0.1', '[::ffff:127.0.0.1]'))
    await openStreams(client, relay)
    vi.advanceTimersByTime(16_000)
    if (end === 'is cut') relay.closeConnections()
    await new Promise((resume) => setTimeout(resume, 20))
    expect((await checkMany(client, 200)).filter(({ failure }) => failure)).toEqual([])
    expect(relay.count('GET /v1/stream')).toBe(1)
    expect(relay.count('POST /v1/check')).toBeLessThan(50)
  },
)

test('a stream that goes silent under load gives way to a new stream, not to requests', async () => {
  usePatientTimers()
  const relay = await Relay.start((await startServers()).url)
  const url = relay.url.replace('127.0.0.1', '[::ffff:127.0.0.1]')
  const client = openClient(url, { deadlineMs: 1_000 })
  await openStreams(client, relay)
  relay.forgetConnections()
  // These fill the stream, so the later ones wait in the client until it ends.
  const lost = checkMany(client, 256)
  await new Promise((resume) => setTimeout(resume, 800))
  const waiting = checkMany(client, 100)
  await lost
  const answers = await Promise.all([waiting, checkMany(client, 100)])
  expect(answers.flat().filter(({ failure }) => failure)).toEqual([])
  expect(relay.count('GET /v1/stream')).toBe(1)
  expect(relay.count('POST /v1/check')).toBeLessThan(50)
})

test('a stream that does not open keeps checks on three connections for only one deadline', async () => {
  usePatientTimers()
  const { client, relay, data } = await start({ deadlineMs: 1_000 })
  const [router] = data.server.listeners('request') as RequestListener[]
  data.server.removeAllListeners('request').on('request', (request, response) => {
    if (request.method === 'GET') onTestFinished(() => void response.destroy())
    else router?.(request, response)
  })
  vi.advanceTimersByTime(16_000)
  await checkMany(client, 20)
  await turnsUntil(() => relay.count('GET /v1/stream') === 1)
  vi.advanceTimersByTime(1_000)
  const onConnection = vi.fn()
  data.server.on('connection', onConnection)
  await checkMany(client, 50)
  expect(onConnection.mock.calls.length).toBeGreaterThan(3)
})

test('rare checks do not each open a stream', async () => {
  usePatientTimers()
  const { client, relay } = await start()
  for (let checks = 0; checks < 5; checks++) {
    vi.advanceTimersByTime(16_000)
    expect((await client.check(CHECK)).failure).toBeUndefined()
  }
  expect(relay.count('GET /v1/stream')).toBeLessThanOrEqual(1)
})

test('a silent node is given up although more calls arrive than the pool carries', async () => {
  const { client, relay } = await start({ deadlineMs: 100 })
  relay.pause()
  let isGivenUp = false
  await expect
    .poll(() => {
      for (let call = 0; call < 100; call++) {
        void client.reserve(CHECK).then(({ failure }) => {
          isGivenUp ||= failure?.code === 'circuit_open'
        })
      }
      return isGivenUp
    })
    .toBe(true)
})

test('a late answer does not end a stream that still brings others', async () => {
  usePatientTimers()
  const { client, relay, node } = await start({ deadlineMs: DEADLINE_MS })
  node.remote.add('late')
  const [late] = await Promise.all([client.check({ ...CHECK, key: 'late' }), client.check(CHECK)])
  expect(late).toMatchObject({ failure: { code: 'deadline' } })
  node.deliver()
  expect(await client.check(CHECK)).toMatchObject({ remaining: 1 })
  expect(relay.lineSizes).toEqual([2, 1])
})

test('a long turn after check() is no deadline', async () => {
  usePatientTimers()
  const { client } = await start({ deadlineMs: DEADLINE_MS })
  const answer = client.check(CHECK)
  vi.advanceTimersByTime(2 * DEADLINE_MS)
  expect(await answer).toMatchObject({ remaining: 2 })
})

test('a long turn before check() does not extend its deadline', async () => {
  usePatientTimers()
  const { client, relay } = await start({ deadlineMs: DEADLINE_MS })
  relay.pause()
  void client.check(CHECK)
  vi.advanceTimersByTime(DEADLINE_MS - 1)
  const startMs = performance.now()
  expect(await client.check(CHECK)).toMatchObject({ failure: { code: 'deadline' } })
  expect(performance.now() - startMs).toBeLessThan(1.5 * DEADLINE_MS)
})

const TRACEPARENT = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'

test.each([
  [TRACEPARENT, TRACEPARENT],
  [`${TRACEPARENT}\r\nweir-priority: high`, undefined],
  [`${TRACEPARENT}-"]`, undefined],
  [[TRACEPARENT, TRACEPARENT], undefined],
])('the traceparent %j arrives as %j, both ways', async (given, traceparent) => {
  const { client, node, url, relay } = await start()
  const check = vi.spyOn(node.checks, 'check')
  for (const asking of [client, openClient(url)]) {
    await asking.check(CHECK, { traceparent: given as string })
  }
  expect(check.mock.calls).toMatchObject([[{ traceparent }], [{ traceparent }]])
  expect(relay.lineSizes).toEqual([1])
})

test('a program with its own upgrade listener gets the upgrades, and no stream is offered', async () => {
  const { url, data } = await startServers()
  data.server.on('upgrade', (_request, socket: Socket) => socket.end('from the program'))
  const relay = await Relay.start(url)
  const client = openClient(relay.url)
  for (let round = 0; round < 5; round++) await checkMany(client, 2)
  expect([relay.count('POST /v1/check'), relay.count('GET /v1/stream')]).toEqual([10, 0])
  const head = 'GET /chat HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n'
  expect(await rawExchange(url, head)).toBe('from the program')
})
