import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ConnectionBacklog } from '../../../../src/protocols/server/overload/connection-backlog.ts'
import { Shedding } from '../../../../src/protocols/server/overload/shedding.ts'
import { listenLocally } from '../../../support/http/test-servers.ts'

const TIMEOUT = 'weir-timeout-ms: 500'

test.each([
  [0, '/v1/check', TIMEOUT, true],
  [3_000, '/v1/check', TIMEOUT, false],
  [3_000, '/v1/check', 'accept: */*', true],
  [3_000, '/v1/refund', TIMEOUT, true],
])('after a stall of %i ms, a closed %s with "%s" runs: %s', async (lagMs, path, field, runs) => {
  const paths: unknown[] = []
  const server = createServer(({ url }, response) => {
    paths.push(url)
    response.end()
  })
  const shedding = new Shedding({ countOverload: () => undefined })
  shedding.addServer(server)
  shedding.observeLag(lagMs, 0)
  const port = await listenLocally(server)
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect')
  socket.write(`POST ${path} HTTP/1.1\r\nhost: weir\r\n${field}\r\ncontent-length: 2\r\n\r\n{}`)
  await once(socket.destroy(), 'close')
  await fetch(`http://127.0.0.1:${port}/awaited`)
  expect(paths).toEqual(runs ? [path, '/awaited'] : ['/awaited'])
})

/** Closed connections with a request each wait at a server. Each of its turns takes `turnMs`, and has a tick. */
async function requestsThatRun(path: string, connections: number, turnMs: number): Promise<number> {
  let [nowMs, ran] = [0, 0]
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => clock.mockRestore())
  const server = createServer(({ url }, response) => {
    if (url === path) ran += 1
    response.end()
  })
  const shedding = new Shedding({ countOverload: () => undefined })
  shedding.addServer(server)
  server.on('connection', () => {
    nowMs += turnMs
    shedding.observeLag(turnMs, nowMs)
  })
  const port = await listenLocally(server)
  const request = `POST ${path} HTTP/1.1\r\nhost: weir\r\ncontent-length: 2\r\n\r\n{}`
  // This process accepts nothing until the clients have ended.
  execFileSync(process.execPath, ['-e', IMPATIENT_CLIENTS, `${port}`, `${connections}`, request])
  await fetch(`http://127.0.0.1:${port}/awaited`)
  return ran
}

const IMPATIENT_CLIENTS = `
  const [port, count, request] = process.argv.slice(1)
  for (let made = 0; made < count; made++) {
    const socket = require('node:net').connect(port, '127.0.0.1')
    socket.write(request, () => socket.destroy())
  }`

test('closed checks of any client are dropped while connections have been waiting for long', async () => {
  // The first 250 ms have five or six turns.
  expect(await requestsThatRun('/v1/check', 40, 50)).toBeLessThanOrEqual(7)
})

test('closed refunds in such a backlog still run', async () => {
  expect(await requestsThatRun('/v1/refund', 40, 50)).toBe(40)
})

test('closed checks in a short backlog still run', async () => {
  expect(await requestsThatRun('/v1/check', 40, 5)).toBe(40)
})

test('a single connection in a long turn is no backlog', () => {
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0)
  onTestFinished(() => clock.mockRestore())
  const backlog = new ConnectionBacklog()
  backlog.onAccepted()
  clock.mockReturnValue(300)
  expect(backlog.durationMs).toBe(0)
})
