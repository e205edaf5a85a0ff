import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { countsDebts, debtActorsOf, incarnationAt, type NodeId } from '../../../../crdt/node-id.ts'
import type { Adjustment } from '../../../../src/core/limiter/check.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { limiterOf, NOW_MS, sendCounts, twoLimiters } from '../../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'
import { stateFor, take } from '../own-limits.ts'

const HOUR_MS = 3_600_000
const hourly = (count: number, burst = count) => policyOf(count, HOUR_MS, burst)
const RULE = hourly(100)

type Limits = readonly LimitPolicy[] | undefined

function adjust(limiter: Limiter, action: Adjustment, cost: number, limits?: Limits) {
  const state = stateFor(limiter, limits)
  state.adjust(action, state.hash('key'), cost, NOW_MS)
}

/** Tokens in use, also beyond the burst. */
function level(limiter: Limiter, limits?: Limits, atMs = NOW_MS): number {
  const state = stateFor(limiter, limits)
  state.decide(state.hash('key'), 0, atMs)
  return state.useOf(state.hash('key'), atMs)[0] as number
}

/** A node that starts after the owner has written its counts. */
function laterNode(owner: Limiter, rule = RULE): Limiter {
  const limiter = limiterOf([ruleOf(rule)], 'n2', { incarnation: incarnationAt(NOW_MS + 1, 0) })
  sendCounts(owner, limiter)
  return limiter
}

test('no process has the incarnation of an actor for debts', () => {
  for (let bits = 0; bits < 4_096; bits++) {
    const self = { node: 'n1' as NodeId, incarnation: incarnationAt(NOW_MS, bits) }
    expect([self, ...debtActorsOf(self)].map(countsDebts)).toEqual([false, true, true, true])
  }
})

describe.for<[string, Limits]>([
  ['the limits of its rule', undefined],
  ['limits of its own', [hourly(100, 100), hourly(10_000)]],
])('a key with %s', ([, limits]) => {
  test('has its debt at a node that starts later', () => {
    const owner = limiterOf([ruleOf(RULE)])
    take(owner, limits, 60)
    adjust(owner, 'penalise', 240, limits)
    expect(level(laterNode(owner), limits)).toBe(300)
  })

  test('pays its debt first with a refund', () => {
    const owner = limiterOf([ruleOf(RULE)])
    adjust(owner, 'penalise', 150, limits)
    adjust(owner, 'refund', 30, limits)
    expect(level(laterNode(owner), limits)).toBe(120)
  })
})

describe.for<[string, LimitPolicy, number]>([
  ['a higher burst', hourly(100, 110), 150],
  ['a burst above the debt', hourly(200), 150],
  ['half the rate and burst', hourly(50), 100],
  ['another period', policyOf(100, 2 * HOUR_MS, 100), 150],
])('a debt of 50 stays under %s', ([, next, expected]) => {
  const indebted = () => {
    const owner = limiterOf([ruleOf(RULE)])
    adjust(owner, 'penalise', 150)
    return owner
  }

  test('of the rule', () => {
    const owner = indebted()
    owner.changeRules([ruleOf(next)], NOW_MS)
    expect(level(owner)).toBe(expected)
  })

  test('of the key', () => {
    expect(level(indebted(), [next])).toBe(expected)
  })

  test('at the next owner', () => {
    const [byRule, byKey] = [laterNode(indebted()), laterNode(indebted())]
    byRule.changeRules([ruleOf(next)], NOW_MS)
    expect([level(byRule), level(byKey, [next])]).toEqual([expected, expected])
  })
})

test.for(['rule', 'key'])('a debt that is paid does not return under a slower %s', (changed) => {
  const owner = limiterOf([ruleOf(RULE)])
  adjust(owner, 'penalise', 150)
  const atMs = NOW_MS + HOUR_MS / 2
  if (changed === 'rule') owner.changeRules([ruleOf(hourly(10))], atMs)
  expect(level(owner, changed === 'key' ? [hourly(10)] : undefined, atMs)).toBe(10)
})

