import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { withInternalRules } from '../../../src/core/limiter/settlement.ts'
import { VirtualCluster } from '../../support/virtual-cluster.ts'

const PER_20_MS: LimitPolicy = { rate: { count: 50, periodMs: 1_000 }, burst: 1 }
const WAITING = { key: 'ann', maxWaitMs: 10_000 }

function clusterWith(...limits: readonly LimitPolicy[]) {
  const cluster = new VirtualCluster({ rules: withInternalRules([{ name: 'demo', limits }]) })
  cluster.settle()
  const owner = cluster.check(cluster.ids[0] as NodeId, { key: 'ann', cost: 0 }).owner as NodeId
  const others = cluster.ids.filter((id) => id !== owner) as [NodeId, NodeId]
  return { cluster, owner, others }
}

/** When the work of each check starts. The nodes are asked in turn, each for ten checks at once. */
function startsOf(cluster: VirtualCluster, nodes: readonly NodeId[], checks: number): number[] {
  const startsMs: number[] = []
  for (let round = 0; round < checks / 10; round++) {
    const node = nodes[round % nodes.length] as NodeId
    const answers = Array.from({ length: 10 }, () => cluster.ask(node, WAITING))
    while (answers.some((answer) => answer() === undefined)) cluster.advance(1)
    for (const answer of answers) startsMs.push(cluster.nowMs + (answer()?.delayMs ?? 0))
  }
  return startsMs
}

/** Answers take a millisecond or two. */
function expectEvery20Ms(startsMs: readonly number[]): void {
  const gapsMs = startsMs.slice(1).map((startMs, at) => startMs - (startsMs[at] as number))
  expect(gapsMs.filter((gapMs) => Math.abs(gapMs - 20) > 3)).toEqual([])
}

test('checks that may wait start at the rate, whichever node is asked', () => {
  const { cluster } = clusterWith(PER_20_MS)
  expectEvery20Ms(startsOf(cluster, cluster.ids, 400))
})

test('slots follow a rate that is no whole number of milliseconds', () => {
  const { cluster, owner } = clusterWith({ rate: { count: 1_500, periodMs: 1_000 }, burst: 1 })
  const answers = Array.from({ length: 3_001 }, () => cluster.check(owner, WAITING))
  expect(answers.at(-1)?.delayMs).toBe(2_000)
})

test('a check whose slot would be too late takes nothing', () => {
  const { cluster, owner } = clusterWith(PER_20_MS)
  const check = (maxWaitMs?: number) => cluster.check(owner, { key: 'ann', maxWaitMs })
  expect([check(40), check(40), check(40)].map(({ delayMs }) => delayMs)).toEqual([
    undefined,
    20,
    40,
  ])
  expect(check(59)).toMatchObject({ allowed: false, retryAfterMs: 60 })
  expect(check()).toMatchObject({ allowed: false, retryAfterMs: 60 })
  expect(check(60)).toMatchObject({ allowed: true, delayMs: 60 })
})

test('a lowered limit keeps the reserved slots, and spaces new ones further', () => {
  const { cluster, owner } = clusterWith(PER_20_MS)
  const delaysMs = () => [1, 2, 3].map(() => cluster.check(owner, WAITING).delayMs)
  expect(delaysMs()).toEqual([undefined, 20, 40])
  cluster.node(owner).modifiers.adapt(new Map([['demo', { percent: 10 }]]))
  expect(delaysMs()).toEqual([60, 260, 460])
})

test('refunds and resets shorten the queue', () => {
  const { cluster, owner, others } = clusterWith(PER_20_MS)
  startsOf(cluster, others, 100)
  const before = cluster.check(owner, WAITING).delayMs as number
  cluster.node(owner).adjust('refund', { rule: 'demo', key: 'ann', cost: 51 }, cluster.nowMs)
  expect(cluster.check(owner, WAITING).delayMs).toBe(before - 1_000)
  cluster.node(owner).adjust('reset', { rule: 'demo', key: 'ann', cost: 0 }, cluster.nowMs)
  expect(cluster.check(others[0], { key: 'ann' }).allowed).toBe(true)
})

