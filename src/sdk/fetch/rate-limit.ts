import { printable } from '../../base/terminal/printable.ts'
import { PROBLEM_MEDIA_TYPE } from '../../protocols/server/problem.ts'
import type { ClientAnswer, ReserveAnswer } from '../client/answer.ts'
import type { Check, Client } from '../client/client.ts'
import { addressKey, fittingKey, keyText } from '../client/keys.ts'
import { isOwnRequest } from '../client/own-requests.ts'
import { WeirRequestError } from '../client/request-error.ts'
import { WarningLog } from '../client/warning-log.ts'
import { givenValue, toStep } from '../guard/callback-results.ts'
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
  stepsAfter,
  withOnFailure,
} from '../guard/limiter-result.ts'
import { assertValue, GUARD_OPTIONS } from '../guard/option-values.ts'
import {
  isPreflight as isCorsPreflight,
  Preflights,
  preflightAnswer,
  refusesPreflight,
  unlessItFails,
} from '../guard/preflights.ts'
import { reportRejection, reportUnavailable } from '../guard/reports.ts'
import { GivenLimits } from '../guard/several-limits.ts'
import { hasAddress, UntrustedProxies } from '../guard/untrusted-proxy.ts'
import { type Ending, usedTokens } from '../guard/used-tokens.ts'
import {
  type Awaitable,
  type Count,
  checkedLimiter,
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
 * @throws WeirRequestError for an error of the caller, such as a wrong access token.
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
export function createGuard<Rule extends string = string>(options: RateLimitOptions<Rule>): Guard {
  const untyped = options as RateLimitOptions
  const guard = new FetchGuard(checkedLimiter(untyped), untyped)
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

interface EndedResponse extends Ending {
  readonly response: Response
}

const PASS_ADDRESS = 'pass the last address of that header as { address }'

class FetchGuard {
  readonly #client: Client
  readonly #options: RateLimitOptions
  // biome-ignore lint/plugin: It is the only log that all hosts have.
  readonly #warnings = new WarningLog((text) => console.warn(`WeirWarning: ${printable(text)}`))
  readonly #origins = new AllowedOrigins(this.#warnings)
  readonly #listedOrigins: ReadonlySet<string>
  readonly #preflights: Preflights
  readonly #proxies: UntrustedProxies

  constructor(client: Client, options: RateLimitOptions) {
    this.#client = client
    this.#options = options
    this.#listedOrigins = originSet(options.origins)
    const fit = (key: string) => fittingKey(key, sha256)
    this.#preflights = new Preflights(adjustWith(client), fit, this.#warnings)
    this.#proxies = new UntrustedProxies(client, this.#warnings, PASS_ADDRESS)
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
    const isCors = isCorsPreflight({ method: request.method, header })
    const isReturning = !isCors && this.#preflights.haveCounted && request.headers.has('origin')
    const handlerOf = (...steps: Check[]): Handler => {
      if (!isReturning) return next
      return async (answer) => {
        if (!answer?.failure)
          await this.#preflights.giveBack(steps, addressKey(context.address), true)
        return next(answer)
      }
    }
    const skips = () => this.#options.skip?.(request)
    if (await (isCors ? unlessItFails(skips) : skips())) return handlerOf()(undefined)
    if (this.#options.key === undefined && !('address' in context)) {
      throw new Error(
        'rateLimit: a Request has no address: pass { address } after the handler, or set the option "key"',
      )
    }
    if (isCors) return this.#preflight(request, next, context)
    const key = await this.#keyOf(request, context)
    if (key === undefined) return this.#withoutKey(request, handlerOf())
    const check = await this.#checkOf(request, key, this.#options.cost, context)
    return this.#limit({ request, check, count }, handlerOf(check), context)
  }

  async #preflight(request: Request, next: Handler, context: RequestContext): Promise<Response> {
    const { usage, onMissingKey } = this.#options
    const key = await unlessItFails(() => this.#keyOf(request, context))
    if (key === undefined && onMissingKey === 'skip') return next(undefined)
    const { probe, count } = await this.#preflights.stepOf(
      this.#options,
      key || undefined,
      addressKey(context.address),
      (one) => this.#checkOf(request, one, 0, context),
    )
    const given = await this.#preflights.probe([probe], ([step = probe]) =>
      this.#client.check(usage ? { usage, ...step } : step, this.#callOptions(request)),
    )
    const answer = given && this.#receive(request, preflightAnswer(given))
    if (answer?.allowed === false) return this.#deny(request, denialOf(answer), answer)
    const steps = answer && count ? [count()] : []
    const [check] = answer?.failure ? stepsAfter(answer.failure, steps) : steps
    if (check === undefined) return next(answer)
    this.#examineProxy(request, context)
    return this.#limit({ request, check, count: 'all' }, () => next(answer), context, true)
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
    isPreflight = false,
  ): Promise<Response> {
    const { rule, maxWaitMs } = this.#options
    let answer: ReserveAnswer
    try {
      answer = await this.#ask(request, check, count)
    } catch (error) {
      if (isPreflight && error instanceof WeirRequestError) return handler(undefined)
      const denial = costDenial(error, [check], this.#warnings)
      if (denial !== undefined) return this.#deny(request, denial)
      if (error instanceof WeirRequestError) reportRejection(error, this.#warnings)
      if (!request.signal.aborted || error !== request.signal.reason) throw error
      return new Response(null, { status: CLIENT_LEFT })
    }
    answer = this.#receive(request, answer)
    if (check.limits) GivenLimits.of(this.#client).note(this, withFittingKey(check), this.#warnings)
    if (!answer.allowed) {
      if (isPreflight && !refusesPreflight(answer)) return handler(answer)
      if (!isPreflight && !answer.failure && request.headers.has('origin')) {
        await this.#preflights.giveBack([check], addressKey(context.address), false)
      }
      return this.#deny(request, denialOf(answer), answer)
    }
    if (answer.failure !== undefined) {
      const [rest] = stepsAfter(answer.failure, [check])
      if (rest === undefined) return handler(answer)
      return this.#limit({ request, check: rest, count }, handler, context, isPreflight)
    }
    if (answer.delayMs && maxWaitMs === undefined) {
      this.#warnings.once(`The rule "${rule}" spaces requests, but none waits: set "maxWaitMs".`)
    }
    const held = this.#hold(check, answer)
    const response =
      held === undefined
        ? await handler(answer)
        : await this.#runAndRelease({ request, check, answer, count, held }, handler, context)
    if (isPreflight) return response
    return withHeaders(response, answer.headers, request.headers.has('origin'))
  }

  #hold(check: Check, answer: ReserveAnswer): HeldTokens | undefined {
    const client = this.#client
    const result = { answer, settle: settleWith(client, answer.reservation) }
    return HeldTokens.of([check], result, { adjust: adjustWith(client), warnings: this.#warnings })
  }

  /** Undefined if the request has no key. */
  async #keyOf(request: Request, context: RequestContext): Promise<string | undefined> {
    const { key: keyOf } = this.#options
    const given = keyOf === undefined ? context.address : givenValue(await keyOf(request))
    const ofAddress = given === context.address ? addressKey(context.address) : undefined
    const key = keyOf === undefined ? ofAddress : (ofAddress ?? given)
    return key === undefined ? undefined : keyText(key)
  }

  async #checkOf(
    request: Request,
    key: string,
    cost: RateLimitOptions['cost'],
    context: RequestContext,
  ): Promise<Check> {
    const { rule, descriptors, limits, usage } = this.#options
    if (this.#options.key === undefined || (context.address && hasAddress(key, context.address)))
      this.#examineProxy(request, context)
    const step = toStep(
      rule,
      key,
      typeof cost === 'function' ? await cost(request) : cost,
      await descriptors?.(request),
      typeof limits === 'function' ? await limits(request) : limits,
    )
    return usage ? Object.assign(step, { usage }) : step
  }

  #examineProxy(request: Request, { address }: RequestContext): void {
    if (address) this.#proxies.examine(request, address, (name) => request.headers.get(name))
  }

  #callOptions(request: Request) {
    const { priority = 'normal', onFailure } = this.#options
    const traceparent = request.headers.get('traceparent') ?? ''
    return onFailure === undefined
      ? { priority, traceparent }
      : { priority, traceparent, onFailure }
  }

  #ask(request: Request, check: Check, count: Count): Promise<ReserveAnswer> {
    const client = this.#client
    const { maxWaitMs } = this.#options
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
    const release = (ending: EndedResponse) => this.#release(admitted, ending).then(onReleased)
    const endingOf = (response: Response): EndedResponse => {
      const { aborted } = request.signal
      return { response, isAnswered: !aborted, isCut: aborted }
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
  async #release({ request, check, count, held }: Admitted, ending: EndedResponse): Promise<void> {
    const { response } = ending
    const used = await usedTokens({ request, response, count }, response.status, ending, [
      check,
    ]).catch((error) => warnAboutKeptTokens(this.#warnings, error))
    await held.release(used)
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
