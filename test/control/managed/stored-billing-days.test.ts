import { expect, test } from 'vitest'
import { entryAt } from '../../../src/control/managed/later-limits.ts'
import type { KeyEntry } from '../../../src/control/managed/limit-entry.ts'
import {
  storedJson,
  withValidBillingDays,
} from '../../../src/control/managed/stored-billing-days.ts'
import { parseBillingDay } from '../../../src/rules/values/billing-day.ts'

const limits = [{ rate: '5/month' }]
const ENTRY = { rule: 'api', key: 'acme-*', limits, expires: '2026-04-01T00:00:00Z' }
const read = (entry: object) => withValidBillingDays(entry) as KeyEntry

test.for(['202601170930', ' 202601170930 '])('"%s" keeps the time that it has meant', (day) => {
  const { billing_day: time = '' } = read({ ...ENTRY, billing_day: day })
  expect(time).toBe('1976-06-02T22:06:10.930Z')
  expect(parseBillingDay(time)).toBe(202_601_170_000)
})

test.for(['2026-01-17', '1769851800', '1769851800000', '999999999000', '{descriptor.since}'])(
  '%s stays as it is',
  (day) => {
    const entry = { ...ENTRY, billing_day: day }
    expect(read(entry)).toBe(entry)
  },
)

test('the JSON for the hash is the stored one, also when later limits apply', () => {
  const afterwards = [
    { limits, expires: '2026-05-01T00:00:00Z', billing_day: '202601170931' },
    { limits, billing_day: '2026-01-17' },
  ]
  const stored = { ...ENTRY, billing_day: '202601170930', afterwards }
  expect(JSON.stringify(read(stored))).not.toContain('2026011709')
  for (const month of [2, 3, 4]) {
    const nowMs = Date.UTC(2026, month, 15)
    expect(storedJson(entryAt(read(stored), nowMs))).toBe(JSON.stringify(entryAt(stored, nowMs)))
  }
})
