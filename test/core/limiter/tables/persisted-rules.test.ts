import { describe, expect, test } from 'vitest'
import type { Calendar, LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { selectPersistedRules } from '../../../../src/core/limiter/tables/persisted-rules.ts'
import { limiterOf } from '../../../support/core/limiters.ts'
import { limitBy, policyOf, ruleOf, SLIDING } from '../../../support/core/policies.ts'

const MINUTES: Calendar = {
  name: 'minute',
  at(atMs) {
    const index = Math.floor(atMs / 60_000)
    return { index, startMs: index * 60_000, endMs: (index + 1) * 60_000 }
  },
}
const MINUTE = limitBy({ type: 'calendar-window', calendar: MINUTES }, 9, 60_000)

describe('a rule', () => {
  test.each<[string, boolean, LimitPolicy[]]>([
    ['refills in a second', false, [policyOf(100, 1_000, 100)]],
    ['refills in 26 s', false, [policyOf(1, 1_000, 26)]],
    ['refills in 27 s', true, [policyOf(1, 1_000, 27)]],
    ['has one slow limit of two', true, [policyOf(100, 1_000, 100), policyOf(1, 1_000, 27)]],
    ['has a window of 50 s', false, [limitBy(SLIDING, 9, 50_000)]],
    ['has a window of 60 s', true, [limitBy(SLIDING, 9, 60_000)]],
    ['follows a calendar of minutes', true, [MINUTE]],
  ])('that %s is slow: %s', (_, isSlow, limits) => {
    const buckets = selectPersistedRules(limiterOf([ruleOf(...limits)]).rules)
    expect(buckets.map(({ rule }) => rule)).toEqual(isSlow ? ['rule'] : [])
  })
})
