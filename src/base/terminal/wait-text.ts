import { countText } from './count-text.ts'

const [SECOND_MS, MINUTE_MS, HOUR_MS] = [1_000, 60_000, 3_600_000]

/** `24.0 s`. Above an hour `16 days 14 hours 5 minutes`, rounded up. */
export function waitText(ms: number): string {
  if (ms <= HOUR_MS) return `${(ms / SECOND_MS).toFixed(1)} s`
  const minutes = Math.ceil(ms / MINUTE_MS)
  const hours = Math.floor(minutes / 60)
  return Object.entries({ day: Math.floor(hours / 24), hour: hours % 24, minute: minutes % 60 })
    .filter(([, count]) => count > 0)
    .map(([unit, count]) => countText(count, unit))
    .join(' ')
}
