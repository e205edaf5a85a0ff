import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { withInternalRules } from '../../../src/core/limiter/adjustments/settlement.ts'
import type { Answer, CheckRequest } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { OWN_ACTORS } from '../../../src/core/limiter/store/actor-table.ts'
import type { KeyStore } from '../../../src/core/limiter/store/key-store.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'
import { VirtualCluster } from '../../support/core/virtual-cluster.ts'

const PER_20_MS: LimitPolicy = { rate: { count: 50, periodMs: 1_000 }, burst: 1 }
const WAITING = { key: 'ann', maxWaitMs: 10_000 }

function clusterWith(...limits: readonly LimitPolicy[]) {
  const cluster = new VirtualCluster({
    rules: withInternalRules([{ name: 'demo', limits, onPartition: 'share' }]),
  })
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
  expect(delaysMs()).toEqual([240, 440, 640])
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

const perSecond = (count: number, burst = count): LimitPolicy => {
  return { rate: { count, periodMs: 1_000 }, burst }
}

/** A key with 50 slots at 1/s. `asked` is the only node, or one that does not own the key. */
function queueOf50(nodes: number, limit = perSecond(1), percent = 100) {
  const rulesWith = (one: LimitPolicy) => withInternalRules([{ name: 'demo', limits: [one] }])
  const cluster = new VirtualCluster({ nodes, rules: rulesWith(limit) })
  cluster.settle()
  const [owner, asked] = [cluster.ids[0] as NodeId, cluster.ids.at(-1) as NodeId]
  const key = cluster.keyOwnedBy(owner)
  const check = (more: Partial<CheckRequest> = {}) => cluster.check(asked, { key, ...more })
  const queue = {
    cluster,
    owner,
    check,
    /** Returns the delay of the last slot. */
    reserve(slots: number, limits?: readonly LimitPolicy[]) {
      const answers = Array.from({ length: slots }, () => check({ maxWaitMs: 60_000, limits }))
      return answers.at(-1)?.delayMs ?? 0
    },
    reload(next: LimitPolicy) {
      for (const id of cluster.ids) cluster.node(id).changeRules(rulesWith(next), cluster.nowMs)
    },
    adapt(next: number) {
      const adaptations = new Map([['demo', { percent: next }]])
      for (const id of cluster.ids) cluster.node(id).modifiers.adapt(adaptations)
    },
    reset: (limits?: readonly LimitPolicy[]) => cluster.adjust(asked, 'reset', { key, limits }),
    /** Takes two seconds. */
    endOwner(how: 'dies' | 'leaves') {
      cluster.advance(500)
      if (how === 'leaves') cluster.node(owner).leave(cluster.nowMs)
      cluster.advance(100)
      cluster.kill(owner)
      cluster.advance(1_400)
    },
  }
  queue.adapt(percent)
  queue.reserve(Math.floor((limit.burst * percent) / 100) + 50)
  return queue
}

type Queue = ReturnType<typeof queueOf50>

/** What ends the queue, and the limits that checks contain afterwards. */
const ENDS: readonly (readonly [string, (queue: Queue) => unknown, LimitPolicy[]?])[] = [
  ['the rate of the rule is raised', (queue) => queue.reload(perSecond(1_000))],
  ['the burst of the rule is raised', (queue) => queue.reload(perSecond(1, 100))],
  ['the key gets higher limits', () => undefined, [perSecond(1_000)]],
  ['the key is reset', (queue) => queue.reset()],
  ['the key is reset under other limits', (queue) => queue.reset([perSecond(1, 2)])],
]

describe.for(ENDS)('when %s', ([, end, limits]) => {
  test.for([1, 3])('checks are admitted at once and later, with %i nodes', (nodes) => {
    const queue = queueOf50(nodes)
    queue.cluster.advance(2_000)
    end(queue)
    expect(queue.check({ limits }).allowed).toBe(true)
    queue.cluster.advance(5_000)
    expect(queue.check({ limits }).allowed).toBe(true)
  })

  test.for(['dies', 'leaves'] as const)('checks are admitted after the owner %s', (how) => {
    const queue = queueOf50(3)
    end(queue)
    queue.endOwner(how)
    queue.cluster.advance(4_000)
    expect(queue.check({ limits }).allowed).toBe(true)
  })

  test('checks are admitted by an owner that has just taken over', () => {
    const queue = queueOf50(3)
    queue.endOwner('dies')
    end(queue)
    expect(queue.check({ limits }).allowed).toBe(true)
  })
})

test.for([1, 3])('the end of an adaptation ends the queue, with %i nodes', (nodes) => {
  const queue = queueOf50(nodes, perSecond(100), 1)
  queue.adapt(100)
  expect(queue.check().allowed).toBe(true)
})

test.for(['dies', 'leaves'] as const)('an adaptation ends after the owner %s', (how) => {
  const queue = queueOf50(3, perSecond(100), 1)
  queue.endOwner(how)
  queue.adapt(100)
  expect(queue.check().allowed).toBe(true)
})

test('slots that still wait when an adaptation ends keep their tokens', () => {
  const queue = queueOf50(1, perSecond(100), 1)
  queue.cluster.advance(10_000)
  queue.adapt(100)
  expect(queue.check({ cost: 0 }).remaining).toBe(60)
})

test('slots from before an adaptation still wait after it', () => {
  const queue = queueOf50(1)
  queue.adapt(20)
  expect(queue.reserve(1)).toBe(55_000)
  queue.adapt(100)
  expect(queue.reserve(1) / 1_000).toBeCloseTo(52, 1)
})

test('at twice the rate, the slots take half the time, also for the next owner', () => {
  const queue = queueOf50(3)
  queue.reload(perSecond(2, 1))
  expect(queue.reserve(10) / 1_000).toBeCloseTo(30, 0)
  queue.endOwner('dies')
  expect(queue.reserve(1) / 1_000).toBeCloseTo(28.5, 0)
})

test.for([0, 115_000])('the next owner knows the slots since a reset at %i ms', (afterMs) => {
  const queue = queueOf50(3)
  // The second time, the slots are recorded in one slice, and the reset in the next.
  const sliceMs = 120_000
  if (afterMs > 0) {
    queue.cluster.advance((afterMs - (queue.cluster.nowMs % sliceMs) + sliceMs) % sliceMs)
    queue.reserve(30)
    queue.cluster.advance(6_000)
  }
  queue.reset()
  queue.reserve(11)
  queue.endOwner('dies')
  expect(queue.reserve(1) / 1_000).toBeCloseTo(9, 0)
})

test.for([
  ['fast', { rate: { count: 1, periodMs: 2_000 }, burst: 1 }],
  ['slow', { rate: { count: 1, periodMs: 4_000 }, burst: 10 }],
] as const)('a lower limit with a %s bucket waits for all slots', ([, lower]) => {
  for (const nodes of [1, 3]) {
    const queue = queueOf50(nodes, perSecond(1, 10))
    queue.reload(lower)
    expect(queue.check().retryAfterMs).toBeGreaterThan(50_000)
  }
})

test('a question with higher limits does not end the queue', () => {
  const queue = queueOf50(1)
  expect(queue.check({ cost: 0, limits: [perSecond(1_000)] }).remaining).toBeGreaterThan(900)
  expect(queue.reserve(1)).toBe(51_000)
})

test('stored slots, of which only the time is known, last until a reset', () => {
  const { cluster, owner } = clusterWith(perSecond(1))
  const { limiter } = cluster.node(owner)
  const { hi, lo } = (limiter.rule('demo') as RuleState).hash('ann')
  const slots = limiter.slots as KeyStore
  const actor = OWN_ACTORS[3] as number
  const row = slots.ensureKey(hi, lo, actor, cluster.nowMs)
  slots.raiseCount(row, 0, Math.floor(cluster.nowMs / 120_000), (cluster.nowMs % 120_000) + 50_000)
  expect(cluster.check(owner, { key: 'ann' }).retryAfterMs).toBe(51_000)
  cluster.adjust(owner, 'reset', { key: 'ann' })
  expect(cluster.check(owner, { key: 'ann' }).allowed).toBe(true)
})
