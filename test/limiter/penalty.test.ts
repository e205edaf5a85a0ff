import { describe, expect, test } from 'vitest'
import type { Limiter } from '../../src/limiter/limiter.ts'
import type { Algorithm, LimitPolicy } from '../../src/limiter/policy.ts'
import { check, limiterOf, NOW_MS, ruleOf, sendCounts, stateOf } from '../support/limiters.ts'

const HOUR_MS = 3_600_000
const ALGORITHMS: readonly Algorithm[] = [
  { type: 'token-bucket' },
  { type: 'sliding-window' },
  { type: 'fixed-window', opens: 'aligned' },
  { type: 'fixed-window', opens: 'first-hit' },
]

function adjust(limiter: Limiter, action: 'refund' | 'penalise', cost: number) {
  return stateOf(limiter).adjust(action, stateOf(limiter).hash('key'), cost, NOW_MS)
}

/** The node that has received the counts of an owner after these penalties. */
function successorAfter(limits: readonly LimitPolicy[], ...penalties: readonly number[]): Limiter {
  const [owner, successor] = [limiterOf([ruleOf(...limits)]), limiterOf([ruleOf(...limits)], 'n2')]
  for (const cost of penalties) adjust(owner, 'penalise', cost)
  // It throws if a count is above the limit, which release 0.2.0 refuses, too.
  sendCounts(owner, successor)
  return successor
}

describe.for(ALGORITHMS)('the next owner, %j', (algorithm) => {
  const hourly = { rate: { count: 100, periodMs: HOUR_MS }, burst: 100, algorithm }

  test('knows a debt to the token', () => {
    const successor = successorAfter([hourly], 70, 230)
    expect(adjust(successor, 'refund', 199).type).toBe('refused')
    expect(adjust(successor, 'refund', 1)).toMatchObject({ type: 'allowed', remaining: 0 })
  })

  test('refuses checks without cost after the largest penalty', () => {
    expect(check(successorAfter([hourly], 2 ** 40), 0).type).toBe('refused')
  })

  test('knows a debt in one limit that is far above another limit', () => {
    const short = { rate: { count: 2, periodMs: 1_000 }, burst: 2, algorithm }
    const successor = successorAfter([short, hourly], 150)
    expect(check(successor, 0, NOW_MS + 10_000)).toMatchObject({ type: 'refused', limit: 1 })
  })
})

test('the next owner of a bucket refuses no longer than the former one', () => {
  const hourly = { rate: { count: 100, periodMs: HOUR_MS }, burst: 100 }
  const successor = successorAfter([hourly], 1_000, 1_000, 1_000)
  expect(check(successor, 0)).toMatchObject({ type: 'refused', retryAfterMs: 2.25 * HOUR_MS })
})
