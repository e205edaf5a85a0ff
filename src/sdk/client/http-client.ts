import type { Id } from '../../base/descriptor-values.ts'
import type { FieldWarnings } from '../../base/options/field-warnings.ts'
import type { LoadReport } from '../../control/adaptive/controller/load-totals.ts'
import {
  type BatchAnswer,
  type ClientAnswer,
  type Decided,
  type FailedAdjustment,
  type FallbackAnswer,
  type FallbackReservation,
  isObject,
  type NodeAnswer,
  parseAnswer,
  parseBatchAnswers,
  parseDecision,
  parseKeyUsages,
  type RejectedCheck,
  type ReserveAnswer,
  type SettledReservation,
  type UsageAnswer,
} from './answer.ts'
import type {
  CallOptions,
  Check,
  Client,
  KeysCheck,
  Refund,
  ReserveCheck,
  ReserveStepsCheck,
  Settlement,
  Step,
  StepsCheck,
  StepsSettlement,
  UsageQuestion,
} from './client.ts'
import { assertOnFailure } from './client-options.ts'
import { isRuleFailure, LimiterFailure } from './failure.ts'
import { FailureCounter } from './failure-counter.ts'
import { descriptorTexts, fittingKey, keyText, type Sha256 } from './keys.ts'
import { fallbackKeys, type KeysAnswer, parseKeysAnswer } from './keys-answer.ts'
import { loggedFailures, OutageLog, ruleFailureText } from './outage-log.ts'
import { noteEndpoints } from './own-requests.ts'
import { isLikeNode } from './platform.ts'
import { PRIORITIES } from './priority.ts'
import { type CheckBody, firstStepOf, isJoint, probeBodyOf, toRequestBody } from './request-body.ts'
import { CIRCUIT_PROBE_MS } from './routing/circuit-breaker.ts'
import { type Hold, type NodeRequest, sendWithFailover } from './routing/failover.ts'
import { Router } from './routing/router.ts'
import type { Upstream } from './routing/upstream.ts'
import { waitForSlot } from './wait-for-slot.ts'
import { warn } from './warn.ts'
import { WarningLog } from './warning-log.ts'

export interface HttpClientOptions {
  readonly onFailure: 'open' | 'closed'
  readonly deadlineMs: number
  readonly sha256: Sha256
  /**
   * Whether the program runs between its requests. Only then the client learns the owners of keys,
   * and always probes failed nodes in the background. A serverless host would cancel such a probe.
   */
  readonly isLongLived: boolean
  readonly fieldWarnings?: FieldWarnings
  /**
   * Maximum number of calls that nodes hold until their turn. Each needs a connection. Further calls
   * get an answer at once and ask again, so they lose their place in the order.
   */
  readonly heldCallsMax?: number
}

/** One call: its request, and the answer if the limiter fails. */
interface Call<Result> extends NodeRequest<Result> {
  /** Where the owner of the key is remembered. */
  readonly slot?: number | undefined
  /** A request without effect, to check whether a node is back. */
  probe(): ProbeRequest
  fallback(failure: LimiterFailure): Result
}

/** A call about one key, or about the keys of a joint check. */
interface KeyCall<Fallback> extends Pick<Call<Fallback>, 'path' | 'isRepeatable' | 'fallback'> {
  /** The body of the request. */
  readonly check: CheckBody
  /** Whether the node should hold the check for up to its `maxWaitMs`. */
  readonly waits?: boolean
}

type ProbeRequest = Pick<NodeRequest<unknown>, 'path' | 'body'>

/** A quarter of the open files that many systems allow a program. */
const HELD_CALLS_DEFAULT = 256
const NO_OPTIONS: CallOptions = {}
const CHECK_PATH = '/v1/check'
const RESERVE_PATH = '/v1/reserve'
const USAGE_PATH = '/v1/usage'
/** The longest `maxWaitMs` that nodes accept. */
const MAX_WAIT_MS = 60_000
/** Characters of a check on a stream. A longer one may be above the limit of a request. */
const STREAMED_LENGTH_MAX = 4_096
/** W3C Trace Context, section 3.2. A later version may add fields. */
const TRACEPARENT = /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}(?:-[\w-]{0,64})?$/

/** The calls of `weir/client` and `weir/fetch`, which bring their own pools. */
export class HttpClient implements Client {
  readonly #upstreams: readonly Upstream[]
  readonly #router: Router
  readonly #options: HttpClientOptions
  readonly #outageLogs = { open: new OutageLog('open'), closed: new OutageLog('closed') }
  readonly #ruleLog = new WarningLog(warn)
  readonly #failures = new FailureCounter()
  readonly #probesInBackground: boolean
  #running = 0
  #held = 0
  #onIdle: (() => void) | undefined
  #closed: Promise<void> | undefined

