import { expect, test } from 'vitest'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { uncountedAnswer } from '../../../src/runtime/checks/rule-evaluator.ts'
import { createMetrics } from '../../../src/telemetry/metrics/metrics.ts'
import { RECENT_SECONDS_MAX } from '../../../src/telemetry/metrics/recent-answers.ts'

const EXACT = { allowed: true, consistency: 'exact', overshootBound: 0 } as const
const FALLBACK = { allowed: false, consistency: 'degraded', overshootBound: 7 } as const
const SPLIT = { allowed: true, consistency: 'partitioned', overshootBound: 3 } as const

function counting() {
  const { checks } = createMetrics({ book: { definitions: [], coreRules: [], version: '' } })
  const count = (outcome: Partial<RuleAnswer>) =>
    checks.countAnswer({ ...uncountedAnswer('n1', '', 'no_rule'), ...outcome })
  return { recent: checks.recentAnswers, count, checks }
}

test('answers are counted by second, and the present second is not shown yet', () => {
  const { recent, count } = counting()
  recent.tick(10_000)
  count(EXACT)
  count({ ...FALLBACK, rule: 'quota' })
  recent.tick(10_990)
  count({ ...SPLIT, rule: 'api' })
  recent.tick(11_000)
  count(EXACT)
  expect(recent.last(2)).toEqual({
    lastSecond: 10,
    answers: [0, 3],
    refused: [0, 1],
    degraded: [0, 1],
    partitioned: [0, 1],
    overshootBound: [0, 7],
    overshootRule: ['', 'quota'],
    bounded: [0, 0],
    atOnce: [0, 0],
  })
})

test('the bound of a check of several rules has the name of the rule that states it', () => {
  const { recent, count } = counting()
  const each = [uncountedAnswer('n1', 'api', 'no_rule'), uncountedAnswer('n1', 'quota', 'no_rule')]
  Object.assign(each[1] ?? {}, SPLIT)
  count({ ...SPLIT, rule: 'api', each })
  expect(recent.present).toMatchObject({ overshootBound: 3, overshootRule: 'quota' })
})

test('seconds without a tick are empty', () => {
  const { recent, count } = counting()
  recent.tick(10_000)
  count(EXACT)
  recent.tick(14_000)
  expect(recent.last(5).answers).toEqual([0, 1, 0, 0, 0])
})

test('old seconds are forgotten', () => {
  const { recent, count } = counting()
  recent.tick(10_000)
  count(EXACT)
  recent.tick(10_000 + RECENT_SECONDS_MAX * 1_000)
  const { answers } = recent.last(1_000_000)
  expect(answers).toHaveLength(RECENT_SECONDS_MAX - 1)
  expect(Math.max(...answers)).toBe(0)
})

test('a clock that is set back does not change what was counted', () => {
  const { recent, count } = counting()
  recent.tick(10_000)
  count(EXACT)
  recent.tick(4_000)
  recent.tick(11_000)
  expect(recent.last(1)).toMatchObject({ lastSecond: 10, answers: [1] })
})

test('checks to which no limit applies count as exact', () => {
  const { recent, checks } = counting()
  recent.tick(10_000)
  checks.countUnlimited()
  recent.tick(11_000)
  expect(recent.last(1)).toMatchObject({ answers: [1], degraded: [0], partitioned: [0] })
})

test.each([
  ['at_once', 'n2', 1],
  ['cache', 'n2', 1],
  ['owner', 'n1', 1],
  ['owner', 'n2', 0],
] as const)(
  'a bounded answer by %s for a key of %s counts %i at once',
  (decidedBy, owner, atOnce) => {
    const { recent, count } = counting()
    count({ consistency: 'bounded', overshootBound: 2, decidedBy, owner })
    expect(recent.present).toMatchObject({ bounded: 1, atOnce, overshootBound: 2, degraded: 0 })
  },
)
