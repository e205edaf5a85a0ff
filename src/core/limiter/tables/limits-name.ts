import { KEY_RULE_BYTES_MAX } from '../../../../crdt/counts.ts'
import { COUNT_MAX } from '../../../../crdt/sliced-counter.ts'
import type { Algorithm, Calendar, LimitPolicy, Rate } from '../policy.ts'

/**
 * A rule together with individual limits, as one name. Everything that belongs to limits can then
 * use the name: forwarded checks, leases, cached refusals and reservations.
 *
 *     per-user~t100/60000/500;m1000/2678400000/month UTC
 */
const SEPARATOR = '~'
/** Not in the name of any calendar. */
const LIMIT_SEPARATOR = ';'

const LETTERS = {
  t: { type: 'token-bucket' },
  l: { type: 'leaky-bucket' },
  s: { type: 'sliding-window' },
  c: { type: 'concurrency' },
  a: { type: 'fixed-window', opens: 'aligned' },
  f: { type: 'fixed-window', opens: 'first-hit' },
} as const satisfies Record<string, Algorithm>
const CALENDAR_LETTER = 'm'

/** The name of a rule for keys with these limits. Equal limits give equal names. */
export function limitsName(rule: string, limits: readonly LimitPolicy[]): string {
  return `${rule}${SEPARATOR}${limits.map(formatLimit).join(LIMIT_SEPARATOR)}`
}

function formatLimit({ rate, burst, algorithm }: LimitPolicy): string {
  const last = algorithm?.type === 'calendar-window' ? algorithm.calendar.name : burst
  return `${algorithmLetter(algorithm)}${rate.count}/${rate.periodMs}/${last}`
}

export function algorithmLetter(algorithm: Algorithm = LETTERS.t): string {
  if (algorithm.type === 'calendar-window') return CALENDAR_LETTER
  if (algorithm.type === 'fixed-window') return algorithm.opens === 'aligned' ? 'a' : 'f'
  return algorithm.type[0] as string
}

/** A limit with the algorithm of this letter. Undefined if there is none. */
export function policyOf(
  letter: string,
  rate: Rate,
  burst: number,
  calendar: Calendar | undefined,
): LimitPolicy | undefined {
  if (letter === CALENDAR_LETTER) {
    return calendar && { rate, burst, algorithm: { type: 'calendar-window', calendar } }
  }
  const algorithm = LETTERS[letter as keyof typeof LETTERS]
  if (algorithm === undefined) return undefined
  return algorithm === LETTERS.t ? { rate, burst } : { rate, burst, algorithm }
}

/** The rule in a name with or without limits. */
export function ruleOfLimitsName(name: string): string {
  const at = name.indexOf(SEPARATOR, 1)
  return at < 0 ? name : name.slice(0, at)
}

/** The limits in a name. Undefined if there are none, or if they are not valid. */
export function limitsOfName(
  name: string,
  findCalendar: (name: string) => Calendar | undefined,
): readonly LimitPolicy[] | undefined {
  const rule = ruleOfLimitsName(name)
  if (rule === name || name.length > KEY_RULE_BYTES_MAX) return undefined
  const limits = name
    .slice(rule.length + SEPARATOR.length)
    .split(LIMIT_SEPARATOR)
    .map((text) => parseLimit(text, findCalendar))
  return limits.every((limit) => limit !== undefined) ? limits : undefined
}

function parseLimit(
  text: string,
  findCalendar: (name: string) => Calendar | undefined,
): LimitPolicy | undefined {
  const [, letter = '', count, periodMs, last = ''] = LIMIT_PATTERN.exec(text) ?? []
  const rate = { count: Number(count), periodMs: Number(periodMs) }
  const isCalendar = letter === CALENDAR_LETTER
  const burst = isCalendar ? rate.count : Number(last)
  const isBurst = Number.isInteger(burst) && burst >= 1 && burst <= COUNT_MAX
  const isExact = Number.isSafeInteger(rate.count) && Number.isSafeInteger(rate.periodMs)
  return isBurst && isExact
    ? policyOf(letter, rate, burst, isCalendar ? findCalendar(last) : undefined)
    : undefined
}

/** Numbers of at most 16 digits, as many as exact ones have. */
const LIMIT_PATTERN = /^([a-z])([1-9]\d{0,15})\/([1-9]\d{0,15})\/(.+)$/
