import type { IncomingHttpHeaders, ServerResponse } from 'node:http'
import { deniedCheckProblem } from '../../protocols/http/errors/denial-problem.ts'
import { type Problem, problem } from '../../protocols/server/problem.ts'
import type { OtherDecision } from '../../rules/evaluation/rule-answer.ts'
import { containsNetwork, networkOf, parseNetwork } from '../../rules/matching/ip-network.ts'
import type { FallbackAnswer } from '../client/answer.ts'
import type { Check, Step, StepsCheck } from '../client/client.ts'
import { isJoint } from '../client/request-body.ts'
import { waitForSlot } from '../client/wait-for-slot.ts'
import { type Awaitable, type GuardOptions, type UsedTokens, whenKnown } from './limit-options.ts'
import {
  createLimiterAdapter,
  type LimitAnswer,
  type LimiterAdapter,
  type LimiterResult,
  type RequestContext,
  type Source,
} from './limiter-adapter.ts'
import { LoadReporter, type SentResponse } from './load-reporter.ts'
import { type AddressedRequest, ProxyTrust } from './proxy-trust.ts'
import { RequestSteps } from './request-steps.ts'
import { Warnings } from './warnings.ts'

/** A denied request and its response. */
export interface Denial {
  readonly allowed: false
  /** 429, or 503 if the limiter cannot count now, or 400 if the key is missing. */
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** The body, as RFC 9457 problem details. */
  readonly problem: Problem
  /** Absent if the key is missing. */
  readonly answer?: LimitAnswer
}

interface AllowedRequest {
  readonly allowed: true
  readonly headers: Readonly<Record<string, string>>
  readonly answer?: LimitAnswer
  /**
   * Corrects the cost when it is known. Only with the option `count`. Reports a failure as a warning.
   */
  readonly settle?: LimiterResult['settle']
}

/** The response was closed while the request waited, so there is nothing to handle or to send. */
interface AbandonedRequest {
  readonly allowed: false
  readonly isAbandoned: true
}

export type GuardResult = AllowedRequest | Denial | AbandonedRequest

/** The check of a request, or its result if it needs none. */
type Prepared = Check | StepsCheck | GuardResult

