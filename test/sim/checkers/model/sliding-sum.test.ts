import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { SlidingSum } from '../../../../sim/checkers/model/sliding-sum.ts'

const PERIOD_MS = 50

interface Passed {
  readonly atMs: number
  cost: number
}

/** Looks at everything that ever passed. */
function sumSince(passed: readonly Passed[], sinceMs: number): number {
  return passed.reduce((sum, { atMs, cost }) => (atMs > sinceMs ? sum + cost : sum), 0)
}

function cancelOldest(passed: readonly Passed[], sinceMs: number, cost: number): void {
  let left = cost
  for (const one of passed) {
    const back = one.atMs > sinceMs ? Math.min(left, one.cost) : 0
    one.cost -= back
    left -= back
  }
}

const step = fc.record({
  afterMs: fc.nat(4),
  cost: fc.nat(5),
  back: fc.nat(8),
  lateMs: fc.nat(3 * PERIOD_MS),
  copies: fc.boolean(),
})

test('a sliding sum is the sum of what passed in the period, less the oldest that was given back', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
      let sum = new SlidingSum(PERIOD_MS)
      const passed: Passed[] = []
      let nowMs = 0
      for (const { afterMs, cost, back, lateMs, copies } of steps) {
        nowMs += afterMs
        const outMs = nowMs - PERIOD_MS
        sum.add(nowMs, nowMs, cost)
        passed.push({ atMs: nowMs, cost })
        sum.refund(nowMs, back)
        cancelOldest(passed, outMs, back)
        if (copies) sum = sum.copy()
        expect(sum.levelAt(nowMs)).toBe(sumSince(passed, outMs))
        expect(sum.highestSince(nowMs, lateMs)).toBe(sumSince(passed, outMs - lateMs))
      }
    }),
  )
})

test('a sliding sum remembers the last 5 s beyond its period, however much passes', () => {
  const sum = new SlidingSum(PERIOD_MS)
  for (let atMs = 0; atMs <= 20_000; atMs++) sum.add(atMs, atMs, 1)
  expect(sum.levelAt(20_000)).toBe(PERIOD_MS)
  expect(sum.highestSince(20_000, 4_000)).toBe(4_000 + PERIOD_MS)
  expect(sum.highestSince(20_000, 9_000)).toBe(5_000 + PERIOD_MS)
})
