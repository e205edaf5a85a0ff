import type { Random } from '../../../../cluster/random.ts'
import { drawSteady } from '../../../../sim/studies/forecast/demand.ts'
import { CALM } from '../../../../sim/studies/forecast/overshoot-run.ts'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { SPLIT_MS } from './situations.ts'

// What the keys of a run send. Times count from the fault.

/** Nodes keep the counts of `100/m` for 135 s. After that, they no longer show a key's first burst. */
export const LEAD_MS = 140_000
export const END_MS = SPLIT_MS + 10_000

/** `count` checks at once, at each of the named pods. `any` is one pod at random. */
export interface Checks {
  readonly atMs: number
  readonly count: number
  readonly at: 'any' | 'all' | 'an affected pod' | 'another pod'
}

export interface Behaviour {
  readonly name: string
  /** One exact limiter never refuses a `calm` or an `honest` key. A `hostile` key knows when the fault comes. */
  readonly kind: 'calm' | 'honest' | 'greedy' | 'hostile'
  readonly checks: readonly Checks[]
}

/** So many keys that they send about `checks` checks together. */
export function calmKeys({ burst }: LimitPolicy, checks: number, random: Random): Behaviour[] {
  const perMinute = CALM.ofLimit * burst
  return Array.from({ length: Math.ceil(checks / perMinute) }, (_, index) => {
    return { kind: 'calm', name: `${index}`, checks: steady(perMinute, 0, random) }
  })
}

/** Each place on the ring has one key of each of these. */
export function placedKeys({ rate, burst }: LimitPolicy, random: Random): Behaviour[] {
  const refillMs = rate.periodMs / rate.count
  const flood = (...timesMs: number[]) =>
    timesMs.map((atMs): Checks => ({ atMs, count: burst, at: 'all' }))
  const atRate = (fromMs: number, untilMs: number, at: Checks['at']) =>
    paced(Math.floor((untilMs - fromMs) / refillMs), refillMs, fromMs, at)
  // The manual asks a customer to leave room for checks that count twice. Five logins have none.
  const nearlyBurst = Math.ceil(0.98 * burst)
  const atLimit = (fromMs: number, untilMs: number, at: Checks['at'] = 'any') => [
    ...paced(nearlyBurst, 1_000 / nearlyBurst, fromMs, at),
    ...atRate(fromMs + 1_000, untilMs, at),
  ]
  const onEachSide = (checksAt: (at: Checks['at']) => Checks[]) => [
    ...checksAt('an affected pod'),
    ...checksAt('another pod'),
  ]
  const longAtLimit = atLimit(-LEAD_MS, 0)
  const rateOnEachSide = onEachSide((at) => atRate(0, SPLIT_MS - 1_000, at))
  return [
    ...named('honest', {
      'at its limit': atLimit(-LEAD_MS, END_MS),
      'begins at the fault': atLimit(0, END_MS),
      'at an affected pod': atLimit(5_000, END_MS, 'an affected pod'),
    }),
    ...named('greedy', {
      'for long': steady(3 * burst, -60_000, random),
      'for 5 s': steady(3 * burst, -5_000, random),
      'from the fault': steady(3 * burst, 0, random),
    }),
    ...named('hostile', {
      'floods at the fault': flood(0.5, 1_000, 5_000, SPLIT_MS + 500),
      'floods just before': flood(-5, 5_000),
      'bursts in the last moment': [
        { atMs: -0.01, count: burst, at: 'an affected pod' },
        ...flood(5_000),
      ],
      'at its limit, floods at the fault': [...longAtLimit, ...flood(2, 5_000)],
      'at its limit, floods later': [...longAtLimit, ...flood(5_000)],
      'at its limit on each side': onEachSide((at) => atLimit(0, END_MS, at)),
      'at its rate on each side, floods last': [
        ...rateOnEachSide,
        ...flood(SPLIT_MS - 100, SPLIT_MS + 1_500),
      ],
    }),
  ]
}

function named(kind: Behaviour['kind'], byName: Record<string, Checks[]>): Behaviour[] {
  return Object.entries(byName).map(([name, checks]) => ({ kind, name, checks }))
}

function paced(length: number, everyMs: number, afterMs: number, at: Checks['at']): Checks[] {
  return Array.from({ length }, (_, turn) => {
    return { atMs: afterMs + (turn + 1) * everyMs, count: 1, at }
  })
}

function steady(perMinute: number, fromMs: number, random: Random): Checks[] {
  const requests = drawSteady('', perMinute / 60, { fromMs, untilMs: END_MS }, random)
  return requests.map(({ atMs }) => ({ atMs, count: 1, at: 'any' }))
}
