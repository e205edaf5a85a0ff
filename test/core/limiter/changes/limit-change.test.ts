import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { incarnationAt } from '../../../../crdt/node-id.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import {
  check,
  limiterOf,
  NOW_MS,
  sendCounts,
  stateOf,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import {
  ALIGNED,
  CONCURRENCY,
  FIRST_HIT,
  LEAKY,
  limitBy,
  policyOf,
  ruleOf,
  SLIDING,
} from '../../../support/core/policies.ts'
import { sampled } from '../../../support/quick-sample.ts'
import { stateFor, take } from '../own-limits.ts'

// Limits change while keys are in use: each limit counts everything that was used before.

const perSecond = (count: number, burst = count) => policyOf(count, 1_000, burst)

function useTokens(limiter: Limiter, tokens: number, nowMs = NOW_MS, key = 'k'): void {
  expect(check(limiter, tokens, nowMs, key)).toMatchObject({ type: 'allowed' })
}

function remaining(limiter: Limiter, nowMs = NOW_MS, key = 'k'): number {
  return check(limiter, 0, nowMs, key).remaining
}

const POLICIES: Record<string, LimitPolicy> = {
  'a bucket': perSecond(100),
  'a bucket twice as fast': perSecond(200),
  'a slow bucket': policyOf(100, 3_600_000, 100),
  'a bucket with a small burst': perSecond(100, 30),
  'a leaky bucket': { ...perSecond(100), algorithm: LEAKY },
  'a sliding window': limitBy(SLIDING, 100, 60_000),
  'a larger sliding window': limitBy(SLIDING, 150, 60_000),
  'an aligned window': limitBy(ALIGNED, 50, 60_000),
  'a window from the first hit': limitBy(FIRST_HIT, 100, 60_000),
  concurrency: limitBy(CONCURRENCY, 100, 60_000),
}

const pairs = Object.keys(POLICIES).flatMap((from) =>
  Object.keys(POLICIES).map((to) => [from, to] as const),
)

describe.each(sampled(pairs))('from %s to %s', (from, to) => {
  const before = POLICIES[from] as LimitPolicy
  const after = POLICIES[to] as LimitPolicy

  test.each([1, 20, 25, 30])('%d tokens in use stay in use', (tokens) => {
    const limiter = limiterOf([ruleOf(before)])
    useTokens(limiter, tokens)
    limiter.changeRules([ruleOf(after)], NOW_MS)
    expect(remaining(limiter)).toBe(Math.max(0, after.burst - tokens))
  })

  test('a successor counts the tokens of the decider only once', () => {
    const [owner, successor] = twoLimiters(ruleOf(before))
    useTokens(owner, 20)
    sendCounts(owner, successor)
    owner.changeRules([ruleOf(after)], NOW_MS)
    successor.changeRules([ruleOf(after)], NOW_MS)
    for (const limiter of [owner, successor]) limiter.sweep(1_000, NOW_MS)
    sendCounts(owner, successor)
    expect(remaining(successor)).toBe(Math.max(0, after.burst - 20))
  })
})

test('a bucket has the level that it would have if its limit had always applied', async () => {
  const [rate, burst] = [fc.integer({ min: 1, max: 500 }), fc.integer({ min: 1, max: 500 })]
  const policy = fc.record({ rate, burst }).map((p) => perSecond(p.rate, p.burst))
  await fc.assert(
    fc.property(policy, policy, fc.nat(2_000), fc.nat(2_000), (before, after, ms, later) => {
      const limiter = limiterOf([ruleOf(before)])
      useTokens(limiter, before.burst)
      limiter.changeRules([ruleOf(after)], NOW_MS + ms)
      const used = Math.min(after.burst, before.burst)
      for (const elapsedMs of [ms, ms + later]) {
        const ideal = after.burst - Math.max(0, used - (elapsedMs * after.rate.count) / 1_000)
        expect(remaining(limiter, NOW_MS + elapsedMs)).toBe(Math.floor(ideal + 1e-9))
      }
    }),
  )
})

test('limits that change twice before a key is used again lose no use', () => {
  const limiter = limiterOf([ruleOf(perSecond(100))])
  useTokens(limiter, 40)
  limiter.changeRules([ruleOf(policyOf(100, 3_600_000, 100))], NOW_MS)
  limiter.changeRules([ruleOf(policyOf(100, 60_000, 50))], NOW_MS)
  expect(remaining(limiter)).toBe(10)
})

