import { setImmediate, setTimeout } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { pino } from 'pino'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import type { Answer } from '../../src/core/limiter/check.ts'
import { Limiter } from '../../src/core/limiter/limiter.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { stateOf } from '../support/core/limiters.ts'
import { ConfigServer } from '../support/envoy/config-server.ts'
import { RateLimitClient } from '../support/envoy/rate-limit-client.ts'
import { fetchJson, sendJson } from '../support/http/json-requests.ts'
import { bookOf } from '../support/in-process/book-of.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import {
  startTestNode,
  type TestNode,
  type TestNodeSettings,
} from '../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { RedisClient } from '../support/redis/redis-client.ts'
import { folderOfTest } from '../support/temporary-folder.ts'

const nodes = nodesToClose()
const PATIENT = { timeout: PATIENCE_MS }
const rulesOf = (name: string) => [{ name, limits: [{ rate: '5/d' }] }]
/** On a busy machine, a fallback would decide for an owner that is only late. */
const CLUSTER = { listen: ['127.0.0.1:0'], forwardTimeoutMs: 2_000 }
const OPTIONS = { rules: rulesOf('first'), cluster: CLUSTER }
const CALLER_RULES = [
  ...rulesOf('first'),
  { name: 'envoy', match: { domain: 'shop' }, key: '{descriptor.user}', limits: [{ rate: '5/d' }] },
  { name: 'redis', limits_from_request: true, limits: [{ rate: '5/d' }] },
]
const ANY = '127.0.0.1:0'
const DAY_MS = 86_400_000
const rightNow = () => Math.floor(performance.timeOrigin + performance.now())

afterEach(() => vi.restoreAllMocks())

function setWallClock(offsetMs: number): void {
  vi.spyOn(Date, 'now').mockImplementation(() => rightNow() + offsetMs)
}

/** An embedded node that starts with a wrong wall clock, and joins a peer that has the right time. */
async function joinWithClock(offsetMs: number, more: Partial<TestNodeSettings> = {}) {
  const peer = await nodes.create({ ...OPTIONS, ...more, clock: { nowMs: rightNow } })
  const events: string[] = []
  const log = pino({}, { write: (line) => void events.push(JSON.parse(line).event) })
  setWallClock(offsetMs)
  const cluster = { ...OPTIONS.cluster, seeds: peer.peerAddresses }
  const node = nodes.push(await startTestNode({ ...OPTIONS, ...more, cluster, log }))
  await expect.poll(() => events, PATIENT).toContain('peer_refused')
  return { peer, node, runs: node.runs, events }
}

const activeMembers = (node: TestNode) =>
  node.cluster().members.filter(({ state }) => state === 'active').length

test('a node that starts again keeps its addresses and its reloaded rules', async () => {
  const { peer, node, events } = await joinWithClock(-3_600_000)
  const { peerAddresses } = node
  const url = await node.listen('127.0.0.1:0')
  await node.reload(rulesOf('second'))
  setWallClock(0)
  await expect.poll(() => activeMembers(peer), PATIENT).toBe(2)
  expect(events).toContain('restarting')
  expect([node.peerAddresses, bookOf(node).definitions[0]?.name]).toEqual([peerAddresses, 'second'])
  await expect.poll(async () => (await fetch(`${url}/readyz`)).status, PATIENT).toBe(200)
})

test('a node whose clock is 30 s ahead joins with the time of its cluster', async () => {
  const { peer, node, events } = await joinWithClock(30_000)
  await expect.poll(() => activeMembers(peer), PATIENT).toBe(2)
  expect(events.filter((event) => event === 'restarting')).toHaveLength(1)
  await expect.poll(() => node.status().clockErrorMs, PATIENT).toBeGreaterThan(25_000)
})

/** One more than the limit of the rules. On a busy machine, a restart may end after fewer calls. */
const CALLS_MIN = 6

/** Calls each function again and again until `isOver`. Returns how often each one has returned true. */
function countUntil(isOver: () => boolean, calls: readonly (() => Promise<boolean>)[]) {
  return Promise.all(
    calls.map(async (call) => {
      let count = 0
      for (let made = 0; !isOver() || made < CALLS_MIN; made++) {
        if (await call()) count += 1
        await setTimeout(5)
      }
      return count
    }),
  )
}

