import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { UNPARTITIONED } from '../../../src/core/limiter/admission.ts'
import type { Adjustment } from '../../../src/core/limiter/check.ts'
import { adjustLowered } from '../../../src/core/limiter/modifiers/lowered-limits.ts'
import { decideWithModifiers } from '../../../src/core/limiter/modifiers/modifiers.ts'
import type { Algorithm, LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { adjustWithShare } from '../../../src/core/node/limit-share.ts'
import {
  adjust as adjustWritten,
  check,
  limiterOf,
  NOW_MS,
  sendCounts,
  stateOf,
  twoLimiters,
} from '../../support/core/limiters.ts'
import { BUCKET, BUCKET_AND_WINDOWS, limitBy, ruleOf } from '../../support/core/policies.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const perSecond = (algorithm: Algorithm, count = 1_000) => limitBy(algorithm, count, 1_000)

function loweredLimiter(policy: LimitPolicy) {
  const limiter = limiterOf([ruleOf(policy)])
  const state = stateOf(limiter)
  const isAllowed = (percent: number, atMs: number, cost = 1, isLowPriority = false) => {
    const modifiers = { percent, isLowPriority, maxWaitMs: undefined, slots: undefined }
    const { type } = decideWithModifiers(
      state,
      state.hash('key'),
      cost,
      UNPARTITIONED,
      modifiers,
      atMs,
    )
    return type === 'allowed'
  }
  const adjust = (action: Adjustment, percent: number, atMs: number, cost = 1) => {
    adjustLowered(state, action, state.hash('key'), { cost }, percent, atMs)
  }
  /** How many checks are admitted at once. */
  const room = (percent: number, atMs: number) => {
    let admitted = 0
    while (isAllowed(percent, atMs)) admitted++
    return admitted
  }
  return { limiter, isAllowed, adjust, room }
}

test.for([2, 10, 37, 70])('a new key has %i per cent of the burst', (percent) => {
  expect(loweredLimiter(perSecond(BUCKET)).room(percent, NOW_MS)).toBe(10 * percent)
})

test.for(['reset', 'refund'] as const)(
  'a %s of an unused key reports the lowered limit',
  (action) => {
    for (const algorithm of BUCKET_AND_WINDOWS) {
      const state = stateOf(limiterOf([ruleOf(perSecond(algorithm))]))
      const share = {
        allMembersReachable: true,
        limit: UNPARTITIONED,
        isRecent: false,
      }
      const modifiers = {
        percent: 10,
        isLowPriority: false,
        maxWaitMs: undefined,
        slots: undefined,
      }
      const key = state.hash('key')
      const decision = adjustWithShare(state, action, key, { cost: 1 }, share, NOW_MS, modifiers)
      expect(decision).toMatchObject({ limit: 0, remaining: 100 })
    }
  },
)

test('a bucket that is lowered while it is empty continues without a pause', () => {
  const { room } = loweredLimiter(perSecond(BUCKET))
  expect([room(100, NOW_MS), room(10, NOW_MS + 10), room(10, NOW_MS + 110)]).toEqual([1_000, 1, 10])
})

test('a burst of one token is lowered, too', () => {
  const { limiter, isAllowed } = loweredLimiter(perSecond(BUCKET, 1))
  const seconds = Array.from({ length: 31 }, (_, second) => second)
  const admitted = seconds.filter((second) => {
    limiter.sweep(100, NOW_MS + 1_000 * second)
    return isAllowed(10, NOW_MS + 1_000 * second)
  })
  expect(admitted).toEqual([0, 10, 20, 30])
})

test('checks that are undone leave the lowered limit to others', () => {
  const { limiter, isAllowed, adjust, room } = loweredLimiter(perSecond(BUCKET))
  for (let checks = 0; checks < 50; checks++) isAllowed(10, NOW_MS)
  for (let checks = 0; checks < 5_000; checks++) {
    expect(isAllowed(10, NOW_MS)).toBe(true)
    adjust('undo', 10, NOW_MS)
  }
  const peer = limiterOf([ruleOf(perSecond(BUCKET))], 'n2')
  sendCounts(limiter, peer, NOW_MS)
  expect(check(peer, 0, NOW_MS).remaining).toBe(950)
  expect(room(10, NOW_MS)).toBe(50)
})

test('a refund returns no more than the full limit has room for', () => {
  const { adjust, room } = loweredLimiter(perSecond(BUCKET))
  room(100, NOW_MS)
  adjust('refund', 10, NOW_MS, 5)
  expect(room(100, NOW_MS)).toBe(5)
})

test('a penalty counts like checks', () => {
  const { adjust, room } = loweredLimiter(perSecond(BUCKET))
  adjust('penalise', 10, NOW_MS, 30)
  expect(room(10, NOW_MS)).toBe(70)
})

test.for(BUCKET_AND_WINDOWS)(
  'a limit that is lowered to 70 admits 700 of 1,000 tokens: %j',
  (algorithm) => {
    const { isAllowed } = loweredLimiter(perSecond(algorithm))
    let admitted = 0
    for (let ms = 0; ms < 21_000; ms++) if (isAllowed(70, NOW_MS + ms) && ms >= 3_000) admitted++
    // A sliding window counts its oldest slice in full.
    expect(admitted / 18).toBeGreaterThan(650)
    expect(admitted / 18).toBeLessThanOrEqual(701)
  },
)

test.for(BUCKET_AND_WINDOWS.slice(0, 3))(
  'the full limit has room for all that is admitted: %j',
  async (algorithm) => {
    const step = fc.record({
      percent: fc.integer({ min: 1, max: 100 }),
      afterMs: fc.integer({ min: 0, max: 300 }),
      cost: fc.integer({ min: 1, max: 10 }),
      isLow: fc.boolean(),
    })
    const property = fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
      const policy = perSecond(algorithm, 10)
      const { limiter, isAllowed } = loweredLimiter(policy)
      const [full, peer] = twoLimiters(ruleOf(policy))
      let atMs = NOW_MS
      for (const { percent, afterMs, cost, isLow } of steps) {
        atMs += afterMs
        if (isAllowed(percent, atMs, cost, isLow))
          expect(check(full, cost, atMs).type).toBe('allowed')
        sendCounts(limiter, peer, atMs)
      }
    })
    await fc.assert(property, { numRuns: 50 })
  },
)

