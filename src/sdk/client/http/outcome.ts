import { invalidAnswer, isObject, type ResponseHeaders } from '../answer.ts'
import { ForeignResponse, isRuleFailure, LimiterFailure, parseRetryAfterMs } from '../failure.ts'
import { PRIORITIES, PRIORITY_HEADER } from '../priority.ts'
import { WeirRequestError } from '../request-error.ts'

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

/** Whether a status is not about the request itself: it was too slow, a proxy is busy, or a server fails. */
export function isTransient(status: number): boolean {
  return status === 408 || status === 429 || status >= 500
}

/** Weir's middleware sends these codes, and a node never does in response to a client. */
const MIDDLEWARE_CODES: ReadonlySet<string> = new Set(['key_missing', 'quota_exceeded'])
/** With 401 to 405, a node sends only these codes. Applications send others in the same form. */
const ACCESS_CODES: ReadonlySet<string> = new Set(['unauthorized', 'read_only_token', 'not_found'])
/** Every node has these paths. */
const CHECK_PATHS: ReadonlySet<string> = new Set(['/v1/check', '/v1/reserve'])

const TOKEN_REFUSED =
  'the node refuses the access token of this client, or it has none: set the variable WEIR_TOKEN, or the option "token"'

export function toOutcome({ status, headers, text }: ResponseMessage, path: string): Outcome {
  const body = parseJson(text)
  if (status < 200 || status >= 300) return problemOutcome(status, headers, body, path)
  return body === undefined && text !== '' ? invalidAnswer() : { body, headers }
}

/** For any other status than 2xx. */
export function problemOutcome(
  status: number,
  headers: ResponseHeaders,
  body: unknown,
  path: string,
): LimiterFailure | WeirRequestError {
  const { code, detail } = isObject(body) ? body : {}
  const hasDetail = typeof code === 'string' && typeof detail === 'string'
  const isProblem = hasDetail && isCodeOfNode(code, status, path)
  const Failure = isProblem ? LimiterFailure : ForeignResponse
  const message = isProblem ? detail : `status ${status}${hasDetail ? `, "${detail}"` : ''}`
  if (isProblem && isRuleFailure(code)) return new Failure(message, { code, mayBeCounted: false })
  if (status === 503) {
    const retryAfter = headers['retry-after']
    const field = typeof retryAfter === 'string' ? retryAfter : retryAfter?.[0]
    const retryAfterMs = parseRetryAfterMs(field, Date.now())
    return new Failure(message, {
      code: 'unavailable',
      // A node that answers with such a status has counted nothing, and sends a code. Without a
      // code the status is from a proxy, which may have lost the response of a node.
      mayBeCounted: !isProblem,
      retryAfterMs,
      rejectedPriority: PRIORITIES.find((priority) => priority === headers[PRIORITY_HEADER]),
    })
  }
  if (isProblem && status >= 400 && !isTransient(status)) {
    return new WeirRequestError(code, status === 401 ? TOKEN_REFUSED : message, status)
  }
  return new Failure(message, {
    code: isTransient(status) ? 'server_error' : 'bad_answer',
    // A proxy that refuses or redirects a request has not passed it on.
    mayBeCounted: status >= 500,
  })
}

/** An application that gets the request in place of a node must not look like an error of the caller. */
function isCodeOfNode(code: string, status: number, path: string): boolean {
  if (MIDDLEWARE_CODES.has(code) || (code === 'not_found' && CHECK_PATHS.has(path))) return false
  return status < 401 || status > 405 || ACCESS_CODES.has(code)
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