test.each([11_000, 365 * DAY_MS, -30 * DAY_MS])(
  'no caller notices that a clock which was wrong by %i ms is corrected',
  async (offsetMs) => {
    const { peer, node, events } = await joinWithClock(offsetMs, { rules: CALLER_RULES })
    const [url, adminUrl] = [await node.listen(ANY), await node.listenAdmin(ANY)]
    const envoy = new RateLimitClient(await node.listenRls(ANY))
    onTestFinished(() => envoy.close())
    const redis = await RedisClient.open(await node.listenRedis(ANY))
    const block = { rule: 'first', key: 'blocked', limits: [{ rate: '0/s' }] }
    expect((await sendJson(`${adminUrl}/api/v1/rate-limits`, block)).ok).toBe(true)
    const isAllowed = async (key: string) => {
      const answer = await node.check({ rule: 'first', key })
      return answer.type === 'answer' && answer.allowed
    }
    const calls = [
      () => isAllowed('library'),
      async () => {
        const response = await sendJson(`${url}/v1/check`, { rule: 'first', key: 'http' })
        expect(response.headers.get('connection')).not.toBe('close')
        return ((await response.json()) as Answer).allowed
      },
      async () => {
        const descriptors = [{ entries: [{ key: 'user', value: 'envoy' }] }]
        const result = await envoy.call({ domain: 'shop', descriptors })
        expect(result.error).toBeUndefined()
        return !JSON.stringify(result).includes('OVER_LIMIT')
      },
      async () => ((await redis.send('CL.THROTTLE redis 4 5 86400')) as number[])[0] === 0,
      () => isAllowed('blocked'),
    ]
    let isOver = false
    // On a machine of any speed, the keys are used up before the clock is corrected.
    expect(await countUntil(() => true, calls)).toEqual([5, 5, 5, 5, 0])
    const counts = countUntil(() => isOver, calls)
    await setTimeout(200)
    setWallClock(0)
    await expect.poll(() => events, PATIENT).toContain('restarting')
    await expect.poll(() => activeMembers(peer) + activeMembers(node), PATIENT).toBe(4)
    await setTimeout(200)
    isOver = true
    expect(await counts).toEqual([0, 0, 0, 0, 0])
    expect(
      (await fetchJson<{ members: unknown[] }>(`${adminUrl}/api/v1/cluster`)).members,
    ).toHaveLength(2)
  },
)

test('a member that has started 11 s ahead gives no further burst when its clock is corrected', async () => {
  const events: string[] = []
  const log = pino({}, { write: (line) => void events.push(JSON.parse(line).event) })
  setWallClock(11_000)
  const node = nodes.push(await startTestNode({ ...OPTIONS, log }))
  await expect.poll(() => activeMembers(node), PATIENT).toBe(1)
  let isOver = false
  const calls = [...'abcde'].map((key) => async () => {
    const answer = await node.check({ rule: 'first', key })
    return answer.type === 'answer' && answer.allowed
  })
  const counts = countUntil(() => isOver, calls)
  await setTimeout(200)
  const cluster = { ...OPTIONS.cluster, seeds: node.peerAddresses }
  const peer = await nodes.create({ ...OPTIONS, cluster, clock: { nowMs: rightNow } })
  await expect.poll(() => events, PATIENT).toContain('peer_refused')
  setWallClock(0)
  await expect.poll(() => events, PATIENT).toContain('restarting')
  await expect.poll(() => activeMembers(peer) + activeMembers(node), PATIENT).toBe(4)
  await setTimeout(200)
  isOver = true
  expect(await counts).toEqual([5, 5, 5, 5, 5])
})

test('a node answers while it copies many counts, and keeps quotas from a clock in a former month', async () => {
  const rules = [{ name: 'first', limits: [{ rate: '5/month' }] }]
  const { node, runs, events } = await joinWithClock(-40 * DAY_MS, { rules })
  const former = runs.current
  const take = async (key: number, cost: number) =>
    ((await node.check({ rule: 'first', key: `${key}`, cost })) as Answer).remaining
  let keys = 0
  while (keys < 10_000) await take(keys++, 2)
  const merges = vi.spyOn(Limiter.prototype, 'mergeBackup')
  setWallClock(0)
  await expect.poll(() => events, { ...PATIENT, interval: 1 }).toContain('restarting')
  let checksInCopy = 0
  for (; runs.current === former; await setImmediate()) {
    if (merges.mock.calls.length === 0) continue
    checksInCopy += 1
    await take(keys++, 2)
  }
  expect(checksInCopy).toBeGreaterThan(10)
  const { driver } = runs.current.runtime
  const state = stateOf(driver.core.limiter, 'first')
  expect(state.store.table.keyCount).toBe(keys)
  expect([await take(0, 0), await take(keys - 1, 0)]).toEqual([3, 3])
})