/** A response of HTTP/2 has no `destroyed`, but its `stream` has. */
type OpenResponse = Pick<ServerResponse, 'once' | 'off' | 'destroyed'> & {
  readonly stream?: { readonly destroyed: boolean }
}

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
  readonly #allowList: AllowList
  readonly #warnings: Warnings
  readonly #proxyTrust: ProxyTrust
  readonly #steps: RequestSteps<Request>
  /** By rule. */
  readonly #loadReporters: ReadonlyMap<string, LoadReporter>
  /** Requests that wait for their turn, or may have to. */
  #waiting = 0

  constructor(
    source: Source,
    options: GuardOptions<Request> & { readonly count?: unknown },
    warnings = new Warnings(),
  ) {
    this.#options = options
    this.#limiter = createLimiterAdapter(source, options)
    this.#limiterState = LimiterState.of(source)
    this.#allowList = new AllowList(options.allowList ?? [])
    this.#warnings = warnings
    this.#proxyTrust = new ProxyTrust(warnings)
    this.#steps = new RequestSteps(options, this.#proxyTrust)
    this.callsApp = this.#steps.callsApp || options.skip !== undefined
    const limiter = source.client ?? source.node
    this.#loadReporters = new Map(
      this.#steps.rules.map((rule) => [
        rule,
        new LoadReporter(rule, (report) => limiter.report?.(report)),
      ]),
    )
  }

  /** @throws WeirRequestError for an invalid rule or cost, directly or through the promise. */
  decide(request: Request, response?: OpenResponse): Awaitable<GuardResult> {
    return whenKnown(this.prepare(request), (prepared) => this.check(request, prepared, response))
  }

  /** Calls the functions of the app. */
  prepare(request: Request): Awaitable<Prepared> {
    const { skip, all } = this.#options
    if (this.#allowList.includes(request) && this.#proxyTrust.isClientAddress(request)) {
      return NOT_LIMITED
    }
    return whenKnown(skip?.(request), (isSkipped) => {
      if (isSkipped === true) return NOT_LIMITED
      return whenKnown(this.#steps.of(request), (steps): Prepared => {
        if ('missingFor' in steps) return missingKeyDenial(steps.missingFor)
        if (steps[0] === undefined) return NOT_LIMITED
        return all === undefined ? steps[0] : { all: steps }
      })
    })
  }

  /** Asks the limiter, if `prepare` returned a check. A wait ends when `response` is closed. */
  check(request: Request, prepared: Prepared, response?: OpenResponse): Awaitable<GuardResult> {
    if ('allowed' in prepared) return prepared
    const { maxWaitMs, maxWaiting = WAITING_DEFAULT } = this.#options
    const traceparent = traceparentOf(request)
    const ask = (): Awaitable<LimiterResult | undefined> => {
      if (maxWaitMs === undefined) return this.#ask(prepared, { traceparent })
      const check = { ...prepared, maxWaitMs: this.#waiting < maxWaiting ? maxWaitMs : 0 }
      return this.#wait(check, response, traceparent)
    }
    const { settlements } = this.#limiterState
    const settled = isJoint(prepared)
      ? settlements.ofKeys(prepared.all)
      : settlements.ofKey(prepared)
    return whenKnown(whenKnown(settled, ask), (result) =>
      result === undefined ? ABANDONED : this.#toGuardResult(request, prepared, result),
    )
  }

  /** Call it with each result that lets a request through. Only adaptive limits need the response. */
  measure({ answer }: AllowedRequest, response: SentResponse): void {
    if (answer === undefined || answer.failure !== undefined) return
    if (answer.steps === undefined && answer.adapt === undefined) return
    for (const [rule, reporter] of this.#loadReporters) {
      const isAdaptive = answer.steps?.some((step) => step.rule === rule && step.adapt) ?? true
      if (isAdaptive) reporter.measure(response)
    }
  }

  #ask(check: Check | StepsCheck, context: RequestContext): Awaitable<LimiterResult> {
    const { count = 'all' } = this.#options
    return count === 'all'
      ? this.#limiter.check(check, context)
      : this.#limiter.reserve(check, context)
  }

  /** Undefined if the response is closed first. */
  async #wait(
    check: (Check | StepsCheck) & { readonly maxWaitMs: number },
    response: OpenResponse | undefined,
    traceparent: string | undefined,
  ): Promise<LimiterResult | undefined> {
    if (response?.destroyed || response?.stream?.destroyed) return undefined
    const closed = new AbortController()
    const { signal } = closed
    const onClose = () => closed.abort()
    const waiting = check.maxWaitMs > 0 ? 1 : 0
    this.#waiting += waiting
    response?.once('close', onClose)
    try {
      return await waitForSlot({
        maxWaitMs: check.maxWaitMs,
        ask: (maxWaitMs) => this.#ask({ ...check, maxWaitMs }, { traceparent, signal }),
        answerOf: ({ answer }) => answer,
        signal,
        abandon: ({ settle }) => settle && void this.#settle(check, settle, 0),
      })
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
    if ('allowed' in prepared) return
    const { answer } = await this.#limiter.check({ ...prepared, compare: other }, {})
    if (answer.failure === undefined) return
    const { code, detail } = answer.failure
    const text = `A request was not compared. The limiter fails (${code}): ${detail}`
    this.#limiterState.warnings.everyMinute(text, 'compare')
  }

  #toGuardResult(request: Request, check: Check | StepsCheck, result: LimiterResult): GuardResult {
    const { answer, headers, policy, settle: settleAnswer } = result
    answersByRequest.set(request, answer)
    if (answer.failure !== undefined) this.#reportFailure(request, answer)
    const settle = settleAnswer && ((used: UsedTokens) => this.#settle(check, settleAnswer, used))
    if (answer.allowed) return { allowed: true, headers, answer, settle }
    const body = denialProblem(answer, policy)
    return { allowed: false, status: body.status, headers, problem: body, answer }
  }

  async #settle(
    check: Check | StepsCheck,
    settle: NonNullable<LimiterResult['settle']>,
    used: UsedTokens,
  ): Promise<void> {
    const steps = isJoint(check) ? check.all : [check]
    const settlement = settle(typeof used === 'number' ? used : this.#withoutSkipped(used, steps))
    for (const step of steps) this.#limiterState.settlements.add(step, settlement)
    try {
      await settlement
    } catch (error) {
      this.#limiterState.warnings.everyMinute(`A request keeps its tokens. ${error}`, 'settle')
    }
  }

  /** Drops the rules for which the request had no key. Misspelt names stay, and cause a warning. */
  #withoutSkipped(costs: Exclude<UsedTokens, number>, steps: readonly Step[]): UsedTokens {
    const isSkipped = (rule: string) =>
      this.#steps.rules.includes(rule) && !steps.some((step) => step.rule === rule)
    return Object.fromEntries(Object.entries(costs).filter(([rule]) => !isSkipped(rule)))
  }

  #reportFailure(request: Request, answer: FallbackAnswer): void {
    const { code, detail } = answer.failure
    const effect = answer.allowed ? 'Requests pass without a limit' : 'Requests are denied'
    const text = `${effect}, because the limiter fails (${code}): ${detail}`
    this.#limiterState.warnings.everyMinute(text, 'failure')
    runHandler(
      () => this.#options.onUnavailable?.(request, answer),
      (error) => this.#warnings.everyMinute(`onUnavailable failed: ${error}`, 'onUnavailable'),
    )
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