test('the successor of an owner knows that a slow bucket was reset after its last slot', () => {
  const { cluster, owner, others } = clusterWith({ rate: { count: 1, periodMs: 1_000 }, burst: 99 })
  cluster.check(others[0], { key: 'ann', cost: 99 })
  expect(cluster.check(others[0], WAITING).delayMs).toBeGreaterThan(900)
  cluster.advance(2_000)
  cluster.node(owner).adjust('reset', { rule: 'demo', key: 'ann', cost: 0 }, cluster.nowMs)
  cluster.advance(2_000)
  cluster.kill(owner)
  cluster.advance(2_000)
  expect(cluster.check(others[0], { key: 'ann', cost: 50 }).allowed).toBe(true)
})

test('a refusal that a node remembers does not keep a check from waiting', () => {
  const { cluster, others } = clusterWith({ rate: { count: 1, periodMs: 1_000 }, burst: 1 })
  const plain = [1, 2, 3].map(() => cluster.check(others[0], { key: 'ann' }))
  expect(plain.at(-1)).toMatchObject({ allowed: false, decidedBy: 'cache' })
  expect(cluster.check(others[0], WAITING).allowed).toBe(true)
})

test.for([0, 1])('slots survive the owner, if node %i got the last one', (last) => {
  const { cluster, owner, others } = clusterWith(PER_20_MS)
  const asked = others[last] as NodeId
  const before = startsOf(cluster, [asked], 200)
  cluster.kill(owner)
  cluster.advance(200)
  const other = others[1 - last] as NodeId
  expect(cluster.check(other, { key: 'ann' }).allowed).toBe(false)
  expectEvery20Ms([...before, ...startsOf(cluster, [other, asked], 200)])
})

test('no slot is reserved in the moment in which the owner dies', () => {
  const { cluster, owner, others } = clusterWith(PER_20_MS)
  startsOf(cluster, others, 100)
  for (const other of others) cluster.network.cut(owner, other)
  const answer = cluster.check(others[0], WAITING)
  expect(answer).toMatchObject({ allowed: false, reason: 'partition_share', retryAfterMs: 100 })
})

test('one side of a split reserves slots at its share of the rate', () => {
  const { cluster, owner, others } = clusterWith(PER_20_MS)
  for (const other of others) cluster.network.cut(owner, other)
  cluster.advance(4_000)
  const starts = startsOf(cluster, [owner], 50)
  expect((starts.at(-1) ?? 0) - (starts[0] ?? 0)).toBeCloseTo(49 * 60, -1)
})

test('a leaky bucket refuses a check whose turn is too late', () => {
  const { cluster, owner } = clusterWith({
    ...PER_20_MS,
    burst: 9,
    algorithm: { type: 'leaky-bucket' },
  })
  const check = (maxWaitMs: number) => cluster.check(owner, { key: 'ann', maxWaitMs })
  expect([check(20), check(20)].map(({ delayMs }) => delayMs)).toEqual([0, 20])
  expect(check(25)).toMatchObject({ allowed: false, retryAfterMs: 15 })
  expect(check(40)).toMatchObject({ allowed: true, delayMs: 40 })
})

test.for([
  ['a window', [{ ...PER_20_MS, burst: 50, algorithm: { type: 'sliding-window' } }]],
  ['two limits', [PER_20_MS, { rate: { count: 1_000, periodMs: 60_000 }, burst: 1_000 }]],
] as const)('%s reserve no slot', ([, limits]) => {
  const { cluster, owner } = clusterWith(...limits)
  const answers: Answer[] = Array.from({ length: 51 }, () => cluster.check(owner, WAITING))
  expect(answers.at(-1)?.allowed).toBe(false)
  expect(answers.filter(({ delayMs }) => delayMs !== undefined)).toEqual([])
})

test.for([-1, 0.5, 60_001, Number.NaN])('a wait of %d ms is rejected', (maxWaitMs) => {
  const { cluster, owner } = clusterWith(PER_20_MS)
  expect(() => cluster.check(owner, { key: 'ann', maxWaitMs })).toThrow(/maxWaitMs .* 0 to 60000/)
})
