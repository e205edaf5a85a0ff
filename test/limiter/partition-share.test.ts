import { describe, expect, test } from 'vitest'
import type { PartitionLimit } from '../../src/limiter/admission.ts'
import { DRAIN_AGE_MS } from '../../src/limiter/drain.ts'
import type { Limiter } from '../../src/limiter/limiter.ts'
import type { LimitPolicy } from '../../src/limiter/policy.ts'
import {
  applyRemoteAdmissions,
  levelsBeforeMerge,
} from '../../src/limiter/sync/bucket-correction.ts'
import type { RuleState } from '../../src/limiter/tables/rule-state.ts'
import {
  check,
  limiterOf,
  NOW_MS,
  policyOf,
  ruleOf,
  sendCounts,
  stateOf,
} from '../support/limiters.ts'

// One side of a partition admits its share of the limit and no more, whatever the burst and the
// cost.

const START_MS = 1_700_000_000_000

function createRuleState(count: number, burst: number): RuleState {
  const rule = { name: 'r', limits: [{ rate: { count, periodMs: 1_000 }, burst }] }
  return stateOf(limiterOf([rule], 'n1', { keysMax: 16 }), 'r')
}

function third(): PartitionLimit {
  return { type: 'share', share: { reached: 1, members: 3 } }
}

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
        const key = state.hash('k')
        for (let ms = 0; ms < seconds * 1_000; ms += 5) {
          if (state.decide(key, cost, START_MS + ms, third()).type === 'allowed') admitted += cost
        }
      }
      // A side whose share is less than one check still admits the first one.
      expect(admitted).toBeLessThanOrEqual(burst + count * seconds + 3 * cost)
      expect(admitted).toBeGreaterThan(0.9 * count * seconds - 3 * cost)
    },
  )
})

describe('a partition multiplier', () => {
  const hour: LimitPolicy = policyOf(1, 3_600_000, 100)
  const takeAll = (limiter: Limiter, weight: PartitionLimit) => {
    const state = stateOf(limiter)
    let taken = 0
    while (state.decide(state.hash('k'), 1, NOW_MS, weight).type === 'allowed') taken += 1
    return taken
  }

  test('stays when late counts arrive, and is removed when the partition ends', () => {
    const [side, other] = [limiterOf([ruleOf(hour)], 'n1'), limiterOf([ruleOf(hour)], 'n2')]
    expect(takeAll(side, third())).toBe(33)
    for (let taken = 0; taken < 20; taken++) {
      check(other, 1, NOW_MS, 'k')
    }
    sendCounts(other, side)
    expect(takeAll(side, third())).toBe(0)
    expect(takeAll(side, { type: 'unpartitioned' })).toBe(100 - 33 - 20)
  })

  test('also applies to admissions of other nodes on the same side, because they have one share together', () => {
    const [first, other] = [limiterOf([ruleOf(hour)], 'n1'), limiterOf([ruleOf(hour)], 'n2')]
    const state = stateOf(first)
    for (let taken = 0; taken < 10; taken++) {
      expect(state.decide(state.hash('k'), 1, NOW_MS, third()).type).toBe('allowed')
      expect(stateOf(other).decide(state.hash('k'), 1, NOW_MS, third()).type).toBe('allowed')
    }
    sendCounts(other, first)
    sendCounts(first, other)
    // A third of 100 is 33, and 20 of them are taken.
    expect(takeAll(first, third())).toBe(13)
  })

  test('belongs to one key: another key with another share changes nothing', () => {
    const [first, other] = [limiterOf([ruleOf(hour)], 'n1'), limiterOf([ruleOf(hour)], 'n2')]
    const state = stateOf(first)
    const tenth: PartitionLimit = { type: 'share', share: { reached: 1, members: 10 } }
    state.decide(state.hash('k'), 1, NOW_MS, third())
    state.decide(state.hash('another'), 1, NOW_MS, tenth)
    for (let taken = 0; taken < 10; taken++) {
      stateOf(other).decide(state.hash('k'), 1, NOW_MS, third())
    }
    sendCounts(other, first)
    expect(takeAll(first, third())).toBe(33 - 1 - 10)
  })

  test('is the reported reason if the full limit would allow the check', () => {
    const state = createRuleState(1, 3)
    const key = state.hash('k')
    state.decide(key, 1, START_MS, third())
    expect(state.decide(key, 1, START_MS, third())).toMatchObject({ reason: 'partition_share' })
  })
})

