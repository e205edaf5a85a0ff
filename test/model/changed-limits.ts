import { isCalendar, lowestEstimate } from './calendar-dates.ts'
import { burstOf, isBucket, isSameLimit, type Limit, rateOf } from './limit.ts'
import { appliedTo, type History, type Period, type Reading, type Use } from './usage-log.ts'

/** The shortest length of each unit of the calendar. */
const DAYS: Readonly<Record<string, number>> = {
  minute: 1 / 1_440,
  hour: 1 / 24,
  day: 23 / 24,
  week: 7,
  month: 28,
  year: 365,
}

/** The time in which a limit returns all its tokens. */
function refillMs(limit: Limit): number {
  const { count, periodMs, per } = rateOf(limit)
  if (periodMs === 0) return (DAYS[per] ?? 0) * 86_400_000
  return isBucket(limit) ? (burstOf(limit) * periodMs) / count : periodMs
}

function memoryMs(limit: Limit): number {
  return refillMs(limit) * (isBucket(limit) ? 2 : 1)
}

/** By which time use may count later than it happened: a whole window, if it is aligned. */
function slicesMs(limits: readonly Limit[]): readonly number[] {
  return limits.map((limit) => {
    const { algorithm = 'token-bucket', opens } = limit
    const isAligned = /^(fixed|calendar)/.test(algorithm) && opens === undefined
    return refillMs(limit) / (isAligned ? 1 : 4)
  })
}

/**
 * The uses as a limit may see them that did not apply from the beginning. Nodes store usage in slices
 * of time, so earlier uses may count up to a slice later than they happened, and those that the
 * limits before have forgotten may be missing. If no former limit is of the same kind and remembers
 * long enough, the slices may be those of the rule's limits.
 */
export function usesFor(
  limit: Limit,
  { uses, periods, ofRule }: History,
  reading: Reading,
  nowMs: number,
): readonly Use[] {
  const applies = ({ limits }: Period) => limits.some((other) => isSameLimit(other, limit))
  const since = periods.findLastIndex((period) => !applies(period)) + 1
  const begin = periods[since]
  if (since === 0 || begin === undefined) return uses
  const former = periods.slice(0, since).flatMap((period) => period.limits)
  const isKnown = former.some(
    (other) => isBucket(other) === isBucket(limit) && memoryMs(other) >= refillMs(limit),
  )
  const lateMs = Math.max(...slicesMs([limit, ...former, ...(isKnown ? [] : ofRule)]))
  const [firstRequestMs = nowMs] = periods.slice(since).flatMap((one) => one.firstRequestMs ?? [])
  const isOldestFirst = reading.isStrict && !former.every(isBucket)
  const isLowest = reading.memory === 1 && !reading.isLate
  const hasLostLevel = isBucket(limit) && !periods[since - 1]?.limits.some(isBucket)
  const known = isLowest ? withCalendarEstimate(limit, uses, ofRule, begin.fromMs.min) : uses
  return (isOldestFirst ? cancelOldest(known, begin.fromMs.min) : known).flatMap((use) => {
    if (use.atMs.min >= begin.fromMs.min) return [use]
    if (isForgotten(use, former, reading, nowMs)) return []
    if (reading.isLate && hasLostLevel && isAdmissionOf(limit, use))
      return [lateAdmission(use, limit, nowMs)]
    const { min, max } = use.atMs
    const atMs = reading.isLate ? { min, max: Math.min(max + lateMs, nowMs) } : use.atMs
    const { tokensElsewhere } = use
    if (!isBucket(limit) || use.debt === undefined)
      return [{ ...use, tokens: tokensElsewhere, atMs }]
    const debt = { ...use.debt, min: unpaid(use, periods.slice(0, since), firstRequestMs) }
    return [
      { ...use, tokens: { ...tokensElsewhere, min: tokensElsewhere.min + debt.min }, debt, atMs },
    ]
  })
}

function isAdmissionOf(limit: Limit, use: Use): boolean {
  return appliedTo(use, limit) && !use.isForced && use.tokens.min > 0
}

/**
 * A bucket that returns after windows gets its level from its own counts. Each token counts at the end
 * of its slice, so the level can be a little above the burst.
 */
function lateAdmission(use: Use, limit: Limit, nowMs: number): Use {
  const max = Math.min(use.atMs.max + Math.max(...slicesMs([limit])), nowMs)
  return { ...use, atMs: { ...use.atMs, max }, isForced: true }
}

/**
 * A limit estimates a use before `untilMs` from a calendar if no other limit of that time remembers it long
 * enough. That may also be a calendar of the rule, which goes on counting under a key's own limits.
 */
function withCalendarEstimate(
  limit: Limit,
  uses: readonly Use[],
  ofRule: readonly Limit[],
  untilMs: number,
): readonly Use[] {
  if (isCalendar(limit)) return uses
  const remembers = (other: Limit) => !isCalendar(other) && memoryMs(other) >= refillMs(limit)
  const calendarsOf = ({ limits }: Use) =>
    limits.some(remembers) ? [] : [...limits, ...ofRule].filter(isCalendar)
  const former = uses.filter(({ atMs }) => atMs.min < untilMs)
  const later = uses.filter(({ atMs }) => atMs.min >= untilMs)
  return [...lowestEstimate(former, refillMs(limit), calendarsOf), ...later]
}

/**
 * The least that is left of a debt at the key's first request under new limits: until then, the fastest
 * of the former buckets may have paid it. Under windows alone, a debt ends with the window.
 */
function unpaid({ debt, atMs }: Use, former: readonly Period[], changedMs: number): number {
  const later = former.filter((_, at) => (former[at + 1]?.fromMs.max ?? changedMs) >= atMs.min)
  if (debt === undefined || !later.every(({ limits }) => limits.some(isBucket))) return 0
  const rates = later.flatMap(({ limits }) => limits.filter(isBucket).map(rateOf))
  const perMs = Math.max(0, ...rates.map(({ count, periodMs }) => count / (periodMs || 1)))
  return Math.max(0, debt.min - (changedMs - atMs.min) * perMs)
}

/** Windows return the tokens first that were used first. What is left in use is then newer. */
function cancelOldest(uses: readonly Use[], untilMs: number): readonly Use[] {
  const left: Use[] = []
  for (const use of uses) {
    if (use.tokensElsewhere.max >= 0 || use.atMs.min >= untilMs) {
      left.push(use)
      continue
    }
    let tokens = -use.tokensElsewhere.max
    for (const [at, { tokensElsewhere: used, ...earlier }] of left.entries()) {
      const returned = Math.min(tokens, Math.max(0, used.min))
      left[at] = {
        ...earlier,
        tokensElsewhere: { min: used.min - returned, max: used.max - returned },
      }
      tokens -= returned
    }
  }
  return left
}

/** Some limits remember usage for a shorter time than others. */
function isForgotten(
  use: Use,
  former: readonly Limit[],
  { memory }: Reading,
  nowMs: number,
): boolean {
  return former.some((limit) => nowMs - use.atMs.min > memoryMs(limit) * memory)
}
