import type { Random } from '../../cluster/random.ts'
import type {
  Algorithm,
  LimitPolicy,
  OnPartition,
  Rate,
  Rule,
} from '../../src/core/limiter/policy.ts'
import { RepeatingCalendar } from '../engine/workload/repeating-calendar.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

/** From one token per second to one per millisecond, the resolution of the nodes' clocks. */
const RATES: readonly Rate[] = [
  { count: 1, periodMs: 1_000 },
  { count: 30, periodMs: 10_000 },
  { count: 10, periodMs: 1_000 },
  { count: 6_000, periodMs: 60_000 },
  { count: 300, periodMs: 1_000 },
  { count: 1_000, periodMs: 1_000 },
]
const BURSTS: readonly number[] = [1, 3, 10, 30, 100, 300, 1_000]
/** A bucket that refills more slowly is not emptied twice in a run. */
const FILL_MS_MAX = 60_000
/** Lengths of windows. A run contains about fifty of the shortest ones and two of the longest. */
const PERIODS_MS: readonly number[] = [1_000, 2_000, 5_000, 20_000]
/**
 * Maximum additional units of a calendar. Each one has between half and the whole length of the
 * longest.
 */
const UNITS_MAX = 4
const RULES_MAX = 3

/** Half of all limits drain continuously. */
const ALGORITHMS = [
  'token-bucket',
  'token-bucket',
  'token-bucket',
  'token-bucket',
  'leaky-bucket',
  'sliding-window',
  'aligned-window',
  'first-hit-window',
  'calendar-window',
  'concurrency',
] as const

/** Draws one to three rules with one or two limits each. */
export function drawRules(random: Random): Rule[] {
  return Array.from({ length: randomInt(1, RULES_MAX, random) }, (_, index) => {
    const limits = Array.from({ length: chanceOneIn(4, random) ? 2 : 1 }, () => drawLimit(random))
    return { name: `rule-${index + 1}`, limits, onPartition: drawUniformPolicy(random) }
  })
}

export function drawLimit(random: Random): LimitPolicy {
  const type = pick(ALGORITHMS, random)
  if (type === 'token-bucket') return drawBucket(random)
  if (type === 'leaky-bucket') return { ...drawBucket(random), algorithm: { type } }
  const burst = pick(BURSTS, random)
  const rate = { count: burst, periodMs: pick(PERIODS_MS, random) }
  return { rate, burst, algorithm: drawWindow(type, rate, random) }
}

/** A limit of any algorithm that gives `burst` tokens in `periodMs`. */
export function drawAlgorithm(burst: number, periodMs: number, random: Random): LimitPolicy {
  const type = pick(ALGORITHMS, random)
  const rate = { count: burst, periodMs }
  if (type === 'token-bucket') return { rate, burst }
  return {
    rate,
    burst,
    algorithm: type === 'leaky-bucket' ? { type } : drawWindow(type, rate, random),
  }
}

function drawBucket(random: Random): LimitPolicy {
  const rate = pick(RATES, random)
  const fitting = BURSTS.filter((burst) => (burst * rate.periodMs) / rate.count <= FILL_MS_MAX)
  return { rate, burst: pick(fitting, random) }
}

function drawWindow(
  type: Exclude<(typeof ALGORITHMS)[number], 'token-bucket' | 'leaky-bucket'>,
  { periodMs }: Rate,
  random: Random,
): Algorithm {
  switch (type) {
    case 'sliding-window':
    case 'concurrency':
      return { type }
    case 'aligned-window':
      return { type: 'fixed-window', opens: 'aligned' }
    case 'first-hit-window':
      return { type: 'fixed-window', opens: 'first-hit' }
    case 'calendar-window': {
      const others = Array.from({ length: randomInt(1, UNITS_MAX, random) }, () =>
        randomInt(Math.ceil(periodMs / 2), periodMs, random),
      )
      return { type, calendar: new RepeatingCalendar([periodMs, ...others]) }
    }
  }
}

/** A policy that treats all keys alike. Half of the rules get `share`, which can go wrong in most ways. */
export function drawUniformPolicy(random: Random): OnPartition {
  return pick(['share', 'share', 'open', 'closed'] as const, random)
}
