import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { meterOf } from '../../../sim/checkers/model/meter.ts'
import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import type { Algorithm, LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { LEASED_KEYS_MAX } from '../../../src/core/limiter/store/issued-leases.ts'
import {
  adjust,
  check,
  limiterOf,
  liveCounts,
  NOW_MS,
  stateOf,
} from '../../support/core/limiters.ts'
import {
  ALIGNED,
  CONCURRENCY,
  FIRST_HIT,
  LEAKY,
  limitBy,
  policyOf,
  SLIDING,
} from '../../support/core/policies.ts'
import { sampledRuns } from '../../support/quick-sample.ts'
import { exportAll } from './export-all.ts'

const FOR_MS = 100
const ROUNDING = 1e-6

function limiterWithLeases(...limits: readonly LimitPolicy[]): Limiter {
  return limiterOf([{ name: 'rule', limits, leases: true }], 'n1', { keysMax: 4_096 })
}

function leaseOf(limiter: Limiter, tokens: number, atMs: number, members = 2, key = 'key') {
  const state = stateOf(limiter)
  const request = { tokens, forMs: FOR_MS, tokensMin: 5, members }
  return state.issueLease(state.hash(key), request, atMs)
}

const window = (algorithm: Algorithm) => limitBy(algorithm, 100, 2_000)

const LEASABLE: readonly (readonly [string, LimitPolicy])[] = [
  ['token bucket', policyOf(100, 1_000, 100)],
  ['token bucket that is soon full', policyOf(1_000, 1_000, 60)],
  ['aligned window', window(ALIGNED)],
  ['sliding window', window(SLIDING)],
]

describe('a lease', () => {
  test('counts as admitted when it is issued', () => {
    const limiter = limiterWithLeases(policyOf(1, 3_600_000, 100))
    check(limiter, 1, NOW_MS)
    expect(leaseOf(limiter, 20, NOW_MS)).toEqual({ tokens: 20, forMs: FOR_MS })
    expect(check(limiter, 0, NOW_MS)).toMatchObject({ remaining: 79 })
    const [count] = liveCounts(limiter, ['key'], NOW_MS)
    expect(count).toMatch(/ n1#1 21$/)
    expect(check(limiter, 0, NOW_MS + 10 * FOR_MS)).toMatchObject({ remaining: 79 })
  })

  test('is a share of the room, and all leases together are half of it', () => {
    const limiter = limiterWithLeases(policyOf(1, 3_600_000, 101))
    check(limiter, 1, NOW_MS)
    expect(leaseOf(limiter, 1_000, NOW_MS, 5)?.tokens).toBe(10)
    let leased = 10
    for (let asked = 0; asked < 100; asked++) {
      leased += leaseOf(limiter, 1_000, NOW_MS, 2)?.tokens ?? 0
    }
    expect(leased).toBeGreaterThan(40)
    expect(leased).toBeLessThanOrEqual(50)
  })

  test('does not drain before it expires', () => {
    const limiter = limiterWithLeases(policyOf(100, 1_000, 100))
    check(limiter, 1, NOW_MS)
    leaseOf(limiter, 20, NOW_MS)
    expect(check(limiter, 0, NOW_MS + FOR_MS)).toMatchObject({ remaining: 80 })
    expect(check(limiter, 0, NOW_MS + 2 * FOR_MS)).toMatchObject({ remaining: 89 })
  })

  test('of a window expires before the window ends, and of a sliding one before its slice ends', () => {
    const aligned = limiterWithLeases(window(ALIGNED))
    const lateMs = NOW_MS + 2_000 - 40
    check(aligned, 1, lateMs)
    expect(leaseOf(aligned, 20, lateMs)).toEqual({ tokens: 8, forMs: 39 })
    const sliding = limiterWithLeases(limitBy(SLIDING, 1_000, 32_000))
    check(sliding, 1, NOW_MS + 950)
    expect(leaseOf(sliding, 20, NOW_MS + 950)?.forMs).toBe(49)
  })

  test('stays in use up to the new burst when limits change', () => {
    const limiter = limiterWithLeases(policyOf(10_000, 1_000, 4_000))
    check(limiter, 10, NOW_MS)
    leaseOf(limiter, 1_000, NOW_MS)
    const smaller = { name: 'rule', limits: [policyOf(100, 1_000, 10)], leases: true }
    limiter.changeRules([smaller], NOW_MS + 1)
    expect(check(limiter, 1, NOW_MS + 1)).toMatchObject({ type: 'refused', resetMs: 100 })
    expect(check(limiter, 10, NOW_MS + 101).type).toBe('allowed')
  })

  test('is part of an ownership transfer, and stays in use after a reset', () => {
    const limiter = limiterWithLeases(policyOf(1, 3_600_000, 100))
    check(limiter, 1, NOW_MS)
    leaseOf(limiter, 20, NOW_MS)
    const [[block] = []] = exportAll(limiter, NOW_MS).levels
    expect(block?.entries[2]).toBe(21 * 3_600_000)
    expect(adjust(limiter, 'reset', 0, NOW_MS)).toMatchObject({ remaining: 80 })
  })
})

describe('no lease', () => {
  test('is issued for too few tokens, nor for a key without admissions', () => {
    const limiter = limiterWithLeases(policyOf(1, 3_600_000, 100))
    expect(leaseOf(limiter, 20, NOW_MS)).toBeUndefined()
    check(limiter, 85, NOW_MS)
    expect(leaseOf(limiter, 20, NOW_MS)).toBeUndefined()
    expect(check(limiter, 0, NOW_MS)).toMatchObject({ remaining: 15 })
  })

  test.each([
    ['a leaky bucket', { ...policyOf(100, 1_000, 100), algorithm: LEAKY }],
    ['permits', window(CONCURRENCY)],
    ['a window from the first hit', window(FIRST_HIT)],
  ] as const)('is issued for %s, nor for a rule with such a limit', (_, policy) => {
    for (const limits of [[policy], [policyOf(100, 1_000, 100), policy]]) {
      const limiter = limiterWithLeases(...limits)
      check(limiter, 1, NOW_MS)
      expect(leaseOf(limiter, 20, NOW_MS)).toBeUndefined()
    }
  })

  test('is issued for a rule that does not allow leases', () => {
    const limiter = limiterOf([{ name: 'rule', limits: [policyOf(100, 1_000, 100)] }])
    check(limiter, 1, NOW_MS)
    expect(leaseOf(limiter, 20, NOW_MS)).toBeUndefined()
  })

  test('is issued while only a share of the limit is enforced', () => {
    const limiter = limiterWithLeases(policyOf(100, 1_000, 100))
    const state = stateOf(limiter)
    const share = { type: 'share', share: { reached: 1, members: 2 } } as const
    state.decide(state.hash('key'), 1, NOW_MS, share)
    expect(leaseOf(limiter, 20, NOW_MS)).toBeUndefined()
  })

  test('is issued for more keys than the maximum', () => {
    const limiter = limiterWithLeases(policyOf(100, 1_000, 100))
    for (let key = 0; key <= LEASED_KEYS_MAX; key++) {
      check(limiter, 1, NOW_MS, `key ${key}`)
      const lease = leaseOf(limiter, 20, NOW_MS, 2, `key ${key}`)
      expect(lease === undefined).toBe(key === LEASED_KEYS_MAX)
    }
    stateOf(limiter).sweep(4_096, NOW_MS + 2 * FOR_MS)
    check(limiter, 1, NOW_MS + 2 * FOR_MS)
    expect(leaseOf(limiter, 20, NOW_MS + 2 * FOR_MS)).toBeDefined()
  })
})

/** An event after this many milliseconds, with this many tokens. */
const step = fc.record({
  afterMs: fc.oneof(fc.nat(20), fc.nat(150)),
  action: fc.constantFrom('check', 'check', 'lease', 'spend', 'spend', 'refund'),
  tokens: fc.integer({ min: 1, max: 60 }),
})

describe.each(LEASABLE)('leases of a %s', (_, policy) => {
  test('cause no overshoot, whenever they are used and whatever is given back', async () => {
    const property = fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
      const limiter = limiterWithLeases(policy)
      const meter = meterOf(policy)
      const leases: { left: number; lastMs: number }[] = []
      let nowMs = NOW_MS
      for (const { afterMs, action, tokens } of steps) {
        nowMs += afterMs
        if (action === 'check') {
          const cost = Math.min(tokens, policy.burst)
          if (check(limiter, cost, nowMs).type === 'allowed') meter.admit(nowMs, cost)
        } else if (action === 'lease') {
          const lease = leaseOf(limiter, tokens, nowMs)
          if (lease !== undefined) leases.push({ left: lease.tokens, lastMs: nowMs + lease.forMs })
        } else if (action === 'refund') {
          const cost = Math.min(tokens, Math.ceil(meter.levelAt(nowMs)))
          adjust(limiter, 'refund', cost, nowMs)
          meter.refund(nowMs, cost)
        } else {
          const lease = leases.find(({ left, lastMs }) => left > 0 && lastMs >= nowMs)
          const spent = Math.min(tokens, lease?.left ?? 0)
          if (lease !== undefined) lease.left -= spent
          if (spent > 0) meter.admit(nowMs, spent)
        }
        expect(meter.levelAt(nowMs)).toBeLessThanOrEqual(policy.burst + ROUNDING)
      }
    })
    await fc.assert(property, { numRuns: sampledRuns(400) })
  })

  test('do not make `retryAfterMs` too short', async () => {
    const property = fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const limiter = limiterWithLeases(policy)
      let nowMs = NOW_MS
      for (const { afterMs, action, tokens } of steps) {
        nowMs += afterMs
        if (action === 'lease') leaseOf(limiter, tokens, nowMs)
        else check(limiter, Math.min(tokens, policy.burst), nowMs)
      }
      const cost = Math.ceil(policy.burst / 3)
      const decision = check(limiter, cost, nowMs)
      if (decision.type === 'allowed') return
      expect(check(limiter, cost, nowMs + decision.retryAfterMs).type).toBe('allowed')
    })
    await fc.assert(property, { numRuns: sampledRuns(400) })
  })
})
