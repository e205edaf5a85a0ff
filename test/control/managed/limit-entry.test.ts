import { expect, test } from 'vitest'
import { entryText, type LimitEntry } from '../../../src/control/managed/limit-entry.ts'

const DAY = '2026-01-31T09:30+01:00'
const limits = [{ rate: '5/month' }]
const KEY = { rule: 'api', key: 'a[b]', limits }

test.each<[string, (billing_day: string) => LimitEntry]>([
  ['a key', (billing_day) => ({ ...KEY, billing_day })],
  ['a rule', (billing_day) => ({ name: 'api', limits, billing_day })],
  [
    'later limits',
    (billing_day) => ({
      ...KEY,
      expires: '2030-01-01T00:00:00Z',
      afterwards: [{ limits, billing_day }],
    }),
  ],
])('the billing day of %s is stored without the name of its zone', (_, entryWith) => {
  expect(JSON.parse(entryText(entryWith(`${DAY}[Europe/Berlin]`)))).toEqual(entryWith(DAY))
})
