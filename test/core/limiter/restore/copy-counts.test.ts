import { expect, test } from 'vitest'
import { incarnationAt } from '../../../../crdt/node-id.ts'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { copyInSteps } from '../../../../src/core/limiter/restore/copy-counts.ts'
import { createCalendar } from '../../../../src/rules/values/calendar.ts'
import { check, limiterOf, NOW_MS } from '../../../support/core/limiters.ts'
import { limitBy, ruleOf, SLIDING } from '../../../support/core/policies.ts'

const DAY_MS = 86_400_000
const PER_MINUTE = limitBy(SLIDING, 100, 60_000)
const calendar = createCalendar('month', 'UTC')
const PER_MONTH = limitBy({ type: 'calendar-window', calendar }, 100, 31 * DAY_MS)
const FEBRUARY_MS = Date.UTC(2027, 1)

/** A run that has started at `startMs` with a clock that is wrong by `errorMs`, and its successor. */
function twoRuns(limit: LimitPolicy, startMs: number, errorMs: number) {
  const time = { nowMs: startMs }
  const runOf = (offsetMs: number, random: number) => {
    const incarnation = incarnationAt(startMs + offsetMs, random)
    const limiter = limiterOf([ruleOf(limit)], 'n1', { incarnation, keysMax: 4_096 })
    const nowMs = () => time.nowMs + offsetMs
    const take = (key: string, cost: number) => check(limiter, cost, nowMs(), key).remaining
    return { limiter, nowMs, take }
  }
  return { time, from: runOf(errorMs, 1), to: runOf(0, 2) }
}

test.each([0, 11_000, 90_000, 365 * DAY_MS, -30 * DAY_MS])(
  'each count is copied once while checks go on, with a clock that is wrong by %i ms',
  (errorMs) => {
    const { time, from, to } = twoRuns(PER_MINUTE, NOW_MS, errorMs)
    const keys = Array.from({ length: 2_000 }, (_, at) => `key-${at}`)
    for (const key of keys) from.take(key, 10)
    time.nowMs += 40_000
    let steps = 0
    for (const _ of copyInSteps(from, to)) {
      time.nowMs += 700
      keys.push(`new-${steps++}`)
      for (const key of ['key-0', 'key-1999', keys.at(-1) as string]) from.take(key, 1)
    }
    expect(steps).toBeGreaterThan(4)
    expect(keys.map((key) => to.take(key, 0))).toEqual(keys.map((key) => from.take(key, 0)))
  },
)

test.each([
  ['counts if the run has begun in the present month', FEBRUARY_MS + 1_000, 40],
  ['ends with the month in which the run has begun', FEBRUARY_MS - DAY_MS, 100],
])('the use of a quota under a clock that is still in the former month %s', (_, startMs, left) => {
  const { time, from, to } = twoRuns(PER_MONTH, startMs, -2 * DAY_MS)
  from.take('key', 60)
  time.nowMs = FEBRUARY_MS + 5_000
  Array.from(copyInSteps(from, to))
  expect(to.take('key', 0)).toBe(left)
})
