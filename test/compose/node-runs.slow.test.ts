import { setImmediate } from 'node:timers/promises'
import { pino } from 'pino'
import { afterEach, expect, test, vi } from 'vitest'
import { createNode, type WeirNode } from '../../src/index.ts'
import { bookOf } from '../support/in-process/book-of.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../support/patience.ts'

const nodes = nodesToClose()
const PATIENT = { timeout: PATIENCE_MS }
const rulesOf = (name: string) => [{ name, limits: [{ rate: '5/d' }] }]
const OPTIONS = { rules: rulesOf('first'), cluster: { listen: ['127.0.0.1:0'] } }
const rightNow = () => Math.floor(performance.timeOrigin + performance.now())

afterEach(() => vi.restoreAllMocks())

function setWallClock(offsetMs: number): void {
  vi.spyOn(Date, 'now').mockImplementation(() => rightNow() + offsetMs)
}

/** An embedded node that starts with a wrong wall clock, and joins a peer that has the right time. */
async function joinWithClock(offsetMs: number) {
  const peer = await nodes.create({ ...OPTIONS, clock: { nowMs: rightNow } })
  const events: string[] = []
  const log = pino({}, { write: (line) => void events.push(JSON.parse(line).event) })
  setWallClock(offsetMs)
  const cluster = { ...OPTIONS.cluster, seeds: peer.peerAddresses }
  const node = nodes.push(await createNode({ ...OPTIONS, cluster, log }))
  await expect.poll(() => events, PATIENT).toContain('peer_refused')
  return { peer, node, events }
}

const activeMembers = (node: WeirNode) =>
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

test('a member starts again if its time is far ahead of its wall clock and its peers', async () => {
  const { peer, node, events } = await joinWithClock(10_000)
  await expect.poll(() => activeMembers(peer), PATIENT).toBe(2)
  setWallClock(0)
  await expect.poll(() => events, PATIENT).toContain('restarting')
  await expect.poll(() => node.readiness().ready, PATIENT).toBe(true)
  expect(node.status().clockErrorMs).toBeGreaterThan(-1_000)
})

test('while a node starts again, no answer is exact, and no reload is lost', async () => {
  const { node, events } = await joinWithClock(3_600_000)
  const formerBook = bookOf(node)
  setWallClock(0)
  while (!events.includes('restarting')) await setImmediate()
  const answers = new Set<string>()
  let reloaded: Promise<unknown> | undefined
  while (bookOf(node) === formerBook) {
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

test('a node keeps the server to which a program has added routes', async () => {
  const { node, events } = await joinWithClock(3_600_000)
  node.app.get('/own', async () => 'own')
  setWallClock(0)
  await expect.poll(() => events, PATIENT).toContain('clock_ahead')
  expect(events).not.toContain('restarting')
  expect([node.readiness().ready, (await node.app.inject('/own')).body]).toEqual([false, 'own'])
})
