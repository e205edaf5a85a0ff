import type { Logger } from 'pino'
import type { ClusterEvent } from '../../../cluster/event.ts'
import type { TraceContext } from '../../../cluster/message.ts'
import type { Answer, Rejection } from '../../core/limiter/check.ts'
import type { RuleAnswer } from '../../rules/evaluation/rule-answer.ts'

export interface TracingOptions {
  /** The name of this node. */
  readonly name: string
  readonly log: Logger
}

/** A request that may contain checks. */
export interface TracedRequest {
  /** Such as `POST /v1/check`. It contains no text that clients choose. */
  readonly name: string
  readonly attributes: Readonly<Record<string, string>>
  /** Reads a header by its name in lower case. */
  readonly header: (name: string) => string | undefined
  /** Called when it is answered, with the result or the error of the function that answers it. */
  readonly outcomeOf: (result: unknown, error?: unknown) => RequestOutcome
}

/** The status of an answer. */
export interface RequestOutcome {
  readonly attributes: Readonly<Record<string, number>>
  /** Absent: the node has not failed. Refusals and mistakes of the client are no failures. */
  readonly failure?: string | undefined
}

/** The result of a check. Undefined if no limit applies. */
export type CheckResult =
  | Answer
  | RuleAnswer
  | Rejection
  | { readonly type: 'reserved'; readonly answer: RuleAnswer }
  | undefined

/**
 * Traces requests, their checks, and what other nodes do for them. A node has none if tracing is
 * disabled.
 *
 * A check reaches the core within the call that starts it. So spans find their parents without
 * another argument in each function between them.
 */
export interface Tracing {
  /** Answers a request in a span, which continues the trace of the caller. */
  traceRequest<Result>(request: TracedRequest, answer: () => Result): Result
  /**
   * Decides a check in a span of the request that is being answered. Checks of the library and of
   * Redis clients have no such request: their span continues the trace in `traceparent`.
   */
  traceCheck<Now extends CheckResult, Later extends CheckResult>(
    decide: () => Now | Promise<Later>,
    traceparent: string | undefined,
  ): Now | Promise<Later>
  /** The span of the check that is being decided. Undefined if it is not traced. */
  readonly checkSpan: TraceContext | undefined
  onClusterEvent(event: ClusterEvent): void
  /** Sends the remaining spans. */
  close(): Promise<void>
}
