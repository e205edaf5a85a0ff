import { type Mistake, quote } from '../../base/documents/diagnostic.ts'
import type { Rate } from '../../core/limiter/policy.ts'
import { CALENDAR_UNITS, type CalendarUnitName } from './calendar-unit.ts'
import { renderPeriod, UNIT_MS } from './duration.ts'
import { describeRateMistake } from './rate-correction.ts'

/**
 * `100/s`, `5000/10s`, `1000/month`: a count and a period. The period is a time unit with an
 * optional number, or a calendar unit. A count of 0 blocks.
 */
export const RATE_PATTERN = `^(0|[1-9][0-9]*)/(?:([1-9][0-9]*)?(${Object.keys(UNIT_MS).join('|')})|(${CALENDAR_UNITS.join('|')}))$`

/** A count for each calendar unit. */
export interface CalendarRate {
  readonly count: number
  readonly unit: CalendarUnitName
}

/** Maximum count and period in milliseconds: both must be exact as numbers. */
export const RATE_NUMBER_MAX = Number.MAX_SAFE_INTEGER

const RATE_REGEX = new RegExp(RATE_PATTERN)

/** Returns the rate, or what is wrong with the text. */
export function parseRate(text: string): Rate | CalendarRate | Mistake {
  const match = RATE_REGEX.exec(text)
  if (match === null) {
    return { code: 'rate_malformed', message: `rate ${quote(text)} ${describeRateMistake(text)}` }
  }
  const [, count, periods = '1', unit, calendarUnit] = match
  if (calendarUnit !== undefined) {
    const rate = { count: Number(count), unit: calendarUnit as CalendarUnitName }
    return rateRangeError({ count: rate.count, periodMs: 1 }) ?? rate
  }
  const rate = {
    count: Number(count),
    periodMs: Number(periods) * UNIT_MS[unit as keyof typeof UNIT_MS],
  }
  return rateRangeError(rate) ?? rate
}

/**
 * Returns what is wrong with a rate in numbers. Returns undefined if calculations with it are
 * exact.
 */
export function rateRangeError(rate: Rate): Mistake | undefined {
  const code = 'rate_too_large'
  if (rate.count > RATE_NUMBER_MAX) {
    return { code, message: `the count is above ${RATE_NUMBER_MAX}: lower it` }
  }
  if (rate.periodMs > RATE_NUMBER_MAX) {
    return { code, message: `the period is above ${RATE_NUMBER_MAX} ms: shorten it` }
  }
  return undefined
}

/** Renders a rate in its largest unit: `7/m`, `5000/10s`. */
export function renderRate({ count, periodMs }: Rate): string {
  return `${count}/${renderPeriod(periodMs)}`
}
