import { type Random, seededRandom } from '../../cluster/random.ts'
import type { Limit } from './limit.ts'

/** Short periods, whose tokens return during a sequence, and long ones. */
const PERIODS = ['1s', '2s', '4s', '40s', 'h', 'd']
const UNITS = ['minute', 'hour', 'day', 'week', 'month']
const ZONES = ['UTC', 'Europe/Berlin', 'Asia/Kolkata']
const COUNT_MAX = 8

const BLOCKED: Limit = { rate: '0/s' }

export function randomLimits(random: Random): readonly Limit[] {
  if (random.nextInt(30) === 0) return [BLOCKED]
  const count = [1, 1, 2, 3][random.nextInt(4)]
  return Array.from({ length: count ?? 1 }, () => randomLimit(random))
}

export function randomLimit(random: Random, periods: readonly string[] = PERIODS): Limit {
  const count = 1 + random.nextInt(COUNT_MAX)
  const oneOf = (texts: readonly string[]) => texts[random.nextInt(texts.length)] as string
  const rate = `${count}/${oneOf(periods)}`
  const burst = 1 + random.nextInt(COUNT_MAX)
  const choices: readonly Limit[] = [
    { rate },
    { rate, burst },
    { algorithm: 'leaky-bucket', rate, burst },
    { algorithm: 'sliding-window', rate },
    { algorithm: 'fixed-window', rate },
    { algorithm: 'fixed-window', rate, opens: 'first-hit' },
    { algorithm: 'calendar-window', rate: `${count}/${oneOf(UNITS)}`, timezone: oneOf(ZONES) },
    { algorithm: 'concurrency', count, expires: oneOf(['1s', '2s', '30s']) },
  ]
  return choices[random.nextInt(choices.length)] as Limit
}

/** A rule accepts only 64 different periods and refill times for single keys. */
const KEY_LIMITS_COUNT = 50
const random = seededRandom(2)

/** Limits for a key. Always the same ones, so that all sequences together do not have too many. */
const KEY_LIMITS = Array.from({ length: KEY_LIMITS_COUNT }, () => randomLimits(random))

export function randomKeyLimits(random: Random): readonly Limit[] {
  return KEY_LIMITS[random.nextInt(KEY_LIMITS_COUNT)] as readonly Limit[]
}
