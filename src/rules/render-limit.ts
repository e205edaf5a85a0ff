import type { LimitPolicy } from '../core/limiter/policy.ts'
import { BLOCKED, type LimitSet } from './definition.ts'
import type { LimitsShape } from './validation/schema.ts'
import { parseCalendarName, UTC } from './values/calendar-unit.ts'
import { renderDuration } from './values/duration.ts'
import { renderRate } from './values/rate.ts'

/**
 * Renders a limit for people: `100/m burst 20`, `30/h sliding-window`, `1000/month Europe/Berlin`.
 */
export function renderLimit({ rate, burst, algorithm }: LimitPolicy): string {
  const text = renderRate(rate)
  switch (algorithm?.type) {
    case undefined:
    case 'token-bucket':
      return `${text} burst ${burst}`
    case 'leaky-bucket':
      return `${text} leaky-bucket burst ${burst}`
    case 'sliding-window':
      return `${text} sliding-window`
    case 'fixed-window':
      return `${text} fixed-window ${algorithm.opens}`
    case 'calendar-window': {
      const { unit, timeZone, hasBillingDay } = parseCalendarName(algorithm.calendar.name)
      const name = hasBillingDay
        ? `${unit} ${timeZone} from the billing day`
        : algorithm.calendar.name
      return `${rate.count}/${name}`
    }
    case 'concurrency':
      return `${rate.count} at once, each for ${renderDuration(rate.periodMs)}`
  }
}

/** The rate as a rules file has it, such as `100/m` or `1000/month`. For permits: `10 at once`. */
export function renderRateOf({ rate, algorithm }: LimitPolicy): string {
  if (algorithm?.type === 'concurrency') return `${rate.count} at once`
  if (algorithm?.type !== 'calendar-window') return renderRate(rate)
  return `${rate.count}/${parseCalendarName(algorithm.calendar.name).unit}`
}

export function renderLimits(limits: LimitSet): string {
  return typeof limits === 'string' ? limits : limits.map(renderLimit).join(' and ')
}

/** The limits as a rules file has them. `fallback`: the algorithm of limits that do not set one. */
export function writtenLimits(limits: LimitSet, fallback: string): LimitsShape {
  if (limits === BLOCKED) return [{ rate: '0/s' }]
  return typeof limits === 'string' ? limits : limits.map((limit) => writtenLimit(limit, fallback))
}

function writtenLimit({ rate, burst, algorithm }: LimitPolicy, fallback: string) {
  const { type } = algorithm ?? { type: 'token-bucket' as const }
  if (type === 'concurrency') {
    return { algorithm: type, count: rate.count, expires: renderDuration(rate.periodMs) }
  }
  if (algorithm?.type === 'calendar-window') {
    const { unit, timeZone: timezone } = parseCalendarName(algorithm.calendar.name)
    return { rate: `${rate.count}/${unit}`, ...(timezone !== UTC && { timezone }) }
  }
  return {
    rate: renderRate(rate),
    ...(burst !== rate.count && { burst }),
    ...(type !== fallback && { algorithm: type }),
    ...(algorithm?.type === 'fixed-window' &&
      algorithm.opens !== 'aligned' && { opens: algorithm.opens }),
  }
}
