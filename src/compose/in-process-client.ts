import { createHash } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import type { DescriptorValues, Id } from '../base/descriptor-values.ts'
import type { LoadReport } from '../control/adaptive/controller/load-totals.ts'
import type { Adjustment, Rejection } from '../core/limiter/check.ts'
import { validBody } from '../protocols/http/body/valid-body.ts'
import { INTERNAL_PROBLEM } from '../protocols/http/errors/error-handler.ts'
import type { RateLimitHeaders } from '../protocols/http/rate-limit-headers.ts'
import { toAnswerBody } from '../protocols/http/routes/answers/answer-body.ts'
import { toColumns } from '../protocols/http/routes/answers/answers-json.ts'
import { RefundBody, toAdjustment } from '../protocols/http/routes/check/adjustments.ts'
import { rejectedBatchProblem } from '../protocols/http/routes/check/check-batches.ts'
import {
  type CheckContext,
  ownPropertyReader,
  toCheckInput,
  toNamedCheck,
  toRuleChecks,
} from '../protocols/http/routes/check/check-input.ts'
import {
  AnyCheckBody,
  type BatchRequest,
  type KeysBody as KeysRequest,
  RequestBody,
  type SingleCheck,
} from '../protocols/http/routes/check/check-schema.ts'
import {
  isEndedByShutdown,
  SHUTDOWN_PROBLEM,
} from '../protocols/http/routes/check/held-requests.ts'
import {
  ReserveBody,
  SettleBody,
  usedTokensOf,
} from '../protocols/http/routes/check/reservations.ts'
import { toUsageRequest, UsageRequestBody } from '../protocols/http/routes/check/usage.ts'
import { acceptReport, ReportBody } from '../protocols/http/routes/control/adaptive-limits.ts'
import type { ProtocolDependencies } from '../protocols/protocol-server.ts'
import { ProblemError, problem } from '../protocols/server/problem.ts'
import type { RuleBook } from '../rules/book/rule-book.ts'
import type { RuledCheck } from '../rules/evaluation/priority-by-rules.ts'
import type { RuleAnswer, RuleCheckResult } from '../rules/evaluation/rule-answer.ts'
import { OVERLOADED_RETRY_AFTER_S, shedShadowAnswer } from '../runtime/checks/check-shedding.ts'
import type { Unsettled } from '../runtime/checks/reservations.ts'
import type { KeyInspection } from '../runtime/node-api.ts'
import type {
  ClientAnswer,
  Decided,
  DecidedReservation,
  FailedAdjustment,
  KeyUsage,
  NodeAnswer,
  RejectedCheck,
  SettledReservation,
} from '../sdk/client/answer.ts'
import {
  abortable,
  adjustmentHandling,
  assertCallOptions,
  BaseClient,
  type Handling,
  NO_OPTIONS,
  traceparentOf,
} from '../sdk/client/base-client.ts'
import { checkFieldWarnings } from '../sdk/client/check-fields.ts'
import type { CallOptions, Check, StepsCheck } from '../sdk/client/client.ts'
import { DEADLINE_MS_DEFAULT } from '../sdk/client/client-options.ts'
import { LimiterFailure } from '../sdk/client/failure.ts'
import { problemOutcome } from '../sdk/client/http/outcome.ts'
import { descriptorTexts, fittingKey, keyText, SHORT_LENGTH_MAX } from '../sdk/client/keys.ts'
import type { DecidedKeys } from '../sdk/client/keys-answer.ts'
import {
  type AdjustmentBody,
  assertObeyed,
  type CheckBody,
  isJoint,
  type KeysBody,
  type SettlementBody,
  type UsageBody,
} from '../sdk/client/request-body.ts'
import { WeirRequestError } from '../sdk/client/request-error.ts'
import type { RequestCheck } from './weir-node.ts'

export interface InProcessOptions {
  /** The answer to a check that the node cannot decide. Default: `closed`. */
  readonly onFailure?: 'open' | 'closed' | undefined
  /** How long a check waits for other nodes. Default: as for a client. */
  readonly deadlineMs?: number | undefined
}

export interface InProcessDependencies
  extends Pick<
    ProtocolDependencies,
    'checks' | 'status' | 'metrics' | 'adaptiveLimits' | 'onInternalError'
  > {
  readonly headers: RateLimitHeaders
  readonly runs: { readonly isClosed: boolean }
}

/** One kind of request, with the steps of its HTTP route. */
interface Route<Outcome, Reply> {
  /** Validates the body, and asks the node. */
  decide(context: CheckContext): Outcome | Promise<Outcome>
  /** @throws ProblemError if the outcome is no answer. */
  reply(outcome: Outcome): Reply
  /** Whether the node holds the check until its turn. */
  readonly isHeld?: boolean
}

