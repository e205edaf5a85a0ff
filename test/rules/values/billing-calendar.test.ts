import * as fc from 'fast-check'
import { Temporal } from 'temporal-polyfill'
import { describe, expect, test } from 'vitest'
import {
  type BillingUnit,
  createBillingCalendar,
} from '../../../src/rules/values/billing-calendar.ts'
import { parseBillingDay } from '../../../src/rules/values/billing-day.ts'
import { calendarNamed, calendarNames } from '../../../src/rules/values/calendar.ts'

function renewals(unit: BillingUnit, zone: string, since: string, count: number): string[] {
  const { billing } = createBillingCalendar(unit, zone)
  const day = parseBillingDay(since)
  let atMs = Date.parse(since.slice(0, 10)) + 2 * 86_400_000
  return Array.from({ length: count }, () => {
    atMs = billing?.periodAt(day, atMs).endMs ?? 0
    return new Date(atMs).toISOString().slice(0, 16)
  })
}

describe('the periods of a billing day', () => {
  test('a month without the day renews on its last day, and the next one on the day again', () => {
    expect(renewals('month', 'UTC', '2027-01-31T09:30:00Z', 4)).toEqual([
      '2027-02-28T09:30',
      '2027-03-31T09:30',
      '2027-04-30T09:30',
      '2027-05-31T09:30',
    ])
  })

  test('an anchor of Stripe keeps its day only in UTC, and the 30th is not the end of each month', () => {
    const anchor = '2026-03-01T00:00:00Z'
    expect(renewals('month', 'UTC', anchor, 1)).toEqual(['2026-04-01T00:00'])
    expect(renewals('month', 'America/New_York', anchor, 1)).toEqual(['2026-03-28T23:00'])
    expect(renewals('month', 'UTC', '2026-04-30', 1)).toEqual(['2026-05-30T00:00'])
  })

  test('a year that has begun on 29 February renews on the 28th, except in leap years', () => {
    const days = renewals('year', 'UTC', '2024-02-29', 4).map((time) => time.slice(0, 10))
    expect(days).toEqual(['2025-02-28', '2026-02-28', '2027-02-28', '2028-02-29'])
  })

  test('a date begins at midnight in the zone of the limit, also in summer', () => {
    expect(renewals('month', 'Europe/Berlin', '2027-02-15', 2)).toEqual([
      '2027-03-14T23:00',
      '2027-04-14T22:00',
    ])
  })

  test('a clock time that the zone skips renews an hour later', () => {
    expect(renewals('month', 'Europe/Berlin', '2027-02-28 02:30', 2)).toEqual([
      '2027-03-28T01:30',
      '2027-04-28T00:30',
    ])
  })

  test('equal those that Temporal calculates, in any zone', async () => {
    const zones = [
      'UTC',
      'Europe/Berlin',
      'America/Santiago',
      'Australia/Lord_Howe',
      'Asia/Kolkata',
    ]
    const seconds = fc.integer({ min: Date.UTC(2015, 0) / 1_000, max: Date.UTC(2035, 0) / 1_000 })
    const units = fc.constantFrom<BillingUnit>('month', 'year')
    await fc.assert(
      fc.property(fc.constantFrom(...zones), units, seconds, seconds, (zone, unit, since, at) => {
        const first = Temporal.Instant.fromEpochMilliseconds(since * 1_000).toZonedDateTimeISO(zone)
        const startOf = (periods: number) =>
          first
            .toPlainDateTime()
            .add({ [`${unit}s`]: periods })
            .toZonedDateTime(zone).epochMilliseconds
        let periods = Math.floor((at - since) / (unit === 'month' ? 2_629_746 : 31_556_952)) - 1
        while (startOf(periods + 1) <= at * 1_000) periods += 1
        const { billing } = createBillingCalendar(unit, zone)
        expect(billing?.periodAt(parseBillingDay(`${since}`), at * 1_000)).toEqual({
          startMs: startOf(periods),
          endMs: startOf(periods + 1),
        })
      }),
    )
  })

  test('a node finds their calendar by its name, which release 0.4.0 takes for no other calendar', () => {
    const { name } = createBillingCalendar('year', 'Europe/Berlin')
    expect(name).toBe('billing-year Europe/Berlin')
    expect([...calendarNames]).toContain(name)
    expect(calendarNamed(name)?.billing?.unitMs).toBe(24 * 86_400_000)
    expect(calendarNamed('billing-day UTC')).toBeUndefined()
  })
})

describe('parseBillingDay', () => {
  test.each([
    ['JavaScript', '2026-01-31T09:30:00.123Z'],
    ['Python', '2026-01-31 09:30:00.123456+00:00'],
    ['PostgreSQL', '2026-01-31 10:30:00+01'],
    ['Ruby', '2026-01-31 04:30:00 -0500'],
    ['ZonedDateTime', '2026-01-31T10:30+01:00[Europe/Berlin]'],
    ['ZonedDateTime in UTC', '2026-01-31T09:30:00.123456789Z[Etc/UTC]'],
    ['BigQuery', '2026-01-31 09:30:00 UTC'],
    ['a person', ' 2026-01-31t09:30z '],
    ['Stripe', '1769851800'],
    ['time.time()', '1769851800.25'],
    ['Date.now()', '1769851800123'],
  ])('reads a time as %s writes it', (_, text) => {
    expect(parseBillingDay(text)).toBe(Date.UTC(2026, 0, 31, 9, 30))
  })

  test.each([
    '2026-02-30',
    '2026-13-01',
    '2026-01-31T24:00:00Z',
    '2026-01-31T10:30[Europe/Berlin]',
    '31.01.2026',
    '01/02/2026',
    '20260131',
    '31',
    '0000000000',
    '0001-01-01T00:00:00Z',
    'None',
    'undefined',
  ])('refuses %s', (text) => {
    expect(parseBillingDay(text)).toBeUndefined()
  })
})

test.each(['US/Pacific', 'Etc/GMT+9', 'CET'])(
  'a node recognises the counts of a quota in %s although none of its rules names that zone',
  (zone) => expect([...calendarNames]).toContain(`month ${zone}`),
)
