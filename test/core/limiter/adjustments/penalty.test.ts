import { describe, expect, test } from 'vitest'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import {
  adjust,
  check,
  limiterOf,
  NOW_MS,
  sendCounts,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import { BUCKET_AND_WINDOWS, ruleOf } from '../../../support/core/policies.ts'

const HOUR_MS = 3_600_000

/** The node that has received the counts of an owner after these penalties. */
function successorAfter(limits: readonly LimitPolicy[], ...penalties: readonly number[]): Limiter {
  const [owner, successor] = twoLimiters(ruleOf(...limits))
  for (const cost of penalties) adjust(owner, 'penalise', cost)
  // It throws if a count is above the limit, which peers refuse.
  sendCounts(owner, successor)
  return successor
}

describe.for(BUCKET_AND_WINDOWS)('the next owner, %j', (algorithm) => {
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

test('a node that never had a higher limit accepts the counts of a penalty', () => {
  const hourly = (count: number) => ruleOf({ rate: { count, periodMs: HOUR_MS }, burst: count })
  const [owner, peer] = [limiterOf([hourly(1_000)]), limiterOf([hourly(10)], 'n2')]
  owner.changeRules([hourly(10)], NOW_MS)
  adjust(owner, 'penalise', 200)
  sendCounts(owner, peer)
  expect(check(peer, 0).type).toBe('refused')
})

test('a node that had counts of a new limit before the limit counts a penalty as its peers accept it', () => {
  const before = ruleOf({ rate: { count: 100, periodMs: 1_000 }, burst: 100 })
  const algorithm = { type: 'sliding-window' } as const
  const after = ruleOf({ rate: { count: 10, periodMs: HOUR_MS }, burst: 10, algorithm })
  const [owner, peer] = [limiterOf([before]), limiterOf([after], 'n2')]
  check(peer, 1)
  sendCounts(peer, owner)
  owner.changeRules([after], NOW_MS)
  adjust(owner, 'penalise', 25)
  sendCounts(owner, peer)
  expect(check(peer, 0).type).toBe('refused')
})