const RETRY_MS = OVERLOADED_RETRY_AFTER_S * 1_000
const sha256 = (text: string) => createHash('sha256').update(text).digest('hex')

/**
 * The client of a node in the same process. It validates the same bodies with the same schemas as the HTTP
 * routes, and treats each problem as a client treats that response. But it asks `Checks` directly, so a
 * check that this node decides needs no JSON and no timer.
 */
export class InProcessClient extends BaseClient {
  failureCount = 0
  readonly #node: InProcessDependencies
  readonly #plainContext: CheckContext
  #overloadedUntilMs = 0

  constructor(node: InProcessDependencies, options: InProcessOptions = {}) {
    const { onFailure = 'closed', deadlineMs = DEADLINE_MS_DEFAULT } = options
    super({ onFailure, sha256, fieldWarnings: checkFieldWarnings('node') })
    this.#node = node
    this.#plainContext = { timeoutMs: deadlineMs }
  }

  /** The middleware finds a wrong name of a rule by it, when the application starts. */
  get book(): RuleBook {
    return this.#node.status.book
  }

  noteUntrustedProxy(): void {
    this.#node.metrics.untrustedProxyRequests.inc(1)
  }

  /** Most checks have only a key and the name of a rule. They need no body and no schema. */
  override check(check: Check<Id> | StepsCheck<Id>, options?: CallOptions): Promise<ClientAnswer> {
    const node = this.#node
    if (options !== undefined || !isPlain(check) || node.runs.isClosed)
      return super.check(check, options)
    const input = { rule: check.rule, key: check.key, timeoutMs: this.#plainContext.timeoutMs }
    let result: RuleCheckResult | Promise<RuleCheckResult>
    try {
      result = node.checks.check(input)
    } catch (error) {
      result = Promise.reject(error)
    }
    if (
      !(result instanceof Promise) &&
      result.type === 'answer' &&
      result.decidedBy !== 'replica'
    ) {
      if (this.failureCount > 0) this.endOutage()
      return Promise.resolve(this.#withHeaders(result, false))
    }
    return this.#callWith(input, result)
  }

  #callWith(
    input: { readonly rule: string; readonly key: string },
    result: RuleCheckResult | Promise<RuleCheckResult>,
  ): Promise<ClientAnswer> {
    return this.#call(this.checkHandling<NodeAnswer>(input, undefined), {
      decide: () => (result instanceof Promise ? result : this.#spareShadow(result, input)),
      reply: (known) => this.#withHeaders(answerOf(known), false),
    })
  }

