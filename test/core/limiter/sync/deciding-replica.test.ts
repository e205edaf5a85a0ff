import * as fc from 'fast-check'
import { describe, expect, it, test } from 'vitest'
import type { Counts } from '../../../../crdt/counts.ts'
import {
  check,
  limiterOf,
  limitOf,
  NOW_MS,
  sendCounts,
  takeAll,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'

const rule = ruleOf(policyOf(10, 1_000, 100))

describe('a replica that decides', () => {
  it('raises its bucket by late counts', () => {
    const [acting, other] = twoLimiters(rule)
    expect(check(acting, 10, NOW_MS)).toMatchObject({ remaining: 90 })
    check(other, 30, NOW_MS)
    sendCounts(other, acting)
    expect(check(acting, 0, NOW_MS)).toMatchObject({ remaining: 60 })
    sendCounts(other, acting)
    expect(check(acting, 0, NOW_MS)).toMatchObject({ remaining: 60 })
  })

  it('stays exact: late counts raise its bucket by no more than their tokens', () => {
    const [acting, other] = twoLimiters(rule)
    check(acting, 10, NOW_MS)
    // Six tokens have drained since then, which the counts of a whole slice cannot show.
    const laterMs = NOW_MS + 600
    check(other, 5, laterMs)
    sendCounts(other, acting, laterMs)
    expect(check(acting, 0, laterMs)).toMatchObject({ remaining: 91 })
  })

  it('counts what the fold has drained within a slice, although its own bucket was never empty', () => {
    const [acting, other] = twoLimiters(rule)
    const { sliceMs } = limitOf(acting)
    const sliceStartMs = Math.ceil(NOW_MS / sliceMs) * sliceMs
    check(other, 5, sliceStartMs - 1)
    check(acting, 20, sliceStartMs)
    // In the counts, the first five drain completely and only the twenty are left.
    const laterMs = sliceStartMs + 500
    sendCounts(other, acting, laterMs)
    expect(check(acting, 0, laterMs)).toMatchObject({ remaining: 80 })
  })

  it('raises its bucket above its burst, and pays the debt before it admits again', () => {
    const [acting, other] = twoLimiters(rule)
    takeAll(acting)
    takeAll(other)
    sendCounts(other, acting)
    const inDebt = check(acting, 1, NOW_MS)
    expect(inDebt).toMatchObject({ type: 'refused', remaining: 0, retryAfterMs: 10_100 })
    expect(check(acting, 1, NOW_MS + 10_099).type).toBe('refused')
    expect(check(acting, 1, NOW_MS + 10_100).type).toBe('allowed')
  })

  it('has no debt left after the time for which counts are kept (invariant 16)', () => {
    const acting = limiterOf([rule], 'n1')
    takeAll(acting)
    for (const id of ['n2', 'n3', 'n4', 'n5']) {
      const other = limiterOf([rule], id)
      takeAll(other)
      sendCounts(other, acting)
    }
    const { slices, sliceMs } = limitOf(acting)
    const ringMs = slices * sliceMs
    expect(check(acting, 1, NOW_MS)).toMatchObject({ retryAfterMs: ringMs + 100 })
    expect(check(acting, 1, NOW_MS + ringMs + 99).type).toBe('refused')
    expect(check(acting, 1, NOW_MS + ringMs + 100).type).toBe('allowed')
  })
})

describe('a replica that takes over', () => {
  it('admits at most the unsent tokens again after a crash', async () => {
    const property = fc.property(fc.nat(100), fc.nat(100), (sentChecks, unsentChecks) => {
      const [owner, successor] = twoLimiters(rule)
      const taken = (times: number) => {
        let allowed = 0
        for (let asked = 0; asked < times; asked++) {
          if (check(owner, 1, NOW_MS).type === 'allowed') allowed += 1
        }
        return allowed
      }
      const sentTokens = taken(sentChecks)
      sendCounts(owner, successor)
      const unsentTokens = taken(unsentChecks)
      const again = takeAll(successor)
      expect(again).toBe(100 - sentTokens)
      expect(sentTokens + unsentTokens + again - 100).toBeLessThanOrEqual(
        Math.min(100, unsentTokens),
      )
    })
    await fc.assert(property, { numRuns: 100 })
  })
})

test.each([0, 200, 900])('a successor knows the tokens of an owner %d ms ahead', (aheadMs) => {
  const fast = ruleOf(policyOf(100, 1_000, 100))
  const [owner, successor] = twoLimiters(fast)
  check(owner, 100, NOW_MS + aheadMs)
  for (const counts of owner.deltas.take(0, NOW_MS + aheadMs)) {
    successor.merge(counts, owner.actors.self.node, NOW_MS)
  }
  expect(check(successor, 1)).toMatchObject({ type: 'refused', remaining: 0 })
})

describe('a replica with unsent counts', () => {
  it('requests an early flush as soon as a tenth of a burst is unsent, and not after sending it', () => {
    const limiter = limiterOf([rule], 'n1')
    for (let taken = 1; taken <= 11; taken++) {
      expect(limiter.flushRequested).toBe(false)
      check(limiter, 1, NOW_MS)
    }
    expect(limiter.flushRequested).toBe(true)
    expect(limiter.deltas.take(0, NOW_MS)).toHaveLength(1)
    expect(limiter.flushRequested).toBe(false)
    expect(limiter.deltas.take(0, NOW_MS)).toEqual([])
  })

  it('flushes only urgent counts, requests the next flush after further admissions, and keeps all counts for the next delta', () => {
    const limiter = limiterOf([rule], 'n1')
    check(limiter, 10, NOW_MS, 'calm')
    check(limiter, 11, NOW_MS, 'urgent')
    expect(keysIn(limiter.deltas.takeUrgent(0, NOW_MS, 10))).toBe(1)
    expect(limiter.flushRequested).toBe(false)
    expect(limiter.deltas.takeUrgent(0, NOW_MS, 10)).toEqual([])
    check(limiter, 11, NOW_MS, 'urgent')
    expect(limiter.flushRequested).toBe(true)
    expect(keysIn(limiter.deltas.take(0, NOW_MS))).toBe(2)
    expect(limiter.deltas.takeUrgent(0, NOW_MS, 10)).toEqual([])
  })
})

/** An entry with one actor and one slice of one limit has six numbers. */
function keysIn(messages: readonly Counts[]): number {
  const numbers = messages.flatMap(({ blocks }) => blocks.flatMap(({ entries }) => entries))
  return numbers.length / 6
}