const DAILY = limitBy(BUCKET, 1_000, 86_400_000)

test.for([
  [50, 400],
  [100, 900],
] as const)('a key that has used a tenth has, at %i per cent, %i left', ([percent, left]) => {
  const { room } = loweredLimiter(DAILY)
  expect([room(10, NOW_MS), room(percent, NOW_MS + 1)]).toEqual([100, left])
})

test('a lowered bucket keeps what a refund leaves of use from before the adaptation', () => {
  const { isAllowed, adjust, room } = loweredLimiter(DAILY)
  isAllowed(100, NOW_MS, 800)
  adjust('undo', 10, NOW_MS, 770)
  expect(room(10, NOW_MS)).toBe(70)
})

test('a percent that goes up and down adds no tokens', () => {
  const { room } = loweredLimiter(limitBy(BUCKET, 1_000, 60_000))
  let admitted = 0
  for (let second = 0; second <= 600; second++) {
    admitted += room(second % 2 ? 40 : 50, NOW_MS + 1_000 * second)
  }
  expect(admitted).toBeGreaterThan(4_000 + 500)
  expect(admitted).toBeLessThanOrEqual(5_000 + 500)
})

test.for(BUCKET_AND_WINDOWS)('an adaptation leaves only what was used: %j', async (algorithm) => {
  const step = fc.record({
    action: fc.constantFrom('check' as const, 'penalise' as const, 'refund' as const),
    percent: fc.integer({ min: 1, max: 99 }),
    afterMs: fc.integer({ min: 0, max: 300 }),
    cost: fc.integer({ min: 1, max: 10 }),
  })
  const property = fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
    const policy = perSecond(algorithm, 20)
    const lowered = loweredLimiter(policy)
    const written = limiterOf([ruleOf(policy)])
    let atMs = NOW_MS
    for (const { action, percent, afterMs, cost } of steps) {
      atMs += afterMs
      if (action !== 'check') {
        lowered.adjust(action, percent, atMs, cost)
        adjustWritten(written, action, cost, atMs)
      } else if (lowered.isAllowed(percent, atMs, cost)) check(written, cost, atMs)
    }
    expect(check(lowered.limiter, 0, atMs)).toEqual(check(written, 0, atMs))
  })
  await fc.assert(property, { numRuns: 100 })
})