function denialProblem(answer: LimitAnswer, policy: string): Problem {
  const { reason, retryAfterMs, failure } = answer
  if (failure !== undefined) {
    return problem('overloaded', 'Requests cannot be counted at the moment: retry later.', {
      retryAfterMs,
    })
  }
  return deniedCheckProblem({ reason, retryAfterMs, policy })
}

function missingKeyDenial(rule: string): Denial {
  const body = problem(
    'key_missing',
    `The request has no key for the limit "${rule}": send what identifies you, such as your API key.`,
  )
  return { allowed: false, status: body.status, headers: {}, problem: body }
}

/**
 * Combines a header field of several limits. Draft fields are lists, so values are appended. For
 * all other fields, the last value wins.
 */
export function mergeHeader(name: string, existing: unknown, value: string): string {
  const isList = name === 'ratelimit' || name === 'ratelimit-policy'
  return isList && typeof existing === 'string' ? `${existing}, ${value}` : value
}

/** Runs code of the app. `onError` gets its errors, also those of a promise. */
export function runHandler(handler: () => unknown, onError: (error: unknown) => void): void {
  try {
    const result = handler()
    if (result instanceof Promise) result.catch(onError)
  } catch (error) {
    onError(error)
  }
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

  includes({ ip, socket }: AddressedRequest): boolean {
    if (this.#networks.length === 0) return false
    const client = networkOf(ip ?? socket?.remoteAddress ?? '')
    return (
      client !== undefined && this.#networks.some((network) => containsNetwork(network, client))
    )
  }
}

/** What all limits of an app share that use the same client or node. */
class LimiterState {
  /** For failures of the limiter, which all its limits notice at once. */
  readonly warnings = new Warnings()
  readonly settlements = new PendingSettlements()

  static of({ client, node }: Source): LimiterState {
    const limiter = client ?? node
    const state = states.get(limiter) ?? new LimiterState()
    states.set(limiter, state)
    return state
  }
}

const states = new WeakMap<object, LimiterState>()

/** The longest time that a request waits for a settlement. A working limiter needs 1 ms. */
const WAIT_MS_MAX = 500
/** Number of keys with pending settlements. Requests do not wait for those of further keys. */
const KEYS_MAX = 10_000

type CountedKey = Pick<Check, 'rule' | 'key'>

/**
 * Settlements that the limiter has not answered yet. The next request of the same key waits for
 * them. Otherwise it would be denied although the request before it does not count.
 */
export class PendingSettlements {
  /** For each key, a promise that resolves when all its settlements have ended. */
  readonly #byKey = new Map<string, Promise<void>>()

  add(counted: CountedKey, settlement: Promise<unknown>): void {
    const id = idOf(counted)
    const earlier = this.#byKey.get(id)
    if (earlier === undefined && this.#byKey.size >= KEYS_MAX) return
    const timeout = new Promise((resolve) => setTimeout(resolve, WAIT_MS_MAX).unref())
    const all = Promise.allSettled([earlier, Promise.race([settlement, timeout])]).then(() => {
      if (this.#byKey.get(id) === all) this.#byKey.delete(id)
    })
    this.#byKey.set(id, all)
  }

  /** Undefined if there is nothing to wait for. The promise never rejects. */
  ofKey(counted: CountedKey): Promise<void> | undefined {
    return this.#byKey.size === 0 ? undefined : this.#byKey.get(idOf(counted))
  }

  /** Like `ofKey`, for all steps of a check. */
  ofKeys(steps: readonly CountedKey[]): Promise<unknown> | undefined {
    const pending = steps.flatMap((step) => this.ofKey(step) ?? [])
    return pending.length === 0 ? undefined : Promise.all(pending)
  }
}

function idOf({ rule, key }: CountedKey): string {
  return `${rule} ${key}`
}