test('each of several limits keeps its own usage', () => {
  const before = ruleOf(perSecond(10), policyOf(1_000, 86_400_000, 1_000))
  const after = ruleOf(perSecond(20, 40), policyOf(1_000, 86_400_000, 1_000))
  const limiter = limiterOf([before])
  useTokens(limiter, 10)
  useTokens(limiter, 10, NOW_MS + 1_000)
  limiter.changeRules([after], NOW_MS + 1_000)
  expect(remaining(limiter, NOW_MS + 1_000)).toBe(30)
  useTokens(limiter, 30, NOW_MS + 1_000)
  useTokens(limiter, 40, NOW_MS + 3_000)
  expect(remaining(limiter, NOW_MS + 5_000)).toBe(40)
})

test('the table of former limits is removed when their counts have expired', () => {
  const limiter = limiterOf([ruleOf(perSecond(100))])
  for (let key = 0; key < 100; key++) useTokens(limiter, 5, NOW_MS, `k${key}`)
  limiter.deltas.take(0, NOW_MS)
  limiter.changeRules([ruleOf(policyOf(100, 3_600_000, 100))], NOW_MS)
  expect(limiter.tables).toHaveLength(2)
  expect(remaining(limiter, NOW_MS, 'k99')).toBe(95)
  for (let sweep = 0; sweep < 10; sweep++) limiter.sweep(16, NOW_MS + 3_000)
  expect(limiter.tables).toHaveLength(1)
  expect(remaining(limiter, NOW_MS + 3_000, 'k99')).toBe(95)
})

test('sweeps remove all keys of a deleted rule', () => {
  const limiter = limiterOf([ruleOf(perSecond(100)), { name: 'other', limits: [perSecond(5)] }])
  const other = stateOf(limiter, 'other')
  for (let key = 0; key < 100; key++) other.decide(other.hash(`k${key}`), 5, NOW_MS)
  limiter.changeRules([ruleOf(perSecond(100))], NOW_MS)
  for (let sweep = 0; sweep < 10; sweep++) limiter.sweep(16, NOW_MS)
  expect(other.store.table.keyCount).toBe(0)
})

test('admissions by a previous, higher limit of another decider are accepted', () => {
  const [updated, outdated] = twoLimiters(ruleOf(perSecond(100)))
  updated.changeRules([ruleOf(perSecond(50))], NOW_MS)
  useTokens(outdated, 100)
  sendCounts(outdated, updated)
  expect(remaining(updated)).toBe(0)
})

describe('a window from the first hit does not count the window before it', () => {
  const window = (count: number) => limitBy(FIRST_HIT, count, 4_000)
  const atMs = NOW_MS + 4_100
  const usedLimiter = (...limits: readonly LimitPolicy[]) => {
    const limiter = limiterOf([ruleOf(window(10), ...limits)])
    useTokens(limiter, 1)
    useTokens(limiter, 9, NOW_MS + 3_300)
    useTokens(limiter, 1, atMs)
    return limiter
  }

  test('when a key gets a higher one', () => {
    expect(take(usedLimiter(), [window(11)], 0, atMs, 'k')).toBe(10)
  })

  test('when a key that has used it up gets a higher one', () => {
    const limiter = usedLimiter()
    useTokens(limiter, 9, atMs)
    expect(take(limiter, [window(15)], 0, atMs, 'k')).toBe(5)
  })

  test('when another limit of the rule changes', () => {
    const limiter = usedLimiter(perSecond(100))
    limiter.changeRules([ruleOf(window(10), perSecond(200))], atMs)
    expect(remaining(limiter, atMs)).toBe(9)
  })
})

describe('on a third of a split cluster', () => {
  test.for([
    ['equal slices', perSecond(33, 66)],
    ['other slices', perSecond(30, 61)],
  ] as const)('limits that change between %s add no tokens', ([, other]) => {
    const limiter = limiterOf([ruleOf(perSecond(30, 60))])
    const share = { reached: 1, members: 3 }
    const third = { type: 'share', share } as const
    let admitted = 0
    for (let ms = 0; ms < 20_000; ms += 10) {
      if (ms % 1_000 === 0)
        limiter.changeRules([ruleOf(ms % 2_000 ? other : perSecond(30, 60))], NOW_MS + ms)
      const state = stateOf(limiter)
      if (state.decide(state.hash('k'), 1, NOW_MS + ms, third).type === 'allowed') admitted++
    }
    // A third of the larger burst and of the higher rate.
    expect(admitted).toBeLessThanOrEqual(22 + 11 * 20)
    expect(admitted).toBeGreaterThan(0.9 * (20 + 10 * 20))
  })
})

