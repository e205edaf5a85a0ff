import type { IncomingHttpHeaders } from 'node:http'
import type { OtherDecision } from '../../rules/evaluation/rule-answer.ts'
import { containsNetwork, networkOf, parseNetwork } from '../../rules/matching/ip-network.ts'
import type { Check, Step, StepsCheck } from '../client/client.ts'
import { isOwnRequest } from '../client/own-requests.ts'
import { isJoint } from '../client/request-body.ts'
import { waitForSlot } from '../client/wait-for-slot.ts'
import {
  costDenial,
  type Denial,
  limitDenial,
  missingKeyDenial,
  ownRequestDenial,
} from '../guard/denial.ts'
import { HeldTokens, type TokenReturn, warnAboutKeptTokens } from '../guard/held-tokens.ts'
import {
  type LimitAnswer,
  type LimiterResult,
  stepsAfter,
  type UsedTokens,
  withOnFailure,
} from '../guard/limiter-result.ts'
import {
  distinct,
  type PreflightStep,
  Preflights,
  preflightAnswer,
  refusesPreflight,
  unlessItFails,
} from '../guard/preflights.ts'
import { reportUnavailable } from '../guard/reports.ts'
import { GivenLimits } from '../guard/several-limits.ts'
import { type CountedRequest, type Ending, usedTokens } from '../guard/used-tokens.ts'
import { type Awaitable, type GuardOptions, whenKnown } from './limit-options.ts'
import {
  createLimiterAdapter,
  type Limiter,
  type LimiterAdapter,
  type RequestContext,
} from './limiter-adapter.ts'
import { LimiterState } from './outcome/limiter-state.ts'
import { LoadReporter } from './outcome/load-reporter.ts'
import { hasClientLeft, type RawResponse, ResponseWatch } from './outcome/response-watch.ts'
import { type AddressedRequest, ProxyTrust } from './proxy-trust.ts'
import { clientNetworkKey, fitKey, isPreflightRequest } from './request-key.ts'
import { RequestSteps } from './request-steps.ts'
import { Warnings } from './warnings.ts'

interface AllowedRequest {
  readonly allowed: true
  readonly headers: Readonly<Record<string, string>>
  readonly answer?: LimitAnswer
  /** The permits and reserved tokens of the request. */
  readonly held?: HeldTokens | undefined
  /** The rules that were asked. */
  readonly steps?: readonly Step[]
}

/** The response was closed while the request waited, so there is nothing to handle or to send. */
interface AbandonedRequest {
  readonly allowed: false
  readonly isAbandoned: true
}

export type GuardResult = AllowedRequest | Denial | AbandonedRequest

/** The check of a request, or its result if it needs none. */
type Prepared = Check | StepsCheck | { readonly preflight: readonly PreflightStep[] } | GuardResult

const WAITING_DEFAULT = 1_000
const NOT_LIMITED: AllowedRequest = { allowed: true, headers: {} }
const ABANDONED: AbandonedRequest = { allowed: false, isAbandoned: true }

/** Decides whether requests are allowed, independent of the framework. */
export class RateLimitGuard<Request extends object> {
  /** Whether `prepare` calls functions of the app. */
  readonly callsApp: boolean
  readonly #options: GuardOptions<Request> & { readonly count?: unknown }
  readonly #limiter: LimiterAdapter
  readonly #limiterState: LimiterState
  readonly #tokenReturn: TokenReturn
  readonly #preflights: Preflights
  readonly #countsPreflight: (request: Request) => boolean
  readonly #givenLimits: GivenLimits
  readonly #allowList: AllowList
  readonly #warnings: Warnings
  readonly #proxyTrust: ProxyTrust
  readonly #steps: RequestSteps<Request>
  /** By rule. */
  readonly #loadReporters: ReadonlyMap<string, LoadReporter>
  /** Requests that wait for their turn, or may have to. */
  #waiting = 0

