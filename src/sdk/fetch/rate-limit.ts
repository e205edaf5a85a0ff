import { descriptorTexts } from '../../base/descriptor-values.ts'
import { printable } from '../../base/terminal/printable.ts'
import { PROBLEM_MEDIA_TYPE } from '../../protocols/server/problem.ts'
import type { ClientAnswer, ReserveAnswer } from '../client/answer.ts'
import type { Check } from '../client/client.ts'
import { addressKey, fittingKey } from '../client/keys.ts'
import { isOwnRequest } from '../client/own-requests.ts'
import { WeirRequestError } from '../client/request-error.ts'
import { AllowedOrigins, originSet } from '../guard/cors-headers.ts'
import {
  costDenial,
  type Denial,
  limitDenial,
  missingKeyDenial,
  ownRequestDenial,
} from '../guard/denial.ts'
import { HeldTokens, warnAboutKeptTokens } from '../guard/held-tokens.ts'
import {
  adjustWith,
  RESERVATION_MS_MAX,
  settleWith,
  type UsedTokens,
  withOnFailure,
} from '../guard/limiter-result.ts'
import { assertValue, GUARD_OPTIONS } from '../guard/option-values.ts'
import {
  isBrowserPreflight,
  keylessStep,
  Preflights,
  preflightAnswer,
  unlessItFails,
} from '../guard/preflights.ts'
import { reportRejection, reportUnavailable } from '../guard/reports.ts'
import { GivenLimits } from '../guard/several-limits.ts'
import { usedTokens } from '../guard/used-tokens.ts'
import { WarningLog } from '../guard/warnings.ts'
import {
  type Awaitable,
  assertLimitOptions,
  type Count,
  type RateLimitOptions,
  type RequestContext,
} from './limit-options.ts'
import { untilBodyEnds, withHeaders } from './responses.ts'
import { sha256 } from './sha256.ts'

/** Gets the answer of the limiter, or undefined if the request is not limited. */
export type Handler = (answer: ClientAnswer | undefined) => Awaitable<Response>

/**
 * Returns the response of the handler with the fields of the limit, or a denial.
 *
 * @throws WeirRequestError for an error of the caller, such as an unknown rule.
 */
export type Guard = (
  request: Request,
  handler: Handler,
  context?: RequestContext,
) => Promise<Response>

/**
 * Limits handlers from `Request` to `Response`.
 *
 * @throws Error for an invalid option.
 */
export function createGuard(options: RateLimitOptions): Guard {
  assertLimitOptions(options)
  const guard = new FetchGuard(options)
  return (request, handler, context = {}) => guard.handle(request, handler, context)
}

/** What nginx logs for a client that has left. It is never sent. */
const CLIENT_LEFT = 499
/** The status of a handler that throws. */
const FAILED = 500

/** An allowed request that may have to return tokens or permits. */
interface Admitted {
  readonly request: Request
  readonly check: Check
  readonly answer: ReserveAnswer
  readonly count: Count
  readonly held: HeldTokens
}

/** How a request has ended. */
interface Ending {
  readonly response: Response
  /** Whether the client was still there when the response began. */
  readonly isAnswered: boolean
  /** Whether the client has left before the end of the body. */
  readonly isCut: boolean
}

class FetchGuard {
  readonly #options: RateLimitOptions
  // biome-ignore lint/plugin: It is the only log that all hosts have.
  readonly #warnings = new WarningLog((text) => console.warn(`WeirWarning: ${printable(text)}`))
  readonly #origins = new AllowedOrigins(this.#warnings)
  readonly #listedOrigins: ReadonlySet<string>
  readonly #preflights = new Preflights(this.#warnings)

  constructor(options: RateLimitOptions) {
    this.#options = options
    this.#listedOrigins = originSet(options.origins)
  }

  async handle(request: Request, handler: Handler, context: RequestContext): Promise<Response> {
    const response = await this.#respond(request, handler, context)
    const origin = request.headers.get('origin')
    // The app's `onDenied` may return anything.
    if (origin !== null) this.#origins.note(origin, (name) => response?.headers?.get(name))
    return response
  }

