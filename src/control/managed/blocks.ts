import { CALENDAR_UNITS } from '../../rules/values/calendar-unit.ts'

/** Whether stored limits have a rate such as `0/s`. `0/month` is no block, but a plan without tokens. */
export function isBlock(limits: unknown): boolean {
  if (!Array.isArray(limits)) return false
  return limits.some((limit) => {
    const rate = limit?.rate
    if (typeof rate !== 'string') return rate?.count === 0
    return rate.startsWith('0/') && !CALENDAR_UNITS.some((unit) => rate === `0/${unit}`)
  })
}
