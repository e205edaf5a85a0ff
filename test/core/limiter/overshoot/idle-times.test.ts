import { expect, test } from 'vitest'
import { GOSSIP_INTERVAL_MS } from '../../../../cluster/timing.ts'
import { createLimit } from '../../../../src/core/limiter/limit.ts'
import { IdleTime } from '../../../../src/core/limiter/overshoot/idle-times.ts'
import { policyOf } from '../../../support/core/policies.ts'

/** A token drains in a second. */
const LIMIT = createLimit(policyOf(1, 1_000, 20), GOSSIP_INTERVAL_MS)
const { tokenUnits } = LIMIT

test('a node that gets a key back keeps the pause since its own last use of it', () => {
  const time = new IdleTime(LIMIT)
  time.recordUnused(100_000)
  time.import([0, 3_000], 105_000)
  time.recordUnused(105_000)
  expect(time.drain(6 * tokenUnits, 100_000)).toBe(tokenUnits)
})

test('a new owner has only the pauses of the former one for the time before the transfer', () => {
  const time = new IdleTime(LIMIT)
  time.import([0, 3_000], 105_000)
  time.recordUnused(105_000)
  expect(time.drain(6 * tokenUnits, 100_000)).toBe(3 * tokenUnits)
})

test('a node that gets a busy key back does not take its missing counts for a pause', () => {
  const time = new IdleTime(LIMIT)
  time.recordUnused(100_000)
  time.import([], 105_000, true)
  time.recordUnused(105_000)
  expect(time.drain(6 * tokenUnits, 100_000)).toBe(6 * tokenUnits)
})

test('a late admission gets what a refund of a partly drained token has left, once', () => {
  const time = new IdleTime(LIMIT)
  time.recordUnused(100_000)
  time.recordRefund(0.75 * tokenUnits, 1, 100_250)
  time.recordUnused(100_500, 100_250)
  expect(time.drain(tokenUnits, 100_200)).toBe(0.5 * tokenUnits)
  expect(time.drain(tokenUnits, 100_200)).toBe(tokenUnits)
})

test('a refund leaves nothing to a later admission, or if the bucket keeps tokens', () => {
  const time = new IdleTime(LIMIT)
  time.recordRefund(1.75 * tokenUnits, 1, 100_250)
  expect(time.drain(tokenUnits, 100_200)).toBe(tokenUnits)
  time.recordRefund(0.75 * tokenUnits, 1, 100_250)
  expect(time.drain(tokenUnits, 100_300)).toBe(tokenUnits)
})
