import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { Decision } from '../../../src/core/limiter/decision.ts'
import { DecisionMemory } from '../../../src/core/node/decision-memory.ts'
import { RemoteDecisionCache } from '../../../src/core/node/remote-decision-cache.ts'
import { limiterOf, stateOf } from '../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'

const TTL_MS = 500
const KEY = { hi: 1, lo: 2 }
const NUMBERS = { limit: 0, remaining: 3, resetMs: 100_000 }
const ALLOWED: Decision = { type: 'allowed', ...NUMBERS, delayMs: 0 }

function refusal(retryAfterMs: number): Decision {
  return { type: 'refused', reason: 'over_limit', ...NUMBERS, retryAfterMs }
}

function createCache() {
  const state = stateOf(limiterOf([ruleOf(policyOf(10, 60_000, 10))]))
  const cache = new RemoteDecisionCache(TTL_MS, { percentOf: () => 100 })
  const checkOf = (cost: number) =>
    ({ action: 'check', state, key: KEY, cost, owner: 'n2' as NodeId }) as const
  const exact = { weight: 1, consistency: 'exact' } as Answer
  return {
    cache,
    reply: (cost: number, decision: Decision, atMs = 0) =>
      cache.onReply(checkOf(cost), decision, atMs, atMs, exact),
    get: (cost: number, atMs: number) => cache.get(checkOf(cost), atMs)?.decision,
    recall: (cost: number, atMs: number) => cache.recall(checkOf(cost), atMs),
  }
}

describe('RemoteDecisionCache', () => {
  it('repeats a refusal until the check could be allowed', () => {
    const { reply, get } = createCache()
    reply(5, refusal(100))
    expect(get(5, 99)).toMatchObject({ remaining: 3, retryAfterMs: 1, resetMs: 99_901 })
    expect(get(5, 100)).toBeUndefined()
  })

  it('repeats a refusal for at most its time to live, even if the refusal lasts longer', () => {
    const { reply, get } = createCache()
    reply(5, refusal(60_000))
    expect(get(5, TTL_MS - 1)).toMatchObject({ retryAfterMs: 60_001 - TTL_MS })
    expect(get(5, TTL_MS)).toBeUndefined()
  })

  it('keeps a refusal for each cost, until a check takes tokens', () => {
    const { reply, get } = createCache()
    reply(5, refusal(100))
    reply(6, refusal(200))
    reply(0, ALLOWED)
    const waits = [4, 5, 6, 7].map((cost) => get(cost, 0))
    expect(waits).toEqual([undefined, refusal(100), refusal(200), undefined])
    reply(1, ALLOWED, 1)
    expect([get(5, 1), get(6, 1)]).toEqual([undefined, undefined])
  })

  it('recalls that a key has room until it is refused, but admits no check by that', () => {
    const { reply, get, recall } = createCache()
    reply(0, ALLOWED)
    expect([get(0, 0), recall(1, 0), recall(0, TTL_MS)]).toEqual([undefined, undefined, undefined])
    expect(recall(0, 0)).toMatchObject({ decision: ALLOWED })
    reply(1, refusal(100))
    expect(recall(0, 0)).toBeUndefined()
  })

  it('recalls a refusal for one more time to live, and whether its wait has ended', () => {
    const { reply, recall } = createCache()
    reply(1, refusal(700))
    const later = [TTL_MS, 700, 2 * TTL_MS].map((atMs) => recall(1, atMs))
    expect(later).toEqual(['lacks_room', 'was_refused', undefined])
  })

  it('repeats no refusal of a check from before tokens were given back', () => {
    const { cache, reply, get } = createCache()
    cache.removeRefusal('rule', KEY.hi, KEY.lo, 1)
    reply(1, refusal(100), 0)
    expect(get(1, 2)).toBeUndefined()
  })
})

describe('DecisionMemory', () => {
  const remembered = (cost: number) => {
    const times = { askedMs: 0, endMs: 100, expiresMs: TTL_MS }
    return { cost, decision: refusal(100), percent: 100, isInexact: false, ...times }
  }

  it('ends a refusal when tokens of the key are given back, by whatever limits it was refused', () => {
    const ends = ['other', 'rule~t1/1000/1', 'rule'].map((rule) => {
      const memory = new DecisionMemory(16)
      memory.set('rule~t5/1000/5', KEY, remembered(5))
      memory.onAdjustment(rule, KEY, 1)
      return memory.get('rule~t5/1000/5', KEY, 5)?.endMs
    })
    expect(ends).toEqual([100, 1, 1])
  })

  it('keeps the last eight costs of a key', () => {
    const memory = new DecisionMemory(16)
    for (let cost = 1; cost <= 9; cost++) memory.set('rule', KEY, remembered(cost))
    expect([1, 2, 9].map((cost) => memory.get('rule', KEY, cost)?.cost)).toEqual([undefined, 2, 9])
  })

  it('has a decision only for the same rule, key and cost', async () => {
    const check = fc.tuple(
      fc.constantFrom('a', 'b'),
      fc.record({ hi: fc.nat(2), lo: fc.nat(20) }),
      fc.integer({ min: 1, max: 3 }),
    )
    const property = fc.property(fc.array(check, { maxLength: 30 }), check, (refused, asked) => {
      const memory = new DecisionMemory(4)
      for (const [rule, key, cost] of refused) memory.set(rule, key, remembered(cost))
      if (memory.get(...asked) !== undefined) expect(refused).toContainEqual(asked)
    })
    await fc.assert(property, { numRuns: 500 })
  })
})