function loweredCluster(percent: number) {
  const limits = [{ rate: { count: 100, periodMs: 1_000 }, burst: 20 }]
  const cluster = settledCluster({ rules: [{ name: 'demo', limits }] })
  for (const id of cluster.ids) cluster.node(id).modifiers.adapt(new Map([['demo', { percent }]]))
  return cluster
}

/** Tokens per second for two clients that ask all nodes in turn, 40 times a second each. */
function admittedByPriority(cluster: VirtualCluster) {
  const admitted = { low: 0, normal: 0 }
  for (let turn = 0; turn < 800; turn++) {
    const node = cluster.ids[turn % cluster.ids.length] as NodeId
    const priorities = ['low', 'normal'] as const
    const answers = priorities.map((priority) => cluster.ask(node, { key: 'ann', priority }))
    cluster.advance(25)
    for (const [at, priority] of priorities.entries())
      if (answers[at]?.()?.allowed) admitted[priority]++
  }
  return { low: Math.round(admitted.low / 20), normal: Math.round(admitted.normal / 20) }
}

test('a lowered limit refuses checks with a low priority first', () => {
  expect(admittedByPriority(loweredCluster(100))).toEqual({ low: 40, normal: 40 })
  expect(admittedByPriority(loweredCluster(50))).toEqual({ low: 10, normal: 40 })
})

test('a node leaves with levels that are no whole numbers', () => {
  const cluster = loweredCluster(37)
  admittedByPriority(cluster)
  const [asked] = cluster.ids as [NodeId]
  const { owner } = cluster.check(asked, { key: 'ann' })
  cluster.node(owner as NodeId).leave(cluster.nowMs)
  cluster.advance(10)
  const answer = cluster.check(asked, { key: 'ann', cost: 0 })
  expect(answer).toMatchObject({ adapt: { percent: 37 }, consistency: 'exact' })
  expect(answer.owner).not.toBe(owner)
})

test.for(['dies', 'leaves'])('the next owner gives no further burst after one %s', (how) => {
  const limits = [{ rate: { count: 100, periodMs: 1_000 }, burst: 1_000 }]
  const cluster = settledCluster({ rules: [{ name: 'demo', limits }] })
  const adaptations = new Map([['demo', { percent: 20 }]])
  for (const id of cluster.ids) cluster.node(id).modifiers.adapt(adaptations)
  const [owner, asked] = cluster.ids as [NodeId, NodeId]
  const key = cluster.keyOwnedBy(owner)
  expect(cluster.check(asked, { key, cost: 200 }).allowed).toBe(true)
  if (how === 'leaves') cluster.node(owner).leave(cluster.nowMs)
  cluster.advance(100)
  cluster.kill(owner)
  cluster.advance(4_900)
  expect(cluster.check(asked, { key, cost: 0 }).remaining).toBeLessThanOrEqual(5 * 20)
})

test('a second adaptation counts what was used between the two', () => {
  const cluster = settledCluster({ rules: [{ name: 'demo', limits: [DAILY] }] })
  const [node] = cluster.ids as [NodeId]
  const key = cluster.keyOwnedBy(node)
  const remainingAfter = (percent: number, cost: number) => {
    cluster.node(node).modifiers.adapt(new Map([['demo', { percent }]]))
    return cluster.check(node, { key, cost }).remaining
  }
  expect([remainingAfter(10, 10), remainingAfter(100, 50), remainingAfter(10, 0)]).toEqual([
    90, 940, 40,
  ])
})

test('a side of a split has its share of what a lowered limit has left', () => {
  const cluster = settledCluster({
    rules: [{ name: 'demo', limits: [DAILY], onPartition: 'share' }],
  })
  const adaptations = new Map([['demo', { percent: 10 }]])
  for (const id of cluster.ids) cluster.node(id).modifiers.adapt(adaptations)
  const [owner, other, alone] = cluster.ids as [NodeId, NodeId, NodeId]
  const key = cluster.keyOwnedBy(owner)
  cluster.check(alone, { key, cost: 10 })
  for (const id of [owner, other]) cluster.network.cut(alone, id)
  cluster.advance(3_000)
  expect(cluster.check(alone, { key, cost: 1 }).remaining).toBe(29)
})
