import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { pushedCounts } from '../../../cluster/anti-entropy/push.ts'
import type { Message } from '../../../cluster/message.ts'
import { Load } from '../../../cluster/scheduler/load.ts'
import { INBOX_BYTES_MAX, Scheduler } from '../../../cluster/scheduler/scheduler.ts'
import { WorkBudget } from '../../../cluster/scheduler/work-budget.ts'
import { encodeMessage, peekKind } from '../../../cluster/wire/message-codec.ts'
import { NO_COUNTS } from '../../../crdt/counts.ts'
import { anyMessage } from '../../support/core/messages.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'

const REPAIR = encodeMessage(pushedCounts(NO_COUNTS))
const FAILING = REPAIR.slice()
const REPLY = encodeMessage({ type: 'reply', view: 1, decisions: [], counts: NO_COUNTS })
const SETTINGS = encodeMessage({ type: 'settings', rules: 'a', gossipIntervalMs: 500, fanout: 3 })

/** Each frame takes 3 ms, and each step of a job that reads tables 10 ms. */
function slowNode(isLarge = true) {
  const load = new Load()
  const budget = new WorkBudget({ load, rowCount: () => 500 })
  const membership = { mode: { isLarge }, isLinked: () => true, recordContact: () => undefined }
  const node = { load, budget, membership, needsAllMessages: false, nowMs: 0, awaitsTurn: false }
  const done: string[] = []
  const work = (name: string, ms: number) => {
    done.push(name)
    node.nowMs += ms
  }
  const scheduler = new Scheduler(node, {
    nowMs: () => node.nowMs,
    deliver(from, frame) {
      if (frame === FAILING) throw new Error('a listener has failed')
      work(`${from} ${peekKind(frame)}`, 3)
    },
    tick() {
      budget.startTick(node.nowMs)
      if (budget.take('repair', node.nowMs) > 0) work('rows', 10)
      work('tick', 0)
    },
    awaitEndOfTurn() {
      node.awaitsTurn = true
    },
  })
  const endTurn = () => {
    if (!node.awaitsTurn) return
    node.awaitsTurn = false
    scheduler.endTurn()
  }
  return { node, scheduler, done, endTurn }
}

test('bulk frames arrive in short steps, and their senders take turns', () => {
  const { node, scheduler, done, endTurn } = slowNode()
  for (const peer of [n1, n1, n1, n2]) scheduler.onFrame(peer, REPAIR)
  expect(done).toEqual([])
  endTurn()
  expect(done).toEqual(['n1 repair', 'n2 repair'])
  endTurn()
  expect([done.length, node.awaitsTurn]).toEqual([4, false])
})

test('in a small cluster, no frame waits', () => {
  const { scheduler, done } = slowNode(false)
  scheduler.onFrame(n1, REPAIR)
  expect(done).toEqual(['n1 repair'])
})

test('a reply overtakes the frames of other peers, but not those of its own', () => {
  const { scheduler, done } = slowNode()
  for (const peer of [n1, n2]) scheduler.onFrame(peer, REPAIR)
  for (const peer of [n2, n3]) scheduler.onFrame(peer, REPLY)
  expect(done).toEqual(['n2 repair', 'n2 reply', 'n3 reply'])
})

test.each([
  [false, 2],
  [true, 5],
])('the tick comes last; if it needs all frames (%s), after %i', (needsAllMessages, frames) => {
  const { node, scheduler, done, endTurn } = slowNode()
  node.needsAllMessages = needsAllMessages
  scheduler.onTickDue()
  for (let count = 0; count < 5; count++) scheduler.onFrame(n1, REPAIR)
  endTurn()
  expect(done).toEqual([...Array(frames).fill('n1 repair'), 'rows', 'tick'])
})

test.each([0, 2])('the tick still comes if a frame throws after %i others', (others) => {
  const { node, scheduler, done, endTurn } = slowNode()
  node.needsAllMessages = true
  for (const frame of [...Array(others).fill(REPAIR), FAILING]) scheduler.onFrame(n1, frame)
  scheduler.onTickDue()
  expect(endTurn).toThrow('a listener has failed')
  endTurn()
  expect(done.at(-1)).toBe('tick')
})