  constructor(
    limiter: Limiter,
    options: GuardOptions<Request> & { readonly count?: unknown },
    warnings = new Warnings(),
    countsPreflight: (request: Request) => boolean = () => true,
  ) {
    this.#options = options
    const state = LimiterState.of(limiter)
    this.#limiter = createLimiterAdapter(limiter, options)
    this.#limiterState = state
    this.#tokenReturn = {
      adjust: this.#limiter.adjust,
      warnings: state.warnings,
      onSent: (step, correction) => state.settlements.add(step, correction),
    }
    this.#allowList = new AllowList(options.allowList ?? [])
    this.#warnings = warnings
    this.#proxyTrust = new ProxyTrust(limiter, warnings)
    this.#steps = new RequestSteps(options, this.#proxyTrust)
    this.callsApp = this.#steps.callsApp || options.skip !== undefined
    this.#preflights = new Preflights(this.#limiter.adjust, fitKey, warnings)
    this.#countsPreflight = countsPreflight
    this.#givenLimits = GivenLimits.of(limiter)
    this.#loadReporters = new Map(
      this.#steps.rules.map((rule) => [
        rule,
        new LoadReporter(rule, (report) => limiter.report?.(report)),
      ]),
    )
  }

  /** @throws WeirRequestError for an invalid check, directly or through the promise. */
  decide(request: Request, response?: RawResponse): Awaitable<GuardResult> {
    return whenKnown(this.prepare(request), (prepared) => this.check(request, prepared, response))
  }

  /** Calls the functions of the app. */
  prepare(request: Request): Awaitable<Prepared> {
    const { headers }: { readonly headers?: IncomingHttpHeaders } = request
    if (isOwnRequest((name) => headers?.[name])) return ownRequestDenial()
    const { skip, compare } = this.#options
    if (compare !== undefined && isPreflightRequest(request)) return NOT_LIMITED
    if (this.#allowList.includes(request) && this.#proxyTrust.isClientAddress(request)) {
      return NOT_LIMITED
    }
    if (isPreflightRequest(request)) return this.#preparePreflight(request)
    return whenKnown(skip?.(request), (isSkipped) => {
      if (isSkipped) return NOT_LIMITED
      return whenKnown(this.#steps.of(request), (steps): Prepared => {
        if ('missingFor' in steps) return missingKeyDenial(steps.missingFor, steps.isAddress)
        return steps.length === 0 ? NOT_LIMITED : this.#checkOf(steps)
      })
    })
  }

  async #preparePreflight(request: Request): Promise<Prepared> {
    if (await unlessItFails(() => this.#options.skip?.(request))) return NOT_LIMITED
    const preflight = await this.#steps.ofPreflight(request, this.#preflights)
    return preflight.length === 0 ? NOT_LIMITED : { preflight }
  }

  #checkOf(steps: readonly Step[]): Check | StepsCheck {
    const { all, usage } = this.#options
    const check = all === undefined ? (steps[0] as Step) : { all: steps }
    return usage ? Object.assign(check, { usage }) : check
  }

  /** Asks the limiter, if `prepare` returned a check. A wait ends when `response` is closed. */
  check(request: Request, prepared: Prepared, response?: RawResponse): Awaitable<GuardResult> {
    if ('preflight' in prepared) return this.#checkPreflight(request, prepared.preflight, response)
    const result = 'allowed' in prepared ? prepared : this.#check(request, prepared, response)
    if (!this.#preflights.haveCounted || !mayFollowPreflight(request)) return result
    return whenKnown(result, async (known) => {
      if ('isAbandoned' in known || known.answer?.failure !== undefined) return known
      const steps = 'allowed' in prepared ? [] : stepsOf(prepared)
      await this.#preflights.giveBack(steps, clientNetworkKey(request), known.allowed)
      return known
    })
  }

  async #checkPreflight(
    request: Request,
    steps: readonly PreflightStep[],
    response?: RawResponse,
  ): Promise<GuardResult> {
    const context = { traceparent: traceparentOf(request) }
    const given = await this.#preflights.probe(
      steps.map(({ probe }) => probe),
      (probes) => this.#limiter.check(this.#checkOf(probes), context),
    )
    if (given === undefined) return NOT_LIMITED
    const probed = this.#receive(request, { ...given, answer: preflightAnswer(given.answer) })
    const { allowed, failure } = probed.answer
    if (!allowed) return limitDenial(probed)
    if (!this.#countsPreflight(request)) return NOT_LIMITED
    const counted = distinct(steps.flatMap(({ count }) => count?.() ?? []))
    if (counted.length > 0) this.#proxyTrust.isClientAddress(request)
    const rest = failure === undefined ? counted : stepsAfter(failure, counted)
    const result = await this.#countPreflight(request, rest, response)
    if (result.allowed) answersByRequest.set(request, probed.answer)
    return result
  }

  async #countPreflight(
    request: Request,
    steps: readonly Step[],
    response?: RawResponse,
  ): Promise<GuardResult> {
    if (steps.length === 0) return NOT_LIMITED
    const check = () => this.#check(request, this.#checkOf(steps), response)
    const result = (await this.#preflights.unlessRejected(check)) ?? NOT_LIMITED
    if (result.allowed) return { ...result, headers: {} }
    if ('isAbandoned' in result || refusesPreflight(result.answer)) return result
    // One verdict has taken nothing, but the steps without a plan of 0 must count.
    const answers = result.answer?.failure === undefined ? result.answer?.steps : undefined
    const rest = steps.filter((_, at) => answers?.[at]?.allowed)
    return rest.length < steps.length ? this.#countPreflight(request, rest, response) : NOT_LIMITED
  }

  #check(
    request: Request,
    prepared: Check | StepsCheck,
    response?: RawResponse,
  ): Promise<GuardResult> {
    const { maxWaitMs, maxWaiting = WAITING_DEFAULT } = this.#options
    const traceparent = traceparentOf(request)
    const ask = (): Promise<LimiterResult | undefined> => {
      if (maxWaitMs === undefined) return this.#ask(request, prepared, { traceparent })
      const check = { ...prepared, maxWaitMs: this.#waiting < maxWaiting ? maxWaitMs : 0 }
      return this.#wait(request, check, response)
    }
    const { settlements } = this.#limiterState
    const settled = isJoint(prepared)
      ? settlements.ofKeys(prepared.all)
      : settlements.ofKey(prepared)
    const steps = stepsOf(prepared)
    const toResult = (result: LimiterResult | undefined) =>
      result === undefined ? ABANDONED : this.#toGuardResult(request, steps, result, response)
    const asked = settled === undefined ? ask() : settled.then(ask)
    return asked.then(toResult, (error) => this.#denyCost(error, steps))
  }

  /**
   * Lets an allowed request through: `next` starts its handler. Most requests need nothing
   * else: only permits, `count` and adaptive limits depend on how a request ends.
   */
  pass<Response extends { readonly statusCode: number }>(
    result: AllowedRequest,
    raw: RawResponse,
    counted: CountedRequest<Request, Response>,
    next: () => void,
  ): void {
    this.#follow(result, raw, counted)
    next()
  }

  #follow<Response extends { readonly statusCode: number }>(
    { answer, held, steps = [] }: AllowedRequest,
    raw: RawResponse,
    counted: CountedRequest<Request, Response>,
  ): void {
    const { response } = counted
    if (answer === undefined || answer.failure !== undefined) return
    const isPreflight = isPreflightRequest(counted.request)
    if (!isPreflight && (answer.steps !== undefined || answer.adapt !== undefined)) {
      for (const [rule, reporter] of this.#loadReporters) {
        const isAdaptive = answer.steps?.some((step) => step.rule === rule && step.adapt) ?? true
        if (isAdaptive) reporter.measure(raw)
      }
    }
    if (held === undefined) return
    if (isPreflight) {
      ResponseWatch.listen(raw, { onEnded: () => held.release() })
      return
    }
    const onEnded = async (ending: Ending) => {
      const used = await usedTokens(counted, response.statusCode, ending, steps).catch((error) =>
        warnAboutKeptTokens(this.#warnings, error),
      )
      await held.release(typeof used === 'object' ? this.#withoutSkipped(used, steps) : used)
    }
    ResponseWatch.listen(raw, { onEnded })
  }

  #denyCost(error: unknown, steps: readonly Step[]): Denial {
    const denial = costDenial(error, steps, this.#warnings)
    if (denial === undefined) throw error
    return denial
  }

  #hold(steps: readonly Step[], result: LimiterResult): HeldTokens | undefined {
    return HeldTokens.of(steps, result, this.#tokenReturn)
  }

  #ask(
    request: Request,
    check: Check | StepsCheck,
    context: RequestContext,
  ): Promise<LimiterResult> {
    const { count = 'all' } = this.#options
    return count === 'all' || isPreflightRequest(request)
      ? this.#limiter.check(check, context)
      : this.#limiter.reserve(check, context)
  }

  /** Undefined if the response is closed first. */
  async #wait(
    request: Request,
    check: (Check | StepsCheck) & { readonly maxWaitMs: number },
    response: RawResponse | undefined,
  ): Promise<LimiterResult | undefined> {
    const traceparent = traceparentOf(request)
    const hasLeft = () => response !== undefined && hasClientLeft(response)
    if (hasLeft()) return undefined
    const abandon = (result: LimiterResult) => this.#hold(stepsOf(check), result)?.release(0)
    const closed = new AbortController()
    const { signal } = closed
    const onClose = () => closed.abort()
    const waiting = check.maxWaitMs > 0 ? 1 : 0
    this.#waiting += waiting
    response?.once('close', onClose)
    try {
      const result = await waitForSlot({
        maxWaitMs: check.maxWaitMs,
        ask: (maxWaitMs) => this.#ask(request, { ...check, maxWaitMs }, { traceparent, signal }),
        answerOf: ({ answer }) => answer,
        signal,
        abandon,
      })
      if (!hasLeft()) return result
      void abandon(result)
      return undefined
    } catch (error) {
      if (signal.aborted) return undefined
      throw error
    } finally {
      response?.off('close', onClose)
      this.#waiting -= waiting
    }
  }

  /** Says what another limiter decided, if `prepare` returned a check. */
  async compare(prepared: Prepared, other: OtherDecision): Promise<void> {
    if ('allowed' in prepared || 'preflight' in prepared) return
    const result = await this.#limiter.check({ ...prepared, compare: other }, {})
    void this.#hold(stepsOf(prepared), result)?.release()
    const { answer } = result
    if (answer.failure === undefined) return
    const { code, detail } = answer.failure
    const text = `A request was not compared. The limiter fails (${code}): ${detail}`
    this.#limiterState.warnings.everyMinute(text, 'compare')
  }

  /** Applies `onFailure`, and gives the answer to the app. */
  #receive(request: Request, result: LimiterResult): LimiterResult {
    answersByRequest.set(request, result.answer)
    if (result.answer.failure === undefined) return result
    const answer = withOnFailure(result.answer, this.#options.onFailure)
    answersByRequest.set(request, answer)
    reportUnavailable(this.#options, request, answer, this.#limiterState.warnings)
    return { ...result, answer }
  }

  #toGuardResult(
    request: Request,
    steps: readonly Step[],
    given: LimiterResult,
    response?: RawResponse,
  ): Awaitable<GuardResult> {
    const result = this.#receive(request, given)
    const { answer, headers } = result
    for (const step of steps) {
      if (step.limits !== undefined) this.#givenLimits.note(this, step, this.#warnings)
    }
    if (!answer.allowed) return limitDenial(result)
    const rest = answer.failure && stepsAfter(answer.failure, steps)
    if (rest?.length) return this.#check(request, this.#checkOf(rest), response)
    if (answer.failure === undefined && answer.delayMs && this.#options.maxWaitMs === undefined) {
      const rule = answer.steps?.find((step) => step.delayMs)?.rule ?? answer.rule
      this.#warnings.once(
        `The leaky bucket of the rule "${rule}" does not delay requests: set the option maxWaitMs, unless the app waits for answerOf(request).delayMs itself.`,
      )
    }
    return { allowed: true, headers, answer, held: this.#hold(steps, result), steps }
  }

  /** Drops the rules for which the request had no key. Misspelt names stay, and cause a warning. */
  #withoutSkipped(costs: Exclude<UsedTokens, number>, steps: readonly Step[]): UsedTokens {
    const isSkipped = (rule: string) =>
      this.#steps.rules.includes(rule) && !steps.some((step) => step.rule === rule)
    return Object.fromEntries(Object.entries(costs).filter(([rule]) => !isSkipped(rule)))
  }
}

