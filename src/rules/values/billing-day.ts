import { DAY_MS, MINUTE_MS } from './calendar-unit.ts'
import { daysInMonth, firstDayOf } from './months.ts'

/**
 * The start of a subscription, as one number that checks can carry. A time is in milliseconds since 1970,
 * in whole seconds. A date or a clock time without an offset belongs to the time zone of each limit: it
 * is the same number for UTC, plus `OF_ZONE`.
 */
export const OF_ZONE = 1

/** What billing systems and databases print: ISO 8601, also with a space for the `T`. */
const DATE_AND_TIME =
  /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)? ?(?:(Z|UTC)|([+-])(\d\d)(?::?(\d\d))?)?)?$/i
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
  const year = 100 * twoDigitsAt(trimmed, 0) + twoDigitsAt(trimmed, 2)
  const month = twoDigitsAt(trimmed, 5) - 1
  const day = twoDigitsAt(trimmed, 8)
  const hour = trimmed.length > 10 ? twoDigitsAt(trimmed, 11) : 0
  const minute = trimmed.length > 10 ? twoDigitsAt(trimmed, 14) : 0
  const second = trimmed[16] === ':' ? twoDigitsAt(trimmed, 17) : 0
  const offsetHours = Number(parts[3] ?? 0)
  const offsetMinutes = Number(parts[4] ?? 0)
  const isDate = year >= FIRST_YEAR && year <= LAST_YEAR && month >= 0 && month < 12 && day >= 1
  const isTime = Math.max(hour, offsetHours) < 24 && Math.max(minute, second, offsetMinutes) < 60
  const months = year * 12 + month
  if (!isDate || !isTime || day > daysInMonth(months)) return undefined
  const timeMs = ((hour * 60 + minute) * 60 + second) * 1_000
  const clockMs = (firstDayOf(months) + day - 1) * DAY_MS + timeMs
  if (parts[1] === undefined && parts[2] === undefined) return clockMs + OF_ZONE
  const offsetMs = (offsetHours * 60 + offsetMinutes) * MINUTE_MS
  return parts[2] === '-' ? clockMs + offsetMs : clockMs - offsetMs
}

/** Each check has a date to read. Groups of the pattern would make a string for each of its numbers. */
function twoDigitsAt(text: string, at: number): number {
  return 10 * (text.charCodeAt(at) - ZERO) + text.charCodeAt(at + 1) - ZERO
}

const ZERO = 48
