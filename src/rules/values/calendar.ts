import { Temporal } from 'temporal-polyfill'
import type { Calendar, CalendarUnit } from '../../core/limiter/policy.ts'
import { BILLING_UNITS, createBillingCalendar, isBillingUnit } from './billing-calendar.ts'
import {
  BILLING_PREFIX,
  CALENDAR_UNITS,
  type CalendarUnitName,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  parseCalendarName,
  UTC,
} from './calendar-unit.ts'
import { withDating } from './dating.ts'
import { OTHER_ZONES } from './other-zones.ts'

/**
 * The first spelling of each zone in use, by its name in lower case, of which there are a few hundred. An
 * import asks for the zone of each key's limits.
 */
const VALID_ZONES = new Map<string, string>()

/** The time zones that this machine knows, by their IANA names. */
export const timeZones = {
  has(name: string): boolean {
    // `Intl` also accepts an offset such as +02:00, which is no zone.
    if (!/^[A-Za-z][ -~]*$/.test(name)) return false
    // The first `DateTimeFormat` of a process takes 8 MB.
    if (name === UTC || VALID_ZONES.has(name.toLowerCase())) return true
    try {
      new Intl.DateTimeFormat('en', { timeZone: name })
    } catch {
      return false
    }
    VALID_ZONES.set(name.toLowerCase(), name)
    return true
  },
  get names(): readonly string[] {
    return [...new Set([UTC, ...Intl.supportedValuesOf('timeZone'), ...OTHER_ZONES])]
  },
}

/**
 * Divides time by the local clock: a day with a clock change has 23 or 25 hours. Hours and minutes
 * always have the same length and follow the standard time of the zone.
 */
export function createCalendar(unit: CalendarUnitName, timeZone: string): Calendar {
  const find = createUnitFinder(unit, timeZone)
  let current: CalendarUnit = { index: 0, startMs: 0, endMs: 0 }
  let other = current
  return withDating(unit, timeZone, {
    name: `${unit} ${timeZone}`,
    at(atMs) {
      // Most calls are for the same unit as the call before.
      if (atMs >= current.startMs && atMs < current.endMs) return current
      // A scan of a table asks for both ends of a time span in turn.
      const found = atMs >= other.startMs && atMs < other.endMs ? other : find(atMs)
      other = current
      current = found
      return current
    },
  })
}

/** The calendar with this name. Undefined if the unit or the time zone does not exist. */
export function calendarNamed(name: string): Calendar | undefined {
  const { unit: unitName, timeZone, hasBillingDay } = parseCalendarName(name)
  const unit = CALENDAR_UNITS.find((known) => known === unitName)
  if (unit === undefined || !timeZones.has(timeZone)) return undefined
  if (!hasBillingDay) return createCalendar(unit, timeZone)
  return isBillingUnit(unit) ? createBillingCalendar(unit, timeZone) : undefined
}

/** The names of all calendars. Other spellings of a zone, such as `us/pacific`, count once a limit has named them. */
export const calendarNames: Iterable<string> = {
  *[Symbol.iterator]() {
    for (const zone of new Set([...VALID_ZONES.values(), ...timeZones.names])) {
      for (const unit of CALENDAR_UNITS) yield `${unit} ${zone}`
      for (const unit in BILLING_UNITS) yield `${BILLING_PREFIX}${unit} ${zone}`
    }
  },
}

function createUnitFinder(
  unit: CalendarUnitName,
  timeZone: string,
): (atMs: number) => CalendarUnit {
  if (unit === 'minute') return fixedLengthUnits(MINUTE_MS, 0)
  if (unit === 'hour') return fixedLengthUnits(HOUR_MS, standardOffsetMs(timeZone))
  return (atMs) => {
    const date = localDate(atMs, timeZone)
    const firstDay = firstDayOf(unit, date)
    const startMs = startOfDayMs(firstDay, timeZone)
    const endMs = startOfDayMs(firstDay.add(UNIT_DURATIONS[unit]), timeZone)
    return { index: unitIndex(unit, firstDay), startMs, endMs }
  }
}

function fixedLengthUnits(unitMs: number, offsetMs: number): (atMs: number) => CalendarUnit {
  const phaseMs = ((offsetMs % unitMs) + unitMs) % unitMs
  return (atMs) => {
    const index = Math.floor((atMs + phaseMs) / unitMs)
    const startMs = index * unitMs - phaseMs
    return { index, startMs, endMs: startMs + unitMs }
  }
}

const UNIT_DURATIONS = {
  day: { days: 1 },
  week: { weeks: 1 },
  month: { months: 1 },
  year: { years: 1 },
} as const

type DateUnit = keyof typeof UNIT_DURATIONS

function firstDayOf(unit: DateUnit, date: Temporal.PlainDate): Temporal.PlainDate {
  switch (unit) {
    case 'day':
      return date
    case 'week':
      return date.subtract({ days: date.dayOfWeek - 1 })
    case 'month':
      return date.with({ day: 1 })
    case 'year':
      return date.with({ month: 1, day: 1 })
  }
}

/**
 * Number of the unit since the one with the first day of 1970. A day that the zone skipped also has
 * a number.
 */
function unitIndex(unit: DateUnit, first: Temporal.PlainDate): number {
  switch (unit) {
    case 'day':
      return daysSinceEpoch(first)
    case 'week':
      // 1970 started on a Thursday, so its first Monday was 5 January.
      return (daysSinceEpoch(first) + 3) / 7
    case 'month':
      return (first.year - 1970) * 12 + first.month - 1
    case 'year':
      return first.year - 1970
  }
}

function daysSinceEpoch(date: Temporal.PlainDate): number {
  return Date.UTC(date.year, date.month - 1, date.day) / DAY_MS
}

function localDate(atMs: number, timeZone: string): Temporal.PlainDate {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(atMs))
    .toZonedDateTimeISO(timeZone)
    .toPlainDate()
}

/** Midnight, or the first moment after it if clocks are set forward at midnight. */
function startOfDayMs(date: Temporal.PlainDate, timeZone: string): number {
  return date.toZonedDateTime(timeZone).epochMilliseconds
}

/** The smaller offset is standard time. Only the law of Ireland defines it the other way round. */
function standardOffsetMs(timeZone: string): number {
  const offsets = [1, 7].map(
    (month) =>
      Temporal.PlainDate.from({ year: 2024, month, day: 1 }).toZonedDateTime(timeZone)
        .offsetNanoseconds / 1_000_000,
  )
  return Math.min(...offsets)
}