/** A node with endless background work gets 40 connections at once. */
function workWhileAccepting(connectionMs: number, afterStepMs = 0) {
  const { node, scheduler, done, endTurn } = slowNode()
  for (let count = 0; count < 100; count++) scheduler.onFrame(n1, REPAIR)
  for (let turn = 0; turn < 40; turn++) {
    node.nowMs += connectionMs + (done.at(-2) === 'rows' ? afterStepMs : 0)
    scheduler.onAccepted()
    scheduler.onTickDue()
    endTurn()
  }
  const count = (name: string) => done.filter((one) => one === name).length
  return { frames: count('n1 repair'), steps: count('rows'), ticks: count('tick') }
}

test('waiting connections are accepted without a step for each, and the ticks go on', () => {
  expect(workWhileAccepting(1)).toEqual({ frames: 2, steps: 1, ticks: 40 })
})

test('a node that leaves does not yield, because it may be killed soon', () => {
  const { node, scheduler, done, endTurn } = slowNode()
  node.needsAllMessages = true
  for (let turn = 0; turn < 10; turn++) {
    node.nowMs += 10
    scheduler.onAccepted()
    scheduler.onTickDue()
    endTurn()
  }
  expect(done.filter((one) => one === 'rows')).toHaveLength(10)
})

test('connections do not stop the steps', () => {
  expect(workWhileAccepting(100).steps).toBeGreaterThanOrEqual(10)
})

test('while clients connect, waiting frames do not take every step from the jobs of the tick', () => {
  const { node, scheduler, done, endTurn } = slowNode()
  for (let count = 0; count < 100; count++) scheduler.onFrame(n1, REPAIR)
  let tickedMs = 0
  while (node.nowMs < 2_000) {
    node.nowMs += 1
    scheduler.onAccepted()
    const isTickDue = node.nowMs >= tickedMs + 10
    if (isTickDue) scheduler.onTickDue()
    endTurn()
    if (isTickDue) tickedMs = node.nowMs
  }
  expect(done.filter((one) => one === 'rows').length).toBeGreaterThanOrEqual(10)
  expect(done.filter((one) => one === 'n1 repair').length).toBeGreaterThanOrEqual(20)
})

test('the long turn after a step does not use up the time of the connections', () => {
  expect(workWhileAccepting(1, 500).steps).toBe(1)
})

test('steps grow with the backlog', () => {
  const { scheduler, done, endTurn } = slowNode()
  for (let count = 0; count < 20; count++) scheduler.onFrame(n1, Buffer.concat([REPAIR], 64 * 1024))
  endTurn()
  expect(done).toHaveLength(10)
})

test('a full inbox delivers at once', () => {
  const { scheduler, done } = slowNode()
  const large = Buffer.concat([REPAIR], INBOX_BYTES_MAX / 64)
  for (let count = 0; count < 70; count++) scheduler.onFrame(n1, large)
  expect(done).toHaveLength(6)
})

test('the frames of a blocked peer are dropped', () => {
  const { scheduler, done } = slowNode()
  for (const peer of [n1, n2, n1]) scheduler.onFrame(peer, REPAIR)
  scheduler.discard(n1)
  scheduler.flushAll()
  expect(done).toEqual(['n2 repair'])
})

test('each frame arrives once, in the order of its peer', async () => {
  const arrival = fc.record({
    peer: fc.constantFrom(n1, n2, n3),
    frame: fc.constantFrom(REPAIR, REPLY, SETTINGS),
    next: fc.constantFrom('frame', 'frame', 'frame', 'turn', 'flush', 'connection'),
  })
  await fc.assert(
    fc.property(fc.array(arrival, { size: 'medium' }), (arrivals) => {
      const { node, scheduler, done, endTurn } = slowNode()
      for (const { peer, frame, next } of arrivals) {
        scheduler.onFrame(peer, frame)
        if (next === 'turn') endTurn()
        if (next === 'flush') scheduler.flush(peer)
        if (next === 'connection') scheduler.onAccepted()
      }
      while (node.awaitsTurn) endTurn()
      const byPeer = (lines: string[]) =>
        [n1, n2, n3].map((peer) => lines.filter((line) => line.startsWith(peer)))
      const sent = arrivals.map(({ peer, frame }) => `${peer} ${peekKind(frame)}`)
      expect(byPeer(done)).toEqual(byPeer(sent))
    }),
  )
})

test('the first bytes of a frame show its kind', async () => {
  const carriers: Partial<Record<Message['type'], string>> = {
    'hand-over-sent': 'digest',
    'hand-over-confirmed': 'repair',
    'key-request': 'key-fetch',
    'key-sent': 'key-fetch',
  }
  await fc.assert(
    fc.property(anyMessage, (message) => {
      expect(peekKind(encodeMessage(message))).toBe(carriers[message.type] ?? message.type)
    }),
  )
})
