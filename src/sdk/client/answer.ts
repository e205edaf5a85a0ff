import type { RejectionCode } from '../../core/limiter/check.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { KeyUsage } from '../../rules/evaluation/usage.ts'
import { type FailureCode, ForeignResponse } from './failure.ts'

export type { EndedPeriod, KeyUsage, LimitUsage } from '../../rules/evaluation/usage.ts'

/** The decision of a node, as in its response. */
export interface Decided
  extends Omit<RuleAnswer, 'type' | 'limitIndex' | 'limitStates' | 'matched' | 'missing' | 'each'> {
  /** Only for a check with `all`: the answer of each step, in their order. */
  readonly steps?: readonly Decided[]
  readonly failure?: undefined
}

/** A decision with the header fields that describe it to the limited client, in lower case. */
export interface NodeAnswer extends Decided {
  /**
   * The fields that the node sent: `ratelimit-policy`, `ratelimit`, `x-ratelimit-*`, `retry-after`.
   */
  readonly headers: Readonly<Record<string, string>>
}

/** The answer when the limiter fails. No node made a decision, so there are no counts. */
export interface FallbackAnswer {
  readonly allowed: boolean
  readonly rule: string
  /** `fallback_open` if allowed. Otherwise `overloaded`, which means "cannot be counted now". */
  readonly reason: 'fallback_open' | 'overloaded'
  /** 0 if allowed. Otherwise the milliseconds after which a retry is useful. */
  readonly retryAfterMs: number
  readonly failure: { readonly code: FailureCode; readonly detail: string }
  readonly usage?: undefined
}

export type ClientAnswer = NodeAnswer | FallbackAnswer
/** The answers of a batch have no header fields, because its checks can be of several rules. */
export type BatchAnswer = Decided | FallbackAnswer | RejectedCheck

/** An error of the caller in one check of a batch. The other checks were decided. */
export interface RejectedCheck {
  readonly error: { readonly code: RejectionCode; readonly detail: string }
}

/** The answer to `reserve`. */
export interface DecidedReservation extends NodeAnswer {
  /** What `settle` needs. Absent if no tokens were taken. */
  readonly reservation?: string
  /** Milliseconds in which the reservation can be settled. */
  readonly expiresInMs?: number
}

/** The answer to `reserve` when the limiter fails. Nothing is reserved. */
export interface FallbackReservation extends FallbackAnswer {
  readonly reservation?: undefined
  readonly expiresInMs?: undefined
}

export type ReserveAnswer = DecidedReservation | FallbackReservation

/** The state of the key after `settle`. */
export interface SettledReservation extends Decided {
  /** True if the reservation was already settled. Then this call changed nothing. */
  readonly again: boolean
}

/** The limiter failed, so a refund, penalty or settlement has perhaps no effect. */
export interface FailedAdjustment {
  readonly failure: FallbackAnswer['failure'] & {
    /** Whether it may have been executed. If not, it can be repeated without counting twice. */
    readonly mayBeCounted: boolean
  }
}

/** The answer to `usage`: one element for each key in their order, or why there are none. */
export type UsageAnswer =
  | { readonly keys: readonly KeyUsage[]; readonly failure?: undefined }
  | { readonly keys?: undefined; readonly failure: FallbackAnswer['failure'] }

const LIMIT_HEADER = /^(x-)?ratelimit(-|$)|^retry-after$/

/** The header fields of a response, with names in lower case. */
export type ResponseHeaders = Readonly<Record<string, string | string[] | undefined>>

/** @throws LimiterFailure if this is not the response of a node. */
export function parseAnswer(body: unknown, headers: ResponseHeaders | undefined): NodeAnswer {
  if (headers === undefined) return parseDecision(body) as NodeAnswer
  return Object.assign(parseDecision(body), { headers: limitHeaders(headers) })
}

/** @throws LimiterFailure if this is not the response of a node. */
export function parseDecision(body: unknown): Decided {
  if (!isDecision(body)) throw invalidAnswer()
  return body
}

/** Selects the fields that describe the limit to the limited client. */
export function limitHeaders(headers: ResponseHeaders): Record<string, string> {
  const fields: Record<string, string> = {}
  for (const name in headers) if (LIMIT_HEADER.test(name)) fields[name] = `${headers[name]}`
  return fields
}

/** @throws LimiterFailure if this is not the response of a node. */
export function parseBatchAnswers(body: unknown, count: number): (Decided | RejectedCheck)[] {
  const answers = isObject(body) ? body.answers : undefined
  if (!Array.isArray(answers) || answers.length !== count) throw invalidAnswer()
  if (!answers.every((answer) => isDecision(answer) || isRejectedCheck(answer)))
    throw invalidAnswer()
  return answers
}

/** @throws LimiterFailure if this is not the response of a node. */
export function parseKeyUsages(body: unknown, count: number): KeyUsage[] {
  const found = isObject(body) ? body.keys : undefined
  if (!Array.isArray(found) || found.length !== count || !found.every(isObject))
    throw invalidAnswer()
  return found as unknown as KeyUsage[]
}

/** Checks only the fields that programs rely on, because other versions may have different ones. */
function isDecision(body: unknown): body is Decided {
  return isObject(body) && typeof body.allowed === 'boolean' && typeof body.reason === 'string'
}

function isRejectedCheck(body: unknown): body is RejectedCheck {
  return isObject(body) && isObject(body.error) && typeof body.error.code === 'string'
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}

export function invalidAnswer(): ForeignResponse {
  return new ForeignResponse('it has no answer', { code: 'bad_answer', mayBeCounted: true })
}
