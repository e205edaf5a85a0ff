/** Weeks start on Monday (ISO 8601). */
export const CALENDAR_UNITS = ['minute', 'hour', 'day', 'week', 'month', 'year'] as const
export type CalendarUnitName = (typeof CALENDAR_UNITS)[number]

export const UTC = 'UTC'

/** Begins the name of a `Calendar` whose months or years follow the billing day of each key. */
export const BILLING_PREFIX = 'billing-'

/** Splits a name such as `month Europe/Berlin` or `billing-year UTC`. */
export function parseCalendarName(name: string) {
  const hasBillingDay = name.startsWith(BILLING_PREFIX)
  const [unit = '', timeZone = ''] = name
    .slice(hasBillingDay ? BILLING_PREFIX.length : 0)
    .split(' ')
  return { unit, timeZone, hasBillingDay }
}

export const MINUTE_MS = 60_000
export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
/** The additional length of a unit in which clocks are set back. */
const CLOCK_CHANGE_MS = HOUR_MS

/** Maximum number of days of each unit. */
const DAYS_MAX = { day: 1, week: 7, month: 31, year: 366 } as const

/** Maximum length of a unit in milliseconds. */
export function longestUnitMs(unit: CalendarUnitName, timeZone: string): number {
  if (unit === 'minute') return MINUTE_MS
  if (unit === 'hour') return HOUR_MS
  return DAYS_MAX[unit] * DAY_MS + (timeZone === UTC ? 0 : CLOCK_CHANGE_MS)
}

/**
 * The length of the window of a `Calendar` with this name, for people. Unlike `longestUnitMs`, which
 * nodes must agree on, it has no additional hour in zones without clock changes.
 */
export function calendarWindowMs(name: string): number {
  const { unit, timeZone } = parseCalendarName(name)
  return longestUnitMs(unit as CalendarUnitName, changesClocks(timeZone || UTC) ? timeZone : UTC)
}

/** Compares the offsets in all months, because some zones change their clocks for one month only. */
function changesClocks(timeZone: string): boolean {
  if (timeZone === UTC) return false
  const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' })
  const offsets = Array.from({ length: 12 }, (_, month) => {
    const parts = format.formatToParts(Date.UTC(2025, month, 15))
    return parts.find(({ type }) => type === 'timeZoneName')?.value
  })
  return new Set(offsets).size > 1
}
