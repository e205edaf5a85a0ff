import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { RefusalCache } from '../../../src/core/node/remote-decision-cache.ts'

const TTL_MS = 500

function refusal(refusedUntilMs: number) {
  return { limit: 0, remaining: 3, refusedUntilMs, fullAtMs: refusedUntilMs + 1_000 }
}

describe('RefusalCache', () => {
  it('repeats a refusal until the check could be allowed', () => {
    const refusals = new RefusalCache(16, TTL_MS)
    refusals.set('rule', 1, 2, 5, refusal(100), 0)
    expect(refusals.get('rule', 1, 2, 5, 99)).toMatchObject({ remaining: 3, refusedUntilMs: 100 })
    expect(refusals.get('rule', 1, 2, 5, 100)).toBeUndefined()
  })

  it('repeats a refusal for at most its time to live, even if the refusal lasts longer', () => {
    const refusals = new RefusalCache(16, TTL_MS)
    refusals.set('rule', 1, 2, 5, refusal(60_000), 1_000)
    expect(refusals.get('rule', 1, 2, 5, 1_000 + TTL_MS - 1)?.refusedUntilMs).toBe(60_000)
    expect(refusals.get('rule', 1, 2, 5, 1_000 + TTL_MS)).toBeUndefined()
  })

  it('forgets a refusal when a smaller check may take tokens', () => {
    const refusals = new RefusalCache(16, TTL_MS)
    const isKeptAfter = (cost: number) => {
      refusals.set('rule', 1, 2, 5, refusal(100), 0)
      refusals.get('rule', 1, 2, cost, 1)
      return refusals.get('rule', 1, 2, 5, 1) !== undefined
    }
    expect([0, 1, 4, 6].map(isKeptAfter)).toEqual([true, false, false, true])
  })

  it('forgets a refusal when tokens of the key are given back, by whatever limits it was refused', () => {
    const refusals = new RefusalCache(16, TTL_MS)
    for (const [rule, isKept] of [
      ['other', true],
      ['rule~t1/1000/1', false],
      ['rule', false],
    ] as const) {
      refusals.set('rule~t5/1000/5', 1, 2, 5, refusal(100), 0)
      refusals.delete(rule, 1, 2, 1)
      expect(refusals.get('rule~t5/1000/5', 1, 2, 5, 1) !== undefined).toBe(isKept)
    }
  })

  it('repeats a refusal only for the same rule, key and cost', async () => {
    const check = fc.tuple(
      fc.constantFrom('a', 'b'),
      fc.nat(2),
      fc.nat(40),
      fc.integer({ min: 1, max: 3 }),
    )
    const property = fc.property(fc.array(check, { maxLength: 30 }), check, (refused, asked) => {
      const refusals = new RefusalCache(16, TTL_MS)
      for (const [rule, hi, lo, cost] of refused) refusals.set(rule, hi, lo, cost, refusal(100), 0)
      const cached = refusals.get(...asked, 1)
      const lastInSlot = refused.filter(([, , lo]) => (lo & 15) === (asked[2] & 15)).at(-1)
      expect(cached !== undefined).toBe(lastInSlot?.join() === asked.join())
    })
    await fc.assert(property, { numRuns: 500 })
  })
})
