import { describe, expect, test } from 'vitest'
import { SHARED_TABLES_MAX } from '../../../../src/core/limiter/check-validation.ts'
import type { Rule } from '../../../../src/core/limiter/policy.ts'
import { limitsName } from '../../../../src/core/limiter/tables/limits-name.ts'
import {
  calendarNamed,
  calendarNames,
  createCalendar,
} from '../../../../src/rules/values/calendar.ts'
import { DAY_MS } from '../../../../src/rules/values/calendar-unit.ts'
import {
  adjust,
  limiterOf,
  NOW_MS,
  sendCounts,
  sendRepair,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import { FIRST_HIT, limitBy, policyOf, ruleOf } from '../../../support/core/policies.ts'
import { exportAll } from '../export-all.ts'
import { stateFor, take } from '../own-limits.ts'

const MINUTE_MS = 60_000
const OWN = policyOf(100, MINUTE_MS, 100)
const RULE: Rule = { ...ruleOf(OWN), acceptsLimits: true }
const window = (count: number, periodMs = MINUTE_MS) => limitBy(FIRST_HIT, count, periodMs)

describe('a key with limits of its own', () => {
  test('is decided by them, and the other keys by those of the rule', () => {
    const limiter = limiterOf([RULE])
    expect(take(limiter, [policyOf(5, 1_000, 5)], 5)).toBe(0)
    expect(take(limiter, [policyOf(5, 1_000, 5)], 1)).toBe(-1)
    expect(take(limiter, [policyOf(5, 1_000, 5)], 1, NOW_MS + 200)).toBe(0)
    expect(take(limiter, [policyOf(7, 1_000, 7)], 1, NOW_MS, 'other')).toBe(6)
    expect(take(limiter, undefined, 1, NOW_MS, 'third')).toBe(99)
  })

  test('has the owner that it would have without them', () => {
    const limiter = limiterOf([RULE])
    expect(stateFor(limiter, [window(3)]).hash('key')).toEqual(stateFor(limiter).hash('key'))
  })

  test.each([
    ['in the same table', [policyOf(200, MINUTE_MS, 200)], [policyOf(400, MINUTE_MS, 400)]],
    ['in another table', [policyOf(200, MINUTE_MS, 200)], [policyOf(400, 1_000, 400)]],
    ['of another algorithm', [policyOf(200, MINUTE_MS, 200)], [window(400)]],
    ['of the rule itself', undefined, [policyOf(200, MINUTE_MS, 200)]],
    ['of windows', [window(20)], [window(400)]],
  ])('keeps its tokens in use when it gets limits %s', (_, before, after) => {
    const limiter = limiterOf([RULE])
    take(limiter, before, 10)
    const burst = after?.[0]?.burst ?? 100
    expect(take(limiter, after, 1)).toBe(burst - 11)
    const former = before?.[0]?.burst ?? 100
    expect(take(limiter, before, 0)).toBe(Math.max(0, former - 11))
  })

  test('that are lowered below its use is refused until they have refilled', () => {
    const limiter = limiterOf([RULE])
    take(limiter, [policyOf(100, 1_000, 100)], 90)
    expect(take(limiter, [policyOf(10, 1_000, 10)], 1)).toBe(-1)
    expect(take(limiter, [policyOf(10, 1_000, 10)], 1, NOW_MS + 100)).toBe(0)
  })

  test('drains at its own rate: after a pause what was used before matters no longer', () => {
    const limiter = limiterOf([RULE])
    const fast = [policyOf(10, 1_000, 10)]
    take(limiter, [policyOf(100, 86_400_000, 100)], 100)
    expect(take(limiter, fast, 1)).toBe(-1)
    for (let second = 1; second < 60; second++) limiter.sweep(256, NOW_MS + second * 1_000)
    expect(take(limiter, fast, 1, NOW_MS + MINUTE_MS)).toBe(9)
  })

  test('keeps its limits and tokens while thousands of others are used', () => {
    const limiter = limiterOf([RULE], 'n1', { keysMax: 16_384 })
    const limits = [policyOf(500, MINUTE_MS, 500)]
    take(limiter, limits, 300)
    for (let count = 501; count < 10_000; count++) {
      take(limiter, [policyOf(count, MINUTE_MS, count)], 1, NOW_MS, `key ${count}`)
    }
    limiter.sweep(16_384, NOW_MS)
    adjust(limiter, 'refund', 100)
    expect(take(limiter, limits, 0)).toBe(300)
  })

  test('gets tokens back by its present limits, whichever name is used', () => {
    const limiter = limiterOf([RULE])
    const limits = [policyOf(500, MINUTE_MS, 500)]
    take(limiter, limits, 300)
    adjust(limiter, 'refund', 100)
    expect(take(limiter, limits, 0)).toBe(300)
  })

  test('is described by the limits of the request that gives tokens back', () => {
    const limiter = limiterOf([RULE])
    take(limiter, [policyOf(500, 1_000, 500), policyOf(400, MINUTE_MS, 400)], 300)
    // Use above the burst is no debt, so these were all tokens in use.
    expect(adjust(limiter, 'refund', 100)).toMatchObject({ remaining: 100 })
    expect(take(limiter, undefined, 0)).toBe(100)
  })
})

test.each([
  ['reset', 500],
  ['refund', 494],
  ['penalise', 486],
] as const)('%s after a change of limits answers with what the new ones leave', (action, left) => {
  const limiter = limiterOf([RULE])
  take(limiter, undefined, 10)
  const changed = stateFor(limiter, [policyOf(500, MINUTE_MS, 500)])
  expect(changed.adjust(action, changed.hash('key'), 4, NOW_MS)).toMatchObject({ remaining: left })
  expect(take(limiter, [policyOf(500, MINUTE_MS, 500)], 1)).toBe(left - 1)
})

test('a reset also returns what was used under higher limits', () => {
  const limiter = limiterOf([RULE])
  const [high, low] = [[policyOf(100, MINUTE_MS, 100)], [policyOf(10, MINUTE_MS, 10)]]
  take(limiter, high, 90)
  expect(take(limiter, low, 1)).toBe(-1)
  const state = stateFor(limiter, low)
  state.adjust('reset', state.hash('key'), 0, NOW_MS)
  expect(take(limiter, low, 0)).toBe(10)
  expect(take(limiter, high, 0)).toBe(100)
})

describe('a key whose checks have different limits', () => {
  test('does not get more than the higher of two limits that alternate', () => {
    const limiter = limiterOf([RULE])
    const [high, low] = [[policyOf(100, MINUTE_MS, 100)], [policyOf(10, MINUTE_MS, 10)]]
    let allowed = 0
    for (let turn = 0; turn < 1_000; turn++) {
      if (take(limiter, turn % 2 === 0 ? high : low, 1) >= 0) allowed += 1
    }
    expect(allowed).toBeLessThanOrEqual(110)
  })

  test.each([
    ['a check of cost 0', 0],
    ['a check', 1],
  ])('keeps all its tokens in use after %s by lower limits, whatever its table', (_, cost) => {
    for (const lower of [policyOf(20, 86_400_000, 20), policyOf(20, 1_000, 20), window(20)]) {
      const limiter = limiterOf([RULE])
      const limits = [policyOf(500, 86_400_000, 500)]
      expect(take(limiter, limits, 480)).toBe(20)
      expect(take(limiter, [lower], cost)).toBeLessThanOrEqual(cost === 0 ? 0 : -1)
      expect(take(limiter, limits, 480, NOW_MS + 1_000)).toBe(-1)
      expect(take(limiter, limits, 0, NOW_MS + 1_000)).toBe(20)
    }
  })

  test('keeps its tokens in use if the lower limits were not used for a while', () => {
    const limiter = limiterOf([RULE])
    const limits = [policyOf(500, 86_400_000, 500)]
    take(limiter, limits, 480)
    take(limiter, [policyOf(20, 1_000, 20)], 1)
    limiter.deltas.take(0, NOW_MS)
    for (let second = 1; second < 60; second++) limiter.sweep(256, NOW_MS + second * 1_000)
    expect(take(limiter, limits, 30, NOW_MS + MINUTE_MS)).toBe(-1)
  })
})

describe('another node', () => {
  const limits = [policyOf(20, MINUTE_MS, 20)]

  test('learns the counts before it knows the limits, and decides by both', () => {
    const [one, other] = twoLimiters(RULE)
    take(one, limits, 15)
    sendCounts(one, other)
    expect(take(other, limits, 10)).toBe(-1)
    expect(take(other, limits, 5)).toBe(0)
  })

  test('counts tokens once that have moved to other limits', () => {
    const [one, other] = twoLimiters(RULE)
    take(one, limits, 15)
    sendCounts(one, other)
    take(one, [window(100)], 1)
    sendCounts(one, other)
    expect(take(other, [window(100)], 0)).toBe(84)
  })

  test('assumes a full bucket after the burst was lowered, and no debt', () => {
    const [one, other] = twoLimiters(RULE)
    take(one, [policyOf(1_000, MINUTE_MS, 1_000)], 1_000)
    const lowered = [policyOf(100, MINUTE_MS, 100)]
    expect(take(one, lowered, 1)).toBe(-1)
    sendCounts(one, other)
    expect(take(other, lowered, 1, NOW_MS)).toBe(-1)
    // Counts are up to one slice too late.
    expect(take(other, lowered, 0, NOW_MS + MINUTE_MS)).toBeGreaterThanOrEqual(80)
  })

  test('gets the exact levels with the key', () => {
    const [one, other] = twoLimiters(RULE)
    take(one, limits, 15)
    const laterMs = NOW_MS + 30_000
    expect(take(one, limits, 0, laterMs)).toBe(15)
    const { counts, levels } = exportAll(one, laterMs)
    for (const message of counts) other.merge(message, one.actors.self.node, laterMs)
    for (const message of levels) other.importLevels(message, () => true, laterMs)
    expect(take(other, limits, 0, laterMs)).toBe(15)
  })
})

describe('a node that lacks the counts of another one', () => {
  const limits = [policyOf(20, MINUTE_MS, 20)]

  test('finds missing tables by digests, and a joining node by the answer to its own', () => {
    const [one, other] = twoLimiters(RULE)
    take(one, limits, 15)
    const untilMs = Number.POSITIVE_INFINITY
    expect(other.differingBuckets(one.digest(untilMs, NOW_MS))).toHaveLength(1)
    const digest = other.digest(untilMs, NOW_MS)
    expect(one.differingBuckets(digest)).toEqual([])
    const missing = one.differingBuckets(digest, undefined, true)
    sendRepair(one, other, missing)
    expect(take(other, limits, 0)).toBe(5)
    expect(one.differingBuckets(other.digest(untilMs, NOW_MS), undefined, true)).toEqual([])
  })

  test('can reset the key before it knows the limits', () => {
    const [one, other] = twoLimiters(RULE)
    take(one, limits, 15)
    sendCounts(one, other)
    adjust(other, 'reset', 0)
    expect(take(other, limits, 5)).toBe(15)
  })

  test('counts a penalty once that came before the limits', () => {
    const [one, other] = twoLimiters(RULE)
    take(one, limits, 5)
    sendCounts(one, other)
    const state = stateFor(other, limits)
    state.adjust('penalise', state.hash('key'), 5, NOW_MS)
    expect(take(other, limits, 1)).toBe(9)
  })

  test('hears of credits by the name of the rule', () => {
    const heard: string[] = []
    const onCredit = (rule: string) => heard.push(rule)
    const [one, other] = [limiterOf([RULE], 'n1'), limiterOf([RULE], 'n2', { onCredit })]
    take(one, limits, 15)
    const state = stateFor(one, limits)
    state.adjust('refund', state.hash('key'), 5, NOW_MS)
    sendCounts(one, other)
    expect(heard).toEqual(['rule'])
  })

  test('accepts no counts of tables that cannot exist', () => {
    const [one, other] = twoLimiters(RULE)
    take(one, limits, 15)
    for (const { actors, blocks } of one.deltas.take(0, NOW_MS)) {
      const foreign = blocks.map((block) => ({ ...block, sliceMs: [1_000] }))
      expect(other.merge({ actors, blocks: foreign }, undefined, NOW_MS).foreign).toBe(1)
    }
  })
})

test('moves no more than the new burst, also from several tables', () => {
  const [one, other] = twoLimiters(RULE)
  take(one, [policyOf(100, MINUTE_MS, 100)], 80)
  take(other, [window(100)], 100)
  sendCounts(other, one)
  const fast = [policyOf(100, 1_000, 100)]
  expect(take(one, fast, 1)).toBe(-1)
  expect(take(one, fast, 0, NOW_MS + 1_000)).toBe(100)
})

test.each([
  ['of the rule', undefined],
  ['in another table', [policyOf(100, MINUTE_MS, 100)]],
])('leased tokens count once when a key gets limits %s back', (_, limits) => {
  const limiter = limiterOf([{ ...RULE, leases: true }])
  take(limiter, limits, 10)
  const state = stateFor(limiter, limits)
  const lease = { tokens: 20, forMs: 200, tokensMin: 1, members: 2 }
  expect(state.issueLease(state.hash('key'), lease, NOW_MS)?.tokens).toBe(20)
  take(limiter, [policyOf(100, 1_000 * MINUTE_MS, 100)], 0)
  for (let sweeps = 0; sweeps < 3; sweeps++) limiter.sweep(256, NOW_MS + 300)
  expect(take(limiter, limits, 0, NOW_MS + 300)).toBe(70)
})

test.each(['UTC', 'Asia/Kolkata', 'America/New_York'])(
  'another node learns the counts of a calendar in the time zone %s',
  (zone) => {
    const options = { createCalendar: calendarNamed, calendarNames }
    const [one, other] = [limiterOf([RULE], 'n1', options), limiterOf([RULE], 'n2', options)]
    const calendar = createCalendar('month', zone)
    const monthly = [limitBy({ type: 'calendar-window', calendar }, 20, 31 * DAY_MS)]
    take(one, monthly, 15)
    sendCounts(one, other)
    expect(take(other, monthly, 1)).toBe(4)
  },
)

test('the levels of many keys fit into one message if few limits take turns', () => {
  const limiter = limiterOf([RULE])
  const plans = [[policyOf(20, MINUTE_MS, 20)], [policyOf(30, MINUTE_MS, 30)]]
  for (let key = 0; key < 100; key++) take(limiter, plans[key % 2], 1, NOW_MS, `key ${key}`)
  expect(exportAll(limiter, NOW_MS).levels).toHaveLength(1)
})

test('long names leave fewer levels in a message, so that it fits into a frame', () => {
  const [levelNumbersMax, rulesMax] = [4_000, 64]
  const limiter = limiterOf([RULE], 'n1', { levelNumbersMax, rulesMax, keysMax: 1_000 })
  const plans = Array.from({ length: rulesMax }, (_, plan) =>
    Array.from({ length: 8 }, (_, limit) => policyOf(1e8 + plan, 1e8 + limit, 1e8 + plan)),
  )
  for (let key = 0; key < 300; key++) take(limiter, plans[key % rulesMax], 1, NOW_MS, `key ${key}`)
  const { levels } = exportAll(limiter, NOW_MS)
  const sizes = levels.map((blocks) => {
    return blocks.reduce((sum, { rule, entries }) => sum + rule.length + 9 * entries.length, 0)
  })
  expect(levels.flat().some(({ rule }) => rule.length > 230)).toBe(true)
  expect(Math.max(...sizes)).toBeLessThanOrEqual(9 * levelNumbersMax + 64 * rulesMax)
})

describe('changed rules', () => {
  const limits = [policyOf(20, MINUTE_MS, 20)]

  test('keep the state of keys with limits of their own', () => {
    const limiter = limiterOf([RULE])
    take(limiter, limits, 15)
    limiter.changeRules([{ ...RULE, limits: [policyOf(9, 1_000, 9)] }], NOW_MS)
    expect(take(limiter, limits, 1)).toBe(4)
  })

  test('without such limits give the tokens back to the limits of the rule', () => {
    const limiter = limiterOf([{ ...ruleOf(OWN), individualLimits: [limits] }])
    take(limiter, limits, 15)
    limiter.changeRules([ruleOf(OWN)], NOW_MS)
    expect(take(limiter, undefined, 1)).toBe(84)
  })

  test('forget the keys of a deleted rule', () => {
    const limiter = limiterOf([RULE])
    take(limiter, limits, 15)
    limiter.changeRules([{ ...ruleOf(OWN), name: 'another' }], NOW_MS)
    for (let sweeps = 0; sweeps < 8; sweeps++) limiter.sweep(256, NOW_MS)
    limiter.changeRules([RULE], NOW_MS)
    expect(take(limiter, limits, 1)).toBe(19)
  })
})

const limitsOf = (seconds: number) => [window(5, seconds * 1_000 * 32)]

test('a rule has a bounded number of tables, and replaces those without keys', () => {
  const limiter = limiterOf([RULE])
  for (let seconds = 1; seconds <= SHARED_TABLES_MAX; seconds++) {
    take(limiter, limitsOf(seconds), 1, NOW_MS, `key-${seconds}`)
  }
  expect(limiter.ruleWithLimits('rule', limitsOf(100))).toBeUndefined()
  limiter.deltas.take(0, NOW_MS)
  const laterMs = NOW_MS + 100 * 32_000 * 2
  for (let sweeps = 0; sweeps < 200; sweeps++) limiter.sweep(256, laterMs)
  expect(take(limiter, limitsOf(100), 1, laterMs)).toBe(4)
})

test('tables with a history leave room for all other limits', () => {
  const limiter = limiterOf([RULE])
  for (let seconds = 2; seconds <= SHARED_TABLES_MAX; seconds++) {
    take(limiter, limitsOf(seconds), 1)
    take(limiter, limitsOf(1), 1)
  }
  expect(take(limiter, limitsOf(SHARED_TABLES_MAX), 0)).toBeGreaterThanOrEqual(0)
})

test('a name that a peer sends gives the same limits', () => {
  const limiter = limiterOf([RULE])
  const limits = [policyOf(5, 1_000, 5)]
  expect(limiter.rule(limitsName('rule', limits))?.store.limits).toEqual(
    stateFor(limiter, limits).store.limits,
  )
  expect(limiter.rule('rule~t5/1000')).toBeUndefined()
  expect(limiter.rule('unknown~t5/1000/5')).toBeUndefined()
})
