import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { check, limiterOf, NOW_MS } from '../../support/core/limiters.ts'
import { BUCKET_AND_WINDOWS, limitBy, policyOf, ruleOf } from '../../support/core/policies.ts'

const HOUR_MS = 3_600_000

describe('a check that one of several limits refuses', () => {
  const limits = [policyOf(5, HOUR_MS, 5), policyOf(8, 24 * HOUR_MS, 8)]

  test('says what can be taken now', () => {
    const limiter = limiterOf([ruleOf(...limits)])
    check(limiter, 4)
    const refused = check(limiter, 5)
    expect(refused).toMatchObject({ type: 'refused', limit: 0, remaining: 1 })
    expect(check(limiter, 2).type).toBe('refused')
    expect(check(limiter, 1).type).toBe('allowed')
  })

  test('describes the limit with the longest wait if several are used up', () => {
    const limiter = limiterOf([ruleOf(policyOf(5, 1_000, 5), policyOf(5, HOUR_MS, 5))])
    check(limiter, 5)
    const waitMs = HOUR_MS / 5
    expect(check(limiter, 1)).toMatchObject({ limit: 1, remaining: 0, retryAfterMs: waitMs })
  })

  test('is allowed after the returned time and not before, and less is allowed at once', async () => {
    const policy = fc
      .tuple(
        fc.constantFrom(...BUCKET_AND_WINDOWS),
        fc.integer({ min: 3, max: 12 }),
        fc.integer({ min: 1, max: 60 }),
      )
      .map(([algorithm, count, seconds]) => limitBy(algorithm, count, seconds * 1_000))
    const checks = fc.array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.nat(2_000)), {
      maxLength: 12,
    })
    await fc.assert(
      fc.property(policy, policy, checks, (one, other, all) => {
        const limiter = () => {
          const created = limiterOf([ruleOf(one, other)])
          let atMs = NOW_MS
          for (const [cost, passedMs] of all) {
            atMs += passedMs
            check(created, cost, atMs)
          }
          return { created, atMs }
        }
        const { created, atMs } = limiter()
        const refused = check(created, 3, atMs)
        if (refused.type === 'allowed') return
        const { remaining, retryAfterMs } = refused
        expect(check(created, remaining + 1, atMs).type).toBe('refused')
        expect(check(limiter().created, remaining, atMs).type).toBe('allowed')
        expect(check(created, 3, atMs + retryAfterMs - 1).type).toBe('refused')
        expect(check(created, 3, atMs + retryAfterMs).type).toBe('allowed')
      }),
    )
  })
})
