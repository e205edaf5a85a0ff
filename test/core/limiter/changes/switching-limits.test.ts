import { expect, test } from 'vitest'
import { seededRandom } from '../../../../cluster/random.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { RuleState } from '../../../../src/core/limiter/tables/rule-state.ts'
import { limiterOf, NOW_MS, sendCounts } from '../../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'

// Keys that switch between many limits need many tables with histories.

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
const PERIODS_MS = [1_000, 10_000, MINUTE_MS, 10 * MINUTE_MS, HOUR_MS, DAY_MS, 7 * DAY_MS]
const LATER_MS = NOW_MS + 1_000

/** Takes tokens by a limit of 900 in this period. */
function take(limiter: Limiter, periodMs: number, cost: number, atMs: number, key = 'key') {
  const state = limiter.ruleWithLimits('rule', [policyOf(900, periodMs, 900)]) as RuleState
  return state.decide(state.hash(key), cost, atMs)
}

function limiterAfterSwitches(): Limiter {
  const limiter = limiterOf([ruleOf(policyOf(100, MINUTE_MS, 100))])
  const random = seededRandom(1)
  for (let turn = 0; turn < 1_000; turn++) {
    const periodMs = PERIODS_MS[random.nextInt(PERIODS_MS.length)] as number
    take(limiter, periodMs, 1, NOW_MS + turn, `key-${random.nextInt(200)}`)
  }
  return limiter
}

test('a replica has room for all their counts, and for other limits', () => {
  const replica = limiterOf([ruleOf(policyOf(100, MINUTE_MS, 100))], 'n2')
  sendCounts(limiterAfterSwitches(), replica, LATER_MS)
  expect(take(replica, 4 * HOUR_MS, 1, LATER_MS)).toMatchObject({ remaining: 899 })
})

test('the owner has room for the history of a long limit', () => {
  const owner = limiterAfterSwitches()
  take(owner, 100 * DAY_MS, 5, LATER_MS)
  take(owner, 3_000, 10, LATER_MS)
  expect(take(owner, 100 * DAY_MS, 0, LATER_MS + HOUR_MS)).toMatchObject({ remaining: 885 })
})
