import { expect, test } from 'vitest'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import {
  limitsName,
  limitsOfName,
  ruleOfLimitsName,
} from '../../../../src/core/limiter/tables/limits-name.ts'
import { calendarNamed } from '../../../../src/rules/values/calendar.ts'

const rate = { count: 100, periodMs: 60_000 }
const calendar = calendarNamed('month Europe/Berlin')
if (calendar === undefined) throw new Error('this machine has no time zones')

test.each<readonly [string, LimitPolicy]>([
  ['t100/60000/500', { rate, burst: 500 }],
  [
    't9007199254740991/9007199254740991/1',
    { rate: { count: Number.MAX_SAFE_INTEGER, periodMs: Number.MAX_SAFE_INTEGER }, burst: 1 },
  ],
  ['l100/60000/5', { rate, burst: 5, algorithm: { type: 'leaky-bucket' } }],
  ['s100/60000/100', { rate, burst: 100, algorithm: { type: 'sliding-window' } }],
  ['c100/60000/100', { rate, burst: 100, algorithm: { type: 'concurrency' } }],
  ['a100/60000/100', { rate, burst: 100, algorithm: { type: 'fixed-window', opens: 'aligned' } }],
  ['f100/60000/100', { rate, burst: 100, algorithm: { type: 'fixed-window', opens: 'first-hit' } }],
  [
    'm100/60000/month Europe/Berlin',
    { rate, burst: 100, algorithm: { type: 'calendar-window', calendar } },
  ],
])('the name of a limit is %s, and gives the limit back', (text, limit) => {
  const name = limitsName('per-user', [limit, limit])
  expect(name).toBe(`per-user~${text};${text}`)
  expect(ruleOfLimitsName(name)).toBe('per-user')
  const parsed = limitsOfName(name, (wanted) => (wanted === calendar.name ? calendar : undefined))
  expect(parsed).toEqual([limit, limit])
})

test.each([
  'per-user',
  'per-user~',
  'per-user~x1/2/3',
  'per-user~t0/1000/1',
  'per-user~t1/1000/0',
  'per-user~t1/1000/4294967296',
  'per-user~t1/1000/1.5',
  'per-user~t9007199254740993/1000/1',
  'per-user~t1/1000/1;',
  'per-user~m1/1000/month Nowhere',
  `per-user~${Array.from({ length: 40 }, () => 't1/1000/1').join(';')}`,
])('%s contains no limits', (name) => {
  expect(limitsOfName(name, calendarNamed)).toBeUndefined()
})

test('the names of internal rules contain no limits', () => {
  expect(ruleOfLimitsName('~settled')).toBe('~settled')
})
