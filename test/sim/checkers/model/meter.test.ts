import { describe, expect, test } from 'vitest'
import { meterOf, slicedMeterOf } from '../../../../sim/checkers/model/meter.ts'
import { overshootOf } from '../../../../sim/checkers/model/overshoot.ts'
import {
  RepeatingCalendar,
  restoreRules,
} from '../../../../sim/engine/workload/repeating-calendar.ts'
import type { Algorithm, LimitPolicy } from '../../../../src/core/limiter/policy.ts'

function policyOf(algorithm?: Algorithm): LimitPolicy {
  const limit = { rate: { count: 10, periodMs: 1_000 }, burst: 10 }
  return algorithm === undefined ? limit : { ...limit, algorithm }
}

const SLIDING = policyOf({ type: 'sliding-window' })
const FIRST_HIT = policyOf({ type: 'fixed-window', opens: 'first-hit' })
const EVERY = [policyOf(), SLIDING, FIRST_HIT, policyOf({ type: 'fixed-window', opens: 'aligned' })]

describe('the ideal meter', () => {
  test('falls by refunds, but never below 0', () => {
    for (const policy of EVERY) {
      const meter = meterOf(policy)
      meter.admit(100, 6)
      meter.refund(100, 4)
      expect(meter.levelAt(100)).toBe(2)
      meter.refund(100, 4)
      expect(meter.admit(100, 1)).toBe(1)
    }
  })

  test('rises by penalties, which are not admissions', () => {
    for (const policy of EVERY) {
      const meter = meterOf(policy)
      meter.admit(100, 6)
      meter.penalise(100, 9)
      expect(meter.levelAt(100)).toBe(15)
      expect(meter.admittedAt(100)).toBe(6)
    }
  })

  test('refunds the oldest tokens of a sliding window first', () => {
    const meter = meterOf(SLIDING)
    meter.admit(0, 3)
    meter.admit(500, 3)
    meter.refund(600, 3)
    expect(meter.levelAt(1_200)).toBe(3)
    expect(meter.levelAt(1_500)).toBe(0)
    expect(meter.highestAt(1_500, 10)).toBe(3)
  })

  test('opens a new window if everything was refunded', () => {
    const meter = meterOf(FIRST_HIT)
    meter.admit(0, 3)
    meter.refund(600, 3)
    meter.admit(900, 2)
    expect(meter.levelAt(1_500)).toBe(2)
    expect(meter.levelAt(1_900)).toBe(0)
  })

  test('counts whole slices if requested', () => {
    const meter = slicedMeterOf(SLIDING, 50)
    meter.admit(0, 3)
    expect(meter.levelAt(1_048)).toBe(3)
    expect(meter.levelAt(1_049)).toBe(0)
  })
})

describe('the overshoot', () => {
  test('ignores penalties and subtracts earlier refunds', () => {
    const deeds = [
      { atMs: 0, cost: 10 },
      { atMs: 1, cost: 8, action: 'penalise' as const },
      { atMs: 2, cost: 4, action: 'refund' as const },
      { atMs: 3, cost: 6 },
    ]
    expect(overshootOf(deeds, SLIDING)).toBe(2)
  })
})

describe('a repeating calendar', () => {
  const calendar = new RepeatingCalendar([300, 200])

  test('repeats its units in order', () => {
    expect(calendar.at(299)).toEqual({ index: 0, startMs: 0, endMs: 300 })
    expect(calendar.at(300)).toEqual({ index: 1, startMs: 300, endMs: 500 })
    expect(calendar.at(1_000)).toEqual({ index: 4, startMs: 1_000, endMs: 1_300 })
  })

  test('works again after serialisation', () => {
    const rules = [{ name: 'r', limits: [policyOf({ type: 'calendar-window', calendar })] }]
    const [read] = restoreRules(JSON.parse(JSON.stringify(rules)))
    expect(meterOf(read?.limits[0] as LimitPolicy).admit(400, 1)).toBe(1)
  })
})