describe.for([hourly(200), hourly(1_000), hourly(50), policyOf(200, 24 * HOUR_MS, 200)])(
  'after %j',
  (other) => {
    test.for(['rule', 'key'])(
      'as the limit of the %s for a moment, a debt is as before',
      (changed) => {
        const owner = limiterOf([ruleOf(RULE)])
        adjust(owner, 'penalise', 300)
        if (changed === 'rule') owner.changeRules([ruleOf(other)], NOW_MS)
        level(owner, changed === 'key' ? [other] : undefined)
        if (changed === 'rule') owner.changeRules([ruleOf(RULE)], NOW_MS)
        expect(level(owner)).toBe(300)
      },
    )
  },
)

test.for(['refund', 'reset'] as const)('a debt that a %s has ended does not return', (action) => {
  const owner = limiterOf([ruleOf(RULE)])
  adjust(owner, 'penalise', 200)
  adjust(owner, action, 200)
  take(owner, undefined, 100)
  expect(level(laterNode(owner), [hourly(10)])).toBe(10)
})

test('a node that decides a key learns of its debt under other limits', () => {
  const [owner, other] = twoLimiters(ruleOf(RULE))
  take(other, undefined, 10)
  adjust(owner, 'penalise', 150, [hourly(60)])
  sendCounts(owner, other)
  expect(level(other)).toBe(160)
})

test('the debt in one of two limits is as before when they come back', () => {
  const [owner, limits] = [limiterOf([ruleOf(RULE)]), [hourly(180), hourly(60)]]
  adjust(owner, 'penalise', 180, limits)
  level(owner)
  level(owner, limits)
  const state = stateFor(owner, limits)
  expect(state.useOf(state.hash('key'), NOW_MS)).toEqual([180, 180])
})

test('use under a higher limit is no debt', () => {
  const owner = limiterOf([ruleOf(RULE)])
  take(owner, undefined, 70)
  adjust(owner, 'penalise', 30)
  expect(level(laterNode(owner), [hourly(20)])).toBe(20)
})

test('the next owner derives the level of the former one, after any checks and adjustments', async () => {
  const action = fc.constantFrom('check' as const, 'penalise' as const, 'refund' as const)
  const steps = fc.array(fc.tuple(action, fc.integer({ min: 1, max: 100 })), { maxLength: 4 })
  const property = fc.property(steps, fc.boolean(), (all, isOwn) => {
    const limits = isOwn ? [hourly(120)] : undefined
    const owner = limiterOf([ruleOf(RULE)])
    for (const [name, cost] of all) {
      if (name === 'check') take(owner, limits, cost)
      else adjust(owner, name, cost, limits)
    }
    expect(level(laterNode(owner), limits)).toBe(level(owner, limits))
  })
  await fc.assert(property)
})

test.for(['rule', 'key', 'override'])(
  'a settlement keeps its use after the %s is lowered',
  (how) => {
    const limiter = limiterOf([ruleOf(hourly(12_000))])
    take(limiter, how === 'override' ? [hourly(13_000)] : undefined, 11_000)
    if (how === 'rule') limiter.changeRules([ruleOf(hourly(5_000))], NOW_MS + 1)
    const limits = how === 'rule' ? undefined : [hourly(5_000)]
    const state = stateFor(limiter, limits)
    const { remaining } = state.adjust('undo', state.hash('key'), 6_500, NOW_MS + 2, 2, true)
    expect(remaining).toBe(500)
  },
)

test('a check that is undone after its limit was lowered gets its tokens back', () => {
  const limiter = limiterOf([ruleOf(hourly(12_000))])
  take(limiter, undefined, 11_000)
  const [limits, atMs] = [[hourly(3_600)], NOW_MS + 10_000]
  expect([take(limiter, limits, 0, NOW_MS + 1), take(limiter, limits, 10, atMs)]).toEqual([0, 0])
  const state = stateFor(limiter, limits)
  expect(state.adjust('undo', state.hash('key'), 10, atMs + 1, 1).remaining).toBe(10)
})
