import { expect, test } from 'vitest'
import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { usedRatios } from '../../../src/runtime/status/used-ratios.ts'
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
import { limitBy, ruleOf } from '../../support/core/policies.ts'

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

const THIRD = { type: 'share', share: { reached: 1, members: 3 } } as const
const ratioOf = (limiter: Limiter, atMs = NOW_MS) => usedRatios(limiter, atMs).get('rule')

test.each([
  { type: 'token-bucket' },
  { type: 'sliding-window' },
  { type: 'fixed-window', opens: 'aligned' },
] as const)(
  'a fallback shows what was admitted, not what its share charges: $type',
  (algorithm) => {
    const [owner, fallback] = twoLimiters(ruleOf(limitBy(algorithm, 10, 60_000)))
    const state = stateOf(fallback)
    state.decide(state.hash('key'), 2, NOW_MS, THIRD)
    expect(ratioOf(fallback)).toBe(0.2)
    sendCounts(fallback, owner)
    // The owner is back after its pause.
    expect(takeAll(owner)).toBe(8)
    sendCounts(owner, fallback)
    expect([ratioOf(owner), ratioOf(fallback)]).toEqual([1, 1])
  },
)

test('a node that takes a key over shows no excess, although it assumes the worst', () => {
  for (let tookMs = 0; tookMs < 120_000; tookMs += 3_000) {
    const [owner, next] = twoLimiters(rules[0] as Rule)
    for (let atMs = NOW_MS; atMs <= NOW_MS + tookMs; atMs += 1_000) {
      while (check(owner, 1, atMs).type === 'allowed');
      sendCounts(owner, next, atMs)
    }
    check(next, 0, NOW_MS + tookMs)
    expect(ratioOf(next, NOW_MS + tookMs)).toBeGreaterThan(0.8)
    expect(ratioOf(next, NOW_MS + tookMs)).toBeLessThanOrEqual(1)
  }
})

test('a debt is above 1', () => {
  const limiter = limiterOf(rules)
  adjust(limiter, 'penalise', 15)
  expect(ratioOf(limiter)).toBe(1.5)
})
