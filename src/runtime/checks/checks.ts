import type { Adjustment, Rejection } from '../../core/limiter/check.ts'
import type { CheckObserver } from '../../rules/evaluation/check-observer.ts'
import { applyShadowMode, type RuleCheckResult } from '../../rules/evaluation/multi-rule-check.ts'
import { priorityByRules } from '../../rules/evaluation/priority-by-rules.ts'
import type { ConfiguredCheck, RuleAnswer, RuleCheck } from '../../rules/evaluation/rule-answer.ts'
import type { RequestFacts } from '../../rules/matching/request-facts.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import type {
  AdjustmentLabel,
  CheckCounters,
  DecisionPath,
  RequestStrategy,
  Strategy,
} from '../../telemetry/metrics/check-counters.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { CheckResult, Tracing } from '../../telemetry/tracing/tracing.ts'
import type { Driver } from '../driver.ts'
import { type CheckShedding, OVERLOADED_REJECTION } from './check-shedding.ts'
import { createHashedBackend } from './hashed-backend.ts'
import { KeyResets } from './key-resets.ts'
import {
  type ReservationIds,
  Reservations,
  type Reserved,
  type Settled,
  type Unsettled,
} from './reservations.ts'
import { RuleEvaluator } from './rule-evaluator.ts'
import { withSlotRetries } from './slot-retries.ts'

export type { RuleCheckResult } from '../../rules/evaluation/multi-rule-check.ts'

export interface ChecksDependencies {
  readonly driver: Driver
  readonly reservationIds: ReservationIds
  readonly metrics: Pick<Metrics, 'checks'>
  /** Default: nothing is traced. */
  readonly tracing?: Tracing | undefined
  /** Default: no check is rejected because of overload. */
  readonly shedding?: CheckShedding | undefined
  /** Sees each answer with the text of its key, for operators. */
  readonly observer?: CheckObserver | undefined
}

/**
 * Either a check that names its rule and key, or the facts of a request, from which the rules
 * choose.
 */
export type CheckInput =
  | ConfiguredCheck
  | { readonly facts: RequestFacts; readonly cost?: number | undefined }

/** None of the checks was decided, because some are invalid. */
export interface RejectedBatch {
  readonly type: 'rejected-batch'
  readonly rejections: readonly [IndexedRejection, ...IndexedRejection[]]
}

/** Why one check of a batch is invalid. */
export interface IndexedRejection {
  /** Position in the batch, from 0. */
  readonly index: number
  readonly rejection: Rejection
}

/**
 * One item of a call: a check, or refunds of which the first gives the result. Undefined if no limit
 * applies to the item.
 */
export type CallItem = CheckInput | { readonly refunds: readonly ConfiguredCheck[] } | undefined

/** Undefined if no limit applies to the item. */
export type CallItemResult = RuleCheckResult | undefined

/** What a protocol makes of the results of a call. */
export interface CallOutcome<Reply> {
  readonly reply: Reply
  /** Whether the call passes although checks were refused. */
  readonly isShadow: boolean
  /** Whether the call has given back the tokens of its admitted checks. */
  readonly isUndone: boolean
}

/**
 * The one entrance for checks. HTTP, Envoy, Redis, the library and the middleware all use it, so
 * each check takes the same steps:
 *
 * 1. An overloaded node rejects it if its priority is too low.
 * 2. `RuleEvaluator` decides it, within a span if it is traced.
 * 3. Its result is counted in the metrics and shown to the observer.
 *
 * A check that this node decides itself never passes through a promise. There is a promise only for
 * a check that waits for another node, or for a batch that contains such a check.
 */
export class Checks {
  readonly #driver: Driver
  readonly #counters: CheckCounters
  readonly #tracing: Tracing | undefined
  readonly #shedding: CheckShedding | undefined
  readonly #observer: CheckObserver | undefined
  readonly #resets: KeyResets
  readonly #reservations: Reservations
  #lastEvaluator: RuleEvaluator

