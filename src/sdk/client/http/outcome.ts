import { invalidAnswer, isObject, type ResponseHeaders } from '../answer.ts'
import { LimiterFailure, parseRetryAfterMs } from '../failure.ts'
import { PRIORITIES, PRIORITY_HEADER } from '../priority.ts'
import { NODE_TOO_OLD, WeirRequestError } from '../request-error.ts'

export interface ResponseMessage {
  readonly status: number
  readonly headers: ResponseHeaders
  readonly text: string
}

/** A response with status 2xx. */
export interface Reply {
  readonly body: unknown
  /** Undefined for an answer from a stream, which has them in its body. */
  readonly headers: ResponseHeaders | undefined
}

/**
 * The end of a request: a failure of the limiter is a `LimiterFailure`, an error of the caller a
 * `WeirRequestError`.
 */
export type Outcome = Reply | LimiterFailure | WeirRequestError

/**
 * Statuses below 500 that are not about the check: the request was too slow, or a proxy in between
 * is busy.
 */
const TRANSIENT_STATUSES = new Set([408, 429])

/** `newField`: see `PendingRequest`. */
export function toOutcome({ status, headers, text }: ResponseMessage, newField?: string): Outcome {
  const body = parseJson(text)
  if (status < 200 || status >= 300) return problemOutcome(status, headers, body, newField)
  return body === undefined && text !== '' ? invalidAnswer() : { body, headers }
}

/** For any other status than 2xx. */
export function problemOutcome(
  status: number,
  headers: ResponseHeaders,
  body: unknown,
  newField?: string,
): LimiterFailure | WeirRequestError {
  const { code, detail } = isObject(body) ? body : {}
  const isProblem = typeof code === 'string' && typeof detail === 'string'
  const message = isProblem
    ? detail
    : `The response has status ${status}, and is not from a Weir node: check which server uses this address.`
  if (status === 503) {
    const retryAfter = headers['retry-after']
    const field = typeof retryAfter === 'string' ? retryAfter : retryAfter?.[0]
    const retryAfterMs = parseRetryAfterMs(field, Date.now())
    const isRuleMissing = code === 'rule_not_loaded'
    return new LimiterFailure(message, {
      code: isRuleMissing ? code : 'unavailable',
      // A node that answers with such a status has counted nothing, and sends a code. Without a
      // code the status is from a proxy, which may have lost the response of a node.
      mayBeCounted: !isProblem,
      retryAfterMs,
      rejectedPriority: PRIORITIES.find((priority) => priority === headers[PRIORITY_HEADER]),
    })
  }
  const isUnknownPath = code === 'not_found' && newField?.startsWith('/')
  if (newField !== undefined && (isUnknownPath || isUnknownField(body, newField))) {
    const release = newField.endsWith('usage') ? '0.5.0' : '0.4.0'
    const advice = `The node does not know "${newField}", which needs release ${release} or later: upgrade it. Nothing was counted.`
    return new WeirRequestError(NODE_TOO_OLD, advice, status)
  }
  const isTransient = TRANSIENT_STATUSES.has(status)
  if (isProblem && status >= 400 && status < 500 && !isTransient) {
    return new WeirRequestError(code, message, status)
  }
  return new LimiterFailure(message, {
    code: isTransient || status >= 500 ? 'server_error' : 'bad_answer',
    // A proxy that refuses or redirects a request has not passed it on.
    mayBeCounted: status >= 500,
  })
}

/** Whether the problem says that the node's schema lacks this field, also within a batch. */
function isUnknownField(problem: unknown, field: string): boolean {
  const errors = isObject(problem) && Array.isArray(problem.errors) ? problem.errors : []
  return errors.some(
    (error) =>
      `${error?.pointer}`.endsWith(`/${field}`) && `${error.detail}`.startsWith('unknown property'),
  )
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
