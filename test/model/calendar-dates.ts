import { calendarUnitEndMs } from './calendar-unit.ts'
import { type Limit, rateOf } from './limit.ts'
import type { Use } from './usage-log.ts'

/** For each unit of the calendar, the shortest period for which its usage is exact: see decision 9 in docs/internals. */
const EXACT_UNITS: Readonly<Record<string, { readonly unit: string; readonly ms: number }>> = {
  hour: { unit: 'minute', ms: 60_000 },
  day: { unit: 'minute', ms: 60_000 },
  week: { unit: 'hour', ms: 3_600_000 },
  month: { unit: 'day', ms: 86_400_000 },
}

export function isCalendar({ algorithm }: Limit): boolean {
  return algorithm === 'calendar-window'
}

/**
 * The lowest estimate of former uses for a limit that refills within `refillMs`, where it knows them only
 * from the `calendarsOf` a use. For example, a day knows the tokens in the minute of its last use. A window
 * of 4 s may miss those of the minute before, and a refund of them may cancel later tokens in their place.
 */
export function lowestEstimate(
  uses: readonly Use[],
  refillMs: number,
  calendarsOf: (use: Use) => readonly Limit[],
): readonly Use[] {
  const last = uses.findLast(({ tokens }) => tokens.max > 0)
  if (last === undefined) return uses
  const isInEarlierUnit = (use: Use, calendar: Limit) => {
    const exact = EXACT_UNITS[rateOf(calendar).per]
    if (exact === undefined || refillMs > exact.ms) return false
    return calendarUnitEndMs(exact.unit, calendar.timezone ?? 'UTC', use.atMs.min) <= last.atMs.max
  }
  const kept = uses.filter((use) => !calendarsOf(use).some((one) => isInEarlierUnit(use, one)))
  if (kept.length === uses.length) return uses
  const isMoved = (use: Use) => use.tokens.min < 0 && use.id < last.id
  const refunds = kept.filter(isMoved).map((use) => ({ ...use, atMs: last.atMs }))
  return kept.flatMap((use) => (use === last ? [use, ...refunds] : isMoved(use) ? [] : [use]))
}
