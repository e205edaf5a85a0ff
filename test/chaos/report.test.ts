import { describe, expect, test } from 'vitest'
import { FAULTS } from './faults/all.ts'
import type { Outcome } from './inject.ts'
import { rowOf, tableOf } from './report.ts'

const outcome: Outcome = {
  fault: 'kill-owner',
  checks: 1_000,
  allowed: 400,
  bound: 10,
  sure: 1,
  seen: 2,
  unprepared: 0,
  stoodIn: 0,
  wronglyRefused: 0.01,
  slowestMs: 120,
  lost: 0,
  odd: {},
  isWithin: true,
  noticed: [],
  unnoticed: [],
  falseDeaths: [],
  violations: [],
}
const [fault] = FAULTS as [(typeof FAULTS)[number]]

describe('a row', () => {
  test('tells of the injection that came nearest to its bound, and the worst answers of all', () => {
    const near = { ...outcome, sure: 9, seen: 12, slowestMs: 90 }
    const row = rowOf(fault, [outcome, near, { ...outcome, lost: 2 }])
    expect(row).toMatchObject({ times: 3, sure: 9, seen: 12, slowestMs: 120, lost: 2 })
    expect(row.wronglyRefused).toBeCloseTo(0.01)
  })

  test('says so when anything was violated, or why nothing was tried', () => {
    const bad = { ...outcome, violations: ['O = 20 is above the bound 10'] }
    const violated = /^\| `kill-owner` \(violated\) \|/
    expect(tableOf([rowOf(fault, [outcome, bad])], [])[2]).toMatch(violated)
    const failed = rowOf(fault, [outcome], { failures: ['it did not heal'] })
    expect(tableOf([failed], [])[2]).toMatch(violated)
    expect(tableOf([rowOf(fault, [], { skipped: 'no root' })], [])[2]).toMatch(
      /^\| `kill-owner` \(skipped: no root\) \|/,
    )
  })

  test('comes with what is in the bounds beside the formulas', () => {
    const late = { ...outcome, unprepared: 2 }
    const slow = { ...outcome, stoodIn: 7 }
    const text = tableOf([rowOf(fault, [outcome, late, slow])], []).join('\n')
    expect(text).toContain(
      '- `kill-owner`, in 3 injections: B + R·Δ for each of 2 missed ownership transfers; 7 tokens that fallbacks admitted for a late owner.',
    )
    expect(tableOf([rowOf(fault, [outcome])], []).join()).not.toContain('Added')
  })
})