describe('a late count', () => {
  test('never lowers a bucket', () => {
    const state = createRuleState(1, 100)
    const key = state.hash('k')
    for (let taken = 0; taken < 99; taken++) state.decide(key, 1, START_MS)
    const row = state.store.table.find(key.hi, key.lo)
    const before = levelsBeforeMerge(state.store, row, 0, START_MS)
    state.store.counters[0]?.clear(row)
    applyRemoteAdmissions(state.store, row, 0, 0, before, START_MS)
    expect(state.decide(key, 1, START_MS).type).toBe('allowed')
    expect(state.decide(key, 1, START_MS).type).toBe('refused')
  })
})

test('a refusal just before a window ends takes nothing from the next one', () => {
  const policy = {
    ...policyOf(10, 1_000, 10),
    algorithm: { type: 'fixed-window', opens: 'aligned' },
  }
  const limiter = limiterOf([ruleOf(policy as LimitPolicy)])
  const state = stateOf(limiter)
  const hash = state.hash('key')
  state.decide(hash, 3, NOW_MS + 990, third())
  expect(state.decide(hash, 5, NOW_MS + 999, third()).type).toBe('refused')
  state.adjust('undo', hash, 0, NOW_MS + 1_001, DRAIN_AGE_MS + 5)
  expect(state.decide(hash, 5, NOW_MS + 1_001, third()).type).toBe('allowed')
})

describe('limits that change during a partition', () => {
  const half: PartitionLimit = { type: 'share', share: { reached: 1, members: 2 } }
  const window = { type: 'sliding-window' } as const
  const limitsOf = {
    bucket: (count: number) => [policyOf(count, 3_600_000, count)],
    window: (count: number) => [{ ...policyOf(count, 3_600_000, count), algorithm: window }],
    'two buckets': (count: number) => [policyOf(count, 3_600_000, count), policyOf(50, 1_000, 50)],
  }

  test.each(Object.entries(limitsOf))('keep the share of a %s, however often', (_, limits) => {
    const limiter = limiterOf([ruleOf(...limits(10))])
    let admitted = 0
    for (let count = 10; count <= 14; count++) {
      limiter.changeRules([ruleOf(...limits(count))], NOW_MS)
      const state = stateOf(limiter)
      while (state.decide(state.hash('key'), 1, NOW_MS, half).type === 'allowed') admitted += 1
    }
    expect(admitted).toBe(7)
  })

  const takeAll = (limiter: Limiter) => {
    const state = stateOf(limiter)
    let admitted = 0
    while (state.decide(state.hash('key'), 1, NOW_MS, half).type === 'allowed') admitted += 1
    return admitted
  }

  test('keep the share of a key that was used under other limits, too', () => {
    const limiter = limiterOf([ruleOf(...limitsOf.bucket(20))])
    const other = limiter.ruleWithLimits('rule', limitsOf.bucket(30)) as RuleState
    other.decide(other.hash('key'), 1, NOW_MS - 5_000)
    let admitted = 0
    for (let count = 20; count <= 24; count++) {
      limiter.changeRules([ruleOf(...limitsOf.bucket(count))], NOW_MS)
      admitted += takeAll(limiter)
    }
    expect(admitted).toBe(11)
  })

  test('keep the share through two changes without a check between them', () => {
    const limiter = limiterOf([ruleOf(...limitsOf.bucket(20))])
    expect(takeAll(limiter)).toBe(10)
    limiter.changeRules([ruleOf(...limitsOf.bucket(21))], NOW_MS)
    limiter.changeRules([ruleOf(policyOf(20, 7_200_000, 20))], NOW_MS)
    expect(takeAll(limiter)).toBe(0)
  })
})
