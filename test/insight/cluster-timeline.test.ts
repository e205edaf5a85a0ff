import { setImmediate as afterAnswers } from 'node:timers/promises'
import { beforeEach, expect, test } from 'vitest'
import type { NodeId } from '../../crdt/node-id.ts'
import { ClusterTimeline } from '../../src/insight/cluster-timeline.ts'
import type { DescribedEvent } from '../../src/telemetry/timeline/copied-events.ts'
import { Timeline } from '../../src/telemetry/timeline/timeline.ts'
import { memberRecord } from '../support/core/nodes.ts'
import { QueryNetwork } from '../support/in-process/query-network.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
const N3 = { id: 'id-n3', name: 'n3' }

let network = new QueryNetwork()
let nowMs = 0
beforeEach(() => {
  network = new QueryNetwork()
  network.joinUnlinked('n4')
  nowMs = 10_000
})

function start(
  self: string,
  changes: readonly DescribedEvent[] = [],
  large: readonly string[] = [],
) {
  const timeline = new Timeline()
  const queries = network.join(self)
  const membership = {
    self: memberRecord(self),
    mode: { isLarge: large.length > 0 },
    otherActiveMembers: () => large.filter((id) => id !== self) as NodeId[],
  }
  const others = { membership, timeline, queries, changes: () => changes, nowMs: () => nowMs }
  const cluster = new ClusterTimeline(others)
  return {
    timeline,
    cluster,
    texts: async (forMs?: number) =>
      (await cluster.list(500, forMs)).events.map(({ text }) => text),
    async wait(forMs: number) {
      nowMs += forMs
      cluster.tick(nowMs)
      await afterAnswers()
    },
  }
}

test('what several nodes have seen is listed once, in the order of time', async () => {
  const change = { time: new Date(5_000).toISOString(), type: 'limits', text: 'changed' }
  const [one, other] = [start('n1', [change]), start('n2')]
  one.timeline.add({ type: 'failed', ...N3 }, 2_000)
  one.timeline.add({ type: 'running', ...N3 }, 9_000)
  other.timeline.add({ type: 'failed', ...N3 }, 1_000)
  other.timeline.add({ type: 'running', ...N3 }, 9_001)
  const { events, missing } = await one.cluster.list(10)
  expect(events.map(({ time, text }) => `${Date.parse(time)} ${text}`)).toEqual([
    '1000 n3 has failed',
    '5000 changed',
    '9000 n3 is running',
  ])
  expect(missing).toEqual(['n4'])
  expect((await one.cluster.list(1)).events).toHaveLength(1)
  expect(await one.texts(2_000)).toEqual(['n3 is running'])
  nowMs = 30 * DAY_MS + 6_000
  expect(await one.texts()).toEqual(['n3 is running'])
})

test('after a split, each failure names the node that has seen it first, also on a later node', async () => {
  const [n1, n2, n3] = [start('n1'), start('n2'), start('n3')]
  n3.timeline.add({ type: 'failed', id: 'n1', name: 'n1' }, 1_000)
  n2.timeline.add({ type: 'failed', ...N3 }, 1_001)
  n1.timeline.add({ type: 'failed', ...N3 }, 1_002)
  // A node records its own crash at its next start.
  n2.timeline.add({ type: 'failed', id: 'n2', name: 'n2' }, 2_000)
  n2.timeline.add({ type: 'running', ...N3 }, 3_000)
  await n1.wait(MINUTE_MS)
  for (const name of ['n2', 'n3']) network.members.delete(name)
  const { events } = await start('n5').cluster.list(10)
  expect(events.map(({ text, seenBy }) => [text, seenBy])).toEqual([
    ['n1 has failed', 'n3'],
    ['n3 has failed', 'n2'],
    ['n2 has failed', undefined],
    ['n3 is running', undefined],
  ])
})

test('what only one node has seen outlasts it, and all that have copied it', async () => {
  const [first, second] = [start('n1'), start('n2')]
  await second.wait(HOUR_MS)
  first.timeline.add({ type: 'overload', name: 'n1' }, nowMs - 5 * MINUTE_MS)
  await second.wait(MINUTE_MS)
  network.members.delete('n1')
  nowMs += DAY_MS
  const third = start('n3')
  await third.wait(2_000)
  network.members.delete('n2')
  expect(await third.texts()).toEqual(['n1 is overloaded'])
})

test('after a long split, a node soon copies what happened on the other side', async () => {
  const [first, second] = [start('n1'), start('n2')]
  await second.wait(MINUTE_MS)
  const queries = network.members.get('n1')
  network.members.delete('n1')
  first.timeline.add({ type: 'overload', name: 'n1' }, nowMs)
  await second.wait(HOUR_MS)
  await second.wait(HOUR_MS)
  network.members.set('n1', queries)
  second.cluster.copySoon()
  await second.wait(2_000)
  expect(second.timeline.copies).toEqual([])
  await second.wait(8_000)
  expect(second.timeline.copies).toMatchObject([{ text: 'n1 is overloaded' }])
})

