import { expect, test } from 'vitest'
import { usedRatios } from '../../../src/runtime/status/used-ratios.ts'
import { check, limiterOf, NOW_MS, sendCounts } from '../../support/limiters.ts'
import { ruleOf } from '../../support/policies.ts'

const rules = [ruleOf({ rate: { count: 10, periodMs: 60_000 }, burst: 10 })]

test('the highest used share of a limit is above 1 if two nodes have admitted more', () => {
  const [owner, other] = [limiterOf(rules, 'n1'), limiterOf(rules, 'n2')]
  expect([...usedRatios(owner, NOW_MS)]).toEqual([['rule', 0]])
  check(owner, 2, NOW_MS, 'quiet')
  check(owner, 8)
  expect([...usedRatios(owner, NOW_MS).values()]).toEqual([0.8])
  check(other, 7)
  sendCounts(other, owner)
  expect([...usedRatios(owner, NOW_MS).values()]).toEqual([1.5])
})
