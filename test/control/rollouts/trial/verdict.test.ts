import { describe, expect, test } from 'vitest'
import type { GroupCounts } from '../../../../src/control/rollouts/trial/group-counts.ts'
import { judge } from '../../../../src/control/rollouts/trial/verdict.ts'

const MINUTE_MS = 60_000
const ROLLOUT = { startMs: 1_000_000, observeMs: 30 * MINUTE_MS }
const END_MS = ROLLOUT.startMs + ROLLOUT.observeMs

function group(checks: number, problems: Partial<GroupCounts> = {}): GroupCounts {
  return { checks, refused: 0, failed: 0, slow: 0, ...problems }
}

function verdictAt(nowMs: number, canaries: GroupCounts, others: GroupCounts) {
  return judge(ROLLOUT, { canaries, others }, '30m', nowMs)
}

describe('a rollout is reverted as soon as', () => {
  test.each([
    ['refused', '5.0 % of the checks with the new limits were refused, and 2.0 % of the others'],
    [
      'failed',
      '5.0 % of the checks with the new limits were not decided by the owner of the key, and 2.0 % of the others',
    ],
    [
      'slow',
      '5.0 % of the checks with the new limits took longer than 10 ms, and 2.0 % of the others',
    ],
  ])('clearly more checks with the new limits are %s', (problem, why) => {
    const verdict = verdictAt(
      ROLLOUT.startMs + 1,
      group(1_000, { [problem]: 50 }),
      group(9_000, { [problem]: 180 }),
    )
    expect(verdict).toEqual({ state: 'reverted', why })
  })
})

test('a rollout is reverted if almost everything is refused, although few refusals of a key count', () => {
  const verdict = verdictAt(ROLLOUT.startMs + 1, group(71, { refused: 54 }), group(14_526))
  expect(verdict?.state).toBe('reverted')
})

describe('a rollout continues if', () => {
  test.each([
    ['refusals are exactly twice as frequent', group(1_000, { refused: 40 }), { refused: 180 }],
    ['the difference is less than a percentage point', group(10_000, { refused: 99 }), {}],
    ['there are few refusals', group(100, { refused: 19 }), {}],
    ['there are few checks', group(99, { slow: 99 }), {}],
  ])('%s', (_, canaries, others) => {
    expect(verdictAt(END_MS - 1, canaries, group(9_000, others))).toBeUndefined()
    expect(verdictAt(END_MS, canaries, group(9_000, others))).toMatchObject({ state: 'promoted' })
  })

  test('there are few checks of other keys', () => {
    const refused = group(1_000, { refused: 900 })
    expect(verdictAt(END_MS - 1, refused, group(99))).toBeUndefined()
  })
})

test('a rollout without enough checks to compare says so when it is promoted', () => {
  expect(verdictAt(END_MS, group(2), group(500))?.why).toBe(
    'after 30m, with too few checks to compare: 2 with the new limits, 500 others',
  )
})