const answersByRequest = new WeakMap<object, LimitAnswer>()

/**
 * The answer of the limiter to this request, for logs and handlers. Undefined if the request was
 * not checked.
 */
export function answerOf(request: object): LimitAnswer | undefined {
  return answersByRequest.get(request)
}

function traceparentOf({
  headers,
}: {
  readonly headers?: IncomingHttpHeaders
}): string | undefined {
  return typeof headers?.traceparent === 'string' ? headers.traceparent : undefined
}

function addressOf({ ip, socket }: AddressedRequest): string | undefined {
  return ip ?? socket?.remoteAddress
}

function mayFollowPreflight(request: { readonly headers?: IncomingHttpHeaders }): boolean {
  return request.headers?.origin !== undefined && !isPreflightRequest(request)
}

function stepsOf(check: Check | StepsCheck): readonly Step[] {
  return isJoint(check) ? check.all : [check]
}

/**
 * Passes the result of `decide` on to `apply`, or its error to `fail`. Errors of `apply`, which
 * calls the next handler of the app, do not belong to the limiter.
 */
export function runDecision<Result>(
  decide: () => Awaitable<Result>,
  apply: (result: Result) => void,
  fail: (error: unknown) => void,
): void {
  let result: Awaitable<Result>
  try {
    result = decide()
  } catch (error) {
    fail(error)
    return
  }
  if (result instanceof Promise) result.then(apply, fail)
  else apply(result)
}

/** Addresses and networks whose requests are not limited. */
class AllowList {
  readonly #networks: readonly NonNullable<ReturnType<typeof parseNetwork>>[]

  constructor(entries: readonly string[]) {
    this.#networks = entries.flatMap((entry) => parseNetwork(entry) ?? [])
  }

  includes(request: AddressedRequest): boolean {
    if (this.#networks.length === 0) return false
    const client = networkOf(addressOf(request) ?? '')
    return (
      client !== undefined && this.#networks.some((network) => containsNetwork(network, client))
    )
  }
}
