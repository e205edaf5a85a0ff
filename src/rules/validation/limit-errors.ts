import {
  type Mistake,
  type Path,
  quote,
  type UnlocatedError,
} from '../../base/documents/diagnostic.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import type { Rate } from '../../core/limiter/policy.ts'
import { timeZones } from '../values/calendar.ts'
import { longestUnitMs, UTC } from '../values/calendar-unit.ts'
import { DURATION_MS_MAX, parseDuration } from '../values/duration.ts'
import { type CalendarRate, parseRate, rateRangeError } from '../values/rate.ts'
import { type AlgorithmName, BURST_MAX } from './limit-schema.ts'

/**
 * The level of a bucket is an exact number of tokens × milliseconds of the period, so
 * `burst · periodMs` must stay below 2^53.
 */
const BUCKET_LEVEL_MAX = Number.MAX_SAFE_INTEGER
/**
 * Maximum time to refill a complete burst. Counts are kept for a little more than twice as long,
 * and slices are numbered from 1970.
 */
export const REFILL_MS_MAX = 10 * 366 * 86_400_000

export type Mapping = Readonly<Record<string, unknown>>

/** A limit with its algorithm and its place. */
interface LimitContext {
  readonly path: Path
  readonly limit: Mapping
  readonly algorithm: string
}

/**
 * Finds errors in a limit beyond the types of its fields. Accepts any value, so that one error does
 * not hide another.
 */
export function validateLimit(path: Path, limit: Mapping, fallback: string): UnlocatedError[] {
  const algorithm = algorithmOf(limit, fallback)
  const place = { path, limit, algorithm }
  const errors = [...validateAlgorithmFields(place), ...validateTimeZone(place)]
  if (algorithm === 'concurrency') return [...errors, ...validateConcurrency(place)]
  if (limit.rate === undefined) {
    const message = 'missing property "rate", such as {"rate":"100/s"}'
    return [...errors, { path, at: 'value', code: 'missing_property', message }]
  }
  return [...errors, ...validateRate(place)]
}

/** The algorithm of the limit, otherwise that of its rate, otherwise the default. */
export function algorithmOf(limit: Mapping, fallback: string): string {
  if (typeof limit.algorithm === 'string') return limit.algorithm
  return isCalendarRate(limit.rate) ? 'calendar-window' : fallback
}

function isCalendarRate(rate: unknown): boolean {
  if (typeof rate !== 'string') return false
  return 'unit' in parseRate(rate)
}

/** Fields that only some algorithms have, and the fix if another algorithm has them. */
const ALGORITHM_FIELDS: readonly {
  readonly name: string
  readonly of: readonly string[]
  fix(algorithm: string): string
}[] = [
  {
    name: 'burst',
    of: ['token-bucket', 'leaky-bucket'] satisfies AlgorithmName[],
    fix: (algorithm) =>
      algorithm === 'concurrency'
        ? 'its count is already the maximum: remove the burst'
        : algorithm === 'calendar-window'
          ? 'all its tokens are back when the next period begins: remove the burst, or write a short unit, such as 100/m'
          : 'the count of its rate is already the maximum: remove the burst, or choose algorithm: token-bucket',
  },
  {
    name: 'opens',
    of: ['fixed-window'] satisfies AlgorithmName[],
    fix: () => 'only fixed windows have it: remove it, or choose algorithm: fixed-window',
  },
  {
    name: 'timezone',
    of: ['calendar-window'] satisfies AlgorithmName[],
    fix: () => 'only calendar windows have it: remove it, or write a rate such as 1000/day',
  },
  {
    name: 'count',
    of: ['concurrency'] satisfies AlgorithmName[],
    fix: () => 'it needs a rate: write the count in the rate, such as 100/s',
  },
  {
    name: 'expires',
    of: ['concurrency'] satisfies AlgorithmName[],
    fix: () => 'only concurrency has it: remove it, or choose algorithm: concurrency',
  },
  {
    name: 'rate',
    of: ['token-bucket', 'leaky-bucket', 'sliding-window', 'fixed-window', 'calendar-window'],
    fix: () => 'it limits concurrent permits: remove the rate, and set count and expires',
  },
]

function validateAlgorithmFields({ path, limit, algorithm }: LimitContext): UnlocatedError[] {
  return ALGORITHM_FIELDS.flatMap(({ name, of, fix }): UnlocatedError[] => {
    if (limit[name] === undefined || of.includes(algorithm)) return []
    const message = `${name} is not possible with ${algorithm}: ${fix(algorithm)}`
    return [{ path: [...path, name], at: 'key', code: 'algorithm_mismatch', message }]
  })
}