  async #respond(request: Request, next: Handler, context: RequestContext): Promise<Response> {
    if (isOwnRequest(fieldsOf(request))) return this.#deny(request, ownRequestDenial())
    const count = context.count ?? this.#options.count ?? 'all'
    assertValue('rateLimit', 'count', count, GUARD_OPTIONS.count)
    const header = (name: string) => request.headers.get(name) ?? undefined
    const isCors = isBrowserPreflight({ method: request.method, header })
    const handler: Handler = (answer) => {
      if (!isCors) this.#preflights.earn(context.address)
      return next(answer)
    }
    const skips = () => this.#options.skip?.(request)
    if ((await (isCors ? unlessItFails(skips) : skips())) === true) return handler(undefined)
    const { rule, cost, onMissingKey } = this.#options
    if (this.#options.key === undefined && !('address' in context)) {
      throw new Error(
        'rateLimit: a Request has no address: pass { address } after the handler, or set the option "key"',
      )
    }
    if (!isCors) {
      const key = await this.#keyOf(request, context)
      if (key === undefined) return this.#withoutKey(request, handler)
      const check = await this.#checkOf(request, key, cost)
      return this.#limit({ request, check, count }, handler, context)
    }
    const given = await unlessItFails(() => this.#keyOf(request, context))
    if (given === undefined && onMissingKey === 'skip') return handler(undefined)
    if (!given)
      return this.#preflight(
        request,
        keylessStep(rule, addressKey(context.address)),
        handler,
        context,
      )
    const { key } = withFittingKey({ rule, key: given })
    const check = await unlessItFails(() => this.#checkOf(request, key, 0))
    return this.#preflight(request, check ?? keylessStep(rule, key), handler, context)
  }

  async #preflight(
    request: Request,
    check: Check,
    handler: Handler,
    { address }: RequestContext,
  ): Promise<Response> {
    const { client, usage } = this.#options
    const given = await this.#preflights.ask([check], ([step = check]) =>
      client.check(usage ? { usage, ...step } : step, this.#callOptions(request)),
    )
    const answer = given && this.#receive(request, preflightAnswer(given))
    if (answer?.allowed === false) return this.#deny(request, denialOf(answer), answer)
    const denial = this.#preflights.admit([check], address)
    return denial === undefined ? handler(answer) : this.#deny(request, denial)
  }

  /** Applies `onFailure`, and reports a failure. */
  #receive(request: Request, given: ReserveAnswer): ReserveAnswer {
    if (given.failure === undefined) return given
    const answer = withOnFailure(given, this.#options.onFailure)
    reportUnavailable(this.#options, request, answer, this.#warnings)
    return answer
  }

  #withoutKey(request: Request, handler: Handler): Awaitable<Response> {
    const { rule, key, onMissingKey } = this.#options
    if (key === undefined) {
      const text = `A request has no client address, as on a Unix socket. So it has no key for the rule "${rule}": pass the address that your proxy sends as { address }, or count something else with the option "key".`
      this.#warnings.everyMinute(text, 'no address')
    }
    if (onMissingKey === 'skip') return handler(undefined)
    return this.#deny(request, missingKeyDenial(rule, key === undefined))
  }

  async #limit(
    { request, check, count }: Pick<Admitted, 'request' | 'check' | 'count'>,
    handler: Handler,
    context: RequestContext,
  ): Promise<Response> {
    const { client, rule, maxWaitMs } = this.#options
    let answer: ReserveAnswer
    try {
      answer = await this.#ask(request, check, count)
    } catch (error) {
      const denial = costDenial(error, [check], this.#warnings)
      if (denial !== undefined) return this.#deny(request, denial)
      if (error instanceof WeirRequestError) reportRejection(error, this.#warnings)
      if (!request.signal.aborted || error !== request.signal.reason) throw error
      return new Response(null, { status: CLIENT_LEFT })
    }
    answer = this.#receive(request, answer)
    if (check.limits) GivenLimits.of(client).note(this, withFittingKey(check), this.#warnings)
    if (!answer.allowed) return this.#deny(request, denialOf(answer), answer)
    if (answer.failure !== undefined) return handler(answer)
    if (answer.delayMs && maxWaitMs === undefined) {
      this.#warnings.once(`The rule "${rule}" spaces requests, but none waits: set "maxWaitMs".`)
    }
    const held = this.#hold(check, answer)
    const response =
      held === undefined
        ? await handler(answer)
        : await this.#runAndRelease({ request, check, answer, count, held }, handler, context)
    return withHeaders(response, answer.headers, request.headers.has('origin'))
  }

  #hold(check: Check, answer: ReserveAnswer): HeldTokens | undefined {
    const { client } = this.#options
    const result = { answer, headers: {}, settle: settleWith(client, answer.reservation) }
    return HeldTokens.of([check], result, { adjust: adjustWith(client), warnings: this.#warnings })
  }

  /** Undefined if the request has no key. */
  async #keyOf(request: Request, context: RequestContext): Promise<string | undefined> {
    const { key: keyOf } = this.#options
    const given = keyOf === undefined ? context.address : await keyOf(request)
    const ofAddress = given === context.address ? addressKey(given) : undefined
    const key = keyOf === undefined ? ofAddress : (ofAddress ?? given)
    if (key === undefined || key === null) return undefined
    return typeof key === 'string' ? key : JSON.stringify(key)
  }

  async #checkOf(request: Request, key: string, cost: RateLimitOptions['cost']): Promise<Check> {
    const { rule, descriptors, limits, usage } = this.#options
    return {
      rule,
      key,
      cost: (typeof cost === 'function' ? await cost(request) : cost) ?? undefined,
      descriptors: descriptorTexts((await descriptors?.(request)) ?? undefined),
      limits: (typeof limits === 'function' ? await limits(request) : limits) ?? undefined,
      ...(usage && { usage }),
    }
  }

  #callOptions(request: Request) {
    const { priority = 'normal' } = this.#options
    return { priority, traceparent: request.headers.get('traceparent') ?? '' }
  }

  #ask(request: Request, check: Check, count: Count): Promise<ReserveAnswer> {
    const { client, maxWaitMs } = this.#options
    const usual = this.#callOptions(request)
    // Only a waiting call gets the signal. Any other one may take a permit after it is aborted.
    const options = maxWaitMs ? { signal: request.signal, ...usual } : usual
    if (count !== 'all') {
      return client.reserve({ ...check, maxWaitMs, forMs: RESERVATION_MS_MAX }, options)
    }
    if (maxWaitMs === undefined) return client.check(check, options)
    return client.slot({ ...check, maxWaitMs }, options)
  }

  async #runAndRelease(
    admitted: Admitted,
    handler: Handler,
    { waitUntil }: RequestContext,
  ): Promise<Response> {
    const { request, answer, count } = admitted
    let onReleased = (): void => undefined
    waitUntil?.(
      new Promise<void>((resolve) => {
        onReleased = resolve
      }),
    )
    const release = (ending: Ending) => this.#release(admitted, ending).then(onReleased)
    const endingOf = (response: Response): Ending => {
      return { response, isAnswered: !request.signal.aborted, isCut: false }
    }
    try {
      const response = await handler(answer)
      const ending = endingOf(response)
      // The work goes on while a body of unknown length is sent.
      const mayWork = answer.failure === undefined && answer.permit
      const isOpen =
        typeof count === 'function' || (mayWork && !response.headers.has('content-length'))
      if (isOpen && request.method !== 'HEAD' && response.body !== null) {
        return untilBodyEnds(response, response.body, request.signal, (isCut) =>
          release({ ...ending, isCut }),
        )
      }
      await release(ending)
      return response
    } catch (error) {
      await release(endingOf(new Response(null, { status: FAILED })))
      throw error
    }
  }

  /** Returns permits, and tokens that do not count. It reports its errors as warnings. */
  async #release(admitted: Admitted, ending: Ending): Promise<void> {
    const used = await tokensOfEnding(admitted, ending).catch((error) =>
      warnAboutKeptTokens(this.#warnings, error),
    )
    await admitted.held.release(used)
  }

  async #deny(request: Request, denial: Denial, answer?: ClientAnswer): Promise<Response> {
    const { status, headers, problem } = denial
    const origin = request.headers.get('origin')
    const withCors = (response: Response) => {
      if (origin === null || !response?.headers) return response
      const header = (name: string) => response.headers.get(name)
      const missing = this.#origins.missingFields(this.#listedOrigins, fieldsOf(request), header)
      return withHeaders(response, missing, true)
    }
    const init = { status, headers: { ...headers, 'content-type': PROBLEM_MEDIA_TYPE } }
    const response = new Response(JSON.stringify(problem), init)
    return withCors(await (this.#options.onDenied?.(request, response, answer) ?? response))
  }
}

