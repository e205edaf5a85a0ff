import { printable } from '../../base/terminal/printable.ts'
import { isPreflight } from '../../rules/matching/request-facts.ts'
import type { ClientAnswer, FallbackAnswer, ReserveAnswer } from '../client/answer.ts'
import type { Check } from '../client/client.ts'
import { addressKey } from '../client/keys.ts'
import { WeirRequestError } from '../client/request-error.ts'
import { deniedResponse, excessiveCostResponse, missingKeyResponse } from './denials.ts'
import {
  type Awaitable,
  assertCount,
  assertLimitOptions,
  type Count,
  type RateLimitOptions,
  type RequestContext,
} from './limit-options.ts'
import { untilBodyEnds, withHeaders } from './responses.ts'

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
const FAILED_STATUS_MIN = 400
/** The longest `forMs` that nodes accept. */
const RESERVATION_MS_MAX = 3_600_000
const WARNING_PAUSE_MS = 60_000

/** An allowed request that may have to return tokens or permits. */
interface Admitted {
  readonly request: Request
  readonly check: Check
  readonly answer: ReserveAnswer
  readonly count: Count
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
  readonly #nextWarningMs = new Map<string, number>()

  constructor(options: RateLimitOptions) {
    this.#options = options
  }

  async handle(request: Request, handler: Handler, context: RequestContext): Promise<Response> {
    const { rule, skip, onMissingKey, maxWaitMs } = this.#options
    const count = context.count ?? this.#options.count ?? 'all'
    assertCount(count)
    if ((await skip?.(request)) === true) return handler(undefined)
    const check = await this.#checkOf(request, context)
    if (check === undefined) {
      const header = (name: string) => request.headers.get(name) ?? undefined
      const passes = onMissingKey === 'skip' || isPreflight({ method: request.method, header })
      return passes ? handler(undefined) : this.#deny(request, missingKeyResponse(rule))
    }
    let answer: ReserveAnswer
    try {
      answer = await this.#ask(request, check, count)
    } catch (error) {
      if (isAboveLimit(error, check)) return this.#deny(request, excessiveCostResponse(check))
      if (!request.signal.aborted || error !== request.signal.reason) throw error
      return new Response(null, { status: CLIENT_LEFT })
    }
    if (answer.failure !== undefined) this.#reportFailure(request, answer)
    if (!answer.allowed) return this.#deny(request, deniedResponse(answer), answer)
    if (answer.failure !== undefined) return handler(answer)
    if (answer.delayMs && maxWaitMs === undefined) {
      this.#warn('delay', `The rule "${rule}" spaces requests, but none waits: set "maxWaitMs".`)
    }
    const response =
      answer.reservation === undefined && !answer.permit
        ? await handler(answer)
        : await this.#runAndRelease({ request, check, answer, count }, handler, context)
    return withHeaders(response, answer.headers)
  }

  /** Undefined if the request has no key. */
  async #checkOf(request: Request, context: RequestContext): Promise<Check | undefined> {
    const { rule, key: keyOf, cost, descriptors, limits, usage } = this.#options
    if (keyOf === undefined && !('address' in context)) {
      throw new Error(
        'rateLimit: a Request has no address: pass { address } after the handler, or set the option "key"',
      )
    }
    const given = keyOf === undefined ? context.address : await keyOf(request)
    const ofAddress = given === context.address ? addressKey(given) : undefined
    const key = keyOf === undefined ? ofAddress : (ofAddress ?? given)
    if (key === undefined || key === null) return undefined
    return {
      rule,
      key: typeof key === 'string' ? key : JSON.stringify(key),
      cost: (typeof cost === 'function' ? await cost(request) : cost) ?? undefined,
      descriptors: (await descriptors?.(request)) ?? undefined,
      limits: (typeof limits === 'function' ? await limits(request) : limits) ?? undefined,
      ...(usage && { usage }),
    }
  }

  #ask(request: Request, check: Check, count: Count): Promise<ReserveAnswer> {
    const { client, priority = 'normal', maxWaitMs } = this.#options
    const traceparent = request.headers.get('traceparent') ?? ''
    // Only a waiting call gets the signal. Any other one may take a permit after it is aborted.
    const options = maxWaitMs
      ? { priority, traceparent, signal: request.signal }
      : { priority, traceparent }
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
      await release(endingOf(new Response(null, { status: 500 })))
      throw error
    }
  }

  /** Returns permits, and tokens that do not count. It reports its errors as warnings. */
  async #release(admitted: Admitted, ending: Ending): Promise<void> {
    const { client } = this.#options
    const { check, answer } = admitted
    const { reservation } = answer
    const warn = (error: unknown) => this.#warn('settle', `A request keeps its tokens. ${error}`)
    const cost = await usedTokens(admitted, ending).catch(warn)
    const hasPermit = answer.failure === undefined && answer.permit
    if (cost === undefined && !hasPermit) return
    // A plain cost would keep permits.
    const used =
      hasPermit || cost === undefined
        ? { costs: cost === undefined ? {} : { [check.rule]: cost } }
        : { cost }
    try {
      const result =
        reservation === undefined
          ? await client.refund(check)
          : await client.settle({ reservation, ...used })
      if (result?.failure !== undefined) warn(result.failure.detail)
    } catch (error) {
      warn(error)
    }
  }

  #deny(request: Request, denial: Response, answer?: ClientAnswer): Awaitable<Response> {
    return this.#options.onDenied?.(request, denial, answer) ?? denial
  }

  #reportFailure(request: Request, answer: FallbackAnswer): void {
    const { code, detail } = answer.failure
    const effect = answer.allowed ? 'Requests pass without a limit' : 'Requests are denied'
    this.#warn('failure', `${effect}, because the limiter fails (${code}): ${detail}`)
    const report = async () => this.#options.onUnavailable?.(request, answer)
    report().catch((error) => this.#warn('onUnavailable', `onUnavailable failed: ${error}`))
  }

  #warn(topic: string, text: string): undefined {
    const nowMs = performance.now()
    if (nowMs < (this.#nextWarningMs.get(topic) ?? 0)) return
    this.#nextWarningMs.set(topic, nowMs + WARNING_PAUSE_MS)
    // biome-ignore lint/plugin: It is the only log that all hosts have.
    console.warn(`WeirWarning: ${printable(text)}`)
  }
}

/** Whether the cost is a valid number that the limit of this key can never admit. */
function isAboveLimit(error: unknown, { cost = 1 }: Check): boolean {
  return error instanceof WeirRequestError && error.code === 'invalid_cost' && isCost(cost)
}

/**
 * Undefined if the request keeps its tokens. A client must not lower its cost by leaving: so only a
 * number lowers that of a request without an answer, and only a promise that of a cut body.
 */
async function usedTokens(
  { request, check, count }: Admitted,
  { response, isAnswered, isCut }: Ending,
): Promise<number | undefined> {
  if (count === 'all') return undefined
  const given =
    typeof count === 'function'
      ? count(request, response)
      : response.status >= FAILED_STATUS_MIN === (count === 'failed')
  const counted = await given
  if (typeof counted === 'boolean') return counted || !isAnswered ? undefined : 0
  const mayGrow = isCut && typeof given === 'number'
  if (isCost(counted)) return mayGrow && counted <= (check.cost ?? 1) ? undefined : counted
  throw new TypeError(`\`count\` returned ${counted}: it must be true, false or a whole number`)
}

function isCost(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0
}
