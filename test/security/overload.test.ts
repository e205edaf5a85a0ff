import { describe, expect, onTestFinished, test } from 'vitest'
import { closeServer } from '../../src/protocols/http/draining.ts'
import { listen } from '../../src/protocols/server/listen-address.ts'
import {
  OVERLOAD_INTERVAL_MS,
  OVERLOAD_LAG_MS,
  OVERLOAD_RELAPSE_MS,
} from '../../src/protocols/server/resource-limits.ts'
import { RateLimitClient } from '../support/envoy/rate-limit-client.ts'
import { buildServers } from '../support/http/http-servers.ts'
import { startServers } from '../support/http/test-servers.ts'
import { startTestNode, type TestNode } from '../support/in-process/test-node.ts'

// A node that cannot keep up turns checks away before it reads them, and nothing else.

const LATE_MS = OVERLOAD_LAG_MS + 1
const TURN_MS = LATE_MS + 10

async function openDoor() {
  const servers = await startServers()
  return { ...servers, gate: () => fetch(`${servers.url}/v1/gate?rule=per-user&key=a`) }
}

/** So many turns in a row that are behind, from `fromMs` on; returns when the last was. */
function behind(
  shedding: { observeLag(lateMs: number, nowMs: number): void },
  turns: number,
  fromMs: number,
) {
  for (let turn = 0; turn < turns; turn++) shedding.observeLag(LATE_MS, fromMs + turn * TURN_MS)
  return fromMs + (turns - 1) * TURN_MS
}

const ENOUGH = Math.ceil(OVERLOAD_INTERVAL_MS / TURN_MS) + 1

describe('a door of a node that is behind', () => {
  test('answers checks with 503 and Retry-After, counts them and takes nothing', async () => {
    const { data, node, metrics, shedding, url, gate } = await openDoor()
    await gate()
    const before = node.inspect('per-user', 'a')
    behind(shedding, ENOUGH, 0)
    const replies = await Promise.all([
      gate(),
      fetch(`${url}/v1/forward-auth?rule=per-user&key=a`),
      fetch(`${url}/v1/check`, { method: 'POST', body: 'x'.repeat(100_000) }),
      fetch(`${url}/nowhere`),
    ])
    for (const reply of replies) {
      expect(reply.status).toBe(503)
      expect(reply.headers.get('retry-after')).toBe('1')
      expect(reply.headers.get('weir-priority')).toBe('normal')
      expect(reply.headers.get('content-type')).toContain('application/problem+json')
      expect(await reply.json()).toMatchObject({ status: 503, code: 'overloaded' })
    }
    expect(node.inspect('per-user', 'a')).toEqual(before)
    expect(await metrics.exposition()).toContain('rate_limiter_shed_total{reason="lag"} 4')
    expect(data.server.listeners('request')).toHaveLength(1)
  })

  test('answers all but low priorities if it is only a little behind', async () => {
    const { metrics, shedding, url } = await openDoor()
    const answer = async (priority: string) => {
      const headers = { 'weir-priority': priority }
      return (await fetch(`${url}/v1/gate?rule=login&key=a`, { headers })).status
    }
    for (let turn = 0; turn < 10; turn++) shedding.observeLag(OVERLOAD_LAG_MS, turn * TURN_MS)
    expect(await Promise.all(['low', ' LOW ', 'Low'].map(answer))).toEqual([503, 503, 503])
    const others = ['normal', 'HIGH', '', 'lower', 'low, high']
    expect(await Promise.all(others.map(answer))).toEqual(others.map(() => 204))
    const text = await metrics.exposition()
    expect(text).toContain('rate_limiter_shed_total{reason="lag"} 3')
    expect(text).toContain('rate_limiter_shed_requests_total{priority="low"} 3')
    expect(text).toContain('rate_limiter_shed_requests_total{priority="normal"} 0')
  })

  test('goes on answering whether it is alive and ready, and its metrics', async () => {
    const { shedding, url } = await openDoor()
    behind(shedding, ENOUGH, 0)
    for (const path of [
      '/livez',
      '/readyz',
      '/readyz?verbose',
      '/startupz',
      '/healthcheck',
      '/metrics',
    ]) {
      expect((await fetch(url + path)).status, path).toBe(200)
    }
    for (const path of ['/livezz', '/readyz/../v1/gate', '/metrics%2f']) {
      expect((await fetch(url + path)).status, path).toBe(503)
    }
  })

  test('answers checks again after the first turn in time', async () => {
    const { data, shedding, gate } = await openDoor()
    const router = data.server.listeners('request')
    const endMs = behind(shedding, ENOUGH, 0)
    expect(data.server.listeners('request')).not.toEqual(router)
    shedding.observeLag(0, endMs + TURN_MS)
    expect(data.server.listeners('request')).toEqual(router)
    expect((await gate()).status).toBe(204)
  })

  test('that opens meanwhile sheds, too; and one that closes, stays closing', async () => {
    const { data, shedding } = buildServers()
    behind(shedding, ENOUGH, 0)
    shedding.addServer(data.server)
    const url = await listen(data, '127.0.0.1:0')
    expect((await fetch(`${url}/v1/gate?rule=per-user&key=a`)).status).toBe(503)
    const closed = closeServer(data)
    const turnAway = data.server.listeners('request')
    shedding.observeLag(0, 10_000)
    behind(shedding, ENOUGH, 20_000)
    shedding.observeLag(0, 30_000)
    expect(data.server.listeners('request')).toEqual(turnAway)
    await closed
  })
})