test('while a node starts again, no answer is exact, and no reload is lost', async () => {
  const { node, runs, events } = await joinWithClock(3_600_000)
  const former = runs.current
  setWallClock(0)
  while (!events.includes('restarting')) await setImmediate()
  const answers = new Set<string>()
  let reloaded: Promise<unknown> | undefined
  while (runs.current === former) {
    const answer = await node.check({ rule: 'first', key: 'a', cost: 0 })
    answers.add(answer.type === 'answer' ? answer.consistency : answer.code)
    await setImmediate()
    if (node.cluster().members.some(({ state }) => state === 'left'))
      reloaded ??= node.reload([...rulesOf('first'), ...rulesOf('second')])
  }
  await reloaded
  await expect.poll(() => node.readiness().ready, PATIENT).toBe(true)
  expect([...answers]).toEqual(['partitioned'])
  expect(bookOf(node).definitions.map(({ name }) => name)).toEqual(['first', 'second'])
})

test('a node that is closed while it starts again stays closed', async () => {
  const { node, events } = await joinWithClock(3_600_000)
  const url = await node.listen('127.0.0.1:0')
  setWallClock(0)
  await expect.poll(() => events, PATIENT).toContain('restarting')
  await node.close()
  expect(node.readiness().state).toBe('leaving')
  await expect(fetch(`${url}/livez`)).rejects.toThrow()
})

test('a node that starts again keeps the routes that a program has added, and a check that waits', async () => {
  const rules = [{ name: 'first', limits: [{ rate: '1/4s' }] }]
  const { node, events } = await joinWithClock(3_600_000, { rules })
  node.app.get('/own', async () => 'own')
  await node.check({ rule: 'first', key: 'a' })
  const held = node.check({ rule: 'first', key: 'a', wait: true, maxWaitMs: 60_000 })
  setWallClock(0)
  await expect.poll(() => events, PATIENT).toContain('restarting')
  expect(await held).toMatchObject({ allowed: true })
  await expect.poll(() => node.readiness().ready, PATIENT).toBe(true)
  expect((await node.app.inject('/own')).body).toBe('own')
})

test('a node starts again with the rules in force, even if their file is not valid by now', async () => {
  const { write } = folderOfTest()
  const rules = write('rules.yaml', JSON.stringify({ version: 1, rules: OPTIONS.rules }))
  const { peer, node } = await joinWithClock(3_600_000, { rules })
  write('rules.yaml', 'version: 1\nrules: [{ name: first }]\n')
  await expect(node.reload()).rejects.toThrow()
  setWallClock(0)
  await expect.poll(() => activeMembers(peer), PATIENT).toBe(2)
  expect(node.status().rules.refused).not.toBeNull()
})

test('a node that starts again keeps the limits and counts for Envoy while their server is down', async () => {
  const server = new ConfigServer()
  onTestFinished(() => server.close())
  const [port] = await freePorts(1)
  const rlsConfig = `xds://127.0.0.1:${await server.listen(port)}`
  const limit = { key: 'user', rate_limit: { unit: 'DAY', requests_per_unit: 1 } }
  server.serve({ name: 'gateway/shop', domain: 'shop', descriptors: [limit] })
  const { peer, node } = await joinWithClock(365 * DAY_MS, { rlsConfig })
  const envoy = new RateLimitClient(await node.listenRls(ANY))
  onTestFinished(() => envoy.close())
  const descriptors = [{ entries: [{ key: 'user', value: 'ann' }] }]
  const call = async () => JSON.stringify(await envoy.call({ domain: 'shop', descriptors }))
  await call()
  await server.close()
  setWallClock(0)
  await expect.poll(() => activeMembers(peer), PATIENT).toBe(2)
  expect(await call()).toContain('OVER_LIMIT')
})

test('a node that has started again frees its first run', async () => {
  setFlagsFromString('--expose-gc')
  const { peer, runs } = await joinWithClock(3_600_000)
  const core = new WeakRef(runs.current.runtime.driver.core)
  setWallClock(0)
  await expect.poll(() => activeMembers(peer), PATIENT).toBe(2)
  const isFreed = () => {
    runInNewContext('gc()')
    return core.deref() === undefined
  }
  await expect.poll(isFreed, { ...PATIENT, interval: 500 }).toBe(true)
})
