import type { Rejection } from '../../core/limiter/check.ts'
import type { RuleCheckResult } from '../../rules/evaluation/multi-rule-check.ts'
import type { RuleCheck } from '../../rules/evaluation/rule-answer.ts'
import type { RequestFacts } from '../../rules/matching/request-facts.ts'
import type {
  CheckCounters,
  DecisionPath,
  RequestStrategy,
  Strategy,
} from '../../telemetry/metrics/check-counters.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { Tracing } from '../../telemetry/tracing/tracing.ts'
import type { RunningNode } from '../node-api.ts'
import type { CheckShedding } from './check-shedding.ts'
import { OVERLOADED_REJECTION } from './check-shedding.ts'

export type { RuleCheckResult } from '../../rules/evaluation/multi-rule-check.ts'

/**
 * Either a check that names its rule and key, or the facts of a request, from which the rules
 * choose.
 */
export type CheckInput =
  | RuleCheck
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
 * The node's checks with their metrics. A check that this node decides itself never passes through
 * a promise. There is a promise only for a single check that waits for another node, or for a batch
 * that contains such a check.
 */
export class Checks {
  readonly #node: RunningNode
  readonly #counters: CheckCounters
  readonly #tracing: Tracing | undefined
  readonly #shedding: CheckShedding | undefined

  /** Without `tracing`, nothing is traced. Without `shedding`, rules have no priority. */
  constructor(node: RunningNode, metrics: Metrics, tracing?: Tracing, shedding?: CheckShedding) {
    this.#node = node
    this.#counters = metrics.checks
    this.#tracing = tracing
    this.#shedding = shedding
  }

  check(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    const startMs = performance.now()
    const result = this.#decide(input)
    if (result instanceof Promise) {
      return result.then((answer) => this.#record('forwarded', startMs, input, answer))
    }
    return this.#record('local', startMs, input, result)
  }

  /** Returns the results in the order of the inputs. */
  checkAll(inputs: readonly CheckInput[]): RuleCheckResult[] | Promise<RuleCheckResult[]> {
    return this.#node.atOnce(() => this.#checkAll(performance.now(), inputs))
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
    return this.#node.atOnce(() => {
      const [first, ...more] = this.#findRejections(checks)
      if (first === undefined) return this.#checkAll(startMs, checks)
      for (const { rule } of checks) this.#counters.countRejection(rule)
      this.#counters.observeLatency('none', 'local', secondsSince(startMs))
      return { type: 'rejected-batch', rejections: [first, ...more] }
    })
  }

  #checkAll(
    startMs: number,
    inputs: readonly CheckInput[],
  ): RuleCheckResult[] | Promise<RuleCheckResult[]> {
    const decisions = inputs.map((input) => this.#decide(input))
    if (decisions.some((decision) => decision instanceof Promise)) {
      return Promise.all(decisions).then((results) =>
        this.#recordAll('forwarded', startMs, inputs, results),
      )
    }
    return this.#recordAll('local', startMs, inputs, decisions as RuleCheckResult[])
  }

  async adjust(action: keyof typeof ADJUSTMENT_LABELS, check: RuleCheck): Promise<RuleCheckResult> {
    const result = await this.#node.adjust(action, check)
    if (result.type === 'answer')
      this.#counters.countAdjustment(ADJUSTMENT_LABELS[action], result.rule)
    return result
  }

  /**
   * Also counts the check that takes the tokens. Does not time it, because it always passes through
   * a promise.
   */
  async reserve(check: RuleCheck, forMs?: number): ReturnType<RunningNode['reserve']> {
    if (this.#isShed(check)) return OVERLOADED_REJECTION
    const result = await this.#node.reserve(check, forMs)
    const answer = result.type === 'reserved' ? result.answer : result
    this.#count(check, answer)
    if ('id' in result) this.#counters.countAdjustment('reserve', result.answer.rule)
    return result
  }

  async settle(id: string, cost: number): ReturnType<RunningNode['settle']> {
    const result = await this.#node.settle(id, cost)
    if (result.type === 'settled' && !result.again) {
      this.#counters.countAdjustment('settle', result.answer.rule)
    }
    return result
  }

  #findRejections(checks: readonly RuleCheck[]): IndexedRejection[] {
    const rejections: IndexedRejection[] = []
    for (let index = 0; index < checks.length; index++) {
      const rejection = this.#node.mistake(checks[index] as RuleCheck)
      if (rejection === undefined) continue
      rejections.push({ index, rejection })
      // An unknown rule or invalid cost is the same for every key, so it is reported once.
      if (rejection.code !== 'invalid_key') break
    }
    return rejections
  }

  #decide(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    return this.#tracing === undefined
      ? this.#ask(input)
      : this.#tracing.traceCheck(() => this.#ask(input))
  }

  #isShed(input: CheckInput): boolean {
    const shedding = this.#shedding
    return shedding?.active === true && shedding.rejectsByRule(this.#node.book, input)
  }

  #ask(input: CheckInput): RuleCheckResult | Promise<RuleCheckResult> {
    if (this.#isShed(input)) return OVERLOADED_REJECTION
    return 'facts' in input
      ? this.#node.checkRequest(input.facts, input.cost)
      : this.#node.check(input)
  }

  #record(
    path: DecisionPath,
    startMs: number,
    input: CheckInput,
    result: RuleCheckResult,
  ): RuleCheckResult {
    const seconds = secondsSince(startMs)
    this.#counters.observeLatency(this.#count(input, result), path, seconds)
    return result
  }

  #recordAll(
    path: DecisionPath,
    startMs: number,
    inputs: readonly CheckInput[],
    results: RuleCheckResult[],
  ): RuleCheckResult[] {
    const seconds = secondsSince(startMs)
    let strategy: RequestStrategy | undefined
    for (const [index, input] of inputs.entries()) {
      const strategyOfCheck = this.#count(input, results[index] as RuleCheckResult)
      strategy = strategy === undefined || strategy === strategyOfCheck ? strategyOfCheck : 'mixed'
    }
    this.#counters.observeLatency(strategy ?? 'none', path, seconds)
    return results
  }

  /** Counts one check and returns the strategy that decided it. */
  #count(input: CheckInput, result: RuleCheckResult): Strategy {
    if (result.type === 'answer') return this.#counters.countAnswer(result)
    // Counted already, like requests that are rejected unread.
    if (result.code === 'overloaded') return 'none'
    return this.#counters.countRejection('facts' in input ? '' : input.rule)
  }
}

/** Labels of the adjustments: the names of their HTTP routes. */
const ADJUSTMENT_LABELS = { refund: 'refund', penalise: 'penalty', reset: 'reset' } as const

function secondsSince(startMs: number): number {
  return (performance.now() - startMs) / 1_000
}
