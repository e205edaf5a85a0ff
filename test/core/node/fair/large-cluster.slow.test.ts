import { expect, test } from 'vitest'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { mainCases } from '../../../support/main-cases.ts'
import { bucket, DAY_MS, FairCluster, fixedWindow, PER_NODE } from './fair-cluster.ts'

const PLAN = [bucket(100), fixedWindow(100, 30 * DAY_MS)]

test('a used-up month stays used up on a side that knows it only from the near keys', () => {
  const cluster = new FairCluster(12, PLAN, PER_NODE)
  const owner = cluster.world.ownerOf('api', 'key')
  const few = cluster.withoutCopy('key').slice(0, 4)
  cluster.ask(owner, 'key', 100)
  cluster.run(5_000)
  cluster.cutOff(few)
  cluster.load('key', 4, few)
  expect(cluster.admittedIn(20_000)).toBe(0)
  expect(cluster.ask(few[0], 'key').retryAfterMs).toBeGreaterThan(60_000)
})

test('a used-up month stays used up at a node that has only seen a refusal', () => {
  const cluster = new FairCluster(12, PLAN)
  const owner = cluster.world.ownerOf('api', 'key')
  cluster.ask(owner, 'key', 100)
  // Replies carry only the counts of the present owner.
  cluster.inject({ type: 'leave', node: owner, drainMs: 100 })
  cluster.run(5_000)
  const few = cluster.withoutCopy('key').slice(0, 4)
  expect(cluster.ask(few[0], 'key').allowed).toBe(false)
  cluster.cutOff(few)
  cluster.run(3_000)
  cluster.load('key', 4, few.slice(0, 1))
  expect(cluster.admittedIn(20_000)).toBe(0)
})

test.for(['nearly used up', 'reset'])(
  'a month that was %s is not refused on a side without a copy',
  (state) => {
    const cluster = new FairCluster(12, PLAN, PER_NODE)
    const owner = cluster.world.ownerOf('api', 'key')
    const few = cluster.withoutCopy('key').slice(0, 4)
    cluster.ask(owner, 'key', state === 'reset' ? 100 : 90)
    cluster.run(5_000)
    if (state === 'reset') cluster.ask(owner, 'key', 0, 'reset')
    cluster.run(5_000)
    cluster.cutOff(few)
    cluster.load('key', 1, few, 9_500)
    expect(cluster.admittedIn(12_000)).toBe(10)
    expect(cluster.refusals).toBe(0)
  },
)

test('a flood at one node has the share from the start, because its checks tell the next owner', () => {
  const cluster = new FairCluster(12, [bucket(100, 60_000)], PER_NODE)
  const few = cluster.withoutCopy('key').slice(0, 4)
  cluster.load('key', 20, few.slice(0, 1), 10_000)
  cluster.run(11_000)
  cluster.cutOff(few)
  cluster.run(6_000)
  cluster.load('key', 20, few.slice(0, 1))
  // A third of the burst and of the rate, and the overshoot. The whole limit would be 116.
  expect(cluster.admittedIn(10_000)).toBeLessThanOrEqual(40)
})

test('a long flood that has paused for 15 s has the share on a side where it would fit the limit', () => {
  const cluster = new FairCluster(12, [bucket(10)], PER_NODE)
  cluster.load('key', 24, cluster.nodes, 20_000)
  cluster.run(35_000)
  cluster.load('key', 24)
  cluster.cutOff(cluster.nodes.slice(0, 4))
  cluster.run(5_000)
  // The small side gets 8 checks a second. Without the share, both sides together admit almost 15.
  expect(cluster.admittedIn(20_000)).toBeLessThanOrEqual(220)
})

test.for(
  mainCases(1, [
    { fault: 'one silent pod', count: 1, isSplit: false },
    { fault: 'a lost zone', count: 8, isSplit: false },
    { fault: 'a split', count: 8, isSplit: true },
  ]),
)('24 nodes answer at once during $fault, and refuse only the greedy', ({ count, isSplit }) => {
  const cluster = new FairCluster(24, [bucket(10)], PER_NODE)
  const [few, many] = [cluster.nodes.slice(0, count), cluster.nodes.slice(count)]
  const asked = isSplit ? cluster.nodes : many
  let visitors = 0
  cluster.load(() => `visitor ${visitors++}`, 50, asked)
  for (const [at, owners] of [few, many].entries()) {
    cluster.load(cluster.keyAt(owners, `honest ${at}`), 8, asked)
    for (const node of [asked[0], asked.at(-1)] as NodeId[])
      cluster.load(cluster.keyAt(owners, `sticky ${at} ${node}`), 8, [node])
    cluster.load(
      cluster.keyAt(owners, `greedy ${at}`),
      24,
      asked.map((_, turn) => asked[(7 * turn) % asked.length] as NodeId),
    )
  }
  cluster.run(10_000)
  if (isSplit) cluster.cutOff(few)
  else for (const node of few) cluster.inject({ type: 'power-off', node })
  const during = cluster.run(30_000)
  cluster.inject({ type: 'heal' })
  const answers = [...during, ...cluster.run(15_000)]
  const of = (name: RegExp) => answers.filter(({ request }) => name.test(request.key))
  const waited = of(/visitor/).filter(({ node, decider }) => node !== decider)
  const greedy = of(/greedy/).filter(({ answer }) => answer.allowed)
  expect(of(/visitor|honest|sticky/).filter(({ answer }) => !answer.allowed)).toEqual([])
  expect(waited.length / of(/visitor/).length).toBeLessThan(0.2)
  expect(greedy.length / (2 * 460)).toBeLessThan(1.1)
})