function validateTimeZone({ path, limit: { timezone } }: LimitContext): UnlocatedError[] {
  if (typeof timezone !== 'string' || timeZones.has(timezone)) return []
  const hint = /^[+-]\d/.test(timezone)
    ? '(use a place, because an offset has no summer time)'
    : suggestion(timezone, timeZones.names).replace(/^\(known: .*/s, '(such as Europe/Berlin)')
  const message = `time zone ${quote(timezone)} is not known ${hint}`
  return [{ path: [...path, 'timezone'], at: 'value', code: 'time_zone_unknown', message }]
}

function validateConcurrency({ path, limit }: LimitContext): UnlocatedError[] {
  const examples = { count: { count: 10 }, expires: { expires: '30s' } }
  const missing = (['count', 'expires'] as const).flatMap((name): UnlocatedError[] => {
    if (limit[name] !== undefined) return []
    const message = `missing property "${name}", such as ${JSON.stringify(examples[name])}`
    return [{ path, at: 'value', code: 'missing_property', message }]
  })
  return [...missing, ...validateDuration([...path, 'expires'], limit.expires)]
}

/** Checks the length of a duration whose format the schema accepts. */
export function validateDuration(path: Path, value: unknown): UnlocatedError[] {
  if (typeof value !== 'string' || !/^[1-9]\d*[a-z]+$/.test(value)) return []
  if (parseDuration(value) !== undefined || !/(?:ms|s|m|h|d)$/.test(value)) return []
  const message = `${path.at(-1)} ${quote(value)} is longer than ${DURATION_MS_MAX / 86_400_000}d: shorten it`
  return [{ path, at: 'value', code: 'duration_too_long', message }]
}

function validateRate({ path, limit, algorithm }: LimitContext): UnlocatedError[] {
  const errorIn = (field: 'rate' | 'burst', error: Mistake | undefined): UnlocatedError[] =>
    error === undefined ? [] : [{ path: [...path, field], at: 'value', ...error }]
  const parsed = readRate(limit.rate)
  if (parsed === undefined) return []
  if ('code' in parsed) return errorIn('rate', parsed)
  if ('unit' in parsed !== (algorithm === 'calendar-window')) {
    const message =
      'unit' in parsed
        ? `rate "${parsed.count}/${parsed.unit}" is a calendar window, not a ${algorithm}: remove the algorithm, or write ${parsed.count}/${equivalentClockPeriod(parsed)}`
        : `a calendar-window needs a calendar unit: write a rate such as ${parsed.count}/day`
    return errorIn('rate', { code: 'algorithm_mismatch', message })
  }
  const rate =
    'unit' in parsed ? { count: parsed.count, periodMs: longestUnitMs(parsed.unit, UTC) } : parsed
  const rangeError = rateRangeError(rate)
  if (rangeError !== undefined) return errorIn('rate', rangeError)
  const isBucket = algorithm === 'token-bucket' || algorithm === 'leaky-bucket'
  const explicitBurst = isBucket ? limit.burst : undefined
  const burst = explicitBurst ?? rate.count
  // A limit of 0 blocks, so nothing is calculated with it.
  if (rate.count === 0 || !isPositiveInteger(burst)) return []
  return isBucket
    ? errorIn(
        explicitBurst === undefined ? 'rate' : 'burst',
        bucketError(rate, burst, explicitBurst === undefined),
      )
    : errorIn('rate', windowError(rate))
}

function equivalentClockPeriod({ unit }: CalendarRate): string {
  return { minute: 'm', hour: 'h', day: 'd', week: '7d', month: '30d', year: '365d' }[unit]
}

/** Returns the rate, its error, or undefined for a value that the schema rejects. */
function readRate(value: unknown): Rate | CalendarRate | Mistake | undefined {
  if (typeof value === 'string') return parseRate(value)
  if (!isMapping(value)) return undefined
  const { count, periodMs } = value
  const isValid = (count === 0 || isPositiveInteger(count)) && isPositiveInteger(periodMs)
  return isValid ? { count, periodMs } : undefined
}

function bucketError(rate: Rate, burst: number, isDefault: boolean): Mistake | undefined {
  const subject = isDefault ? `the burst (by default the count, ${burst})` : `burst ${burst}`
  const tooLarge = (message: string): Mistake => ({ code: 'burst_too_large', message })
  if (burst > BURST_MAX) {
    // The schema already rejects an explicit burst with the same limit.
    return isDefault ? tooLarge(`${subject} is above ${BURST_MAX}: set a smaller burst`) : undefined
  }
  if (burst * rate.periodMs > BUCKET_LEVEL_MAX) {
    return tooLarge(
      `${subject} times the period of ${rate.periodMs} ms is above ${BUCKET_LEVEL_MAX}: set a smaller burst or a shorter period`,
    )
  }
  if ((burst * rate.periodMs) / rate.count > REFILL_MS_MAX) {
    return tooLarge(
      `${subject} takes longer than ten years to refill at this rate: set a smaller burst`,
    )
  }
  return undefined
}

function windowError(rate: Rate): Mistake | undefined {
  const tooLarge = (message: string): Mistake => ({ code: 'window_too_large', message })
  if (rate.count > BURST_MAX) {
    return tooLarge(`the count ${rate.count} is above ${BURST_MAX}: lower it`)
  }
  if (rate.periodMs > REFILL_MS_MAX) {
    return tooLarge('the period is longer than ten years: shorten it')
  }
  return undefined
}

export function isPositiveInteger(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value > 0
}

export function isMapping(value: unknown): value is Mapping {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
