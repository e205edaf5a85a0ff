import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { Algorithm, Calendar } from '../../../../src/core/limiter/policy.ts'
import { createCalendar } from '../../../../src/rules/values/calendar.ts'
import {
  adjust,
  check,
  limiterOf,
  sendCounts,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import {
  ALIGNED,
  FIRST_HIT,
  LEAKY,
  limitBy,
  policyOf,
  ruleOf,
  SLIDING,
} from '../../../support/core/policies.ts'

const DAY_MS = 86_400_000
/** A midnight, at which aligned windows of all usual lengths begin. */
const START_MS = 19_700 * DAY_MS

/** A named calendar with units of two days. */
const days: Calendar = {
  name: 'two days',
  at(atMs) {
    const index = Math.floor(atMs / (2 * DAY_MS))
    return { index, startMs: index * 2 * DAY_MS, endMs: (index + 1) * 2 * DAY_MS }
  },
}

function limiterWith(algorithm: Algorithm, count: number, periodMs: number): Limiter {
  return limiterOf([ruleOf(limitBy(algorithm, count, periodMs))])
}

describe('a fixed window', () => {
  test('that is aligned ends where the next one begins, whenever it was first used', () => {
    const limiter = limiterWith(ALIGNED, 2, 9_000)
    const atMs = Math.ceil(START_MS / 9_000) * 9_000 + 8_000
    expect(check(limiter, 2, atMs)).toMatchObject({ type: 'allowed', remaining: 0, resetMs: 1_000 })
    expect(check(limiter, 1, atMs + 999)).toMatchObject({ type: 'refused', retryAfterMs: 1 })
    expect(check(limiter, 1, atMs + 1_000)).toMatchObject({ type: 'allowed', remaining: 1 })
  })

  test('from the first hit lasts for its whole length', () => {
    const limiter = limiterWith(FIRST_HIT, 2, 9_000)
    expect(check(limiter, 0, START_MS)).toMatchObject({ remaining: 2, resetMs: 0 })
    const atMs = START_MS + 1_234
    expect(check(limiter, 1, atMs)).toMatchObject({ remaining: 1, resetMs: 9_000 })
    expect(check(limiter, 1, atMs + 4_000)).toMatchObject({ remaining: 0, resetMs: 5_000 })
    expect(check(limiter, 1, atMs + 8_999)).toMatchObject({ type: 'refused', retryAfterMs: 1 })
    expect(check(limiter, 1, atMs + 9_000)).toMatchObject({ type: 'allowed', resetMs: 9_000 })
  })

  test('of a calendar is as long as its unit', () => {
    const limiter = limiterWith({ type: 'calendar-window', calendar: days }, 10, 2 * DAY_MS)
    expect(check(limiter, 10, START_MS)).toMatchObject({ remaining: 0, resetMs: 2 * DAY_MS })
    expect(check(limiter, 1, START_MS + 2 * DAY_MS - 1)).toMatchObject({ retryAfterMs: 1 })
    expect(check(limiter, 1, START_MS + 2 * DAY_MS)).toMatchObject({ remaining: 9 })
  })

  test('of a calendar is sent to a peer whose link opens', () => {
    const calendar = createCalendar('day', 'UTC')
    const limiter = limiterWith({ type: 'calendar-window', calendar }, 10, DAY_MS)
    check(limiter, 3, START_MS)
    const [everything] = limiter.digest(Number.POSITIVE_INFINITY, START_MS)
    expect(everything?.to).toBe(calendar.at(START_MS).index)
    const [sealed] = limiter.digest(START_MS, START_MS)
    expect(sealed?.to).toBeLessThan(calendar.at(START_MS).index)
  })

  test('stays in use if the clock goes back', () => {
    for (const algorithm of [ALIGNED, FIRST_HIT]) {
      const limiter = limiterWith(algorithm, 3, 60_000)
      check(limiter, 3, START_MS + 5_000)
      expect(check(limiter, 1, START_MS - 5_000).type).toBe('refused')
      expect(check(limiter, 1, START_MS + 70_000).type).toBe('allowed')
    }
  })

  test('that is shorter than a slice is replicated exactly', () => {
    const [limiter, other] = twoLimiters(ruleOf(limitBy(FIRST_HIT, 5, 10)))
    for (let atMs = START_MS; atMs < START_MS + 50; atMs += 10) {
      expect(check(limiter, 5, atMs).type).toBe('allowed')
    }
    for (const counts of limiter.deltas.take(0, START_MS + 49)) {
      const result = other.merge(counts, 'n1' as NodeId, START_MS + 49)
      expect(result).toMatchObject({ raised: 1, violations: 0 })
    }
  })

  test('refuses a check that is too large without taking tokens', () => {
    const limiter = limiterWith(ALIGNED, 10, 1_000)
    check(limiter, 4, START_MS)
    expect(check(limiter, 7, START_MS)).toMatchObject({ type: 'refused', remaining: 6 })
    expect(check(limiter, 6, START_MS)).toMatchObject({ type: 'allowed', remaining: 0 })
  })
})

describe('a sliding window', () => {
  test('returns the time when enough slices have expired', () => {
    const limiter = limiterWith(SLIDING, 4, 3_200)
    check(limiter, 1, START_MS)
    check(limiter, 3, START_MS + 1_000)
    const refused = check(limiter, 2, START_MS + 2_000)
    expect(refused).toMatchObject({ type: 'refused', retryAfterMs: 1_000 + 3_200 - 2_000 })
    // The slices have 100 ms. Tokens from before the slice of the last use become free when the last
    // millisecond of their slice has left the window.
    expect(check(limiter, 1, START_MS + 2_000)).toMatchObject({ retryAfterMs: 99 + 3_200 - 2_000 })
    expect(check(limiter, 2, START_MS + 1_000 + 3_200 - 1).type).toBe('refused')
    expect(check(limiter, 2, START_MS + 1_000 + 3_200).type).toBe('allowed')
  })

  test.each([
    [1, 1_000],
    [5, 1_000],
    [3, 60_000],
  ])('of %i in %i ms has its whole count one period after the last use', (count, periodMs) => {
    const limiter = limiterWith(SLIDING, count, periodMs)
    for (let round = 0, atMs = START_MS; round < 60; round++, atMs += periodMs + (round % 3)) {
      for (let remaining = count - 1; remaining >= 0; remaining--) {
        const expected = { type: 'allowed', remaining, resetMs: periodMs }
        expect(check(limiter, 1, atMs)).toMatchObject(expected)
      }
      expect(check(limiter, 1, atMs + periodMs - 1)).toMatchObject({ retryAfterMs: 1 })
    }
  })

  test('refunds a token that is in use, and none that has just expired', () => {
    const limiter = limiterWith(SLIDING, 5, 3_200)
    check(limiter, 5, START_MS)
    check(limiter, 2, START_MS + 3_200)
    expect(adjust(limiter, 'refund', 1, START_MS + 3_201)).toMatchObject({ remaining: 4 })
    expect(check(limiter, 0, START_MS + 4_000)).toMatchObject({ remaining: 4 })
  })

  test('counts a late admission of another node from its arrival', () => {
    const [limiter, other] = twoLimiters(ruleOf(limitBy(SLIDING, 2, 3_200)))
    check(limiter, 1, START_MS)
    check(other, 1, START_MS + 50)
    sendCounts(other, limiter, START_MS + 60)
    expect(check(limiter, 2, START_MS + 3_249).type).toBe('refused')
    expect(check(limiter, 2, START_MS + 3_260).type).toBe('allowed')
  })

  test('that is shorter than a slice writes only counts that a peer accepts', () => {
    const [limiter, other] = twoLimiters(ruleOf(limitBy(SLIDING, 5, 10)))
    for (let atMs = START_MS; atMs < START_MS + 50; atMs += 10) check(limiter, 5, atMs)
    const results = limiter.deltas
      .take(0, START_MS + 49)
      .map((counts) => other.merge(counts, 'n1' as NodeId, START_MS + 49))
    expect(results).toMatchObject([{ raised: 1, violations: 0 }])
  })

  test('never admits more than its count in any period of its length', async () => {
    const gap = fc.oneof(fc.nat(400), fc.nat(30), fc.integer({ min: 1_940, max: 2_060 }))
    const arrivals = fc.array(fc.tuple(gap, fc.integer({ min: 1, max: 4 })), {
      minLength: 1,
      maxLength: 120,
    })
    await fc.assert(
      fc.property(arrivals, (gaps) => {
        const limiter = limiterWith(SLIDING, 7, 2_000)
        const passed: { atMs: number; cost: number }[] = []
        let atMs = START_MS
        for (const [gapMs, cost] of gaps) {
          atMs += gapMs
          if (check(limiter, cost, atMs).type === 'allowed') passed.push({ atMs, cost })
          const inWindow = passed.filter((entry) => entry.atMs > atMs - 2_000)
          expect(inWindow.reduce((sum, first) => sum + first.cost, 0)).toBeLessThanOrEqual(7)
        }
      }),
    )
  })

  test('counts debts correctly, too', () => {
    const limiter = limiterWith(SLIDING, 10, 60_000)
    const inDebt = adjust(limiter, 'penalise', 13, START_MS)
    const refused = check(limiter, 10, START_MS)
    expect(refused).toMatchObject({ type: 'refused', resetMs: inDebt.resetMs })
    const atMs = START_MS + refused.resetMs
    expect(check(limiter, 10, atMs - 1).type).toBe('refused')
    expect(check(limiter, 10, atMs).type).toBe('allowed')
  })

  test('ends a debt after one window, however often the key is used', () => {
    const limiter = limiterWith(SLIDING, 10, 3_200)
    check(limiter, 10, START_MS)
    // The slice already contains as much as a count may say.
    adjust(limiter, 'penalise', 4, START_MS)
    adjust(limiter, 'penalise', 1, START_MS + 1_000)
    for (let atMs = START_MS + 3_300; atMs < START_MS + 7_000; atMs += 1_000)
      check(limiter, 1, atMs)
    expect(check(limiter, 0, START_MS + 7_000)).toMatchObject({ remaining: 7 })
  })

  test('returns correct retry delays', async () => {
    const gap = fc.oneof(fc.nat(300), fc.nat(30), fc.integer({ min: 1_940, max: 2_060 }))
    const arrivals = fc.array(fc.tuple(gap, fc.integer({ min: 1, max: 3 })), {
      minLength: 1,
      maxLength: 60,
    })
    await fc.assert(
      fc.property(arrivals, (gaps) => {
        const limiter = limiterWith(SLIDING, 5, 2_000)
        let atMs = START_MS
        for (const [gapMs, cost] of gaps) {
          atMs += gapMs
          const decision = check(limiter, cost, atMs)
          if (decision.type === 'allowed') continue
          expect(check(limiter, cost, atMs + decision.retryAfterMs - 1).type).toBe('refused')
          atMs += decision.retryAfterMs
          expect(check(limiter, cost, atMs).type).toBe('allowed')
        }
      }),
    )
  })
})

describe('a leaky bucket', () => {
  test('returns how long each admission must wait', () => {
    const limiter = limiterOf([ruleOf({ ...policyOf(10, 1_000, 3), algorithm: LEAKY })])
    const decisions = [0, 0, 0, 0].map(() => check(limiter, 1, START_MS))
    const delays = decisions.map((one) => (one.type === 'allowed' ? one.delayMs : one.type))
    expect(delays).toEqual([0, 100, 200, 'refused'])
    expect(check(limiter, 1, START_MS + 100)).toMatchObject({ type: 'allowed', delayMs: 200 })
  })
})

describe('the counts on a second decider', () => {
  test.each([
    ['an aligned window', ALIGNED],
    ['a first-hit window', FIRST_HIT],
    ['a sliding window', SLIDING],
    ['a calendar', { type: 'calendar-window', calendar: days }],
  ] as const)('of %s admit no more than what was left', (_, algorithm) => {
    const policy = limitBy(algorithm, 10, algorithm === ALIGNED ? 60_000 : 2 * DAY_MS)
    const [limiter, other] = twoLimiters(ruleOf(policy))
    check(limiter, 4, START_MS + 10)
    check(limiter, 3, START_MS + 20_000)
    sendCounts(limiter, other, START_MS + 20_001)
    expect(check(other, 4, START_MS + 20_002)).toMatchObject({ type: 'refused', remaining: 3 })
    expect(check(other, 3, START_MS + 20_002).type).toBe('allowed')
  })

  test('of a first-hit window end it less than a slice too late', () => {
    const policy = limitBy(FIRST_HIT, 10, 3_200_000)
    const [limiter, other] = twoLimiters(ruleOf(policy))
    check(limiter, 10, START_MS + 55_000)
    check(limiter, 1, START_MS + 2_000_000)
    sendCounts(limiter, other, START_MS + 2_000_000)
    const refused = check(other, 1, START_MS + 2_000_000)
    const endMs = START_MS + 55_000 + 3_200_000
    expect(refused.type).toBe('refused')
    expect(START_MS + 2_000_000 + refused.resetMs).toBeGreaterThanOrEqual(endMs)
    expect(START_MS + 2_000_000 + refused.resetMs).toBeLessThan(endMs + 100_000)
  })

  test('raise its own window by the late admissions, and no more', () => {
    for (const algorithm of [ALIGNED, FIRST_HIT, SLIDING]) {
      const policy = limitBy(algorithm, 10, 60_000)
      const [first, other] = twoLimiters(ruleOf(policy))
      check(first, 3, START_MS)
      check(other, 4, START_MS)
      sendCounts(other, first, START_MS)
      expect(check(first, 0, START_MS)).toMatchObject({ remaining: 3 })
    }
  })
})

describe('tokens owed in a sliding window', () => {
  test('expire when the window of their own penalty ends', () => {
    const limiter = limiterWith(SLIDING, 6, 4_000)
    adjust(limiter, 'penalise', 12, START_MS)
    const atMs = START_MS + 1_500
    adjust(limiter, 'penalise', 3, atMs)
    const refused = check(limiter, 1, atMs)
    if (refused.type === 'allowed') throw new Error('expected a refusal')
    // Counts expire with their slice, which is 125 ms long.
    expect(refused.retryAfterMs).toBeGreaterThanOrEqual(2_500)
    expect(refused.retryAfterMs).toBeLessThanOrEqual(2_625)
    expect(check(limiter, 1, atMs + refused.retryAfterMs - 1).type).toBe('refused')
    expect(check(limiter, 1, atMs + refused.retryAfterMs).type).toBe('allowed')
  })
})
