import type { Id } from '../../base/descriptor-values.ts'
import type { FieldWarnings } from '../../base/options/field-warnings.ts'
import type { LoadReport } from '../../control/adaptive/controller/load-totals.ts'
import {
  type BatchAnswer,
  type ClientAnswer,
  type Decided,
  type DecidedReservation,
  type FailedAdjustment,
  type FallbackAnswer,
  isObject,
  type KeyUsage,
  type NodeAnswer,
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
  StepsCheck,
  StepsSettlement,
  UsageQuestion,
} from './client.ts'
import { assertOnFailure } from './client-options.ts'
import { isRuleFailure, LimiterFailure } from './failure.ts'
import type { Sha256 } from './keys.ts'
import { type DecidedKeys, fallbackKeys, type KeysAnswer } from './keys-answer.ts'
import { loggedFailures, OutageLog, ruleFailureText } from './outage-log.ts'
import { PRIORITIES } from './priority.ts'
import {
  type AdjustmentBody,
  type CheckBody,
  firstStepOf,
  isJoint,
  type KeysBody,
  keyTextsOf,
  type SettlementBody,
  toKeysBody,
  toRequestBody,
  toUsageBody,
  type UsageBody,
} from './request-body.ts'
import { waitForSlot } from './wait-for-slot.ts'
import { warn } from './warn.ts'
import { WarningLog } from './warning-log.ts'

export interface BaseClientOptions {
  readonly onFailure: 'open' | 'closed'
  readonly sha256: Sha256
  readonly fieldWarnings?: FieldWarnings
}

/** What becomes of a request. `Reply` is what a node has answered. */
export interface Handling<Reply, Result> {
  readonly options: CallOptions | undefined
  /** Gives the result if a node has answered. */
  answer(reply: Reply): Result
  /** Gives the result if the limiter fails. */
  fallback(failure: LimiterFailure): Result
}

/** W3C Trace Context, section 3.2. A later version may add fields. */
const TRACEPARENT = /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}(?:-[\w-]{0,64})?$/
export const NO_OPTIONS: CallOptions = {}

/**
 * All of a `Client` that does not depend on where its node runs: the bodies of requests, waiting, and the
 * answers of `onFailure`. A subclass takes each body to a node, over HTTP or within the process. Its methods
 * resolve with the result of the `Handling`, and throw or reject for an error of the caller.
 */
export abstract class BaseClient implements Omit<Client, 'close'> {
  protected readonly outageLogs = { open: new OutageLog('open'), closed: new OutageLog('closed') }
  readonly #options: BaseClientOptions
  readonly #ruleLog = new WarningLog(warn)

  constructor(options: BaseClientOptions) {
    this.#options = options
  }

  abstract readonly failureCount: number
  protected abstract countFailures(checks: number): void
  /** After a failure: the milliseconds after which a retry is useful. */
  protected abstract retryInMs(): number
  /** After a failure: how long overloaded nodes want no calls, or 0. */
  protected abstract overloadedForMs(): number

  /** `waits`: whether the node should hold the check for up to its `maxWaitMs`. */
  protected abstract sendCheck<Result>(
    body: CheckBody,
    handling: Handling<NodeAnswer, Result>,
    waits: boolean,
  ): Promise<Result>
  protected abstract sendChecks<Result>(
    bodies: readonly CheckBody[],
    handling: Handling<(Decided | RejectedCheck)[], Result>,
  ): Promise<Result>
  protected abstract sendKeys<Result>(
    body: KeysBody,
    handling: Handling<DecidedKeys, Result>,
  ): Promise<Result>
  protected abstract sendUsage<Result>(
    body: UsageBody,
    handling: Handling<readonly KeyUsage[], Result>,
  ): Promise<Result>
  /** The node holds it for up to its `maxWaitMs`. */
  protected abstract sendReservation<Result>(
    body: CheckBody,
    handling: Handling<DecidedReservation, Result>,
  ): Promise<Result>
  protected abstract sendSettlement<Result>(
    body: SettlementBody,
    handling: Handling<SettledReservation, Result>,
  ): Promise<Result>
  protected abstract sendAdjustment<Result>(
    body: AdjustmentBody,
    handling: Handling<Decided, Result>,
    action: 'refund' | 'penalty',
  ): Promise<Result>
  protected abstract sendReport<Result>(
    body: LoadReport,
    handling: Handling<void, Result>,
  ): Promise<Result>