test('nodes send no old events again, and have nothing new to store', async () => {
  const [first, second] = [start('n1'), start('n2')]
  first.timeline.add({ type: 'failed', ...N3 }, nowMs)
  await second.wait(MINUTE_MS)
  const { revision } = second.timeline
  await second.wait(HOUR_MS)
  await second.wait(MINUTE_MS)
  expect(network.reports).toEqual(['{"events":[]}'])
  expect(second.timeline.revision).toBe(revision)
})

test('many refused keys leave room for other events, and a new node gets all that are kept', async () => {
  const [first, second] = [start('n1'), start('n2')]
  first.timeline.add({ type: 'failed', ...N3 }, nowMs)
  for (let number = 1; number <= 2_000; number++) {
    first.timeline.add({ type: 'refused', name: `key ${number}` }, nowMs + number)
    if (number % 500 === 0) await second.wait(MINUTE_MS)
  }
  expect(second.timeline.copies).toHaveLength(1_001)
  expect(second.timeline.copies[0]).toMatchObject({ text: 'n3 has failed' })
  network.members.delete('n1')
  const third = start('n3')
  await third.wait(HOUR_MS)
  expect(third.timeline.copies).toEqual(second.timeline.copies)
})

test('events of one subject in the same millisecond do not multiply', async () => {
  const nodes = [start('n1'), start('n2')]
  nodes[0]?.timeline.add({ type: 'failed', ...N3 }, nowMs)
  nodes[1]?.timeline.add({ type: 'running', ...N3 }, nowMs)
  for (const node of [...nodes, ...nodes, ...nodes]) await node.wait(MINUTE_MS)
  expect(await nodes[0]?.texts()).toEqual(['n3 has failed', 'n3 is running'])
})

test('an overload whose end was lost with its node does not hide the next one', async () => {
  const [first, second] = [start('n1'), start('n2')]
  first.timeline.add({ type: 'overload', name: 'n1' }, nowMs)
  await second.wait(MINUTE_MS)
  nowMs += 7 * DAY_MS
  start('n1').timeline.add({ type: 'overload', name: 'n1' }, nowMs)
  expect(await second.texts()).toEqual(['n1 is overloaded', 'n1 is overloaded'])
})

test('a repetition does not become an event when the first one has expired', async () => {
  const rules = { type: 'rules', name: '', detail: 'v1' } as const
  const first = start('n1')
  first.timeline.add(rules, nowMs)
  await first.wait(20 * DAY_MS)
  const second = start('n2')
  second.timeline.add(rules, nowMs)
  for (const forMs of [MINUTE_MS, 11 * DAY_MS]) await second.wait(forMs)
  expect(await start('n3').texts()).toEqual([])
})

const LATER = { time: new Date(0).toISOString(), type: 'new', text: 'new', subject: '' }

test('events of later releases are kept, without their unknown fields', async () => {
  network.joinReporting('n2', 'timeline', { events: [{ ...LATER, news: 1 }], nextMs: 0 })
  const node = start('n1')
  expect(await node.texts()).toEqual(['new'])
  expect(node.timeline.copies).toEqual([LATER])
})

test.each([
  ['no event', null],
  ['an event without a time', { ...LATER, time: 'soon' }],
  ['an event whose observer is no text', { ...LATER, seenBy: 5 }],
  ['an event that is too long', { ...LATER, text: 'x'.repeat(9_999) }],
])('a node that reports %s counts as not having answered', async (_, wrong) => {
  network.joinReporting('n2', 'timeline', { events: [LATER, wrong] })
  expect(await start('n1').cluster.list(10)).toEqual({ events: [], missing: ['n4', 'n2'] })
})

test('in a large cluster, a node regularly copies from the next two, and lists what all know', async () => {
  const ids = ['n1', 'n2', 'n3', 'n5', 'n6']
  const nodes = ids.map((id) => start(id, [], ids))
  for (const [at, { timeline }] of nodes.entries())
    timeline.add({ type: 'overload', name: ids[at] as string }, 1_000 + at)
  const fourth = nodes[3] as ReturnType<typeof start>
  await fourth.wait(MINUTE_MS)
  expect(fourth.timeline.copies.map(({ text }) => /n\d/.exec(text)?.[0])).toEqual([
    'n1',
    'n5',
    'n6',
  ])
  expect(await fourth.texts()).toHaveLength(ids.length)
})
