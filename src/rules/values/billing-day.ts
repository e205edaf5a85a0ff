import { DAY_MS, MINUTE_MS } from './calendar-unit.ts'
import { daysInMonth, firstDayOf } from './months.ts'

/**
 * The start of a subscription, as one number that checks can carry. A time is in milliseconds since 1970,
 * in whole seconds. A date or a clock time without an offset belongs to the time zone of each limit: it
 * is the same number for UTC, plus `OF_ZONE`.
 */
export const OF_ZONE = 1

/** What billing systems and databases print: ISO 8601, also with a space for the `T`. Java adds the zone in brackets. */
const DATE_AND_TIME =
  /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)? ?(?:(?:(Z|UTC)|([+-])(\d\d)(?::?(\d\d))?)(?:\[[\w/+:-]{1,64}\])?)?)?$/i
/** Seconds or milliseconds since 1970. Eight digits would be a date without hyphens. */
const UNIX_TIME = /^(?:(\d{9,10})(?:\.\d+)?|(\d{9,10})\d{3})$/
/** Ten digits are left out, because they are also the seconds of the coming years. */
const JOINED_DIGITS =
  /^\s*((?:19|20)\d\d)([01]\d)([0-3]\d)(?:T?([0-2]\d)([0-5]\d)([0-5]\d)?(Z)?)?\s*$/

const FIRST_YEAR = 1971
const LAST_YEAR = 2286

const FORMS = 'write it like 2026-01-31 or 2026-01-31T09:30:00Z, or in seconds since 1970'

/** Undefined if the text is no date of these centuries. */
export function parseBillingDay(text: string): number | undefined {
  const trimmed = text.trim()
  const parts = DATE_AND_TIME.exec(trimmed)
  if (parts === null) {
    const unixTime = isMisread(trimmed) ? null : UNIX_TIME.exec(trimmed)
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

/** Whether the text is a time such as `202601170930`, which has the form of milliseconds in 1976, too. */
export function isMisread(text: string): boolean {
  const trimmed = text.trim()
  return trimmed.length === 12 && JOINED_DIGITS.test(trimmed)
}

/** Why a text is no billing day, and how to correct it. */
export function billingDayProblem(text: string): string {
  const trimmed = text.trim()
  const joined = JOINED_DIGITS.exec(trimmed)
  if (joined !== null) {
    const time = joined.slice(4, 7).filter(Boolean).join(':')
    const written = `${joined.slice(1, 4).join('-')}${time && `T${time}`}${joined[7] ?? ''}`
    const fix = parseBillingDay(written) === undefined ? FORMS : `write ${written}`
    return `its separators are missing: ${fix}`
  }
  if (/^-?\d+(?:\.\d+)?$/.test(trimmed))
    return `a number has 9 or 10 digits for seconds, or 12 or 13 for milliseconds: ${FORMS}`
  return DATE_AND_TIME.test(trimmed) ? rangeProblem(trimmed) : FORMS
}

function rangeProblem(text: string): string {
  const [year = 0, month = 0, day = 0] = text.slice(0, 10).split('-').map(Number)
  if (year < FIRST_YEAR || year > LAST_YEAR) return `give a year from ${FIRST_YEAR} to ${LAST_YEAR}`
  if (month < 1 || month > 12)
    return `there is no month ${month}: write the year, the month and then the day`
  const days = daysInMonth(year * 12 + month - 1)
  if (day < 1 || day > days) return `${text.slice(0, 7)} has ${days} days: give a day that exists`
  return 'its time or offset does not exist: give hours up to 23, and minutes and seconds up to 59'
}

/** Each check has a date to read. Groups of the pattern would make a string for each of its numbers. */
function twoDigitsAt(text: string, at: number): number {
  return 10 * (text.charCodeAt(at) - ZERO) + text.charCodeAt(at + 1) - ZERO
}

const ZERO = 48
