import { expect, test } from 'vitest'
import type { Counts } from '../../../../crdt/counts.ts'
import { incarnationAt, type NodeId } from '../../../../crdt/node-id.ts'
import { createLimit } from '../../../../src/core/limiter/limit.ts'
import { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { Calendar, LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { KeyCountsPacker, keysIn } from '../../../../src/core/limiter/restore/key-counts.ts'
import { LostProcesses } from '../../../../src/core/limiter/restore/lost-processes.ts'
import { rowLayout } from '../../../../src/core/limiter/store/row-layout.ts'
import { calendarNamed, calendarNames } from '../../../../src/rules/values/calendar.ts'
import { calendarWindowMs } from '../../../../src/rules/values/calendar-unit.ts'

const KEY = { hi: 1, lo: 2 }
const OPTIONS = {
  hashKey: KEY,
  keysMax: 100,
  gossipIntervalMs: 500,
  earlyFlushBurstShare: 0.1,
  aheadMsMax: 1_000,
  numbersMax: 5_000,
  actorsMax: 16,
  rulesMax: 16,
  levelNumbersMax: 100,
  createCalendar: calendarNamed,
  calendarNames,
}
/** The 1st is a Monday. */
const march = (day: number) => Date.UTC(2027, 2, day, 9)

/** Without dates, a calendar counts like that of release 0.5.0. */
function policyOf(name: string, hasDates = true): LimitPolicy {
  const dated = calendarNamed(name) as Calendar
  const calendar = hasDates ? dated : { name, at: dated.at }
  const rate = { count: 300, periodMs: calendarWindowMs(name) }
  return { rate, burst: 300, algorithm: { type: 'calendar-window', calendar } }
}

function limiterOf(node: string, policy: LimitPolicy): Limiter {
  const self = { node: node as NodeId, incarnation: incarnationAt(march(0), 0) }
  return new Limiter([{ name: 'api', limits: [policy] }], self, OPTIONS)
}

/** Uses 10 tokens on each given day, and returns the counts on the 10th. */
function countsOf(node: string, days: readonly number[], hasDates = true): Counts[] {
  const limiter = limiterOf(node, policyOf('month UTC', hasDates))
  for (const day of days) limiter.rule('api')?.decide(KEY, 10, march(day))
  return limiter.deltas.take(0, march(10))
}

function usedUnder(name: string, messages: readonly Counts[]): number | undefined {
  const limiter = limiterOf('reader', policyOf(name))
  for (const counts of messages) limiter.merge(counts, undefined, march(10))
  return limiter.rule('api')?.useOf(KEY, march(10))[0]
}

test('dates merge to the same result in any order, and repeatedly', () => {
  const copies = [
    [1, 9],
    [1, 9, 10],
    [1, 9, 10, 10],
  ].flatMap((days) => countsOf('a', days))
  for (const messages of [copies, copies.toReversed(), [...copies, ...copies]]) {
    expect(usedUnder('day UTC', messages)).toBe(20)
    expect(usedUnder('week UTC', messages)).toBe(30)
  }
})

test('a node that knows no dates takes only the counts', () => {
  const limiter = limiterOf('old', policyOf('month UTC', false))
  const [counts] = countsOf('a', [1, 10]) as [Counts]
  const result = limiter.merge(counts, undefined, march(10))
  expect(result).toEqual({ raised: 1, expired: 0, future: 0, foreign: 0, violations: 0 })
  expect(limiter.rule('api')?.useOf(KEY, march(10))).toEqual([20])
})

test('counts without dates stay in their month, and are not those of today', () => {
  const messages = countsOf('old', [-5, 1, 2], false)
  expect(usedUnder('month Europe/Berlin', messages)).toBe(20)
  expect(usedUnder('month America/New_York', messages)).toBe(20)
  expect(usedUnder('week UTC', messages)).toBe(0)
})

test('a restore adds up the dates of the lost processes', () => {
  const range = { fromMs: march(0), toMs: march(1) }
  const lost = new LostProcesses(range, { firstStartMs: march(10), runningSinceMs: [] }, OPTIONS)
  const restored: Counts[] = []
  const packer = new KeyCountsPacker(OPTIONS, (counts) => restored.push(counts))
  const backup = [countsOf('a', [1, 9]), countsOf('b', [2, 10]), countsOf('c', [10])]
  for (const key of keysIn(backup.flat())) packer.add(lost.summarise(key))
  packer.flush()
  expect(['day', 'week', 'month'].map((unit) => usedUnder(`${unit} UTC`, restored))).toEqual([
    20, 30, 50,
  ])
})

test.each([
  ['month UTC', false, 64],
  ['month UTC', true, 80],
  ['billing-month UTC', false, 200],
  ['billing-month UTC', true, 216],
])('a row of %s (shared: %s) has %i bytes', (name, isShared, bytes) => {
  const limit = createLimit(policyOf(name), OPTIONS.gossipIntervalMs, isShared)
  expect(8 * rowLayout([limit], isShared).rowDoubles).toBe(bytes)
})