  constructor(upstreams: readonly Upstream[], options: HttpClientOptions) {
    this.#upstreams = upstreams
    this.#router = new Router(upstreams, options.isLongLived)
    this.#options = options
    // While another node answers the call, a probe has time even if the host freezes the program afterwards.
    this.#probesInBackground = options.isLongLived || (isLikeNode && upstreams.length > 1)
    for (const upstream of upstreams) upstream.onResponse = () => this.#failures.reportTo(upstream)
    noteEndpoints(upstreams.map(({ endpoint }) => endpoint))
  }

  get failureCount(): number {
    return this.#failures.total
  }

  noteUntrustedProxy(): void {
    this.#failures.addUntrustedProxy()
  }

  check(check: Check<Id> | StepsCheck<Id>, options?: CallOptions): Promise<ClientAnswer> {
    try {
      return this.#check(this.#toBody(check), false, options)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async slot(
    check: (Check<Id> | StepsCheck<Id>) & { readonly maxWaitMs: number },
    options?: CallOptions,
  ): Promise<ClientAnswer> {
    if (check.maxWaitMs === undefined) {
      throw new Error('slot: missing "maxWaitMs": say how long the work may wait')
    }
    const body = this.#toBody(check)
    const last = await waitForSlot({
      maxWaitMs: check.maxWaitMs,
      ask: (maxWaitMs) => this.#check({ ...body, maxWaitMs }, true, options),
      answerOf: (answer) => answer,
      signal: options?.signal,
      overloadedForMs: () => this.#overloadedForMs(),
      abandon: (answer, ageMs) => this.#returnPermits(body, answer, ageMs),
    })
    if (last.failure !== undefined) this.#failures.add(1)
    return last.failure === undefined && last.delayMs ? { ...last, delayMs: 0 } : last
  }

  #overloadedForMs(): number {
    const nowMs = performance.now()
    const pauses = this.#upstreams.map(({ circuitBreaker }) =>
      circuitBreaker.overloadedForMs(nowMs),
    )
    return Math.max(0, ...pauses)
  }

  /** For work that has its turn, but does not start. */
  #returnPermits(check: Check | StepsCheck, answer: ClientAnswer, ageMs: number): void {
    if (answer.failure !== undefined) return
    const steps = isJoint(check) ? check.all : [{ ...check, maxWaitMs: undefined }]
    steps.forEach((step, at) => {
      if ((answer.steps?.[at] ?? answer).permit)
        this.refund({ ...step, ageMs }).catch(() => undefined)
    })
  }

  #check(check: CheckBody, waits: boolean, options?: CallOptions): Promise<ClientAnswer> {
    return this.#callForKey<FallbackAnswer>(
      {
        path: CHECK_PATH,
        check,
        waits,
        isRepeatable: true,
        fallback: (failure) => this.#fallbackOf(check, failure, waits, options),
      },
      options,
    )
  }

  async checkAll(
    checks: readonly (Check<Id> | StepsCheck<Id>)[],
    options?: CallOptions,
  ): Promise<BatchAnswer[]> {
    const bodies = checks.map((check) => this.#toBody(check))
    return this.#call<BatchAnswer[]>(
      {
        path: CHECK_PATH,
        body: JSON.stringify({ checks: bodies }),
        isRepeatable: true,
        parse: ({ body }) =>
          parseBatchAnswers(body, checks.length).map((answer, index) =>
            this.#withFallback(answer, firstStepOf(bodies[index]).rule, options),
          ),
        probe: () => probeOf(bodies[0]),
        fallback: (failure) =>
          bodies.map((check) => this.#fallback(firstStepOf(check).rule, failure, options)),
      },
      options,
    )
  }

  async checkKeys(check: KeysCheck, options?: CallOptions): Promise<KeysAnswer> {
    this.#options.fieldWarnings?.examine(check)
    const { rule, cost, limits } = check
    const descriptors = descriptorTexts(check.descriptors)
    const fit = (key: Id) => fittingKey(key, this.#options.sha256)
    const keys = Array.isArray(check.keys) ? check.keys.map(fit) : (check.keys as readonly string[])
    return this.#call<KeysAnswer>(
      {
        path: CHECK_PATH,
        body: JSON.stringify({ rule, keys, cost, descriptors, limits }),
        isRepeatable: true,
        parse: ({ body }) => parseKeysAnswer(body, keys.length),
        probe: () => probeOf({ rule, key: keys?.[0] ?? '', descriptors, limits }),
        fallback: (failure) =>
          fallbackKeys(this.#fallback(rule, failure, options, keys.length), keys.length),
      },
      options,
    )
  }

  async usage(question: UsageQuestion, options?: CallOptions): Promise<UsageAnswer> {
    const { rule, limits } = question
    const includeBlocked = question.includeBlocked || undefined
    const descriptors = descriptorTexts(question.descriptors)
    if (!Array.isArray(question.keys)) throw new Error('usage: "keys" must be a list of keys')
    const asked = (question.keys as UsageQuestion['keys']).map((one): Omit<Step, 'rule'> => {
      const isQuestion = typeof one === 'object' && one !== null && 'key' in one
      return isQuestion ? { ...one, key: keyText(one.key) } : { key: keyText(one) }
    })
    const keys = asked.map((one) => {
      const key = fittingKey(one.key, this.#options.sha256)
      return { key, descriptors: descriptorTexts(one.descriptors), limits: one.limits }
    })
    return this.#call<UsageAnswer>(
      {
        path: USAGE_PATH,
        body: JSON.stringify({ rule, keys, descriptors, limits, includeBlocked }),
        isRepeatable: true,
        parse: ({ body }) => ({
          keys: parseKeyUsages(
            body,
            asked.map(({ key }) => key),
          ),
        }),
        probe: () => probeOf({ rule, key: rule }),
        fallback: ({ code, message }) => ({ failure: { code, detail: message } }),
      },
      options,
    )
  }

  async reserve(
    check: ReserveCheck | ReserveStepsCheck,
    options?: CallOptions,
  ): Promise<ReserveAnswer> {
    const body = { ...this.#toBody(check), forMs: check.forMs }
    if (check.maxWaitMs === undefined) return this.#reserve(body, false, options)
    const last = await waitForSlot({
      maxWaitMs: check.maxWaitMs,
      ask: (maxWaitMs) => this.#reserve({ ...body, maxWaitMs }, true, options),
      answerOf: (answer) => answer,
      signal: options?.signal,
      overloadedForMs: () => this.#overloadedForMs(),
      abandon: ({ reservation }) => {
        this.settle({ reservation, cost: 0 }).catch(() => undefined)
      },
    })
    if (last.failure !== undefined) this.#failures.add(1)
    if (last.failure !== undefined || !last.delayMs) return last
    const { expiresInMs, delayMs } = last
    const rest = expiresInMs !== undefined && { expiresInMs: Math.max(0, expiresInMs - delayMs) }
    return { ...last, delayMs: 0, ...rest }
  }

  #reserve(check: CheckBody, waits: boolean, options?: CallOptions): Promise<ReserveAnswer> {
    return this.#callForKey<FallbackReservation>(
      {
        path: RESERVE_PATH,
        check,
        waits: true,
        isRepeatable: false,
        fallback: (failure): FallbackAnswer => this.#fallbackOf(check, failure, waits, options),
      },
      options,
    )
  }

  async settle(
    settlement: Settlement | StepsSettlement,
    options?: CallOptions,
  ): Promise<SettledReservation | FailedAdjustment | undefined> {
    if (!isObject(settlement)) throw new Error('settle: pass one object: { reservation, cost }')
    const { reservation, cost, costs } = settlement as Settlement & Partial<StepsSettlement>
    if (reservation === undefined) {
      if ('reservation' in settlement) return undefined
      throw new Error('settle: missing "reservation": pass that of the answer to reserve')
    }
    const request = { path: '/v1/settle', body: JSON.stringify({ reservation, cost, costs }) }
    return this.#call<SettledReservation | FailedAdjustment>(
      {
        ...request,
        isRepeatable: true,
        parse: ({ body }) => parseDecision(body) as SettledReservation,
        // Only the first settlement has an effect.
        probe: () => request,
        fallback: toFailedAdjustment,
      },
      options,
    )
  }

  async refund(check: Refund, options?: CallOptions): Promise<Decided | FailedAdjustment> {
    const body = Object.assign(this.#toAdjustment(check), { ageMs: check.ageMs })
    return this.#callForKey<FailedAdjustment>(
      { ...ADJUSTMENT, path: '/v1/refund', check: body },
      options,
    )
  }

  async penalty(check: Check<Id>, options?: CallOptions): Promise<Decided | FailedAdjustment> {
    return this.#callForKey<FailedAdjustment>(
      { ...ADJUSTMENT, path: '/v1/penalty', check: this.#toAdjustment(check) },
      options,
    )
  }

  async report({ rule, requests }: LoadReport, options?: CallOptions): Promise<boolean> {
    return this.#call<boolean>(
      {
        path: '/v1/report',
        body: JSON.stringify({ rule, requests }),
        isRepeatable: false,
        parse: () => true,
        probe: () => probeOf({ rule, key: rule }),
        fallback: () => false,
      },
      options,
    )
  }

  #toBody(check: Check<Id> | StepsCheck<Id>): Check | StepsCheck {
    this.#options.fieldWarnings?.examine(check)
    if (isJoint(check) && Array.isArray(check.all)) {
      for (const step of check.all) this.#options.fieldWarnings?.examine(step)
    }
    return toRequestBody(check, this.#options.sha256)
  }

  /** Programs often give back what they have checked, with the same object. */
  #toAdjustment(check: Check<Id>): Check | StepsCheck {
    return { ...this.#toBody(check), usage: undefined }
  }

  close(): Promise<void> {
    this.#closed ??= this.#destroy()
    return this.#closed
  }

  /**
   * Asks the owner of the key, if it is known, and learns from the answer who owns it. Every check
   * takes this path. Copying the call with a spread or rest element would cost as much as all else.
   */
  #callForKey<Fallback>(
    { path, check, waits, isRepeatable, fallback }: KeyCall<Fallback>,
    options?: CallOptions,
  ): Promise<NodeAnswer | Fallback> {
    const { rule, key } = firstStepOf(check)
    const slot = this.#router.slotOf(rule, key)
    const hold = waits ? this.#holdOf(check, options?.signal) : undefined
    const body = JSON.stringify(check)
    return this.#call<NodeAnswer | Fallback>(
      {
        path,
        body,
        fitsStream: path === CHECK_PATH && hold === undefined && body.length <= STREAMED_LENGTH_MAX,
        // A held call that loses its node has almost certainly not had its turn yet.
        isRepeatable: isRepeatable || hold !== undefined,
        hold,
        queueMs: waits && hold === undefined ? check.maxWaitMs : undefined,
        slot,
        parse: (reply, upstream) => {
          const answer = parseAnswer(reply.body, reply.headers)
          this.#router.learn(slot, upstream, answer.steps?.[0] ?? answer)
          return answer
        },
        probe: () => probeOf(check),
        fallback,
      },
      options,
    )
  }

  /** Undefined if the node should answer at once. It then also rejects an invalid `maxWaitMs`. */
  #holdOf(check: CheckBody, signal: AbortSignal | undefined): Hold | undefined {
    const { maxWaitMs = 0 } = check
    const mayWait = Number.isInteger(maxWaitMs) && maxWaitMs > 0 && maxWaitMs <= MAX_WAIT_MS
    const { heldCallsMax = HELD_CALLS_DEFAULT } = this.#options
    if (!mayWait || this.#held >= heldCallsMax) return undefined
    const bodyFor = (leftMs: number) =>
      JSON.stringify({ ...check, maxWaitMs: Math.min(leftMs, maxWaitMs) })
    return { maxWaitMs, bodyFor, signal }
  }

  /** Every check takes this path, so it makes only one promise. */
  #call<Result>(call: Call<Result>, options: CallOptions = NO_OPTIONS): Promise<Result> {
    const { signal, priority, onFailure } = options
    if (onFailure !== undefined) assertOnFailure(onFailure)
    if (this.#closed !== undefined) throw new Error('The client is closed: create another one.')
    if (priority !== undefined && !PRIORITIES.includes(priority)) {
      throw new Error(`priority ${JSON.stringify(priority)}: use ${PRIORITIES.join(', ')}`)
    }
    signal?.throwIfAborted()
    // The value usually comes from a header of the application's client, so a wrong one is no error.
    const traceparent = options.traceparent ? TRACEPARENT.exec(options.traceparent)?.[0] : undefined
    const sendOptions = { deadlineMs: this.#options.deadlineMs, priority, traceparent }
    const onProbe = this.#probesInBackground
      ? (upstream: Upstream) => this.#probe(upstream, call.probe())
      : undefined
    const candidates = this.#router.candidates(call.slot, priority, onProbe)
    const held = call.hold === undefined ? 0 : 1
    this.#held += held
    this.#running += 1
    const result = new Promise<Result>((resolve, reject) => {
      sendWithFailover(call, candidates, sendOptions, {
        resolve: (value) => {
          this.#onEnd(held)
          this.#outageLogs.open.onAnswer()
          this.#outageLogs.closed.onAnswer()
          resolve(value)
        },
        reject: (error) => {
          this.#onEnd(held)
          this.#router.onCallFailed()
          // A fallback throws for some mistakes of the caller, and this runs outside any promise.
          if (error instanceof LimiterFailure) resolve(Promise.resolve(error).then(call.fallback))
          else reject(error)
        },
      })
    })
    return signal === undefined || call.hold !== undefined ? result : abortable(result, signal)
  }

  /** Runs in the background, so that no request waits for a node that still fails. */
  #probe(upstream: Upstream, request: ProbeRequest): void {
    const left = [upstream]
    const candidates = {
      next: () => left.pop(),
      get isEmpty() {
        return left.length === 0
      },
    }
    this.#running += 1
    // The circuit breaker records the result.
    const onEnd = () => this.#onEnd(0)
    const reject = (failure: unknown) => {
      for (const log of Object.values(this.#outageLogs)) log.onProbeFailure(failure)
      onEnd()
    }
    sendWithFailover(
      { ...request, isRepeatable: true, parse: ({ body }) => parseDecision(body) },
      candidates,
      this.#options,
      { resolve: onEnd, reject },
    )
  }

  #onEnd(held: number): void {
    this.#held -= held
    this.#running -= 1
    if (this.#running === 0) this.#onIdle?.()
  }

  async #destroy(): Promise<void> {
    if (this.#running > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve
      })
    }
    for (const upstream of this.#upstreams) upstream.destroy()
  }

  /** Replaces the rejection of a check that is no error of the caller. */
  #withFallback(answer: Decided | RejectedCheck, rule: string, options?: CallOptions): BatchAnswer {
    if (!('error' in answer)) return answer
    const { code: given, detail } = answer.error
    if (given !== 'overloaded' && !isRuleFailure(given)) return answer
    const code = given === 'overloaded' ? 'unavailable' : given
    return this.#fallback(rule, new LimiterFailure(detail, { code, mayBeCounted: false }), options)
  }

  /** A call that waits may ask again after a failure, so it counts only its last answer. */
  #fallbackOf(
    check: CheckBody,
    cause: LimiterFailure,
    waits: boolean,
    options?: CallOptions,
  ): FallbackAnswer {
    if (!waits) this.#failures.add(1)
    return this.#uncountedFallback(firstStepOf(check).rule, cause, options, 1)
  }

  #fallback(
    rule: string,
    cause: LimiterFailure,
    options?: CallOptions,
    checks = 1,
  ): FallbackAnswer {
    this.#failures.add(checks)
    return this.#uncountedFallback(rule, cause, options, checks)
  }

  #uncountedFallback(
    rule: string,
    cause: LimiterFailure,
    options: CallOptions | undefined,
    checks: number,
  ): FallbackAnswer {
    const onFailure = options?.onFailure ?? this.#options.onFailure
    const failure = { code: cause.code, detail: cause.message }
    const answer: FallbackAnswer =
      onFailure === 'open'
        ? { allowed: true, rule, reason: 'fallback_open', retryAfterMs: 0, failure }
        : { allowed: false, rule, reason: 'overloaded', retryAfterMs: this.#retryInMs(), failure }
    if (isRuleFailure(cause.code)) {
      const text = ruleFailureText(answer)
      this.#ruleLog.everyMinute(text, text)
    } else this.#outageLogs[onFailure].onFallback(cause, checks)
    loggedFailures.add(failure)
    return answer
  }

  #retryInMs(): number {
    const nowMs = performance.now()
    const pauses = this.#upstreams.map(({ circuitBreaker }) => circuitBreaker.retryInMs(nowMs))
    return Math.ceil(Math.min(...pauses)) || CIRCUIT_PROBE_MS
  }
}

function toFailedAdjustment(failure: LimiterFailure): FailedAdjustment {
  const { code, message, mayBeCounted } = failure
  return { failure: { code, detail: message, mayBeCounted } }
}

const ADJUSTMENT = { isRepeatable: false, fallback: toFailedAdjustment }

function probeOf(check: Check | StepsCheck | undefined): ProbeRequest {
  return { path: CHECK_PATH, body: JSON.stringify(probeBodyOf(check)) }
}

/**
 * Ends only the wait of the caller. The call continues, so that its result is known for the next
 * calls.
 */
async function abortable<Result>(promise: Promise<Result>, signal: AbortSignal): Promise<Result> {
  let stop = (): void => undefined
  const aborted = new Promise<never>((_, reject) => {
    stop = () => reject(signal.reason)
    signal.addEventListener('abort', stop, { once: true })
  })
  try {
    return await Promise.race([promise, aborted])
  } finally {
    signal.removeEventListener('abort', stop)
  }
}
