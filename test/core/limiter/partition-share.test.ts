import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { PartitionLimit } from '../../../src/core/limiter/admission.ts'
import { applyLateCounts, beforeMerge } from '../../../src/core/limiter/level/late-counts.ts'
import type { Algorithm, Calendar, LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'
import { calendarNamed } from '../../../src/rules/values/calendar.ts'
import {
  adjust,
  check,
  limiterOf,
  NOW_MS,
  sendCounts,
  stateOf,
  takeAll,
  twoLimiters,
} from '../../support/core/limiters.ts'
import {
  ALIGNED,
  CONCURRENCY,
  FIRST_HIT,
  limitBy,
  policyOf,
  ruleOf,
  SLIDING,
} from '../../support/core/policies.ts'

// One side of a partition admits its share of the limit and no more, whatever the burst and the
// cost.

function createRuleState(count: number, burst: number): RuleState {
  return stateOf(limiterOf([ruleOf(policyOf(count, 1_000, burst))], 'n1', { keysMax: 16 }))
}

const THIRD: PartitionLimit = { type: 'share', share: { reached: 1, members: 3 } }

describe('three sides with one node each, under constant demand for a minute', () => {
  test.each([
    [100, 100, 1],
    [10, 10, 1],
    [10, 10, 5],
    [10, 10, 10],
    [1, 1, 1],
    [2, 5, 3],
  ])(
    'at %d/s with burst %d and cost %d admit as much together as a single bucket',
    (count, burst, cost) => {
      const seconds = 60
      let admitted = 0
      for (let side = 0; side < 3; side++) {
        const state = createRuleState(count, burst)
        const key = state.hash('key')
        for (let ms = 0; ms < seconds * 1_000; ms += 5) {
          if (state.decide(key, cost, NOW_MS + ms, THIRD).type === 'allowed') admitted += cost
        }
      }
      // A side whose share is less than one check still admits the first one.
      expect(admitted).toBeLessThanOrEqual(burst + count * seconds + 3 * cost)
      expect(admitted).toBeGreaterThan(0.9 * count * seconds - 3 * cost)
    },
  )
})

function shareOf(reached: number, members: number): PartitionLimit {
  return { type: 'share', share: { reached, members } }
}

test('11 of 12 nodes admit their share of a bucket that refills one token in each millisecond', () => {
  const state = createRuleState(1_000, 1_000)
  const key = state.hash('key')
  let admitted = 0
  for (let ms = 0; ms <= 5_000; ms++) {
    while (state.decide(key, 1, NOW_MS + ms, shareOf(11, 12)).type === 'allowed') admitted += 1
  }
  expect(admitted).toBe(5_500)
})

const WINDOWS: Readonly<Record<string, Algorithm>> = {
  'an aligned window': ALIGNED,
  'a window from the first hit': FIRST_HIT,
  'a sliding window': SLIDING,
  'a limit of permits': CONCURRENCY,
  'a quota with billing days': {
    type: 'calendar-window',
    calendar: calendarNamed('billing-month UTC') as Calendar,
  },
}

describe.each(Object.entries(WINDOWS))('%s', (_, algorithm) => {
  const sideOf = (count: number) => limiterOf([ruleOf(limitBy(algorithm, count, 31 * 86_400_000))])

  test('gives a side its share of the tokens that are left, and counts them down', async () => {
    const nodes = fc.integer({ min: 1, max: 23 })
    await fc.assert(
      fc.property(nodes, nodes, fc.nat(60), (reached, others, used) => {
        const state = stateOf(sideOf(60))
        const key = state.hash('key')
        const take = (cost: number) =>
          state.decide(key, cost, NOW_MS, shareOf(reached, reached + others))
        state.decide(key, used, NOW_MS)
        let remaining = Math.floor(((60 - used) * reached) / (reached + others))
        expect(take(0).remaining).toBe(remaining)
        while (remaining-- > 0) expect(take(1)).toMatchObject({ type: 'allowed', remaining })
        expect(take(1)).toMatchObject({ type: 'refused', remaining: 0 })
      }),
      { numRuns: 30 },
    )
  })

  test('admits the rest when the side gets the whole limit', () => {
    const side = sideOf(100)
    expect(takeAll(side, shareOf(1, 2))).toBe(50)
    expect(takeAll(side, { type: 'full' })).toBe(50)
    expect(takeAll(side)).toBe(0)
  })

  test('has no token left after a drain', () => {
    const side = sideOf(11)
    const state = stateOf(side)
    state.decide(state.hash('key'), 1, NOW_MS, shareOf(2, 3))
    state.adjust('drain', state.hash('key'), 10, NOW_MS)
    expect(takeAll(side, shareOf(2, 3))).toBe(0)
  })
})

describe('a partition multiplier', () => {
  const hour: LimitPolicy = policyOf(1, 3_600_000, 100)

  test('stays when late counts arrive, and is removed when the partition ends', () => {
    const [side, other] = twoLimiters(ruleOf(hour))
    expect(takeAll(side, THIRD)).toBe(33)
    for (let taken = 0; taken < 20; taken++) check(other)
    sendCounts(other, side)
    expect(takeAll(side, THIRD)).toBe(0)
    expect(takeAll(side, { type: 'unpartitioned' })).toBe(100 - 33 - 20)
  })

  test('also applies to admissions of other nodes on the same side, because they have one share together', () => {
    const [first, other] = twoLimiters(ruleOf(hour))
    const state = stateOf(first)
    for (let taken = 0; taken < 10; taken++) {
      expect(state.decide(state.hash('key'), 1, NOW_MS, THIRD).type).toBe('allowed')
      expect(stateOf(other).decide(state.hash('key'), 1, NOW_MS, THIRD).type).toBe('allowed')
    }
    sendCounts(other, first)
    sendCounts(first, other)
    // A third of 100 is 33, and 20 of them are taken.
    expect(takeAll(first, THIRD)).toBe(13)
  })

  test('belongs to one key: another key with another share changes nothing', () => {
    const [first, other] = twoLimiters(ruleOf(hour))
    const state = stateOf(first)
    const tenth: PartitionLimit = { type: 'share', share: { reached: 1, members: 10 } }
    state.decide(state.hash('key'), 1, NOW_MS, THIRD)
    state.decide(state.hash('another'), 1, NOW_MS, tenth)
    for (let taken = 0; taken < 10; taken++) {
      stateOf(other).decide(state.hash('key'), 1, NOW_MS, THIRD)
    }
    sendCounts(other, first)
    expect(takeAll(first, THIRD)).toBe(33 - 1 - 10)
  })

  test('of a bucket stays when the side gets the whole limit', () => {
    const side = limiterOf([ruleOf(hour)])
    expect(takeAll(side, shareOf(1, 2))).toBe(50)
    expect(takeAll(side, { type: 'full' })).toBe(0)
  })

  test('does not apply to penalties after the side has got the whole limit', () => {
    const side = limiterOf([ruleOf(hour)])
    const state = stateOf(side)
    state.decide(state.hash('key'), 10, NOW_MS, shareOf(1, 2))
    state.decide(state.hash('key'), 1, NOW_MS, { type: 'full' })
    adjust(side, 'penalise', 30, NOW_MS)
    expect(takeAll(side, { type: 'full' })).toBe(100 - 2 * 10 - 1 - 30)
  })

  test('is the reported reason if the full limit would allow the check', () => {
    const state = createRuleState(1, 3)
    const key = state.hash('key')
    state.decide(key, 1, NOW_MS, THIRD)
    expect(state.decide(key, 1, NOW_MS, THIRD)).toMatchObject({ reason: 'partition_share' })
  })
})

describe('a late count', () => {
  test('never lowers a bucket', () => {
    const state = createRuleState(1, 100)
    const key = state.hash('key')
    for (let taken = 0; taken < 99; taken++) state.decide(key, 1, NOW_MS)
    const row = state.store.table.find(key.hi, key.lo)
    const before = beforeMerge({ store: state.store, row }, 0, NOW_MS)
    state.store.counters[0]?.clear(row)
    applyLateCounts(before, { tokens: 0, isCredit: false }, NOW_MS)
    expect(state.decide(key, 1, NOW_MS).type).toBe('allowed')
    expect(state.decide(key, 1, NOW_MS).type).toBe('refused')
  })
})

test('a refusal just before a window ends takes nothing from the next one', () => {
  const limiter = limiterOf([ruleOf(limitBy(ALIGNED, 10, 1_000))])
  const state = stateOf(limiter)
  const hash = state.hash('key')
  state.decide(hash, 3, NOW_MS + 990, THIRD)
  expect(state.decide(hash, 5, NOW_MS + 999, THIRD).type).toBe('refused')
  state.adjust('drain', hash, 5, NOW_MS + 1_001)
  expect(state.decide(hash, 5, NOW_MS + 1_001, THIRD).type).toBe('allowed')
})

describe('limits that change during a partition', () => {
  const half: PartitionLimit = { type: 'share', share: { reached: 1, members: 2 } }
  const limitsOf = {
    bucket: (count: number) => [policyOf(count, 3_600_000, count)],
    window: (count: number) => [limitBy(SLIDING, count, 3_600_000)],
    'two buckets': (count: number) => [policyOf(count, 3_600_000, count), policyOf(50, 1_000, 50)],
  }

  test.each(Object.entries(limitsOf))('keep the share of a %s, however often', (_, limits) => {
    const limiter = limiterOf([ruleOf(...limits(10))])
    let admitted = 0
    for (let count = 10; count <= 14; count++) {
      limiter.changeRules([ruleOf(...limits(count))], NOW_MS)
      admitted += takeAll(limiter, half)
    }
    expect(admitted).toBe(7)
  })

  test('keep the share of a key that was used under other limits, too', () => {
    const limiter = limiterOf([ruleOf(...limitsOf.bucket(20))])
    const other = limiter.ruleWithLimits('rule', limitsOf.bucket(30)) as RuleState
    other.decide(other.hash('key'), 1, NOW_MS - 5_000)
    let admitted = 0
    for (let count = 20; count <= 24; count++) {
      limiter.changeRules([ruleOf(...limitsOf.bucket(count))], NOW_MS)
      admitted += takeAll(limiter, half)
    }
    expect(admitted).toBe(11)
  })

  test('keep the share through two changes without a check between them', () => {
    const limiter = limiterOf([ruleOf(...limitsOf.bucket(20))])
    expect(takeAll(limiter, half)).toBe(10)
    limiter.changeRules([ruleOf(...limitsOf.bucket(21))], NOW_MS)
    limiter.changeRules([ruleOf(policyOf(20, 7_200_000, 20))], NOW_MS)
    expect(takeAll(limiter, half)).toBe(0)
  })
})
