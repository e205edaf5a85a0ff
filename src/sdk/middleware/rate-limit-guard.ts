import type { IncomingHttpHeaders } from 'node:http'
import { deniedCheckProblem } from '../../protocols/http/errors/denial-problem.ts'
import { type Problem, problem } from '../../protocols/server/problem.ts'
import type { OtherDecision } from '../../rules/evaluation/rule-answer.ts'
import { containsNetwork, networkOf, parseNetwork } from '../../rules/matching/ip-network.ts'
import type { FallbackAnswer } from '../client/answer.ts'
import type { Check } from '../client/client.ts'
import { waitForSlot } from '../client/wait-for-slot.ts'
import { type Awaitable, type GuardOptions, whenKnown } from './limit-options.ts'
import {
  createLimiterAdapter,
  type LimitAnswer,
  type LimiterAdapter,
  type LimiterResult,
  type Source,
} from './limiter-adapter.ts'
import { LoadReporter, type SentResponse } from './load-reporter.ts'
import { type AddressedRequest, ProxyTrust } from './proxy-trust.ts'
import { clientNetworkKey, isPreflightRequest, normalizeKey } from './request-key.ts'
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

export type GuardResult = AllowedRequest | Denial

const WAITING_DEFAULT = 1_000
const NOT_LIMITED: AllowedRequest = { allowed: true, headers: {} }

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
  readonly #loadReporter: LoadReporter
  /** Requests that wait for their turn, or may have to. */
  #waiting = 0

  constructor(
    source: Source,
    options: GuardOptions<Request> & { readonly count?: unknown },
    warnings = new Warnings(),
  ) {
    const { key, cost, descriptors, limits, skip } = options
    this.callsApp = [key, cost, descriptors, limits, skip].some(
      (option) => typeof option === 'function',
    )
    this.#options = options
    this.#limiter = createLimiterAdapter(source, options)
    this.#limiterState = LimiterState.of(source)
    this.#allowList = new AllowList(options.allowList ?? [])
    this.#warnings = warnings
    this.#proxyTrust = new ProxyTrust(warnings)
    const limiter = source.client ?? source.node
    this.#loadReporter = new LoadReporter(options.rule, (report) => limiter.report?.(report))
  }

  /** @throws WeirRequestError for an invalid rule or cost, directly or through the promise. */
  decide(request: Request): Awaitable<GuardResult> {
    return whenKnown(this.prepare(request), (prepared) => this.check(request, prepared))
  }

  /**
   * Calls the functions of the app. Returns the check of the request, or the result if it needs
   * none.
   */
  prepare(request: Request): Awaitable<Check | GuardResult> {
    const { skip, key = clientNetworkKey } = this.#options
    if (this.#allowList.includes(request) && this.#proxyTrust.isClientAddress(request)) {
      return NOT_LIMITED
    }
    return whenKnown(skip?.(request), (isSkipped) => {
      if (isSkipped === true) return NOT_LIMITED
      return whenKnown(key(request), (requestKey) => this.#toCheck(request, requestKey))
    })
  }

  /** Asks the limiter, if `prepare` returned a check. */
  check(request: Request, prepared: Check | GuardResult): Awaitable<GuardResult> {
    if ('allowed' in prepared) return prepared
    const { maxWaitMs, maxWaiting = WAITING_DEFAULT } = this.#options
    const traceparent = traceparentOf(request)
    const ask = () =>
      maxWaitMs === undefined
        ? this.#ask(prepared, traceparent)
        : this.#wait(prepared, traceparent, this.#waiting < maxWaiting ? maxWaitMs : 0)
    return whenKnown(whenKnown(this.#limiterState.settlements.ofKey(prepared), ask), (result) =>
      this.#toGuardResult(request, prepared, result),
    )
  }

  /** Call it with each result that lets a request through. Only adaptive limits need the response. */
  measure({ answer }: AllowedRequest, response: SentResponse): void {
    const isAdaptive = answer?.failure === undefined && answer?.adapt !== undefined
    if (isAdaptive) this.#loadReporter.measure(response)
  }

  #ask(
    check: Check,
    traceparent: string | undefined,
    maxWaitMs?: number,
  ): Awaitable<LimiterResult> {
    const { count = 'all' } = this.#options
    // With the option `count`, the check is a reservation, which cannot get a slot. `waitForSlot`
    // repeats it when the limit has room.
    if (count !== 'all') return this.#limiter.reserve(check, traceparent)
    return this.#limiter.check(
      maxWaitMs === undefined ? check : { ...check, maxWaitMs },
      traceparent,
    )
  }

  async #wait(
    check: Check,
    traceparent: string | undefined,
    maxWaitMs: number,
  ): Promise<LimiterResult> {
    const waiting = maxWaitMs > 0 ? 1 : 0
    this.#waiting += waiting
    try {
      const ask = (leftMs: number) => this.#ask(check, traceparent, leftMs)
      return await waitForSlot({ maxWaitMs, ask, answerOf: ({ answer }) => answer })
    } finally {
      this.#waiting -= waiting
    }
  }

  /** Says what another limiter decided, if `prepare` returned a check. */
  async compare(prepared: Check | GuardResult, other: OtherDecision): Promise<void> {
    if ('allowed' in prepared) return
    const { answer } = await this.#limiter.check({ ...prepared, compare: other })
    if (answer.failure === undefined) return
    const { code, detail } = answer.failure
    const text = `A request was not compared. The limiter fails (${code}): ${detail}`
    this.#limiterState.warnings.everyMinute(text, 'compare')
  }

  #toCheck(request: Request, key: string | undefined | null): Awaitable<Check | GuardResult> {
    const { rule, cost, descriptors, limits, onMissingKey } = this.#options
    if (key === undefined || key === null) {
      const isAllowed = onMissingKey === 'skip' || isPreflightRequest(request)
      return isAllowed ? NOT_LIMITED : missingKeyDenial(rule)
    }
    const isAddress = this.#options.key === undefined || key === (request as AddressedRequest).ip
    if (isAddress) this.#proxyTrust.isClientAddress(request)
    return whenKnown(typeof cost === 'function' ? cost(request) : cost, (tokens) =>
      whenKnown(descriptors?.(request), (values) =>
        whenKnown(typeof limits === 'function' ? limits(request) : limits, (keyLimits) => ({
          rule,
          key: normalizeKey(key, request),
          cost: tokens,
          descriptors: values,
          limits: keyLimits ?? undefined,
        })),
      ),
    )
  }

  #toGuardResult(request: Request, check: Check, result: LimiterResult): GuardResult {
    const { answer, headers, policy, settle: settleAnswer } = result
    answersByRequest.set(request, answer)
    if (answer.failure !== undefined) this.#reportFailure(request, answer)
    const settle = settleAnswer && ((cost: number) => this.#settle(check, settleAnswer(cost)))
    if (answer.allowed) return { allowed: true, headers, answer, settle }
    const body = denialProblem(answer, policy)
    return { allowed: false, status: body.status, headers, problem: body, answer }
  }

  async #settle(check: Check, settlement: Promise<unknown>): Promise<void> {
    this.#limiterState.settlements.add(check, settlement)
    try {
      await settlement
    } catch (error) {
      this.#limiterState.warnings.everyMinute(`A request keeps its tokens. ${error}`, 'settle')
    }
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
}

function idOf({ rule, key }: CountedKey): string {
  return `${rule} ${key}`
}