test.for([ALIGNED, SLIDING, FIRST_HIT])('a window keeps use above its count: %j', (algorithm) => {
  const limiter = limiterOf([ruleOf(policyOf(100, 60_000, 100))])
  useTokens(limiter, 50)
  const state = stateFor(limiter, [limitBy(algorithm, 40, 60_000)])
  const refund = (cost: number) => state.adjust('refund', state.hash('k'), cost, NOW_MS)
  expect([refund(9).type, refund(1).type, refund(1).remaining]).toEqual(['refused', 'allowed', 1])
})

test('a permit that is returned does not return use under a former rate', () => {
  const limiter = limiterOf([ruleOf(policyOf(60, 60_000, 60))])
  useTokens(limiter, 3)
  const limits = [limitBy(CONCURRENCY, 200, 60_000), limitBy(SLIDING, 180, 60_000)]
  expect(take(limiter, limits, 5, NOW_MS, 'k')).toBe(172)
  const state = stateFor(limiter, limits)
  state.adjust('refund', state.hash('k'), 5, NOW_MS)
  expect(state.useOf(state.hash('k'), NOW_MS)).toEqual([3, 8])
})

describe('use under a former rate counts as permits', () => {
  const limits = [limitBy(CONCURRENCY, 4, 60_000), limitBy(SLIDING, 180, 60_000)]
  const afterUse = () => {
    const limiter = limiterOf([ruleOf(policyOf(60, 60_000, 60))])
    useTokens(limiter, 5)
    return stateFor(limiter, limits)
  }

  test('that refunds return one by one, while the tokens stay', () => {
    const state = afterUse()
    const key = state.hash('k')
    const inUse = [2, 1, 9].map((cost) => {
      state.adjust('refund', key, cost, NOW_MS)
      return state.useOf(key, NOW_MS)
    })
    expect(inUse).toEqual([
      [3, 5],
      [2, 5],
      [0, 5],
    ])
  })

  test('that stay free after a settlement, also when a later check is undone', () => {
    const state = afterUse()
    const key = state.hash('k')
    state.adjust('undo', key, 5, NOW_MS + 100, 100, true)
    expect(state.decide(key, 4, NOW_MS + 100).type).toBe('allowed')
    state.adjust('undo', key, 1, NOW_MS + 100, 0)
    expect(state.useOf(key, NOW_MS + 100)).toEqual([3, 8])
  })
})

test('a settlement returns tokens that a new window counts later than they were reserved', () => {
  const limiter = limiterOf([ruleOf(limitBy(FIRST_HIT, 7, 86_400_000))])
  useTokens(limiter, 4)
  useTokens(limiter, 3, NOW_MS + 1_500)
  const state = stateFor(limiter, [limitBy(FIRST_HIT, 6, 4_000)])
  const settled = state.adjust('undo', state.hash('k'), 4, NOW_MS + 2_000, 2_000, true)
  expect(settled).toMatchObject({ type: 'allowed', remaining: 3 })
})

test('a node that starts after a limit was lowered knows what the higher one has admitted', () => {
  const owner = limiterOf([ruleOf(perSecond(100))])
  useTokens(owner, 100)
  const incarnation = incarnationAt(NOW_MS + 1, 0)
  const started = limiterOf([ruleOf(perSecond(10))], 'n2', { incarnation })
  sendCounts(owner, started, NOW_MS + 1)
  expect(check(started, 1, NOW_MS + 1, 'k')).toMatchObject({ type: 'refused', retryAfterMs: 100 })
})

test('a look at a key with other limits counts its use in other tables once', () => {
  const limiter = limiterOf([ruleOf(policyOf(100, 60_000, 100))])
  useTokens(limiter, 12)
  take(limiter, [policyOf(50, 3_600_000, 50)], 5, NOW_MS, 'k')
  const state = stateFor(limiter, [policyOf(60, 3_600_000, 60)])
  expect(state.useOf(state.hash('k'), NOW_MS)).toEqual([17])
})

test('limits with more slices of the same length count each token once on all nodes', () => {
  const [owner, successor] = twoLimiters(ruleOf(perSecond(300, 100)))
  useTokens(owner, 5)
  sendCounts(owner, successor)
  useTokens(owner, 4)
  for (const limiter of [owner, successor]) {
    limiter.changeRules([ruleOf(limitBy(SLIDING, 100, 1_000))], NOW_MS)
  }
  useTokens(owner, 3)
  sendCounts(owner, successor)
  expect([remaining(owner), remaining(successor)]).toEqual([88, 88])
})
