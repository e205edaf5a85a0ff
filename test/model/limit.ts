/** A limit as it is written in a rules file, and in the body of a request. */
export interface Limit {
  readonly algorithm?:
    | 'token-bucket'
    | 'leaky-bucket'
    | 'sliding-window'
    | 'fixed-window'
    | 'calendar-window'
    | 'concurrency'
  readonly rate?: string
  readonly burst?: number
  readonly opens?: 'first-hit'
  readonly timezone?: string
  readonly count?: number
  readonly expires?: string
  readonly per?: 'region'
}

export interface Rate {
  readonly count: number
  /** 0 for a unit of the calendar. */
  readonly periodMs: number
  /** What follows the slash, such as `4s` or `month`. */
  readonly per: string
}

const UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

function durationMs(text: string): number {
  const [, times = '', unit = ''] = /^(\d*)([a-z]+)$/.exec(text) ?? []
  return Number(times || 1) * (UNITS_MS[unit] ?? 0)
}

/** Each answer needs these values thousands of times. */
function cached<Value>(compute: (limit: Limit) => Value): (limit: Limit) => Value {
  const values = new WeakMap<Limit, Value>()
  return (limit) => {
    if (!values.has(limit)) values.set(limit, compute(limit))
    return values.get(limit) as Value
  }
}

export const rateOf = cached(({ rate, count = 0, expires = '' }): Rate => {
  if (rate === undefined) return { count, periodMs: durationMs(expires), per: expires }
  const [tokens, per = ''] = rate.split('/')
  return { count: Number(tokens), periodMs: durationMs(per), per }
})

/** The most tokens that can be in use: the burst, or the count where there is none. */
export function burstOf(limit: Limit): number {
  return limit.burst ?? rateOf(limit).count
}

export function isBucket({ algorithm = 'token-bucket' }: Limit): boolean {
  return algorithm.endsWith('bucket')
}

export function smallestBurst(limits: readonly Limit[]): number {
  return Math.min(...limits.map(burstOf))
}

export function isPermits({ algorithm }: Limit): boolean {
  return algorithm === 'concurrency'
}

export function isMonthly(limit: Limit): boolean {
  return rateOf(limit).per === 'month'
}

export function hasPermitsAndOthers(limits: readonly Limit[]): boolean {
  return limits.some(isPermits) && !limits.every(isPermits)
}

export function isLeaky({ algorithm }: Limit): boolean {
  return algorithm === 'leaky-bucket'
}

/** Only such limits give slots. */
export function isOneTokenBucket(limits: readonly Limit[]): boolean {
  return limits.length === 1 && limits.every((limit) => isBucket(limit) && !isLeaky(limit))
}

/** The time by which tokens of a window may return late. */
export function sliceMs(periodMs: number): number {
  return Math.max(periodMs / 32, 50)
}

export function isSameLimit(one: Limit, other: Limit): boolean {
  return one === other || textOf(one) === textOf(other)
}

const textOf = cached((limit) => {
  const { algorithm = 'token-bucket', opens = '', timezone = 'UTC' } = limit
  const { count, periodMs, per } = rateOf(limit)
  return [algorithm, count, periodMs || per, burstOf(limit), opens, timezone].join(' ')
})

export function areSameLimits(some: readonly Limit[], others: readonly Limit[]): boolean {
  if (some.length !== others.length) return false
  return some.every((limit, index) => isSameLimit(limit, others[index] as Limit))
}
