import type { AnswerReason } from './rule-answer.ts'

/**
 * Whole seconds until a denied check may be repeated. At least 1, because 0 would invite an
 * immediate retry.
 */
export function retryAfterSeconds({ retryAfterMs }: { readonly retryAfterMs: number }): number {
  return Math.max(1, Math.ceil(retryAfterMs / 1_000))
}

/** The details of a denied check that its client gets. */
export interface DeniedCheck {
  readonly reason: AnswerReason
  readonly retryAfterMs: number
  /** The name of the exceeded limit; see `policyName`. */
  readonly policy: string
  /** The header fields of the response, in lower case. The text shows no limit that they hide. */
  readonly headers?: Readonly<Record<string, string>>
  /** Such as `month`, if the limit is known to follow a calendar. The header fields do not say so. */
  readonly calendarUnit?: string | undefined
  /** Default: the time of this process. */
  readonly nowMs?: number | undefined
}

const MINUTE_S = 60
const HOUR_S = 3_600
const DAY_S = 86_400
/** A debt can end later than any date. */
const DATED_S_MAX = 100 * 366 * DAY_S
/** An answer that arrives this late still names midnight, and not 00:01. */
const LATE_S_MAX = 2
const UNITS = [
  ['day', DAY_S],
  ['hour', HOUR_S],
  ['minute', MINUTE_S],
] as const

/**
 * Says to a limited client why its request is denied. Clients import this file. Those for Python and Go
 * write the same texts: see `test/clients/denial-texts.json`.
 */
export function denialText(check: DeniedCheck): string {
  const { reason, policy } = check
  const seconds = retryAfterSeconds(check)
  // The client may have tokens left. The service cannot hand them out while its nodes are split.
  if (reason === 'partition_share' || reason === 'partition_closed') {
    return `The service cannot admit more requests under the limit "${policy}" at the moment: retry in ${seconds} s.`
  }
  const isBlocked = reason === 'blocked'
  const cause = isBlocked ? 'allows no request' : 'is used up'
  // A block without an end asks for a retry in an hour.
  if (seconds <= (isBlocked ? HOUR_S : MINUTE_S) || seconds > DATED_S_MAX)
    return `The limit "${policy}" ${cause}: retry in ${seconds} s.`
  const endS = ((check.nowMs ?? Date.now()) + check.retryAfterMs) / 1_000 - LATE_S_MAX
  const end = new Date(Math.ceil(endS / MINUTE_S) * MINUTE_S * 1_000).toISOString()
  return `The limit ${limitWords(check)} ${cause} until ${end.slice(0, 10)} ${end.slice(11, 16)} UTC.`
}

/** `of 1,000 per month`, or the name unless `RateLimit-Policy` has exactly one limit with it. */
function limitWords({ policy, headers, calendarUnit }: DeniedCheck): string {
  const [, parameters = '', twin] = (headers?.['ratelimit-policy'] ?? '').split(`"${policy}"`)
  const [, count, window] = /^;q=([1-9]\d*);w=([1-9]\d{0,14})/.exec(parameters) ?? []
  if (count === undefined || twin !== undefined) return `"${policy}"`
  const quota = `of ${count.replace(/\B(?=(\d{3})+$)/g, ',')}`
  if (calendarUnit !== undefined) return `${quota} per ${calendarUnit}`
  // A longer window may be a calendar's: a month has that of 31 days, and a day can have 25 hours.
  return Number(window) > DAY_S ? quota : `${quota} per ${periodWords(Number(window))}`
}

function periodWords(seconds: number): string {
  for (const [unit, length] of UNITS) {
    if (seconds === length) return unit
    if (seconds % length === 0) return `${seconds / length} ${unit}s`
  }
  return seconds === 1 ? 'second' : `${seconds} seconds`
}
