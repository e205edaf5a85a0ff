import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../../../src/core/limiter/policy.ts'
import { bucket, DAY_MS, FairCluster, fixedWindow, PER_NODE } from './fair-cluster.ts'

/** Five nodes, of which two are cut off. */
function fiveNodes(limits: readonly LimitPolicy[], settings: Partial<Rule> = {}) {
  const cluster = new FairCluster(5, limits, settings)
  const [few, many] = [cluster.nodes.slice(0, 2), cluster.nodes.slice(2)]
  return { cluster, few, many, key: cluster.keyAt(many) }
}

describe.for([
  { name: 'a bucket', limit: bucket(20), settings: {} },
  { name: 'a bucket with overshoot', limit: bucket(20), settings: PER_NODE },
  { name: 'a fixed window', limit: fixedWindow(20, 1_000), settings: {} },
  { name: 'a first-hit window', limit: fixedWindow(20, 1_000, 'first-hit'), settings: {} },
])('$name of 20/s in a split of 30 s', ({ limit, settings }) => {
  test('never refuses a customer at 70 % on the small side, also not afterwards', () => {
    const { cluster, few, key } = fiveNodes([limit], settings)
    cluster.load(key, 14, few.slice(0, 1))
    cluster.run(3_000)
    cluster.cutOff(few)
    cluster.run(30_000)
    cluster.inject({ type: 'heal' })
    expect(cluster.admittedIn(10_000)).toBeGreaterThan(130)
    expect(cluster.refusals).toBe(0)
  })

  test('holds a greedy key to one limit, and leaves no gap of refusals', () => {
    const { cluster, few, key } = fiveNodes([limit], settings)
    cluster.load(key, 50)
    cluster.run(3_000)
    cluster.cutOff(few)
    const ofLimit = cluster.admittedIn(30_000) / 600
    expect(ofLimit).toBeGreaterThan(0.9)
    expect(ofLimit).toBeLessThan(1.1)
    cluster.inject({ type: 'heal' })
    const seconds = Array.from({ length: 8 }, () => cluster.admittedIn(1_000))
    expect(Math.min(...seconds)).toBeGreaterThanOrEqual(12)
  })
})

test('a flood that begins in a split gets the share, and the whole limit when it has recovered', () => {
  const { cluster, few, key } = fiveNodes([bucket(20), fixedWindow(10_000, DAY_MS)])
  cluster.cutOff(few)
  cluster.run(6_000)
  cluster.load(key, 100, few, 6_000)
  cluster.run(1_000)
  const answers = cluster.run(5_000).map(({ answer }) => answer)
  expect(answers.filter(({ allowed }) => allowed).length).toBeCloseTo(40, -0.5)
  expect(answers.findLast(({ allowed }) => !allowed)).toMatchObject({
    reason: 'partition_share',
    weight: 0.4,
  })
  cluster.run(2_100)
  cluster.load(key, 19, few)
  expect(cluster.run(5_000).filter(({ answer }) => !answer.allowed)).toEqual([])
})

test('answers state the bound of a key that uses its limit on each side', () => {
  const { cluster, few, many, key } = fiveNodes([bucket(20)])
  cluster.cutOff(few)
  for (const side of [few, many]) cluster.load(key, 19, side)
  const excess = cluster.admittedIn(20_000) - 420
  expect(excess).toBeGreaterThan(300)
  expect(cluster.ask(many[0], key).overshootBound).toBeGreaterThan(excess)
})

test('a majority that misses one member keeps the whole limit for a greedy key', () => {
  const cluster = new FairCluster(3, [bucket(20)])
  const { nodes } = cluster
  cluster.load(cluster.keyAt(nodes.slice(0, 1)), 50, nodes.slice(1))
  cluster.run(3_000)
  cluster.inject({ type: 'power-off', node: nodes[0] as NodeId })
  // The next owner has heard of the refusals, so it grants no further burst either.
  expect(cluster.admittedIn(8_000)).toBeCloseTo(160, -1)
})

test('a steady customer keeps the burst when the owner is killed', () => {
  const refusalsUnder = (onPartition: 'fair' | 'open') => {
    const { cluster, few, key } = fiveNodes([bucket(20)], { onPartition })
    cluster.load(key, 19, few)
    cluster.run(3_000)
    cluster.inject({ type: 'kill', node: cluster.world.ownerOf('api', key) })
    cluster.run(1_000)
    cluster.ask(few[0], key, 17)
    return cluster.refusals
  }
  expect(refusalsUnder('fair')).toBe(0)
  expect(refusalsUnder('open')).toBeGreaterThan(0)
})

test.for([
  { name: 'a window', limit: fixedWindow(100, DAY_MS) },
  { name: 'a first-hit window', limit: fixedWindow(100, DAY_MS, 'first-hit') },
  { name: 'a bucket', limit: bucket(100, DAY_MS) },
])(
  'each side admits what $name of a day has left, and all of it counts afterwards',
  ({ limit }) => {
    const { cluster, few, many, key } = fiveNodes([limit])
    cluster.ask(few[0], key, 10)
    cluster.run(1_000)
    cluster.cutOff(few)
    cluster.run(6_000)
    expect(cluster.ask(few[0], key, 60)).toMatchObject({ allowed: true, remaining: 30 })
    expect(cluster.ask(many[0], key, 20)).toMatchObject({ allowed: true, remaining: 70 })
    cluster.inject({ type: 'heal' })
    cluster.run(10_000)
    expect(cluster.ask(few[0], key, 0)).toMatchObject({ remaining: 10, consistency: 'exact' })
  },
)

