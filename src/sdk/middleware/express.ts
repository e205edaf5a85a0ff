import type { IncomingMessage, ServerResponse } from 'node:http'
import { PROBLEM_MEDIA_TYPE } from '../../protocols/server/problem.ts'
import {
  ALLOW_ORIGIN,
  AllowedOrigins,
  EXPOSE_HEADERS,
  exposedHeaders,
  originSet,
} from '../guard/cors-headers.ts'
import type { Denial } from '../guard/denial.ts'
import { OptionError } from '../guard/option-values.ts'
import { runHandler } from '../guard/reports.ts'
import { mergedFields } from '../guard/several-limits.ts'
import { callBeforeBody, hasUnreadBody } from './early-body.ts'
import type { ExpressRequest, ExpressResponse } from './express-types.ts'
import {
  type Awaitable,
  type Count,
  type GuardOptions,
  type JointLimitOptions,
  type LimitOptions,
  whenKnown,
} from './limit-options.ts'
import type { Source } from './limiter-adapter.ts'
import { checkedLimiter, LIMIT_OPTIONS, validOptions } from './option-checks.ts'
import { compareAfterResponse } from './outcome/compare-after-response.ts'
import { publicError } from './public-error.ts'
import { type GuardResult, RateLimitGuard, runDecision } from './rate-limit-guard.ts'
import { Warnings } from './warnings.ts'

export { WeirRequestError } from '../client/request-error.ts'
export type { Denial } from '../guard/denial.ts'
export type { LimitAnswer } from '../guard/limiter-result.ts'
export type { Count, JointLimitOptions, LimitOptions, StepOptions } from './limit-options.ts'
export type { Source } from './limiter-adapter.ts'
export { answerOf } from './rate-limit-guard.ts'
export { clientNetworkKey } from './request-key.ts'

/** `Rule`: the names of the rules. The compiler takes them from the type of the node. */
export type RateLimitOptions<Request, Response, Rule extends string = string> = Source<Rule> &
  (
    | LimitOptions<Request, NoInfer<Rule>>
    | Omit<LimitOptions<Request, NoInfer<Rule>>, 'key'>
    | JointLimitOptions<Request, NoInfer<Rule>>
  ) & {
    /** Which requests count. Default: all. */
    readonly count?: Count<Request, Response>
    /**
     * Sends the response to a denied request, instead of the problem. Status and header fields are
     * already set.
     */
    readonly onDenied?: (request: Request, response: Response, denial: Denial) => unknown
  }

/** Works with all handlers of the form `(request, response, next)`: Express 4 and 5, Connect. */
export type RateLimit<Request, Response> = (
  request: Request,
  response: Response,
  next: (error?: unknown) => void,
) => void

/**
 * Middleware that allows a request while its key is within the limit. If the app sends the response
 * before the limiter answers, the middleware does nothing.
 *
 * @throws Error for an invalid option.
 */
export function rateLimit<
  Request extends IncomingMessage = ExpressRequest,
  Response extends ServerResponse = ExpressResponse,
  Rule extends string = string,
>(
  options: RateLimitOptions<Request, Response, Rule>,
): RateLimit<Request, Response> & RateLimit<IncomingMessage, ServerResponse> {
  const warnings = new Warnings()
  const untyped = (options ?? {}) as RateLimitOptions<Request, Response>
  const valid = validOptions('rateLimit', untyped, LIMIT_OPTIONS)
  const limiter = checkedLimiter('rateLimit', valid)
  const { count = 'all', onDenied, compare: deniedStatus } = valid
  const limits: GuardOptions<Request> = valid
  if ((limits.rule ?? limits.all) === undefined) {
    throw new OptionError('rateLimit: missing option "rule"')
  }
  const guard = new RateLimitGuard<Request>(limiter, limits, warnings)
  const origins = new AllowedOrigins(warnings)
  const listedOrigins = originSet(valid.origins)

  function limit(request: Request, response: Response, next: (error?: unknown) => void): void {
    if (deniedStatus !== undefined) {
      compareAfterResponse(response, { request, guard, deniedStatus }, warnings)
      next()
      return
    }
    const applyResult = (result: GuardResult) => {
      if (response.headersSent && result.allowed) void result.held?.release()
      if (response.headersSent || 'isAbandoned' in result) return
      const header = (name: string) => response.getHeader(name)
      setHeaders(
        response,
        mergedFields(result.headers, header, result.allowed ? undefined : 'this'),
      )
      const { origin } = request.headers
      if (origin !== undefined) followCors(origin, response, origins)
      if (result.allowed) return guard.pass(result, response, { request, response, count }, next)
      const cors = origins.missingFields(listedOrigins, (name) => request.headers[name], header)
      setHeaders(response, Object.entries(cors))
      runHandler(() => deny(request, response, result), next)
    }
    const fail = (error: unknown) => {
      if (!response.headersSent) next(publicError(error, warnings))
    }
    runDecision(() => decide(request, response), applyResult, fail)
  }

  function decide(
    request: Request & { body?: unknown },
    response: Response,
  ): Awaitable<GuardResult> {
    const isEarly = guard.callsApp && hasUnreadBody(request.headers, request.body)
    if (!isEarly) return guard.decide(request, response)
    return whenKnown(
      callBeforeBody(request, () => guard.prepare(request)),
      ({ needsBody, result }) => {
        if (needsBody && HAS_FIELDS.test(request.headers['content-type'] ?? '')) {
          throw new OptionError(UNREAD_BODY)
        }
        if (needsBody) warnings.once(UNREAD_BODY)
        return guard.check(request, result(), response)
      },
    )
  }

  function deny(request: Request, response: Response, denial: Denial): unknown {
    response.statusCode = denial.status
    if (onDenied !== undefined) return onDenied(request, response, denial)
    response.setHeader('content-type', PROBLEM_MEDIA_TYPE)
    return response.end(JSON.stringify(denial.problem))
  }

  return limit as RateLimit<Request, Response> & RateLimit<IncomingMessage, ServerResponse>
}

/** The handler would find the fields that the limit has missed. Other bodies, such as files, may have none. */
const HAS_FIELDS = /^application\/(?:json|x-www-form-urlencoded)\b/i

const UNREAD_BODY =
  'rateLimit reads `request.body` before it is parsed, so it is undefined: add express.json() or express.urlencoded() before rateLimit'

function setHeaders(response: ServerResponse, fields: readonly [string, string][]): void {
  for (const [name, value] of fields) response.setHeader(name, value)
}

/** The app may set its CORS fields after the limit was checked. */
function followCors(origin: string, response: ServerResponse, origins: AllowedOrigins): void {
  const header = (name: string) => response.getHeader(name)
  const { writeHead } = response
  response.writeHead = (...args: unknown[]) => {
    origins.note(origin, header)
    const exposed = header(ALLOW_ORIGIN) ? exposedHeaders(header) : undefined
    if (exposed !== undefined) response.setHeader(EXPOSE_HEADERS, exposed)
    return Reflect.apply(writeHead, response, args)
  }
}
