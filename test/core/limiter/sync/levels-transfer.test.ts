import { describe, expect, it, test } from 'vitest'
import { INCARNATION_RANDOM_BITS } from '../../../../crdt/node-id.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { RuleState } from '../../../../src/core/limiter/tables/rule-state.ts'
import {
  check,
  limiterOf,
  NOW_MS,
  sendCounts,
  stateOf,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'
import { exportAll } from '../export-all.ts'
import { stateFor } from '../own-limits.ts'

const RULE = ruleOf(policyOf(100, 1_000, 100))
const everything = () => true

function createLimiters() {
  return [limiterOf([RULE], 'n1'), limiterOf([RULE], 'n2'), limiterOf([RULE], 'n3')] as const
}

function take(limiter: Limiter, tokens: number, nowMs: number): number {
  let admitted = 0
  for (let taken = 0; taken < tokens; taken++) {
    if (check(limiter, 1, nowMs).type === 'allowed') admitted += 1
  }
  return admitted
}

/** Half full for longer than counts are kept, and never empty. Returns the time. */
function useSteadily(limiter: Limiter): number {
  take(limiter, 50, NOW_MS)
  let nowMs = NOW_MS
  for (; nowMs < NOW_MS + 3_000; nowMs += 10) take(limiter, 1, nowMs)
  return nowMs
}

function transferKeys(from: Limiter, to: Limiter, nowMs: number): void {
  const { counts, levels } = exportAll(from, nowMs)
  for (const message of counts) to.merge(message, undefined, nowMs)
  for (const message of levels) to.importLevels(message, everything, nowMs)
}

/** Of the only key of a limiter. */
function tokensInUse(limiter: Limiter): number {
  const { store } = stateOf(limiter)
  return Math.round(store.level(0, 0, NOW_MS) / (store.limits[0]?.tokenUnits as number))
}

describe('a transferred key', () => {
  it('keeps its available tokens, which its counts alone would not show', () => {
    const [from, to, other] = createLimiters()
    const nowMs = useSteadily(from)
    transferKeys(from, to, nowMs)
    for (const message of exportAll(from, nowMs).counts) other.merge(message, 'n1' as never, nowMs)
    expect(take(other, 100, nowMs)).toBeLessThan(10)
    const room = take(from, 100, nowMs)
    expect(room).toBeGreaterThan(45)
    expect(take(to, 100, nowMs)).toBe(room)
  })

  it('has less room by the admissions that only its next decider knows', () => {
    const [from, to, other] = createLimiters()
    const nowMs = useSteadily(from)
    take(other, 20, nowMs)
    for (const message of exportAll(other, nowMs).counts) to.merge(message, 'n3' as never, nowMs)
    transferKeys(from, to, nowMs)
    const room = take(from, 100, nowMs)
    expect(take(to, 100, nowMs)).toBeLessThanOrEqual(room - 20)
  })

  it('has no room if others have used all of it, also at a node that has just started', () => {
    const [from, , other] = createLimiters()
    const nowMs = useSteadily(from)
    const to = limiterOf([RULE], 'n2', { incarnation: nowMs * 2 ** INCARNATION_RANDOM_BITS })
    expect(take(other, 100, nowMs)).toBe(100)
    for (const message of exportAll(other, nowMs).counts) to.merge(message, 'n3' as never, nowMs)
    transferKeys(from, to, nowMs)
    expect(take(to, 100, nowMs)).toBe(0)
  })

  it.each([undefined, policyOf(100, 86_400_000, 100)])(
    'does not take the extra charges of a split for the debt of an overshoot: %#',
    (limit) => {
      const rule = { ...ruleOf(policyOf(100, 3_600_000, 100)), overshoot: { tokens: 20 } }
      const [from, to] = twoLimiters(rule)
      const [before, after] = [stateFor(from, limit && [limit]), stateFor(to, limit && [limit])]
      const key = before.hash('key')
      before.decide(key, 5, NOW_MS, { type: 'share', share: { reached: 1, members: 3 } })
      transferKeys(from, to, NOW_MS)
      expect(after.decide(key, 0, NOW_MS)).toMatchObject({ remaining: 95 })
    },
  )

  it.each([4, 110])('counts %i tokens once if its level arrives before its counts', (used) => {
    const [from, to] = twoLimiters(ruleOf(policyOf(100, 86_400_000, 100)))
    const { store } = stateOf(to)
    store.overshoot = 20
    take(from, 1, NOW_MS)
    sendCounts(from, to, NOW_MS)
    stateOf(from).adjust('penalise', stateOf(from).hash('key'), used - 1, NOW_MS)
    const { counts, levels } = exportAll(from, NOW_MS)
    for (const message of levels) to.importLevels(message, everything, NOW_MS)
    for (const message of counts) to.merge(message, undefined, NOW_MS)
    expect(tokensInUse(to)).toBe(used)
  })

  it('keeps the debt of an overshoot that the counts of its sender lack, too', () => {
    const [from, to] = twoLimiters(ruleOf(policyOf(100, 86_400_000, 100)))
    stateOf(to).store.overshoot = 20
    take(from, 1, NOW_MS)
    sendCounts(from, to, NOW_MS)
    take(from, 99, NOW_MS)
    const { store } = stateOf(from)
    store.setLevel(0, 0, 1.1 * store.level(0, 0, NOW_MS), NOW_MS)
    const { counts, levels } = exportAll(from, NOW_MS)
    for (const message of levels) to.importLevels(message, everything, NOW_MS)
    for (const message of counts) to.merge(message, undefined, NOW_MS)
    expect(tokensInUse(to)).toBe(110)
  })

  it('never has a higher level than its counts allow', () => {
    const [from, to] = twoLimiters(RULE)
    take(from, 10, NOW_MS)
    const { counts, levels } = exportAll(from, NOW_MS)
    for (const message of counts) to.merge(message, undefined, NOW_MS)
    const forged = levels.flat().map((block) => {
      const entries = block.entries.map((number, at) => (at < 2 ? number : 1e6))
      return { ...block, entries }
    })
    to.importLevels(forged, everything, NOW_MS)
    expect(take(to, 100, NOW_MS)).toBe(90)
  })

  it('is ignored if its limits differ, or if it does not belong to this node', () => {
    const from = limiterOf([RULE], 'n1')
    const slow = limiterOf([ruleOf(policyOf(10, 1_000, 100))], 'n2')
    const to = limiterOf([RULE], 'n3')
    const nowMs = useSteadily(from)
    const { counts, levels } = exportAll(from, nowMs)
    for (const message of counts) to.merge(message, undefined, nowMs)
    for (const message of levels) slow.importLevels(message, everything, nowMs)
    for (const message of levels) to.importLevels(message, () => false, nowMs)
    expect(take(slow, 200, nowMs)).toBe(100)
    expect(take(to, 100, nowMs)).toBeLessThan(10)
  })

  it('is transferred whether or not its counts were sent before, and they stay unsent', () => {
    const from = limiterOf([RULE], 'n1')
    take(from, 10, NOW_MS)
    expect(exportAll(from, NOW_MS).levels.flat()).toHaveLength(1)
    expect(from.dirtyKeys).toBe(1)
    from.deltas.take(0, NOW_MS)
    expect(exportAll(from, NOW_MS).levels.flat()).toHaveLength(1)
    expect(from.exportKeys(() => undefined, NOW_MS).size).toBe(0)
  })
})

test('a key with a history for a former limit keeps its available tokens, too', () => {
  const daily = policyOf(100_000, 86_400_000, 100_000)
  const [from, to] = twoLimiters(ruleOf(...RULE.limits, daily))
  for (const limiter of [from, to]) limiter.changeRules([RULE], NOW_MS)
  const nowMs = useSteadily(from)
  transferKeys(from, to, nowMs)
  const room = take(from, 100, nowMs)
  expect(room).toBeGreaterThan(45)
  expect(take(to, 100, nowMs)).toBe(room)
})

test('a key with limits of its own keeps its available tokens, too', () => {
  const rule = { ...ruleOf(policyOf(7, 1_000, 7)), acceptsLimits: true }
  const [from, to] = twoLimiters(rule)
  const takeBurst = (limiter: Limiter, tokens: number, nowMs: number) => {
    const state = limiter.ruleWithLimits('rule', RULE.limits) as RuleState
    return state.decide(state.hash('key'), tokens, nowMs)
  }
  takeBurst(from, 20, NOW_MS)
  for (let burst = 0; burst <= 12; burst++) takeBurst(from, 40, NOW_MS + 400 * burst)
  const nowMs = NOW_MS + 400 * 12
  transferKeys(from, to, nowMs)
  expect(takeBurst(from, 0, nowMs)).toMatchObject({ remaining: 40 })
  expect(takeBurst(to, 0, nowMs)).toMatchObject({ remaining: 40 })
})

describe('many transferred keys', () => {
  it('use messages with at most the maximum of numbers and rules', () => {
    const from = limiterOf([RULE], 'n1', { levelNumbersMax: 50 })
    for (let key = 0; key < 100; key++) check(from, 1, NOW_MS, `key ${key}`)
    const { levels } = exportAll(from, NOW_MS)
    const sizes = levels.map((blocks) =>
      blocks.reduce((sum, { entries }) => sum + entries.length, 0),
    )
    expect(Math.max(...sizes)).toBe(50)
    expect(sizes.reduce((sum, size) => sum + size, 0)).toBe(500)
  })
})

test('a debt above the maximum of a frame is sent as that maximum', () => {
  const from = limiterOf([ruleOf(policyOf(7, 86_400_000, 100_000_000))], 'n1')
  const state = stateOf(from)
  const third = { type: 'share', share: { reached: 1, members: 3 } } as const
  expect(state.decide(state.hash('key'), 50_000_000, NOW_MS, third).type).toBe('allowed')
  const [block] = exportAll(from, NOW_MS).levels.flat()
  expect(block?.entries.at(-3)).toBe(Number.MAX_SAFE_INTEGER)
  expect(block?.entries.every(Number.isSafeInteger)).toBe(true)
})
