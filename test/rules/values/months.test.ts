import { expect, test } from 'vitest'
import { daysInMonth, firstDayOf, monthOf } from '../../../src/rules/values/months.ts'

const DAY_MS = 86_400_000

test('each month from 1960 to 2400 begins and ends as `Date` says', () => {
  const wrong: number[] = []
  for (let months = 1960 * 12; months < 2401 * 12; months++) {
    const [first, next] = [months, months + 1].map(
      (one) => Date.UTC(1960, one - 1960 * 12) / DAY_MS,
    ) as [number, number]
    const actual = [firstDayOf(months), daysInMonth(months), monthOf(first), monthOf(next - 1)]
    if (actual.join() !== [first, next - first, months, months].join()) wrong.push(months)
  }
  expect(wrong).toEqual([])
})
