import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { expect, test } from 'vitest'
import { HeldRequests } from '../../../../../src/protocols/http/routes/check/held-requests.ts'
import { connections } from '../../../../../src/protocols/server/connections.ts'
import { countHeldRequests } from '../../../../support/http/held-requests.ts'
import { buildServers, postCheck } from '../../../../support/http/http-servers.ts'
import { nodesToClose } from '../../../../support/in-process/nodes-to-close.ts'

const nodes = nodesToClose()
const WAIT = { 'weir-wait': 'true' }
const JOB = { rule: 'jobs', key: 'ann' }
const WAITING_JOB = { ...JOB, maxWaitMs: 60_000 }

/** A node whose only permit is taken until `release` is called. */
async function startBusyNode() {
  const rules = [{ name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '10m' }] }]
  const node = await nodes.create({ rules })
  const held = countHeldRequests(node)
  const url = await node.listen('127.0.0.1:0')
  const post = async (path: string, body: object, headers = {}, signal?: AbortSignal) => {
    const response = await fetch(url + path, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
      signal: signal ?? null,
    })
    return (await response.json()) as { allowed?: boolean; reservation?: string }
  }
  const { reservation } = await post('/v1/reserve', JOB)
  return { node, held, post, release: () => post('/v1/settle', { reservation, cost: 0 }) }
}

test.for([
  ['/v1/check', WAITING_JOB],
  ['/v1/reserve', WAITING_JOB],
  ['/v1/reserve', { all: [JOB], maxWaitMs: 60_000 }],
] as const)('%s holds %j until its turn, and only with the header', async ([path, body]) => {
  const { held, post, release } = await startBusyNode()
  expect(await post(path, body)).toMatchObject({ allowed: false })
  const answer = post(path, body, WAIT)
  await expect.poll(held).toBe(1)
  await release()
  expect(await answer).toMatchObject({ allowed: true })
})

test('a closed connection frees its place', async () => {
  const { held, post, release } = await startBusyNode()
  const first = new AbortController()
  post('/v1/reserve', WAITING_JOB, WAIT, first.signal).catch(() => undefined)
  await expect.poll(held).toBe(1)
  const second = post('/v1/reserve', WAITING_JOB, WAIT)
  await expect.poll(held).toBe(2)
  first.abort()
  await expect.poll(held).toBe(1)
  await release()
  expect(await second).toMatchObject({ allowed: true })
})

test.for([
  [{ checks: [{ rule: 'login', key: 'a' }] }, 'true', 'a batch cannot wait'],
  [{ rule: 'login', keys: ['a'] }, 'true', 'a batch cannot wait'],
  [{ rule: 'login', key: 'a' }, 'yes', 'must be one of true, false'],
] as const)('%j with "Weir-Wait: %s" is an error', async ([body, value, detail]) => {
  const reply = await postCheck(buildServers().data, body, { 'weir-wait': value })
  expect(reply.json().detail).toContain(`header /weir-wait: ${detail}`)
})

test('a server holds so few requests that others still get a connection', async () => {
  const { status, checks } = buildServers().dependencies
  const requests = new HeldRequests(status)
  const response = new ServerResponse(new IncomingMessage(new Socket())).setMaxListeners(0)
  const answer = await checks.check({ rule: 'login', key: 'a' })
  const mayWait: boolean[] = []
  const hold = () =>
    requests.hold(response, (signal) => {
      mayWait.push(signal !== undefined)
      return answer
    })
  await Promise.all(Array.from({ length: Math.ceil(connections.max / 2) + 1 }, hold))
  await hold()
  expect(mayWait.slice(-3)).toEqual([true, false, true])
})

test('a node that shuts down sends its waiters to another node', async () => {
  const { node, held, post } = await startBusyNode()
  const answer = post('/v1/check', WAITING_JOB, WAIT)
  await expect.poll(held).toBe(1)
  void node.close()
  expect(await answer).toMatchObject({ status: 503, code: 'draining' })
})