  constructor({
    driver,
    reservationIds,
    metrics,
    tracing,
    shedding,
    observer,
  }: ChecksDependencies) {
    this.#driver = driver
    this.#counters = metrics.checks
    this.#tracing = tracing
    this.#shedding = shedding
    this.#observer = observer
    const hashedBackend = createHashedBackend(driver)
    this.#resets = new KeyResets(hashedBackend)
    this.#reservations = new Reservations(reservationIds, hashedBackend, this.#resets)
    this.#lastEvaluator = this.#createEvaluator(driver.book)
  }

  check(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    const startMs = performance.now()
    const result = this.#shedOrDecide(input)
    if (result instanceof Promise) {
      return result.then((answer) => this.#finish('forwarded', startMs, input, answer))
    }
    return this.#finish('local', startMs, input, result)
  }

  /** Decides independent checks. Returns the results in the order of the inputs. */
  checkAll(inputs: readonly CheckInput[]): RuleCheckResult[] | Promise<RuleCheckResult[]> {
    return this.#driver.atOnce(() => this.#checkAll(performance.now(), inputs))
  }

  /**
   * Like `checkAll`, for checks of one rule. If any of them is invalid, none is decided and all
   * count as rejected.
   */
  checkAllOrNone(
    checks: readonly RuleCheck[],
  ): RuleCheckResult[] | Promise<RuleCheckResult[]> | RejectedBatch {
    const startMs = performance.now()
    if (checks[0] !== undefined && this.#isShed(checks[0])) {
      return { type: 'rejected-batch', rejections: [{ index: 0, rejection: OVERLOADED_REJECTION }] }
    }
    return this.#driver.atOnce(() => {
      const [first, ...more] = this.#findRejections(checks)
      if (first === undefined) return this.#checkAll(startMs, checks)
      for (const { rule } of checks) this.#counters.countRejection(rule)
      this.#counters.observeLatency('none', 'local', secondsSince(startMs))
      return { type: 'rejected-batch', rejections: [first, ...more] }
    })
  }

  /**
   * Decides the items of a call that gets one reply, as Envoy makes them. `conclude` makes the reply
   * from their results. Returns undefined if the node is too busy for one of them: then none is
   * decided.
   */
  checkCall<Reply>(
    items: readonly CallItem[],
    conclude: (results: readonly CallItemResult[], elapsedMs: number) => CallOutcome<Reply>,
  ): Reply | Promise<Reply> | undefined {
    if (items.some((item) => isCheck(item) && this.#isShed(item))) return undefined
    const startMs = performance.now()
    const finish = (path: DecisionPath, results: readonly CallItemResult[]) => {
      const elapsedMs = performance.now() - startMs
      const outcome = conclude(results, elapsedMs)
      const strategies = items.map((item, at) => this.#recordItem(item, results[at], outcome))
      this.#counters.observeLatency(commonStrategy(strategies), path, elapsedMs / 1_000)
      return outcome.reply
    }
    return this.#driver.atOnce(() => {
      const results = items.map((item) => this.#traced(() => this.#runItem(item), undefined))
      return results.some((result) => result instanceof Promise)
        ? Promise.all(results).then((all) => finish('forwarded', all))
        : finish('local', results as CallItemResult[])
    })
  }

  /** See `RunningNode.adjust`. */
  adjust(action: Adjustment, check: ConfiguredCheck): RuleCheckResult | Promise<RuleAnswer> {
    const count = <Result extends RuleCheckResult>(result: Result) => {
      if (result.type === 'answer') this.#counters.countAdjustment(LABELS[action], result.rule)
      return result
    }
    const result = this.#evaluator.adjust(action, check)
    return result instanceof Promise ? result.then(count) : count(result)
  }

  /**
   * See `RunningNode.reserve`. It counts as a check, too. Its latency is not recorded, because it
   * always passes through a promise.
   */
  async reserve(check: RuleCheck, forMs?: number): Promise<Reserved<RuleAnswer> | Rejection> {
    if (this.#isShed(check)) return OVERLOADED_REJECTION
    const reserve = () =>
      this.#evaluator.reserve(check, (request, backend, source) =>
        this.#reservations.reserve(request, forMs, backend, source),
      )
    const result = await this.#traced<never, Reserved<RuleAnswer> | Rejection>(
      reserve,
      check.traceparent,
    )
    this.#record(check, result.type === 'reserved' ? result.answer : result)
    if ('id' in result) this.#counters.countAdjustment('reserve', result.answer.rule)
    return result
  }

  async settle(id: string, cost: number): Promise<Settled<RuleAnswer> | Unsettled | Rejection> {
    const outcome = await this.#reservations.settle(id, cost, (reservation, limits) =>
      this.#evaluator.presentLimits(reservation, limits),
    )
    if (outcome.type !== 'settled') return outcome
    const settled = await this.#evaluator.describeSettled(outcome)
    if (!settled.again) this.#counters.countAdjustment('settle', settled.answer.rule)
    return settled
  }

  /** The state of a key, for the node's own use. It takes no tokens, and does not count as a check. */
  peek(check: RuleCheck): RuleCheckResult | Promise<RuleAnswer> {
    return this.#evaluator.check({ ...check, cost: 0 })
  }

  /** Returns the rejection that `check` would return now. Decides and counts nothing. */
  validate(check: RuleCheck): Rejection | undefined {
    return this.#evaluator.validate(check)
  }

  /** The evaluator for the rules in force. */
  get #evaluator(): RuleEvaluator {
    const { book } = this.#driver
    if (this.#lastEvaluator.book !== book) this.#lastEvaluator = this.#createEvaluator(book)
    return this.#lastEvaluator
  }

  #createEvaluator(book: RuleBook): RuleEvaluator {
    const driver = this.#driver
    return new RuleEvaluator({
      book,
      nodeName: driver.name,
      nowMs: () => driver.timeMs(),
      backend: withSlotRetries(driver),
      resets: this.#resets,
      validate: (request) => driver.core.validate(request),
      areRulesDiffering: () => driver.core.replica.peerMetadata.areRulesDiffering,
    })
  }

  #checkAll(
    startMs: number,
    inputs: readonly CheckInput[],
  ): RuleCheckResult[] | Promise<RuleCheckResult[]> {
    const results = inputs.map((input) => this.#shedOrDecide(input))
    if (results.some((result) => result instanceof Promise)) {
      return Promise.all(results).then((all) => this.#finishAll('forwarded', startMs, inputs, all))
    }
    return this.#finishAll('local', startMs, inputs, results as RuleCheckResult[])
  }

  #findRejections(checks: readonly RuleCheck[]): IndexedRejection[] {
    const rejections: IndexedRejection[] = []
    for (let index = 0; index < checks.length; index++) {
      const rejection = this.validate(checks[index] as RuleCheck)
      if (rejection === undefined) continue
      rejections.push({ index, rejection })
      // An unknown rule or invalid cost is the same for every key, so it is reported once.
      if (rejection.code !== 'invalid_key') break
    }
    return rejections
  }

  #shedOrDecide(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    const tracing = this.#tracing
    if (tracing === undefined)
      return this.#isShed(input) ? OVERLOADED_REJECTION : this.#decide(input)
    return tracing.traceCheck(
      () => (this.#isShed(input) ? OVERLOADED_REJECTION : this.#decide(input)),
      subjectOf(input).traceparent,
    )
  }

  /**
   * Listeners have already rejected what they could by its headers. So a check without a low
   * priority passes here, unless its rules have a priority.
   */
  #isShed(input: CheckInput): boolean {
    const shedding = this.#shedding
    if (shedding?.active !== true) return false
    const isLow = subjectOf(input).priority === 'low'
    const priority = isLow ? 'low' : priorityByRules(this.#driver.book, input)
    return priority !== 'high' && shedding.rejects(priority)
  }

  #decide(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    return 'facts' in input
      ? this.#evaluator.checkRequest(input.facts, input.cost)
      : this.#evaluator.check(input)
  }

  #runItem(item: CallItem): CallItemResult | Promise<RuleCheckResult> {
    if (isCheck(item)) return this.#decide(item)
    return item?.refunds.map((refund) => this.adjust('refund', refund))[0]
  }

  #traced<Now extends CheckResult, Later extends CheckResult>(
    decide: () => Now | Promise<Later>,
    traceparent: string | undefined,
  ): Now | Promise<Later> {
    return this.#tracing === undefined ? decide() : this.#tracing.traceCheck(decide, traceparent)
  }

  #finish(
    path: DecisionPath,
    startMs: number,
    input: CheckInput,
    result: RuleCheckResult,
  ): RuleCheckResult {
    const seconds = secondsSince(startMs)
    this.#counters.observeLatency(this.#record(input, result), path, seconds)
    return result
  }

  #finishAll(
    path: DecisionPath,
    startMs: number,
    inputs: readonly CheckInput[],
    results: RuleCheckResult[],
  ): RuleCheckResult[] {
    const seconds = secondsSince(startMs)
    const strategies = inputs.map((input, at) =>
      this.#record(input, results[at] as RuleCheckResult),
    )
    this.#counters.observeLatency(commonStrategy(strategies), path, seconds)
    return results
  }

  /** Counts one check and shows it to the observer. Returns the strategy that decided it. */
  #record(input: CheckInput, result: RuleCheckResult): Strategy {
    if (result.type === 'answer') {
      this.#observer?.observe(result, subjectOf(input), input.cost ?? this.#costOfRule(result))
      return this.#counters.countAnswer(result)
    }
    // The shedding has counted it, like requests that are rejected unread.
    if (result.code === 'overloaded') return 'none'
    return this.#counters.countRejection('facts' in input ? '' : input.rule)
  }

  /** Undefined if the answer itself names its rules, and so their costs. */
  #costOfRule({ matched, each, rule }: RuleAnswer): number | undefined {
    return (matched ?? each) === undefined ? this.#driver.book.simpleCost(rule) : undefined
  }

  #recordItem(
    item: CallItem,
    result: CallItemResult,
    { isShadow, isUndone }: CallOutcome<unknown>,
  ): Strategy {
    if (result === undefined) return this.#counters.countUnlimited()
    if (!isCheck(item)) return 'none'
    if (result.type === 'rejected') return this.#record(item, result)
    if (!result.allowed) return this.#record(item, isShadow ? inShadowMode(result) : result)
    // The key has used nothing, so operators do not see it.
    const hasUsedNothing = isUndone && result.reason !== 'shadow'
    return hasUsedNothing ? this.#counters.countAnswer(result) : this.#record(item, result)
  }
}

/** Labels of the adjustments: the names of their HTTP routes. */
const LABELS: Readonly<Record<Adjustment, AdjustmentLabel>> = {
  refund: 'refund',
  undo: 'refund',
  penalise: 'penalty',
  reset: 'reset',
}

function isCheck(item: CallItem): item is CheckInput {
  return item !== undefined && !('refunds' in item)
}

/** Turns a refusal into a shadow answer, and also the refusals of its single rules. */
function inShadowMode(answer: RuleAnswer): RuleAnswer {
  if (answer.allowed) return answer
  const shadowed = applyShadowMode(answer)
  return answer.each === undefined ? shadowed : { ...shadowed, each: answer.each.map(inShadowMode) }
}

/** What says the priority and the trace of a check. */
function subjectOf(input: CheckInput): ConfiguredCheck | RequestFacts {
  return 'facts' in input ? input.facts : input
}

function commonStrategy(strategies: readonly Strategy[]): RequestStrategy {
  const [first = 'none'] = strategies
  return strategies.every((strategy) => strategy === first) ? first : 'mixed'
}

function secondsSince(startMs: number): number {
  return (performance.now() - startMs) / 1_000
}
