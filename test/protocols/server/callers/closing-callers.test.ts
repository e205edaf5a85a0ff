import { once } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LateCallers } from '../../../../src/protocols/server/callers/late-callers.ts'
import { countHeldRequests } from '../../../support/http/held-requests.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import {
  get,
  openSocket,
  post,
  ROUTES,
  RULES,
  readAll,
  sendAndLeave,
} from '../../../support/network/closing-callers.ts'

const nodes = nodesToClose()
const ANY = '127.0.0.1:0'
const JOBS = { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '10m' }] }
const JOB = { rule: 'jobs', key: 'ann' }
const WAITING = post('/v1/check', { ...JOB, maxWaitMs: 60_000 }, 'weir-wait: true\r\n')
const ANN = { rule: 'api', key: 'ann' }

async function start() {
  const node = await nodes.create({ rules: [...RULES, JOBS] })
  const held = countHeldRequests(node)
  node.app.get('/never', () => new Promise(() => undefined))
  const url = await node.listen(ANY)
  const remaining = async () => (await node.check({ ...ANN, cost: 0 })) as { remaining: number }
  return { node, held, url, remaining: async () => (await remaining()).remaining }
}

/** A node whose only permit is taken until `release` is called. */
async function startBusy() {
  const started = await start()
  const reserved = JSON.parse(bodyOf(await ask(started.url, post('/v1/reserve', JOB))))
  const settlement = post('/v1/settle', { reservation: reserved.reservation, cost: 0 })
  return { ...started, release: () => ask(started.url, settlement) }
}

function makeChecksLate(): void {
  const spy = vi.spyOn(LateCallers.prototype, 'isLate').mockReturnValue(true)
  onTestFinished(() => spy.mockRestore())
}

/** Like `nc -N`. */
async function ask(url: string, request: string): Promise<string> {
  return readAll((await openSocket(url)).end(request))
}

function bodyOf(response: string): string {
  return response.slice(response.indexOf('\r\n\r\n'))
}

test('a waiting check whose caller has closed its side gets its turn', async () => {
  const { url, release } = await startBusy()
  const socket = (await openSocket(url)).end(WAITING)
  await once(socket, 'readable')
  await release()
  expect(await readAll(socket)).toMatch(/^HTTP\/1\.1 200 OK\r\n.*"allowed":true/s)
})

test('it loses its place if its caller leaves later', async () => {
  const { url, held } = await startBusy()
  const socket = (await openSocket(url)).end(WAITING)
  await once(socket, 'data')
  await expect.poll(held).toBe(1)
  socket.destroy()
  await expect.poll(held).toBe(0)
})

test('pipelined waiting checks lose their places when their caller leaves', async () => {
  const { url, held, release } = await startBusy()
  const socket = await openSocket(url)
  socket.write(WAITING.repeat(12))
  await expect.poll(held).toBe(12)
  socket.destroy()
  await expect.poll(held).toBeLessThan(12)
  await release()
  expect(await ask(url, post('/v1/check', JOB))).toContain('"allowed":true')
})

test('a connection is closed if its caller leaves a route that does not answer', async () => {
  const { node, url } = await start()
  const arrived = once(node.app.server, 'request')
  await sendAndLeave(await openSocket(url), get('/never'))
  const [{ socket }] = await arrived
  await expect.poll(() => socket.destroyed).toBe(true)
})

test('probes, metrics and the admin listener answer a caller that closes its side', async () => {
  const { node, url } = await start()
  const admin = await node.listenAdmin(ANY)
  const asked = [ask(url, get('/readyz')), ask(url, get('/metrics')), ask(admin, get('/metrics'))]
  asked.push(ask(admin, get('/api/v1/cluster')))
  for (const answer of await Promise.all(asked)) expect(answer).toMatch(/^HTTP\/1\.1 200 /)
})

test('a half-closed connection of HTTP/2 ends, although a call is incomplete', async () => {
  const { node } = await start()
  const calls = ROUTES.gRPC?.request('ann') as Buffer
  const socket = await openSocket(await node.listenRls(ANY))
  const answers = await readAll(socket.end(calls.subarray(0, -1)))
  expect(answers.match(/grpc-status/g)).toHaveLength(1)
})

test('a late body in pieces is answered, and half of one is an error', async () => {
  const { node, url, remaining } = await start()
  makeChecksLate()
  const request = post('/v1/check', ANN)
  const socket = await openSocket(url)
  socket.write(request.slice(0, -5))
  await once(node.app.server, 'request')
  expect(await readAll(socket.end(request.slice(-5)))).toMatch(/^HTTP\/1\.1 200 /)
  expect(await ask(url, request.slice(0, -5))).toMatch(/^HTTP\/1\.1 400 /)
  expect(await remaining()).toBe(99)
})

test('complete requests are answered before the error for half of one', async () => {
  const { url } = await start()
  makeChecksLate()
  const answers = await ask(url, post('/v1/check', ANN).repeat(3).slice(0, -5))
  expect(answers.match(/(?<=HTTP\/1\.1 )\d+/g)).toEqual(['200', '200', '400'])
})

test('late refunds and penalties count without their caller', async () => {
  const { url, remaining } = await start()
  makeChecksLate()
  const requests = [post('/v1/check', ANN), post('/v1/penalty', { ...ANN, cost: 30 })]
  requests.push(post('/v1/refund', { ...ANN, cost: 10 }))
  await sendAndLeave(await openSocket(url), requests.join(''))
  await expect.poll(remaining).toBe(80)
})

test('a late refund does not overtake the check before it', async () => {
  const { url, remaining } = await start()
  makeChecksLate()
  await ask(url, post('/v1/check', { ...ANN, cost: 30 }) + post('/v1/refund', { ...ANN, cost: 10 }))
  expect(await remaining()).toBe(80)
})

test.each([
  ['PING\r\nCL.THROTTLE a 9 1 1\r\n', /^\+PONG\r\n\*5\r\n:0\r\n/],
  [`CL.THROTTLE ${'a'.repeat(300)} 9 1 1\r\nPING\r\n`, /^\*1\r\n-ERR .*\r\n\+PONG\r\n$/],
  ['CL.THROTTLE a 9999 1 1\r\n'.repeat(2_500), /^(\*5\r\n(:-?\d+\r\n){5}){2500}$/],
])('late commands of Redis get valid replies (%#)', async (commands, replies) => {
  const { node } = await start()
  makeChecksLate()
  expect(await ask(await node.listenRedis(ANY), commands)).toMatch(replies)
})
