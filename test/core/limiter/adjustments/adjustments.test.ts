import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Algorithm } from '../../../../src/core/limiter/policy.ts'
import {
  adjust,
  check,
  limiterOf,
  limitOf,
  NOW_MS,
  sendCounts,
  stateOf,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import {
  ALIGNED,
  BUCKET_AND_WINDOWS,
  FIRST_HIT,
  limitBy,
  ruleOf,
  SLIDING,
} from '../../../support/core/policies.ts'

/** Ten tokens in one hour, so that no token refills during a test. */
const hourly = (algorithm: Algorithm) => ruleOf(limitBy(algorithm, 10, 3_600_000))

describe.each(BUCKET_AND_WINDOWS)('%j', (algorithm) => {
  const rule = hourly(algorithm)

  test('a refund gives back the taken tokens, and no more', () => {
    const limiter = limiterOf([rule])
    check(limiter, 10)
    expect(adjust(limiter, 'refund', 3)).toMatchObject({ remaining: 3 })
    expect(check(limiter, 4)).toMatchObject({ type: 'refused' })
    expect(check(limiter, 3)).toMatchObject({ type: 'allowed', remaining: 0 })
    expect(adjust(limiter, 'refund', 1_000)).toMatchObject({ remaining: 10 })
    expect(check(limiter, 1)).toMatchObject({ type: 'allowed', remaining: 9 })
    expect(check(limiter, 10)).toMatchObject({ type: 'refused' })
  })

  test('a refund of an unknown key changes nothing', () => {
    const limiter = limiterOf([rule])
    expect(adjust(limiter, 'refund', 3)).toMatchObject({ remaining: 10 })
    expect(stateOf(limiter).store.table.keyCount).toBe(0)
  })

  test('a refund finds room in a full table, also if that evicts the only other credit', () => {
    const limiter = limiterOf([rule], 'n1', { keysMax: 3 })
    const state = stateOf(limiter)
    for (let number = 0; number < 100; number++) {
      check(limiter, 2, NOW_MS, `key ${number}`)
      const answer = state.adjust('refund', state.hash(`key ${number}`), 1, NOW_MS)
      expect(answer).toMatchObject({ remaining: 9 })
    }
  })

  test('a penalty is owed, and must be paid first', () => {
    const limiter = limiterOf([rule])
    check(limiter, 8)
    expect(adjust(limiter, 'penalise', 5)).toMatchObject({ remaining: 0 })
    adjust(limiter, 'refund', 3)
    expect(check(limiter, 1).type).toBe('refused')
    adjust(limiter, 'refund', 1)
    expect(check(limiter, 1).type).toBe('allowed')
  })

  test('the answer is that of a check with cost 0, which is refused while tokens are owed', () => {
    const limiter = limiterOf([rule])
    check(limiter, 8)
    for (const [action, cost, type] of [
      ['penalise', 2, 'allowed'],
      ['penalise', 3, 'refused'],
      ['refund', 2, 'refused'],
      ['refund', 1, 'allowed'],
    ] as const) {
      const answer = adjust(limiter, action, cost)
      expect(answer).toMatchObject({ type, remaining: 0 })
      expect(answer).toEqual(check(limiter, 0))
    }
  })

  test('a reset restores the full burst', () => {
    const limiter = limiterOf([rule])
    check(limiter, 7)
    expect(adjust(limiter, 'reset', 0)).toMatchObject({ remaining: 10, resetMs: 0 })
    expect(check(limiter, 10)).toMatchObject({ type: 'allowed' })
  })
})

describe.each(BUCKET_AND_WINDOWS)('credits are sent before admissions, %j', (algorithm) => {
  const rule = hourly(algorithm)

  test('in a repair', () => {
    const [first, other] = twoLimiters(rule)
    for (let times = 0; times < 100; times++) {
      check(first, 10)
      adjust(first, 'refund', 10)
    }
    check(first, 4)
    const requested = [{ rule: 'rule', bits: new Uint8Array(32).fill(0xff) }]
    const { counts } = first.nextRepairBatch(requested, { rule: 0, row: 0 }, 100, NOW_MS)
    for (const message of counts) {
      expect(other.merge(message, undefined, NOW_MS)).toMatchObject({ violations: 0, foreign: 0 })
    }
    expect(check(other, 0)).toMatchObject({ remaining: 6 })
  })

  test('by a third node that relays them', () => {
    const [first, other] = twoLimiters(rule)
    const third = limiterOf([rule], 'n3')
    check(first, 1)
    sendCounts(first, other)
    adjust(first, 'refund', 1)
    for (let times = 0; times < 100; times++) {
      check(first, 10)
      adjust(first, 'refund', 10)
    }
    check(first, 4)
    sendCounts(first, other)
    const { hi, lo } = stateOf(other).hash('key')
    const keys = [{ rule: 'rule', hashHi: hi, hashLo: lo }]
    const relayed = other.countsOf(keys, { type: 'all', except: 'n3' as NodeId }, NOW_MS)
    expect(third.merge(relayed, undefined, NOW_MS)).toMatchObject({ violations: 0 })
    expect(check(third, 0)).toMatchObject({ remaining: 6 })
  })
})

describe.each(BUCKET_AND_WINDOWS)('adjustments on other nodes, %j', (algorithm) => {
  const rule = hourly(algorithm)

  test('are known to the next decider', () => {
    const [first, other] = twoLimiters(rule)
    check(first, 10)
    adjust(first, 'refund', 4)
    sendCounts(first, other)
    expect(check(other, 5)).toMatchObject({ type: 'refused', remaining: 4 })
    expect(check(other, 4).type).toBe('allowed')
    adjust(other, 'reset', 0)
    const third = limiterOf([rule], 'n3')
    sendCounts(first, third)
    sendCounts(other, third)
    expect(check(third, 0)).toMatchObject({ remaining: 10 })
  })

  test('reach a node that decides at the same time, and count once', () => {
    const [first, other] = twoLimiters(rule)
    check(first, 10)
    sendCounts(first, other)
    expect(check(other, 1).type).toBe('refused')
    adjust(first, 'refund', 4)
    const again = first.deltas.take(0, NOW_MS)
    for (let round = 0; round < 2; round++) {
      for (const counts of again) other.merge(counts, 'n1' as NodeId, NOW_MS)
    }
    expect(check(other, 0)).toMatchObject({ remaining: 4 })
  })

  test('taken and given back a hundred times are accepted', () => {
    const [first, other] = twoLimiters(rule)
    for (let round = 0; round < 100; round++) {
      expect(check(first, 10).type).toBe('allowed')
      adjust(first, 'refund', 10)
    }
    check(first, 6)
    sendCounts(first, other)
    expect(check(other, 0)).toMatchObject({ remaining: 4 })
  })

  test('never lower the assumed level of a replica below the actual one', async () => {
    const steps = fc.array(
      fc.tuple(
        fc.constantFrom('check', 'refund', 'penalise'),
        fc.integer({ min: 1, max: 6 }),
        fc.nat(400_000),
      ),
      { maxLength: 40 },
    )
    await fc.assert(
      fc.property(steps, (all) => {
        const [first, other] = twoLimiters(rule)
        let atMs = NOW_MS
        for (const [what, cost, passedMs] of all) {
          atMs += passedMs
          if (what === 'check') check(first, cost, atMs)
          else if (what === 'refund') adjust(first, what, cost, atMs)
          // Only the node itself knows of a debt that is larger than what counts may contain.
          else adjust(first, 'penalise', Math.min(cost, check(first, 0, atMs).remaining), atMs)
          for (const counts of first.deltas.take(0, atMs)) other.merge(counts, 'n1' as NodeId, atMs)
          const left = check(first, 0, atMs)
          expect(check(other, 0, atMs).remaining).toBeLessThanOrEqual(left.remaining)
        }
      }),
    )
  })
})

test.each([
  ['just before this window are returned to it', 50, 9],
  ['long before this window are not returned to it', 1_500, 8],
])('tokens that were requested %s', (_, beforeMs, remaining) => {
  const limiter = limiterOf([hourly(ALIGNED)])
  const state = stateOf(limiter)
  const windowMs = Math.floor(NOW_MS / 3_600_000) * 3_600_000
  check(limiter, 2, windowMs + 10)
  const ageMs = beforeMs + 20
  const decision = state.adjust('undo', state.hash('key'), 1, windowMs + 20, ageMs)
  expect(decision).toMatchObject({ remaining })
})

test.each([
  ['a moment before', 150],
  ['a moment after', -150],
])('a sliding window returns the token that was requested %s it was taken', (_, earlyMs) => {
  const limiter = limiterOf([ruleOf(limitBy(SLIDING, 4, 2_000))])
  const state = stateOf(limiter)
  for (const atMs of [0, 700, 1_400]) check(limiter, 1, NOW_MS + atMs)
  state.adjust('undo', state.hash('key'), 1, NOW_MS + 1_400, 700 + earlyMs)
  // The first token has expired, and the last one is in use.
  expect(check(limiter, 0, NOW_MS + 2_300)).toMatchObject({ remaining: 3 })
  expect(check(limiter, 0, NOW_MS + 3_000)).toMatchObject({ remaining: 3 })
})

test('a reset is urgent, so that other nodes stop repeating refusals from before', () => {
  const limiter = limiterOf([ruleOf({ rate: { count: 10, periodMs: 60_000 }, burst: 10 })])
  check(limiter, 10, NOW_MS)
  limiter.deltas.take(0, NOW_MS)
  expect(limiter.flushRequested).toBe(false)
  adjust(limiter, 'reset', 0, NOW_MS)
  expect(limiter.flushRequested).toBe(true)
})

describe('a credit that cannot be written', () => {
  const rule = hourly(SLIDING)

  test('is not sent, and does not mark the key as changed', () => {
    const [ahead, limiter] = twoLimiters(rule)
    const limit = limitOf(limiter)
    const nowMs = (sliceAt(limit, NOW_MS) + 1) * limit.sliceMs - 100
    // A slice that has not begun by the clock of the node that gives the tokens back.
    check(ahead, 5, nowMs + 200)
    for (const counts of ahead.deltas.take(0, nowMs + 200)) {
      limiter.merge(counts, 'n1' as NodeId, nowMs)
    }
    expect(adjust(limiter, 'refund', 3, nowMs)).toMatchObject({ remaining: 5 })
    expect(limiter.flushRequested).toBe(false)
    expect(limiter.dirtyKeys).toBe(0)
  })
})

describe('counts that are valid only with a credit', () => {
  const rule = ruleOf({ rate: { count: 10, periodMs: 1_000 }, burst: 10 })

  test('are accepted by nodes for which the credit has expired', () => {
    const [first, other] = twoLimiters(rule)
    for (const atMs of [NOW_MS, NOW_MS + 2_000]) {
      check(first, 10, atMs)
      adjust(first, 'refund', 10, atMs)
    }
    // The slice of the first refund has ended here, too, but nothing replaced it.
    check(first, 10, NOW_MS + 4_100)
    adjust(first, 'penalise', 30, NOW_MS + 4_100)
    sendCounts(first, other, NOW_MS + 4_100)
    expect(check(other, 0, NOW_MS + 4_100)).toMatchObject({ remaining: 0 })
  })

  test('are accepted by a node that gets both from a third one', () => {
    const [first, other] = twoLimiters(rule)
    const third = limiterOf([rule], 'n3')
    for (let round = 0; round < 3; round++) {
      check(first, 10)
      sendCounts(first, other)
      adjust(first, 'refund', 10)
    }
    sendCounts(first, other)
    const { hi, lo } = stateOf(first).hash('key')
    const requested = [{ rule: 'rule', bits: new Uint8Array(32).fill(0xff) }]
    const repair = other.nextRepairBatch(requested, { rule: 0, row: 0 }, 1_000, NOW_MS).counts
    const key = { rule: 'rule', hashHi: hi, hashLo: lo }
    const piggyback = other.countsOf([key], { type: 'all', except: 'n3' as NodeId }, NOW_MS)
    for (const counts of [...repair, piggyback]) {
      expect(counts.blocks).toHaveLength(1)
      expect(third.merge(counts, undefined, NOW_MS)).toMatchObject({ violations: 0 })
    }
  })

  test('are zero after everything was given back', () => {
    const limiter = limiterOf([rule], 'n1')
    check(limiter, 10)
    adjust(limiter, 'refund', 10, NOW_MS + 275)
    const { store } = stateOf(limiter)
    expect(store.level(0, 0, NOW_MS + 275)).toBe(0)
    expect(store.replicatedLevel(0, 0, NOW_MS + 275)).toBe(0)
  })
})

describe('credits in a first-hit window', () => {
  const rule = ruleOf(limitBy(FIRST_HIT, 3, 2_000))

  test('belong to that window, however often tokens are taken and given back', () => {
    const [first, other] = twoLimiters(rule)
    for (let atMs = NOW_MS; atMs < NOW_MS + 20_000; atMs += 10) {
      if (check(first, 1, atMs).type === 'allowed') adjust(first, 'refund', 1, atMs + 5)
      if (atMs % 2_000 < 30) check(first, 1, atMs)
      sendCounts(first, other, atMs + 5)
      const { store } = stateOf(other)
      // The tokens of the window, and those of the previous one that are less than one period old.
      expect(store.replicatedLevel(0, 0, atMs + 5)).toBeLessThanOrEqual(6)
    }
  })
})

describe('a penalty at the end of a first-hit window', () => {
  const rule = ruleOf(limitBy(FIRST_HIT, 2, 20_000))

  test('leaves room for the admissions of the next window in the same slice', () => {
    const [first, other] = twoLimiters(rule)
    const openedMs = NOW_MS - (NOW_MS % 625) + 100
    check(first, 1, openedMs)
    adjust(first, 'penalise', 6, openedMs + 19_990)
    expect(check(first, 2, openedMs + 20_000).type).toBe('allowed')
    sendCounts(first, other, openedMs + 20_000)
  })
})