/** Some platforms have the host only in the URL. */
function fieldsOf({ headers, url }: Request): (name: string) => string | undefined {
  return (name) => headers.get(name) ?? (name === 'host' ? new URL(url).host : undefined)
}

function denialOf(answer: ClientAnswer): Denial {
  const headers = answer.failure === undefined ? answer.headers : {}
  const policy = /^"([^"\\]*)"/.exec(headers.ratelimit ?? '')?.[1] ?? answer.rule
  return limitDenial({ answer, headers, policy })
}

/** Clients can choose long keys, so the guard remembers only the form that is sent. */
function withFittingKey(check: Check): Check {
  const key = fittingKey(check.key, sha256)
  return key === check.key ? check : { ...check, key }
}

/** The writer of a cut body may still work, so only a promise lowers the cost of its request. */
async function tokensOfEnding(
  { request, check, count }: Admitted,
  { response, isAnswered, isCut }: Ending,
): Promise<UsedTokens | undefined> {
  if (typeof count !== 'function') {
    return usedTokens({ request, response, count }, response.status, isAnswered)
  }
  const given = count(request, response)
  const used = await usedTokens(
    { request, response, count: () => given },
    response.status,
    isAnswered,
  )
  return isCut && typeof given === 'number' && given <= (check.cost ?? 1) ? undefined : used
}
