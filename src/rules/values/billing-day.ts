import { MINUTE_MS } from './calendar-unit.ts'

/**
 * The start of a subscription, as one number that checks can carry. A time is in milliseconds since 1970,
 * in whole seconds. A date or a clock time without an offset belongs to the time zone of each limit: it
 * is the same number for UTC, plus `OF_ZONE`.
 */
export const OF_ZONE = 1

/** What billing systems and databases print: ISO 8601, also with a space for the `T`. */
const DATE_AND_TIME =
  /^(\d{4})-(\d\d)-(\d\d)(?:[T ](\d\d):(\d\d)(?::(\d\d)(?:[.,]\d{1,9})?)? ?(?:(Z|UTC)|([+-])(\d\d)(?::?(\d\d))?)?)?$/i
/** Seconds or milliseconds since 1970. Eight digits would be a date without hyphens. */
const UNIX_TIME = /^(?:(\d{9,10})(?:\.\d+)?|(\d{9,10})\d{3})$/

const FIRST_YEAR = 1971
const LAST_YEAR = 2286

/** How to write a billing day, for errors. */
export const BILLING_DAY_FORMS =
  'write it like 2026-01-31 or 2026-01-31T09:30:00Z, or in seconds since 1970'

/** Undefined if the text is no date of these centuries. */
export function parseBillingDay(text: string): number | undefined {
  const trimmed = text.trim()
  const parts = DATE_AND_TIME.exec(trimmed)
  if (parts === null) {
    const unixTime = UNIX_TIME.exec(trimmed)
    return (unixTime && Number(unixTime[1] ?? unixTime[2]) * 1_000) || undefined
  }
  const [year, month, day] = [Number(parts[1]), Number(parts[2]) - 1, Number(parts[3])]
  const [hour, minute, second] = [
    Number(parts[4] ?? 0),
    Number(parts[5] ?? 0),
    Number(parts[6] ?? 0),
  ]
  const [offsetHours, offsetMinutes] = [Number(parts[9] ?? 0), Number(parts[10] ?? 0)]
  const isDate = year >= FIRST_YEAR && year <= LAST_YEAR && month >= 0 && month < 12 && day >= 1
  const isTime = Math.max(hour, offsetHours) < 24 && Math.max(minute, second, offsetMinutes) < 60
  if (!isDate || !isTime || day > daysInMonth(year * 12 + month)) return undefined
  const clockMs = Date.UTC(year, month, day, hour, minute, second)
  if (parts[7] === undefined && parts[8] === undefined) return clockMs + OF_ZONE
  const offsetMs = (offsetHours * 60 + offsetMinutes) * MINUTE_MS
  return parts[8] === '-' ? clockMs + offsetMs : clockMs - offsetMs
}

const DAYS_IN_MONTH = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]

/** `months`: since January of the year 0. */
export function daysInMonth(months: number): number {
  const year = Math.floor(months / 12)
  const isLeapYear = year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0)
  return months % 12 === 1 && isLeapYear ? 29 : (DAYS_IN_MONTH[months % 12] as number)
}