test('a reset ends the share of a key', () => {
  const { cluster, few, many, key } = fiveNodes([bucket(100, DAY_MS)])
  cluster.ask(few[0], key, 100)
  for (const node of cluster.nodes) expect(cluster.ask(node, key).allowed).toBe(false)
  cluster.ask(many[0], key, 0, 'reset')
  cluster.run(1_000)
  cluster.cutOff(few)
  cluster.run(6_000)
  for (const [node] of [few, many]) expect(cluster.ask(node, key).remaining).toBe(99)
})

test('a debt that is paid before the next check gives a key no share', () => {
  const { cluster, few, key } = fiveNodes([fixedWindow(20, 3_000, 'first-hit')])
  cluster.cutOff(few)
  cluster.run(6_000)
  cluster.ask(few[0], key, 20)
  cluster.ask(few[0], key, 2, 'penalise')
  cluster.ask(few[0], key, 1, 'refund')
  cluster.run(3_100)
  cluster.load(key, 6, few)
  expect(cluster.run(3_000).filter(({ answer }) => !answer.allowed)).toEqual([])
})

test('an idle key keeps its exact level through several owners that leave', () => {
  const { cluster, key } = fiveNodes([bucket(20, 20_000)])
  // The bucket stays nearly full for longer than counts are kept, so they would also fit an empty one.
  cluster.ask(cluster.nodes[0], key, 18)
  cluster.load(key, 1, cluster.nodes, 50_000)
  cluster.run(50_100)
  for (let owners = 0; owners < 3; owners++) {
    cluster.inject({ type: 'leave', node: cluster.world.ownerOf('api', key), drainMs: 100 })
    cluster.run(1_000)
  }
  expect(cluster.ask(cluster.world.listeningNodes[0], key, 0).remaining).toBe(5)
})

test('a level drains while its next owner is paused', () => {
  const cluster = new FairCluster(2, [bucket(100)])
  const [first, second] = cluster.nodes as [NodeId, NodeId]
  const key = cluster.keyAt([first])
  cluster.ask(first, key, 95)
  cluster.inject({ type: 'pause', node: second, forMs: 1_200 })
  cluster.inject({ type: 'leave', node: first, drainMs: 0 })
  cluster.run(1_250)
  expect(cluster.ask(second, key, 100).allowed).toBe(true)
})

test('a quota stays whole after a check that was too expensive', () => {
  const { cluster, few, many, key } = fiveNodes([fixedWindow(100, DAY_MS)])
  cluster.ask(few[0], key, 40)
  expect(cluster.ask(few[0], key, 70).allowed).toBe(false)
  cluster.cutOff(few)
  cluster.run(6_000)
  for (const [node] of [few, many]) expect(cluster.ask(node, key).remaining).toBe(59)
})

test('a key that has run into its rate can still use all of its quota', () => {
  const { cluster, few, key } = fiveNodes([bucket(10), fixedWindow(60, DAY_MS)])
  cluster.cutOff(few)
  cluster.run(6_000)
  cluster.load(key, 20, few)
  expect(cluster.admittedIn(20_000)).toBe(60)
})

test.for([
  { name: 'a small bucket', limit: { ...bucket(100), burst: 5 } },
  { name: 'a fixed window', limit: fixedWindow(50, 500) },
  { name: 'a sliding window', limit: { ...bucket(100), algorithm: { type: 'sliding-window' } } },
] as const)('checks that wait for silent nodes are no burst under $name', ({ limit }) => {
  for (const beforeMs of [2_000, 2_350]) {
    const { cluster, few, key } = fiveNodes([limit])
    cluster.load(key, 90, few.slice(0, 1))
    cluster.run(beforeMs)
    cluster.cutOff(few)
    cluster.run(3_000)
    expect(cluster.refusals).toBe(0)
  }
})

test('gossip tells the other side of a flood that has asked only its owner', () => {
  const { cluster, few, key } = fiveNodes([bucket(20)])
  cluster.load(key, 50, [cluster.world.ownerOf('api', key)], 3_000)
  cluster.run(3_000)
  cluster.cutOff(few)
  cluster.load(key, 18, few)
  cluster.run(3_000)
  expect(cluster.admittedIn(10_000)).toBeCloseTo(80, -1)
})

test('a flood keeps its share while it misses a side for a second', () => {
  const { cluster, few, key } = fiveNodes([bucket(10)], PER_NODE)
  cluster.cutOff(few)
  cluster.load(key, 50, few, 6_000)
  cluster.run(7_200)
  cluster.load(key, 8, few)
  expect(cluster.admittedIn(10_000)).toBeLessThan(50)
})

test.for([
  { floodMs: 3_000, admitted: 80 },
  { floodMs: 15_000, admitted: 40 },
])(
  'a split begins 6 s after a flood of $floodMs ms: $admitted of 80 checks pass',
  ({ floodMs, admitted }) => {
    const { cluster, few, key } = fiveNodes([bucket(10)])
    cluster.load(key, 50, few, floodMs)
    cluster.run(floodMs + 6_000)
    cluster.cutOff(few)
    cluster.load(key, 8, few)
    cluster.run(5_000)
    expect(cluster.admittedIn(10_000)).toBeCloseTo(admitted, -1)
  },
)