  /** Every check takes this path, so it makes no promise of its own. */
  check(check: Check<Id> | StepsCheck<Id>, options?: CallOptions): Promise<ClientAnswer> {
    try {
      const body = this.#toBody(check)
      return this.sendCheck(body, this.checkHandling(body, options), false)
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
    const handling = this.checkHandling<NodeAnswer>(body, options, true)
    const last = await waitForSlot({
      maxWaitMs: check.maxWaitMs,
      ask: (maxWaitMs) => this.sendCheck({ ...body, maxWaitMs }, handling, true),
      answerOf: (answer) => answer,
      signal: options?.signal,
      overloadedForMs: () => this.overloadedForMs(),
      abandon: (answer, ageMs) => this.#returnPermits(body, answer, ageMs),
    })
    if (last.failure !== undefined) this.countFailures(1)
    return last.failure === undefined && last.delayMs ? { ...last, delayMs: 0 } : last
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

  async checkAll(
    checks: readonly (Check<Id> | StepsCheck<Id>)[],
    options?: CallOptions,
  ): Promise<BatchAnswer[]> {
    const bodies = checks.map((check) => this.#toBody(check))
    const ruleAt = (index: number) => firstStepOf(bodies[index]).rule
    return this.sendChecks<BatchAnswer[]>(bodies, {
      options,
      answer: (answers) => answers.map((one, at) => this.#withFallback(one, ruleAt(at), options)),
      fallback: (failure) => bodies.map((_, at) => this.#fallback(ruleAt(at), failure, options)),
    })
  }

  async checkKeys(check: KeysCheck, options?: CallOptions): Promise<KeysAnswer> {
    const body = toKeysBody(check, this.#options.sha256)
    this.#options.fieldWarnings?.examine(check)
    const { rule, keys } = body
    return this.sendKeys<KeysAnswer>(body, {
      options,
      answer: unchanged,
      fallback: (failure) =>
        fallbackKeys(this.#fallback(rule, failure, options, keys.length), keys.length),
    })
  }

  async usage(question: UsageQuestion, options?: CallOptions): Promise<UsageAnswer> {
    const body = toUsageBody(question, this.#options.sha256)
    const texts = keyTextsOf(question)
    return this.sendUsage<UsageAnswer>(body, {
      options,
      // The node knows only the hash of a long key.
      answer: (keys) => ({ keys: keys.map((one, at) => ({ ...one, key: texts[at] as string })) }),
      fallback: ({ code, message }) => ({ failure: { code, detail: message } }),
    })
  }

  async reserve(
    check: ReserveCheck | ReserveStepsCheck,
    options?: CallOptions,
  ): Promise<ReserveAnswer> {
    const body = { ...this.#toBody(check), forMs: check.forMs }
    const waits = check.maxWaitMs !== undefined
    const handling: Handling<DecidedReservation, ReserveAnswer> = this.checkHandling(
      body,
      options,
      waits,
    )
    if (!waits) return this.sendReservation(body, handling)
    const last = await waitForSlot({
      maxWaitMs: check.maxWaitMs,
      ask: (maxWaitMs) => this.sendReservation({ ...body, maxWaitMs }, handling),
      answerOf: (answer) => answer,
      signal: options?.signal,
      overloadedForMs: () => this.overloadedForMs(),
      abandon: ({ reservation }) => {
        this.settle({ reservation, cost: 0 }).catch(() => undefined)
      },
    })
    if (last.failure !== undefined) this.countFailures(1)
    if (last.failure !== undefined || !last.delayMs) return last
    const { expiresInMs, delayMs } = last
    const rest = expiresInMs !== undefined && { expiresInMs: Math.max(0, expiresInMs - delayMs) }
    return { ...last, delayMs: 0, ...rest }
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
    return this.sendSettlement({ reservation, cost, costs }, adjustmentHandling(options))
  }

  async refund(check: Refund, options?: CallOptions): Promise<Decided | FailedAdjustment> {
    const body = Object.assign(this.toAdjustment(check), { ageMs: check.ageMs })
    return this.sendAdjustment(body, adjustmentHandling(options), 'refund')
  }

  async penalty(check: Check<Id>, options?: CallOptions): Promise<Decided | FailedAdjustment> {
    return this.sendAdjustment(this.toAdjustment(check), adjustmentHandling(options), 'penalty')
  }

  async report({ rule, requests }: LoadReport, options?: CallOptions): Promise<boolean> {
    return this.sendReport(
      { rule, requests },
      { options, answer: () => true, fallback: () => false },
    )
  }

  #toBody(check: Check<Id> | StepsCheck<Id>): Check | StepsCheck {
    const { sha256, fieldWarnings } = this.#options
    const body = toRequestBody(check, sha256)
    fieldWarnings?.examine(check)
    if (isJoint(check) && Array.isArray(check.all)) {
      for (const step of check.all) fieldWarnings?.examine(step)
    }
    return body
  }

  /** Programs often give back what they have checked, with the same object. */
  protected toAdjustment(check: Check<Id>): AdjustmentBody {
    return { ...this.#toBody(check), usage: undefined }
  }

  /** A call that `waits` may ask again after a failure, so it counts only its last answer. */
  protected checkHandling<Reply extends NodeAnswer>(
    check: CheckBody,
    options: CallOptions | undefined,
    waits = false,
  ): Handling<Reply, Reply | FallbackAnswer> {
    const fallback = (cause: LimiterFailure) => {
      if (!waits) this.countFailures(1)
      return this.#uncountedFallback(firstStepOf(check).rule, cause, options, 1)
    }
    return { options, answer: unchanged, fallback }
  }

  /** Call it when a node has answered. */
  protected endOutage(): void {
    this.outageLogs.open.onAnswer()
    this.outageLogs.closed.onAnswer()
  }

  /** Replaces the rejection of a check that is no error of the caller. */
  #withFallback(answer: Decided | RejectedCheck, rule: string, options?: CallOptions): BatchAnswer {
    if (!('error' in answer)) return answer
    const { code: given, detail } = answer.error
    if (given !== 'overloaded' && !isRuleFailure(given)) return answer
    const code = given === 'overloaded' ? 'unavailable' : given
    return this.#fallback(rule, new LimiterFailure(detail, { code, mayBeCounted: false }), options)
  }

  #fallback(
    rule: string,
    cause: LimiterFailure,
    options?: CallOptions,
    checks = 1,
  ): FallbackAnswer {
    this.countFailures(checks)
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
        : { allowed: false, rule, reason: 'overloaded', retryAfterMs: this.retryInMs(), failure }
    if (isRuleFailure(cause.code)) {
      const text = ruleFailureText(answer)
      this.#ruleLog.everyMinute(text, text)
    } else this.outageLogs[onFailure].onFallback(cause, checks)
    loggedFailures.add(failure)
    return answer
  }
}

function unchanged<Value>(value: Value): Value {
  return value
}

export function adjustmentHandling<Reply>(
  options: CallOptions | undefined,
): Handling<Reply, Reply | FailedAdjustment> {
  return { options, answer: unchanged, fallback: toFailedAdjustment }
}

function toFailedAdjustment({ code, message, mayBeCounted }: LimiterFailure): FailedAdjustment {
  return { failure: { code, detail: message, mayBeCounted } }
}

/** @throws Error for an invalid option, and the reason of a signal that is aborted. */
export function assertCallOptions(options: CallOptions): void {
  if (!isObject(options)) {
    throw new Error(
      'The second argument of a call must be an object, such as { signal }. Fields such as "cost" and "forMs" belong in the first.',
    )
  }
  const { signal, priority, onFailure } = options as CallOptions
  if (onFailure !== undefined) assertOnFailure(onFailure)
  if (priority !== undefined && !PRIORITIES.includes(priority)) {
    throw new Error(`priority ${JSON.stringify(priority)}: use ${PRIORITIES.join(', ')}`)
  }
  signal?.throwIfAborted()
}

/** The value usually comes from a header of the application's client, so a wrong one is no error. */
export function traceparentOf({ traceparent }: CallOptions): string | undefined {
  return traceparent ? TRACEPARENT.exec(traceparent)?.[0] : undefined
}

/**
 * Ends only the wait of the caller. The call continues, so that its result is known for the next
 * calls.
 */
export async function abortable<Result>(
  promise: Promise<Result>,
  signal: AbortSignal,
): Promise<Result> {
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
