import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { INCARNATION_RANDOM_BITS } from '../../../../crdt/node-id.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { LimitPolicy, Rule } from '../../../../src/core/limiter/policy.ts'
import {
  adjust,
  limiterOf,
  NOW_MS,
  sendCounts,
  sendRepair,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import {
  ALIGNED,
  CONCURRENCY,
  FIRST_HIT,
  limitBy,
  policyOf,
  SLIDING,
} from '../../../support/core/policies.ts'
import { sampledRuns } from '../../../support/quick-sample.ts'
import { exportAll } from '../export-all.ts'
import { stateFor, take } from '../own-limits.ts'

// A limit counts everything that a key has used, whatever limits applied at that time.

const SECOND_MS = 1_000
const MINUTE_MS = 60 * SECOND_MS
const DAY_MS = 86_400_000

const ruleOf = (...limits: readonly LimitPolicy[]): Rule => ({
  name: 'rule',
  limits,
  acceptsLimits: true,
})

describe('a limit of 20 per day', () => {
  const rule = ruleOf(policyOf(5, SECOND_MS, 20), policyOf(20, DAY_MS, 20))
  const higher = [policyOf(50, SECOND_MS, 50)]
  const uses = [
    [20, 0],
    [15, 5],
    [0, 30],
  ] as const

  test.each(uses)(
    'with %d used, and %d more during an hour without it, has nothing left',
    (before, during) => {
      const [owner, successor] = twoLimiters(rule)
      take(owner, undefined, before, NOW_MS)
      take(owner, higher, during, NOW_MS + MINUTE_MS)
      const laterMs = NOW_MS + 60 * MINUTE_MS
      for (let minute = 2; minute < 60; minute++) owner.sweep(256, NOW_MS + minute * MINUTE_MS)
      sendCounts(owner, successor, NOW_MS + MINUTE_MS)
      expect(take(owner, undefined, 1, laterMs)).toBe(-1)
      expect(take(successor, undefined, 1, laterMs)).toBe(-1)
    },
  )

  test.each(uses)(
    'with %d used, and %d more while the rule has other limits, has nothing left',
    (before, during) => {
      const limiter = limiterOf([rule])
      take(limiter, undefined, before, NOW_MS)
      limiter.changeRules([ruleOf(...higher)], NOW_MS + 1)
      expect(take(limiter, undefined, during, NOW_MS + MINUTE_MS)).toBe(50 - during)
      for (let minute = 1; minute < 9; minute++) limiter.sweep(256, NOW_MS + minute * MINUTE_MS)
      limiter.changeRules([rule], NOW_MS + 10 * MINUTE_MS)
      for (let minute = 10; minute < 20; minute++) limiter.sweep(256, NOW_MS + minute * MINUTE_MS)
      expect(take(limiter, undefined, 1, NOW_MS + 20 * MINUTE_MS)).toBe(-1)
    },
  )
})

describe('a lower limit', () => {
  test.each([
    ['bucket', policyOf(3, 10 * SECOND_MS, 3)],
    ['sliding window', limitBy(SLIDING, 3, 10 * SECOND_MS)],
    ['window from the first hit', limitBy(FIRST_HIT, 3, 10 * SECOND_MS)],
    ['aligned window', limitBy(ALIGNED, 3, 10 * SECOND_MS)],
  ])('starts full and is then free: %s', (_, lower) => {
    for (const start of [policyOf(30, MINUTE_MS, 30), limitBy(SLIDING, 30, MINUTE_MS)]) {
      const [owner, successor] = twoLimiters(ruleOf(start))
      take(owner, undefined, 29, NOW_MS)
      expect(take(owner, [lower], 1, NOW_MS + 1)).toBe(-1)
      sendCounts(owner, successor)
      for (let turn = 1; turn < 20; turn++) {
        const atMs = NOW_MS + 15_000 * turn
        for (let sweeps = 0; sweeps < 3; sweeps++) owner.sweep(256, atMs - 1)
        expect(take(owner, [lower], 1, atMs)).toBe(2)
      }
      expect(take(successor, [lower], 1, NOW_MS + 2 * MINUTE_MS)).toBe(2)
    }
  })
})

test('a node that has missed the first use of other limits learns of it', () => {
  const [day, second] = [policyOf(20, DAY_MS, 20), policyOf(50, SECOND_MS, 50)]
  const [owner, replica] = twoLimiters(ruleOf(day))
  take(owner, undefined, 14, NOW_MS)
  sendCounts(owner, replica)
  take(owner, [second], 3, NOW_MS)
  // The regular comparison leaves out slices that may still change, like those of a day.
  const laterMs = NOW_MS + MINUTE_MS
  const missing = replica.differingBuckets(owner.digest(laterMs - 2 * SECOND_MS, laterMs))
  sendRepair(owner, replica, missing, laterMs)
  expect(take(replica, undefined, 0, laterMs)).toBe(3)
  expect(replica.differingBuckets(owner.digest(laterMs - 2 * SECOND_MS, laterMs))).toEqual([])
})

test('a node without a table learns of it from the answer to its own digest', () => {
  const rule = ruleOf(policyOf(20, DAY_MS, 20))
  const [owner, replica] = twoLimiters(rule)
  const digestMs = NOW_MS + MINUTE_MS
  take(owner, [policyOf(9, 2 * MINUTE_MS, 9)], 7, NOW_MS)
  const digest = replica.digest(digestMs, digestMs)
  const missing = owner.digest(digestMs, digestMs, digest)
  expect(replica.differingBuckets(missing)).toHaveLength(1)
  expect(replica.digest(digestMs, digestMs, digest)).toEqual([])
})

test('a node that has started while the rule had other limits learns what was used before', () => {
  const [rule, higher] = [ruleOf(policyOf(20, DAY_MS, 20)), ruleOf(policyOf(50, SECOND_MS, 50))]
  const [running, started] = [limiterOf([rule], 'n1'), limiterOf([higher], 'n2')]
  take(running, undefined, 15, NOW_MS)
  running.changeRules([higher], NOW_MS)
  const missing = running.differingBuckets(started.digest(NOW_MS, NOW_MS), undefined, true)
  sendRepair(running, started, missing)
  started.changeRules([rule], NOW_MS)
  // A running node has the same counts in the table of the rule.
  running.changeRules([rule], NOW_MS)
  sendCounts(running, started)
  for (let sweeps = 0; sweeps < 3; sweeps++) started.sweep(64, NOW_MS)
  expect(take(started, undefined, 0, NOW_MS)).toBe(5)
})

interface Use {
  readonly atMs: number
  readonly cost: number
}

/** Tokens in use of a limit that has always applied. */
function levelOf({ rate, burst, algorithm }: LimitPolicy, log: readonly Use[], nowMs: number) {
  if (algorithm !== undefined) {
    const used = log.filter(({ atMs }) => atMs > nowMs - rate.periodMs)
    return used.reduce((sum, { cost }) => sum + cost, 0)
  }
  let [level, levelMs] = [0, 0]
  for (const { atMs, cost } of [...log, { atMs: nowMs, cost: 0 }]) {
    level = Math.max(0, level - ((atMs - levelMs) * rate.count) / rate.periodMs)
    level = Math.max(level, Math.min(burst, level + cost))
    levelMs = atMs
  }
  return level
}

test('no change of limits gives tokens back, or invents use', async () => {
  const plans = [
    undefined,
    [policyOf(10, SECOND_MS, 10)],
    [policyOf(30, 10 * SECOND_MS, 30)],
    [policyOf(5, 10 * SECOND_MS, 5)],
    [limitBy(SLIDING, 8, 2 * SECOND_MS)],
    [limitBy(SLIDING, 20, 20 * SECOND_MS), policyOf(2, SECOND_MS, 9)],
  ]
  const own = [policyOf(20, SECOND_MS, 20), policyOf(60, MINUTE_MS, 60)]
  const step = fc.record({
    plan: fc.nat(plans.length - 1),
    cost: fc.integer({ min: 0, max: 5 }),
    pauseMs: fc.oneof(fc.nat(50), fc.nat(1_000), fc.nat(30_000)),
  })
  const property = fc.property(fc.array(step, { minLength: 1, maxLength: 40 }), (steps) => {
    const limiter = limiterOf([ruleOf(...own)])
    const log: Use[] = []
    let nowMs = NOW_MS
    for (const { plan, cost, pauseMs } of steps) {
      nowMs += pauseMs
      for (let sweeps = 0; sweeps < 4; sweeps++) limiter.sweep(64, nowMs)
      limiter.deltas.take(0, nowMs)
      const limits = plans[plan]
      const isAllowed = take(limiter, limits, cost, nowMs) >= 0
      const policies = limits ?? own
      for (const policy of policies) {
        const level = levelOf(policy, log, nowMs)
        if (isAllowed && cost > 0) expect(level + cost).toBeLessThanOrEqual(policy.burst + 1e-6)
      }
      const lastMs = log.at(-1)?.atMs ?? 0
      const isIdle = policies.every(({ rate, burst }) => {
        return nowMs - lastMs > Math.max(rate.periodMs * 1.1, (burst / rate.count) * rate.periodMs)
      })
      if (isIdle) expect(isAllowed).toBe(true)
      if (isAllowed) log.push({ atMs: nowMs, cost })
    }
  })
  await fc.assert(property, { numRuns: sampledRuns(1_000) })
})

test('a penalty counts once, also soon after the node has started', () => {
  const incarnation = (NOW_MS - SECOND_MS) * 2 ** INCARNATION_RANDOM_BITS
  const limiter = limiterOf([ruleOf(policyOf(3, 60 * MINUTE_MS, 1))], 'n1', { incarnation })
  take(limiter, undefined, 1, NOW_MS)
  adjust(limiter, 'penalise', 1)
  expect(take(limiter, [limitBy(SLIDING, 5, DAY_MS)], 3, NOW_MS)).toBe(0)
})

test('a refund returns each token once, also if a penalty is larger than the counts can hold', () => {
  const limiter = limiterOf([ruleOf(limitBy(SLIDING, 3, 40 * SECOND_MS))], 'n1')
  take(limiter, undefined, 2, NOW_MS)
  take(limiter, [policyOf(6, 2 * SECOND_MS, 6)], 4, NOW_MS)
  adjust(limiter, 'penalise', 2)
  adjust(limiter, 'refund', 3)
  adjust(limiter, 'refund', 4)
  expect(take(limiter, undefined, 0, NOW_MS)).toBe(2)
})

test('a refund returns as many tokens to each limit, whichever slices they have', () => {
  const limits = [limitBy(SLIDING, 5, 30 * SECOND_MS), limitBy(SLIDING, 8, 2 * SECOND_MS)]
  // Two uses can be in one slice of the first limit, and in two of the second one.
  for (let startMs = NOW_MS; startMs < NOW_MS + SECOND_MS; startMs += 50) {
    const limiter = limiterOf([ruleOf(policyOf(1, DAY_MS, 4))])
    take(limiter, undefined, 1, startMs)
    take(limiter, limits, 4, startMs + 100)
    const state = stateFor(limiter, limits)
    state.adjust('refund', state.hash('key'), 1, startMs + 100)
    expect(take(limiter, limits, 0, startMs + 100)).toBe(1)
  }
})

test('a window from the first hit ends by the first use, also if other limits have admitted it', () => {
  const limiter = limiterOf([ruleOf(policyOf(8, SECOND_MS, 8))])
  take(limiter, undefined, 8, NOW_MS)
  take(limiter, undefined, 3, NOW_MS + 800)
  const limits = [limitBy(FIRST_HIT, 3, 2 * SECOND_MS)]
  expect(take(limiter, limits, 1, NOW_MS + 1_900)).toBe(-1)
  // A slice of the bucket has 250 ms.
  expect(take(limiter, limits, 1, NOW_MS + 2_250)).toBe(2)
})

describe('the time of the last use in a window from the first hit', () => {
  const windowOf = (count: number) => [limitBy(FIRST_HIT, count, MINUTE_MS)]
  const bucket = [policyOf(60, MINUTE_MS, 60)]

  /** Has used one token 51 seconds ago, and 59 a second ago. */
  function usedNode(): Limiter {
    const limiter = limiterOf([ruleOf(policyOf(100, SECOND_MS, 100))], 'n1')
    take(limiter, windowOf(60), 1, NOW_MS - 51 * SECOND_MS)
    take(limiter, windowOf(60), 59, NOW_MS - SECOND_MS)
    return limiter
  }

  test('stays known after a change of the window', () => {
    const limiter = usedNode()
    expect(take(limiter, windowOf(70), 0, NOW_MS)).toBe(10)
    expect(take(limiter, bucket, 0, NOW_MS)).toBeLessThanOrEqual(2)
  })

  test.each(['counts', 'counts and levels'])('is known to a successor that has the %s', (sent) => {
    const [owner, successor] = [usedNode(), limiterOf([ruleOf(policyOf(9, SECOND_MS, 9))], 'n2')]
    const { counts, levels } = exportAll(owner, NOW_MS)
    for (const message of counts) successor.merge(message, undefined, NOW_MS)
    for (const message of sent === 'counts' ? [] : levels) {
      successor.importLevels(message, () => true, NOW_MS)
    }
    expect(take(successor, windowOf(60), 0, NOW_MS)).toBe(0)
    expect(take(successor, bucket, 0, NOW_MS)).toBeLessThanOrEqual(2)
  })
})

test.each([
  ['sliding window', SLIDING],
  ['aligned window', ALIGNED],
  ['window from the first hit', FIRST_HIT],
] as const)('refunds first return what was used above a lower burst: %s', (_, algorithm) => {
  const limiter = limiterOf([ruleOf(limitBy(algorithm, 30, 100 * SECOND_MS))])
  take(limiter, undefined, 13, NOW_MS)
  const lower = [limitBy(algorithm, 10, 100 * SECOND_MS)]
  const state = stateFor(limiter, lower)
  const left = [1, 2, 3, 4, 5].map(() => {
    state.adjust('refund', state.hash('key'), 1, NOW_MS)
    return Math.max(0, take(limiter, lower, 0, NOW_MS))
  })
  expect(left).toEqual([0, 0, 0, 1, 2])
})

test('a refund by another node under former limits never counts as a use', () => {
  const [rule, former] = [ruleOf(policyOf(60, MINUTE_MS, 60)), [policyOf(50, MINUTE_MS, 50)]]
  const [owner, other] = twoLimiters(rule)
  take(owner, former, 30, NOW_MS)
  sendCounts(owner, other)
  const laterMs = NOW_MS + 10 * SECOND_MS
  const left = take(owner, undefined, 0, laterMs)
  const state = stateFor(other, former)
  state.adjust('refund', state.hash('key'), 2, laterMs)
  sendCounts(other, owner, laterMs)
  expect(take(owner, undefined, 0, laterMs)).toBeGreaterThanOrEqual(left)
})

test('leased tokens may have been used until their lease ends, whatever limits apply then', () => {
  const limiter = limiterOf([{ ...ruleOf(limitBy(ALIGNED, 300, SECOND_MS)), leases: true }])
  take(limiter, undefined, 1, NOW_MS)
  const state = stateFor(limiter)
  const request = { tokens: 40, forMs: 100, tokensMin: 1, members: 1 }
  expect(state.issueLease(state.hash('key'), request, NOW_MS)).toEqual({ tokens: 40, forMs: 100 })
  expect(take(limiter, [policyOf(100, SECOND_MS, 18)], 0, NOW_MS + 120)).toBeLessThanOrEqual(2)
})

test('a debt stays when the limits of the key are set again', () => {
  const rule = ruleOf(limitBy(SLIDING, 6, 60 * MINUTE_MS))
  const limiter = limiterOf([rule])
  const limits = [policyOf(1, 4 * SECOND_MS, 6)]
  const hash = stateFor(limiter).hash('key')
  stateFor(limiter, [limitBy(ALIGNED, 6, 30 * DAY_MS)]).adjust('penalise', hash, 5, NOW_MS)
  stateFor(limiter, limits).adjust('penalise', hash, 6, NOW_MS)
  limiter.changeRules([{ ...rule, individualLimits: [limits] }], NOW_MS)
  expect(stateFor(limiter, limits).decide(hash, 0, NOW_MS)).toMatchObject({ type: 'refused' })
})

test('a debt in a window stays when one of the limits of the rule is set', () => {
  const window = limitBy(SLIDING, 3, 2 * SECOND_MS)
  const limiter = limiterOf([ruleOf(limitBy(FIRST_HIT, 3, DAY_MS), window)])
  take(limiter, undefined, 3, NOW_MS)
  adjust(limiter, 'penalise', 1, NOW_MS + 98)
  expect(take(limiter, [window], 0, NOW_MS + 165)).toBeLessThan(0)
})

test.each([
  ['1000/h', policyOf(1_000, 60 * MINUTE_MS, 1_000)],
  ['10000/d', policyOf(10_000, DAY_MS, 10_000)],
  ['a window of an hour', limitBy(ALIGNED, 1_000, 60 * MINUTE_MS)],
])('checks with limits in the request alternate with others: %s', (_, limits) => {
  const limiter = limiterOf([ruleOf(policyOf(10, MINUTE_MS, 10))])
  const left: number[] = []
  for (let turn = 0; turn < 200; turn++) {
    const nowMs = NOW_MS + turn * 10 * SECOND_MS
    take(limiter, [limits], 1, nowMs)
    if (turn % 2 === 0) left.push(take(limiter, undefined, 1, nowMs + SECOND_MS))
  }
  expect(Math.min(...left)).toBeGreaterThanOrEqual(0)
})

test('a refund returns use under other limits, also if a full window has no room for it', () => {
  const limiter = limiterOf([ruleOf(policyOf(1, SECOND_MS, 1))])
  const limits = [policyOf(3, DAY_MS, 6), limitBy(ALIGNED, 2, 7 * DAY_MS)]
  take(limiter, limits, 2, NOW_MS)
  const state = stateFor(limiter, limits)
  const hash = state.hash('key')
  state.adjust('drain', hash, 2, NOW_MS)
  take(limiter, [limitBy(ALIGNED, 7, SECOND_MS)], 1, NOW_MS)
  expect(state.adjust('refund', hash, 3, NOW_MS)).toMatchObject({ remaining: 2 })
})

test('a refund returns all its tokens to a window, also if another limit counts earlier use', () => {
  const limiter = limiterOf([ruleOf(policyOf(4, MINUTE_MS, 4))])
  take(limiter, undefined, 1, NOW_MS - 100)
  const state = stateFor(limiter, [limitBy(ALIGNED, 8, 2 * SECOND_MS), policyOf(1, MINUTE_MS, 6)])
  const hash = state.hash('key')
  state.decide(hash, 2, NOW_MS - 50)
  state.adjust('drain', hash, 4, NOW_MS)
  expect(state.adjust('refund', hash, 7, NOW_MS)).toMatchObject({ remaining: 6, limit: 1 })
})

test('a window that is raised counts everything, also what a former limit had no room for', () => {
  const limiter = limiterOf([ruleOf(limitBy(ALIGNED, 20, DAY_MS))])
  take(limiter, [limitBy(ALIGNED, 100, DAY_MS)], 50, NOW_MS)
  expect(take(limiter, undefined, 1, NOW_MS)).toBe(-1)
  limiter.changeRules([ruleOf(limitBy(ALIGNED, 60, DAY_MS))], NOW_MS + 1)
  expect(take(limiter, undefined, 0, NOW_MS + 2)).toBe(10)
})

test('use above a lower limit for a while counts once', () => {
  const limiter = limiterOf([ruleOf(policyOf(50, SECOND_MS, 50), limitBy(FIRST_HIT, 30, DAY_MS))])
  take(limiter, undefined, 10, NOW_MS)
  expect(take(limiter, [limitBy(FIRST_HIT, 4, DAY_MS)], 1, NOW_MS + MINUTE_MS)).toBe(-1)
  expect(take(limiter, undefined, 0, NOW_MS + 2 * MINUTE_MS)).toBe(20)
})

test('a penalty beside permits counts from its own time, not from that of the last permit', () => {
  const mixed = [policyOf(3, 4 * SECOND_MS, 3), limitBy(CONCURRENCY, 4, 30 * SECOND_MS)]
  const limiter = limiterOf([ruleOf(...mixed)])
  take(limiter, undefined, 1)
  const laterMs = NOW_MS + 20 * SECOND_MS
  const state = stateFor(limiter)
  state.adjust('penalise', state.hash('key'), 5, laterMs)
  expect(take(limiter, [policyOf(6, 2 * SECOND_MS, 6)], 0, laterMs)).toBe(1)
})

test('the end of a split keeps use that the former limits have forgotten', () => {
  const limiter = limiterOf([ruleOf(policyOf(10, MINUTE_MS, 10))])
  const former = stateFor(limiter)
  former.adjust('penalise', former.hash('key'), 22, NOW_MS)
  const slow = [policyOf(1_000, 10 * DAY_MS, 1_000)]
  expect(take(limiter, slow, 0)).toBe(978)
  const state = stateFor(limiter, slow)
  const laterMs = NOW_MS + 3 * MINUTE_MS
  state.decide(state.hash('key'), 1, laterMs, { type: 'share', share: { reached: 2, members: 3 } })
  expect(take(limiter, slow, 0, laterMs)).toBe(977)
})

test('a refund credits its tokens once, also if a fast limit finds none of them', () => {
  const slow = (count: number) => policyOf(count, 30 * DAY_MS, count)
  const [owner, successor] = twoLimiters(ruleOf(slow(60)))
  take(owner, undefined, 11)
  take(owner, [slow(180), slow(240), policyOf(30, SECOND_MS, 30)], 5, NOW_MS + 1)
  take(owner, undefined, 0, NOW_MS + 2)
  const laterMs = NOW_MS + MINUTE_MS
  adjust(owner, 'refund', 8, laterMs)
  sendCounts(owner, successor, laterMs)
  expect(take(successor, undefined, 0, laterMs)).toBe(52)
})