  async checkRequest(request: RequestCheck, options?: CallOptions): Promise<ClientAnswer> {
    assertObeyed(request)
    const descriptors = descriptorTexts(request.descriptors) ?? {}
    const body = { ...request, descriptors, headers: headerTexts(request.headers) }
    return this.#call(this.checkHandling<NodeAnswer>({ rule: '', key: '' }, options), {
      decide: (context) => this.#check(validBody(RequestBody, body), context),
      reply: (result) => this.#withHeaders(answerOf(result), false),
    })
  }

  async reset(check: Check<Id>, options?: CallOptions): Promise<Decided | FailedAdjustment> {
    return this.#adjust('reset', this.toAdjustment(check), adjustmentHandling(options))
  }

  inspect(rule: string, key: Id, descriptors: DescriptorValues = {}): KeyInspection {
    if (typeof descriptors === 'function') assertObeyed({ descriptor: descriptors })
    const text = fittingKey(keyText(key), sha256)
    const descriptor = ownPropertyReader(descriptorTexts(descriptors) ?? {})
    const result = this.#node.status.inspect(rule, text, descriptor)
    if (!('code' in result)) return result
    const { code, detail, status } = problem(result.code, result.detail)
    throw new WeirRequestError(code, detail, status)
  }

  protected override countFailures(checks: number): void {
    this.failureCount += checks
    this.#node.metrics.clientFailures.inc(checks)
  }

  protected override retryInMs(): number {
    return RETRY_MS
  }

  protected override overloadedForMs(): number {
    return Math.max(0, this.#overloadedUntilMs - performance.now())
  }

  protected override sendCheck<Result>(
    body: CheckBody,
    handling: Handling<NodeAnswer, Result>,
    waits: boolean,
  ): Promise<Result> {
    const isHeld = waits && Boolean(body.maxWaitMs)
    return this.#call(handling, {
      decide: (context) => this.#check(validBody(AnyCheckBody, body) as SingleCheck, context),
      reply: (result) => {
        if (isHeld) this.#assertHeldToEnd(result)
        return this.#withHeaders(answerOf(result), isJoint(body))
      },
      isHeld,
    })
  }

  protected override sendChecks<Result>(
    bodies: readonly CheckBody[],
    handling: Handling<(Decided | RejectedCheck)[], Result>,
  ): Promise<Result> {
    return this.#call(handling, {
      decide: (context) => {
        const { checks } = validBody(AnyCheckBody, { checks: bodies }) as BatchRequest
        return this.#node.checks.checkAll(checks.map((one) => toCheckInput(one, context)))
      },
      reply: (results) =>
        bodies.map((body, at) => {
          const result = this.#spareShadow(results[at] as RuleCheckResult, body)
          if (result.type === 'answer') return toAnswerBody(result, isJoint(body))
          return { error: { code: result.code, detail: result.detail } }
        }),
    })
  }

  protected override sendKeys<Result>(
    body: KeysBody,
    handling: Handling<DecidedKeys, Result>,
  ): Promise<Result> {
    const { checks } = this.#node
    return this.#call(handling, {
      decide: (context) =>
        checks.checkAllOrNone(toRuleChecks(validBody(AnyCheckBody, body) as KeysRequest, context)),
      reply: (results) => {
        if (!('type' in results)) return toColumns(results)
        const result = this.#spareShadow(results.rejections[0].rejection, body)
        if (result.type === 'rejected') throw new ProblemError(rejectedBatchProblem(results))
        return toColumns(body.keys.map(() => result))
      },
    })
  }

  protected override sendUsage<Result>(
    body: UsageBody,
    handling: Handling<readonly KeyUsage[], Result>,
  ): Promise<Result> {
    const { checks } = this.#node
    return this.#call(handling, {
      decide: ({ timeoutMs }) =>
        checks.usage(toUsageRequest(validBody(UsageRequestBody, body), timeoutMs)),
      reply: (result) => {
        if ('code' in result) throw rejectionError(result)
        return result
      },
    })
  }

  protected override sendReservation<Result>(
    body: CheckBody,
    handling: Handling<DecidedReservation, Result>,
  ): Promise<Result> {
    const isHeld = Boolean(body.maxWaitMs)
    return this.#call(handling, {
      decide: (context) => {
        const { forMs, ...check } = validBody(ReserveBody, body)
        return this.#node.checks.reserve(toNamedCheck(check, context), forMs)
      },
      reply: (result) => {
        if (result.type === 'rejected') {
          return this.#withHeaders(answerOf(this.#spareShadow(result, body)), true)
        }
        if (isHeld) this.#assertHeldToEnd(result.answer)
        const { id: reservation, expiresInMs } = result
        const answer = this.#withHeaders(result.answer, true)
        return reservation === undefined ? answer : { ...answer, reservation, expiresInMs }
      },
      isHeld,
    })
  }

  protected override sendSettlement<Result>(
    body: SettlementBody,
    handling: Handling<SettledReservation, Result>,
  ): Promise<Result> {
    const { checks } = this.#node
    return this.#call(handling, {
      decide: () => checks.settle(body.reservation, usedTokensOf(validBody(SettleBody, body))),
      reply: (result) => {
        if (result.type !== 'settled') throw rejectionError(result)
        return { ...toAnswerBody(result.answer, true), again: result.again }
      },
    })
  }

  protected override sendAdjustment<Result>(
    body: AdjustmentBody,
    handling: Handling<Decided, Result>,
    action: 'refund' | 'penalty',
  ): Promise<Result> {
    return this.#adjust(action === 'refund' ? action : 'penalise', body, handling)
  }

  protected override sendReport<Result>(
    body: LoadReport,
    handling: Handling<void, Result>,
  ): Promise<Result> {
    return this.#call(handling, {
      decide: () => acceptReport(this.#node.adaptiveLimits, validBody(ReportBody, body)),
      reply: (mistake) => {
        if (mistake !== undefined) throw new ProblemError(mistake)
      },
    })
  }

  #check(body: SingleCheck, context: CheckContext): RuleCheckResult | Promise<RuleCheckResult> {
    const input = toCheckInput(body, context)
    const result = this.#node.checks.check(input)
    return result instanceof Promise ? result : this.#spareShadow(result, input)
  }

  /** The load of the program is no reason for a rule in shadow mode to refuse anything. */
  #spareShadow(result: RuleCheckResult, check: RuledCheck): RuleCheckResult {
    if (result.type === 'answer' || result.code !== 'overloaded') return result
    return shedShadowAnswer(this.#node.status.name, this.book, check) ?? result
  }

  #adjust<Result>(
    action: Adjustment,
    body: AdjustmentBody,
    handling: Handling<Decided, Result>,
  ): Promise<Result> {
    const { checks } = this.#node
    return this.#call<RuleCheckResult, Decided, Result>(handling, {
      decide: () => checks.adjust(action, toAdjustment(validBody(RefundBody, body))),
      reply: (result) => toAnswerBody(answerOf(result)),
    })
  }

  #withHeaders(answer: RuleAnswer, isJoint: boolean): NodeAnswer {
    const body = toAnswerBody(answer, isJoint) as Decided & { headers: NodeAnswer['headers'] }
    body.headers = this.#node.headers.headersFor(answer)
    return body
  }

  /** @throws ProblemError in place of a refusal that is not that of a limit. */
  #assertHeldToEnd(result: RuleCheckResult): void {
    if (isEndedByShutdown(result, this.#node.status)) throw new ProblemError(SHUTDOWN_PROBLEM)
  }

  /** Every check takes this path. One that this node decides makes only the promise of its result. */
  #call<Outcome, Reply, Result>(
    handling: Handling<Reply, Result>,
    route: Route<Outcome, Reply>,
  ): Promise<Result> {
    const { options = NO_OPTIONS } = handling
    if (this.#node.runs.isClosed) throw new Error('The node is closed: create another one.')
    if (options !== NO_OPTIONS) assertCallOptions(options)
    let result: Promise<Result>
    try {
      const outcome = route.decide(this.#contextOf(options, route.isHeld))
      result =
        outcome instanceof Promise
          ? outcome
              .then((known) => this.#answer(route.reply(known), handling))
              .catch((error) => this.#fail(error, handling))
          : Promise.resolve(this.#answer(route.reply(outcome), handling))
    } catch (error) {
      result = this.#fail(error, handling)
    }
    // The waiting room ends a held check itself. Its caller must learn of a turn that came just before.
    return options.signal === undefined || route.isHeld ? result : abortable(result, options.signal)
  }

  #contextOf(options: CallOptions, isHeld = false): CheckContext {
    if (options === NO_OPTIONS && !isHeld) return this.#plainContext
    const { timeoutMs } = this.#plainContext
    const signal = isHeld ? (options.signal ?? new AbortController().signal) : undefined
    return { timeoutMs, traceparent: traceparentOf(options), priority: options.priority, signal }
  }

  /**
   * Gives the answer of a fallback only after the event loop has read its sockets. A program that awaits
   * one check after the other would otherwise never let its node hear that the owner answers again.
   */
  #answer<Reply, Result>(
    reply: Reply,
    handling: Handling<Reply, Result>,
  ): Result | Promise<Result> {
    this.endOutage()
    const result = handling.answer(reply)
    return isProvisional(result) ? setImmediate(result) : result
  }

  /** A failure waits for the event loop, too: only there an overload ends, or rules are reloaded. */
  async #fail<Result>(error: unknown, handling: Handling<never, Result>): Promise<Result> {
    const isDefect = !(error instanceof ProblemError)
    if (isDefect) this.#node.onInternalError(error)
    const body = isDefect ? INTERNAL_PROBLEM : error.problem
    const outcome = problemOutcome(body.status, {}, body, '')
    if (!(outcome instanceof LimiterFailure)) throw outcome
    if (body.code === 'overloaded') this.#overloadedUntilMs = performance.now() + RETRY_MS
    return setImmediate(handling.fallback(outcome))
  }
}

function isPlain(check: unknown): check is { rule: string; key: string } {
  const fields = check as Readonly<Record<string, unknown>> | undefined
  if (fields?.constructor !== Object) return false
  for (const name in fields)
    if (name !== 'rule' && name !== 'key' && fields[name] !== undefined) return false
  const { rule, key } = fields
  const fits = typeof key === 'string' && key.length > 0 && key.length <= SHORT_LENGTH_MAX
  return fits && typeof rule === 'string'
}

function answerOf(result: RuleCheckResult): RuleAnswer {
  if (result.type === 'rejected') throw rejectionError(result)
  return result
}

function rejectionError({ code, detail }: Rejection | Unsettled): ProblemError {
  return new ProblemError(problem(code, detail))
}

interface Verdicts {
  readonly decidedBy?: string | readonly string[]
  readonly steps?: readonly Verdicts[]
  readonly failure?: object
}

/** Whether a fallback has decided any check of a result, or `onFailure` has. */
function isProvisional(result: unknown): boolean {
  if (Array.isArray(result)) return result.some(isProvisional)
  const { decidedBy, steps, failure } = result as Verdicts
  if (typeof decidedBy === 'object') return decidedBy.includes('replica')
  return decidedBy === 'replica' || failure !== undefined || steps?.some(isProvisional) === true
}

/** Repeated fields are one list with commas, as in HTTP. */
function headerTexts(headers: RequestCheck['headers']): Record<string, unknown> | undefined {
  if (headers === undefined) return undefined
  const fields = headers instanceof Headers ? [...headers] : Object.entries(headers)
  return Object.fromEntries(
    fields.flatMap(([name, value]) =>
      value === undefined ? [] : [[name, Array.isArray(value) ? value.join(', ') : value]],
    ),
  )
}
