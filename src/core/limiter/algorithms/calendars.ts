import { calendarId } from '../limit.ts'
import type { Calendar, LimitPolicy } from '../policy.ts'

/** Finds the calendars of limits that come with a check or from a peer. */
export interface CalendarSource {
  /** Creates the calendar with this name. */
  readonly createCalendar?: ((name: string) => Calendar | undefined) | undefined
  /** Names of the calendars that this node can recognise by their id in the counts of a peer. */
  readonly calendarNames?: Iterable<string> | undefined
}

/** The calendar with this name: that of a known limit, or a new one. */
export function findCalendar(
  name: string,
  known: Iterable<LimitPolicy>,
  { createCalendar }: CalendarSource,
): Calendar | undefined {
  for (const { algorithm } of known) {
    if (algorithm?.type === 'calendar-window' && algorithm.calendar.name === name) {
      return algorithm.calendar
    }
  }
  return createCalendar?.(name)
}

/** A limit with the calendar that has this id in counts. */
export function findCalendarPolicy(
  id: number,
  known: Iterable<LimitPolicy>,
  { createCalendar, calendarNames = [] }: CalendarSource,
): LimitPolicy | undefined {
  for (const policy of known) {
    const { algorithm } = policy
    if (algorithm?.type === 'calendar-window' && calendarId(algorithm.calendar) === id) {
      return policy
    }
  }
  for (const name of calendarNames) {
    const calendar = calendarId({ name }) === id ? createCalendar?.(name) : undefined
    if (calendar === undefined) continue
    // The period shows other limits how long these counts are kept.
    const { startMs, endMs } = calendar.at(0)
    const rate = { count: 1, periodMs: calendar.billing?.periodMs ?? endMs - startMs }
    return { rate, burst: 1, algorithm: { type: 'calendar-window', calendar } }
  }
  return undefined
}
