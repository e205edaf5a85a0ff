import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { CALENDAR_UNITS } from '../../../src/rules/values/calendar-unit.ts'
import { UNIT_MS } from '../../../src/rules/values/duration.ts'
import { parseRate, renderRate } from '../../../src/rules/values/rate.ts'
import { processorMs } from '../../support/processor-time.ts'

function errorIn(text: string): string {
  const parsed = parseRate(text)
  return 'code' in parsed ? parsed.message : ''
}

describe('a rate', () => {
  it.each([
    ['100/s', 100, 1_000],
    ['5000/10s', 5_000, 10_000],
    ['7/m', 7, 60_000],
    ['30/h', 30, 3_600_000],
    ['100000/d', 100_000, 86_400_000],
    ['1/250ms', 1, 250],
  ])('%s is %i tokens in %i ms', (text, count, periodMs) => {
    expect(parseRate(text)).toEqual({ count, periodMs })
    expect(renderRate({ count, periodMs })).toBe(text)
  })

  it.each(CALENDAR_UNITS)('can use the calendar unit %s', (unit) => {
    expect(parseRate(`1000/${unit}`)).toEqual({ count: 1_000, unit })
  })

  it('is the same after rendering and parsing', async () => {
    const rate = fc.record({
      count: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
      periodMs: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
    })
    await fc.assert(
      fc.property(rate, (value) => {
        expect(parseRate(renderRate(value))).toEqual(value)
      }),
    )
  })

  it.each([
    '',
    '/',
    '5',
    '5/',
    '/s',
    '-5/s',
    '+5/s',
    '05/s',
    '5/s ',
    '5/S',
    '5/s/s',
    '٥/s',
    '1e3/s',
    '0x5/s',
  ])('%j is rejected with a message', (text) => {
    expect(errorIn(text)).toMatch(/^rate ".*" /)
  })
})

describe('a rate in another notation', () => {
  it.each([
    ['5/months', '5/month'],
    ['5/w', '5/week'],
    ['5/S', '5/s'],
    ['5/10H', '5/10h'],
    ['5/Day', '5/day'],
    ['5/secnd', '5/s'],
    ['5/mon', '5/month'],
    ['100/hr', '100/h'],
    ['100/1hour', '100/h'],
    ['100/2hours', '100/2h'],
    ['100/10minutes', '100/10m'],
    ['5/10day', '5/10d'],
    ['5/2weeks', '5/14d'],
    ['5/2months', '5/60d'],
    ['5 per 2 weeks', '5/14d'],
    ['5 / s', '5/s'],
    [' 5/s ', '5/s'],
    ['5\u00a0/\u00a0s', '5/s'],
    ['5／s', '5/s'],
    ['05/s', '5/s'],
    ['10r/m', '10/m'],
    ['100-H', '100/h'],
    ['5 per minute', '5/m'],
    ['5 per 10 seconds', '5/10s'],
    ['5 requests per second', '5/s'],
    ['5 a minute', '5/m'],
    ['5 every 30 minutes', '5/30m'],
    ['100rps', '100/s'],
    ['100 RPM', '100/m'],
    ['100/1m30s', '100/90s'],
    ['100/1m0s', '100/m'],
    ['100/1.5h', '100/90m'],
    ['1_000/s', '1000/s'],
    ['1,000/s', '1000/s'],
    ['1 000/s', '1000/s'],
    ["1'000/s", '1000/s'],
    ['1,000,000/d', '1000000/d'],
    ['1.000.000/d', '1000000/d'],
    ['10k/m', '10000/m'],
    ['1.5M/day', '1500000/d'],
    ['0.5/s', '1/2s'],
    ['1.5/s', '3/2s'],
    ['2,5/m', '5/2m'],
    ['0.5/month', '1/60d'],
  ])('%j has an error that gives the right form %s', (text, fix) => {
    expect(errorIn(text)).toBe(`rate ${JSON.stringify(text)} is not valid: write ${fix}`)
    expect(parseRate(fix)).not.toHaveProperty('code')
  })

  it.each([
    ['5/fortnight', 'known: ms, s, m, h, d, minute, hour, day, week, month, year'],
    ['5/bimonth', 'has the unknown unit "bimonth"'],
    ['5/microsecond', 'has the unknown unit "microsecond"'],
    ['5/0s', 'has an empty period'],
    ['100', 'has no period'],
    ['100/60', 'has a period without a unit: for seconds, write 100/60s'],
    ['1000/M', 'is ambiguous: write 1000/m for minutes, or 1000/month for months'],
    ['1k per M', 'write 1000/m for minutes, or 1000/month for months'],
    ['1000/2M', 'write 1000/2m for minutes, or 1000/60d for months'],
    ['10/s, 1000/M', 'is not valid: write a rate such as'],
    ['60 RPM', 'is not valid: write 60/m'],
    ['60/1H30M', 'is not valid: write 60/90m'],
    ['1.250/s', 'write 1250/s or 5/4s'],
    ['100/s, 1000/h', 'write each as a limit of its own: [{"rate":"100/s"},{"rate":"1000/h"}]'],
    ['10/second; 100 per hour', '[{"rate":"10/s"},{"rate":"100/h"}]'],
    ['10r/s burst=20', 'write 10/s, and the burst separately'],
    ['Unlimited', 'for no limit, write limits: unlimited'],
  ])('%j has an error that names the cause', (text, cause) => {
    expect(errorIn(text)).toContain(cause)
  })
})

it('another notation has an error with the same rate in a valid form, however it is written', async () => {
  const words = { s: 'Seconds', m: 'min', h: 'hours', d: 'days' }
  const written = fc.record({
    count: fc.integer({ min: 1, max: 1_000_000 }),
    periods: fc.integer({ min: 2, max: 1_000 }),
    unit: fc.constantFrom('s', 'm', 'h', 'd'),
    between: fc.constantFrom('/', ' / ', ' per ', ' requests per '),
  })
  await fc.assert(
    fc.property(written, ({ count, periods, unit, between }) => {
      const text = `${count.toLocaleString('en')}${between}${periods} ${words[unit]}`
      const [, fix = ''] = / write (.*)$/.exec(errorIn(text)) ?? []
      expect(parseRate(fix)).toEqual({ count, periodMs: periods * UNIT_MS[unit] })
    }),
  )
})

it('a very long rate has an error soon', async () => {
  const ms = await processorMs(() => {
    expect(errorIn(`1${' '.repeat(200_000)}`)).toContain('is not valid')
  })
  expect(ms).toBeLessThan(1_000)
})