describe('being behind', () => {
  test('is no single stall, however long', () => {
    const { shedding } = buildServers()
    for (let stall = 0; stall < 10; stall++) {
      shedding.observeLag(10_000, stall * 20_000)
      expect(shedding.rejects('normal')).toBe(false)
      shedding.observeLag(0, stall * 20_000 + 10)
    }
  })

  test('is no row of turns that are late by less than the limit', () => {
    const { shedding } = buildServers()
    for (let turn = 0; turn < 100; turn++) shedding.observeLag(OVERLOAD_LAG_MS, turn * TURN_MS)
    expect(shedding.rejects('normal')).toBe(false)
  })

  test('is a row of late turns, and once more at the first of them soon after', () => {
    const { shedding } = buildServers()
    behind(shedding, ENOUGH - 1, 0)
    expect(shedding.rejects('normal')).toBe(false)
    const endMs = behind(shedding, ENOUGH, 0)
    expect(shedding.rejects('normal')).toBe(true)
    shedding.observeLag(0, endMs + 10)
    expect(shedding.rejects('normal')).toBe(false)
    shedding.observeLag(LATE_MS, endMs + OVERLOAD_RELAPSE_MS)
    expect(shedding.rejects('normal')).toBe(true)
    shedding.observeLag(0, endMs + OVERLOAD_RELAPSE_MS + 10)
    shedding.observeLag(LATE_MS, endMs + 3 * OVERLOAD_RELAPSE_MS)
    expect(shedding.rejects('normal')).toBe(false)
  })
})

test('a real node sheds while its event loop is held up, and its admin door does not', async () => {
  const rules = [{ name: 'demo', limits: [{ rate: { count: 100, periodMs: 1_000 }, burst: 100 }] }]
  const node: TestNode = await startTestNode({ rules })
  onTestFinished(() => node.close())
  const data = await node.listen('127.0.0.1:0')
  const admin = await node.listenAdmin('127.0.0.1:0')
  const gateway = new RateLimitClient(await node.listenRls('127.0.0.1:0'))
  onTestFinished(() => gateway.close())
  const gate = async () => (await fetch(`${data}/v1/gate?rule=demo&key=a`)).status
  expect(await gate()).toBe(204)
  let held = true
  const never = new Int32Array(new SharedArrayBuffer(4))
  const hold = () => {
    Atomics.wait(never, 0, 0, 1.5 * OVERLOAD_LAG_MS)
    if (held) setTimeout(hold, 0)
  }
  hold()
  const statuses: number[] = []
  while (!statuses.includes(503) && statuses.length < 100) statuses.push(await gate())
  expect(statuses.at(-1)).toBe(503)
  const descriptors = [{ entries: [{ key: 'user', value: 'ann' }] }]
  expect(await gateway.call({ domain: 'shop', descriptors })).toMatchObject({
    error: 'UNAVAILABLE',
  })
  expect((await fetch(`${admin}/api/v1/cluster`)).status).toBe(200)
  expect((await fetch(`${data}/readyz`)).status).toBe(200)
  held = false
  await expect.poll(gate).toBe(204)
  expect(await (await fetch(`${admin}/metrics`)).text()).toMatch(
    /^rate_limiter_shed_total\{reason="lag"\} [1-9]/m,
  )
})
