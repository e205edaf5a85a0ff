import type { AnswerReason } from '../../../rules/evaluation/rule-answer.ts'

/** A refused check, for the log and for operators who follow it. */
export interface Refusal {
  /** In UTC. */
  readonly time: string
  /**
   * In UTC: when this series of refusals of the key began. A pause of five minutes ends a series.
   */
  readonly since?: string
  /** The name of the node that received the check. */
  readonly node: string
  readonly rule: string
  /** Absent if the request has no value for the key. */
  readonly key?: string | undefined
  readonly key_hash?: string | undefined
  readonly reason: AnswerReason
  readonly limit: number
  readonly retryAfterMs: number
  /** The name of the node that owns the key. */
  readonly owner: string
  readonly trace_id?: string | undefined
}

/** Version, trace id, parent id and flags, as in the W3C recommendation "Trace Context". */
const TRACEPARENT = /^(?!ff)[\da-f]{2}-(?!0{32})([\da-f]{32})-[\da-f]{16}-[\da-f]{2}(?:-|$)/

/** Undefined if the header is missing or not valid. */
export function traceIdOf(traceparent: string | undefined): string | undefined {
  return traceparent === undefined ? undefined : TRACEPARENT.exec(traceparent.trim())?.[1]
}
