import type { Rejection } from '../../core/limiter/check.ts'
import { applyShadowMode } from '../../rules/evaluation/combined-answer.ts'
import { reportToGroups } from '../../rules/evaluation/observed-groups.ts'
import type {
  ConfiguredCheck,
  RuleAnswer,
  RuleCheckResult,
} from '../../rules/evaluation/rule-answer.ts'
import type {
  CheckGroup,
  PreparedCheck,
  Verdict,
  VerdictOptions,
} from '../../rules/evaluation/verdict-maker.ts'
import type {
  CheckCounters,
  DecisionPath,
  Strategy,
} from '../../telemetry/metrics/check-counters.ts'
import type { Tracing } from '../../telemetry/tracing/tracing.ts'
import type { Driver } from '../driver.ts'
import { type CheckRecorder, commonStrategy, secondsSince } from './check-recorder.ts'
import type { CheckInput, RuleEvaluator } from './rule-evaluator.ts'

/**
 * One item of a call: a check, or refunds under all rules of a descriptor. Undefined if no limit
 * applies to the item.
 */
export type CallItem =
  | ({ readonly check: CheckInput } & Pick<CheckGroup, 'countsExcess'>)
  | { readonly refunds: readonly ConfiguredCheck[] }
  | undefined

export interface CallOptions {
  /** See `VerdictOptions`. It gets one value for each item. */
  readonly undoesAll: VerdictOptions['undoesAll']
  /** Whether the call passes even if checks are refused. */
  readonly isShadow: boolean
  /** How long Envoy waits. A refund may take longer, but the check that answers for it may not. */
  readonly timeoutMs?: number | undefined
}

export interface CallVerdict {
  /** One for each item. Undefined if no limit applies to it. */
  readonly results: readonly (RuleCheckResult | undefined)[]
  /** Whether the checks that were allowed have given their tokens back. */
  readonly isUndone: boolean
}

export interface EnvoyCallsDependencies {
  readonly driver: Pick<Driver, 'atOnce' | 'book'>
  readonly counters: CheckCounters
  readonly recorder: CheckRecorder
  readonly tracing: Tracing | undefined
  /** Returns the evaluator for the rules in force. */
  readonly evaluator: () => RuleEvaluator
  /** Whether the node is too busy for the check. */
  readonly isShed: (input: CheckInput) => boolean
  readonly refund: (check: ConfiguredCheck) => RuleCheckResult | Promise<RuleAnswer>
}

/** Decides Envoy's calls. A call has several items, and gets one verdict. */
export class EnvoyCalls {
  readonly #dependencies: EnvoyCallsDependencies

  constructor(dependencies: EnvoyCallsDependencies) {
    this.#dependencies = dependencies
  }

  /** Returns undefined if the node is too busy for one of the items: then none is decided. */
  check(
    items: readonly CallItem[],
    options: CallOptions,
  ): CallVerdict | Promise<CallVerdict> | undefined {
    const { driver, counters, isShed } = this.#dependencies
    const { isShadow } = options
    if (items.some((item) => isCheck(item) && isShed(item.check))) return undefined
    const startMs = performance.now()
    const finish = (path: DecisionPath, verdict: CallVerdict) => {
      const seconds = secondsSince(startMs)
      const strategies = items.map((item, at) => {
        const result = verdict.results[at]
        if (result === undefined) return counters.countUnlimited()
        if (!isCheck(item)) return 'none'
        if (driver.book.hasCanaries) reportToGroups(result, startMs)
        const isUndone = verdict.isUndone && item.countsExcess !== 'always'
        return this.#recordItem(item.check, result, isShadow, isUndone)
      })
      counters.observeLatency(commonStrategy(strategies), path, seconds)
      return verdict
    }
    const verdict = driver.atOnce(() => this.#trace(items, () => this.#decide(items, options)))
    return verdict instanceof Promise
      ? verdict.then((one) => finish('forwarded', one))
      : finish('local', verdict)
  }

  /** Refunds are sent first, so the checks of the same call find their tokens. */
  #decide(
    items: readonly CallItem[],
    { undoesAll, timeoutMs }: CallOptions,
  ): CallVerdict | Promise<CallVerdict> {
    const evaluator = this.#dependencies.evaluator()
    const groups: CheckGroup[] = []
    // For each item, the index of its group, or its result if it needs no verdict.
    const outcomes = items.map((item) => {
      const group = isCheck(item)
        ? evaluator.prepare(item.check)
        : this.#refund(item?.refunds ?? [], timeoutMs)
      if (group === undefined || 'code' in group) return group
      const countsExcess = isCheck(item) ? item.countsExcess : undefined
      return groups.push({ checks: group.checks, countsExcess }) - 1
    })
    const byItem = (refused: readonly boolean[]) => {
      return outcomes.map((one) =>
        typeof one === 'number' ? refused[one] === true : one !== undefined,
      )
    }
    const verdict = evaluator.verdicts.decide(groups, {
      undoesAll: undoesAll && ((refused) => undoesAll(byItem(refused))),
    })
    const combine = ({ results, isUndone }: Verdict) => {
      return {
        results: outcomes.map((one) => (typeof one === 'number' ? results[one] : one)),
        isUndone,
      }
    }
    return verdict instanceof Promise ? verdict.then(combine) : combine(verdict)
  }

  /**
   * Sends the refunds. Returns the check with cost 0 that answers for them. It is a part of the verdict,
   * because a key that still owes tokens refuses the call.
   */
  #refund(
    refunds: readonly ConfiguredCheck[],
    timeoutMs: number | undefined,
  ): CheckGroup | Rejection | undefined {
    const checks: PreparedCheck[] = []
    for (const refund of refunds) {
      const refunded = this.#dependencies.refund(refund)
      if ('code' in refunded) return refunded
      const question = this.#dependencies.evaluator().prepare({ ...refund, cost: 0, timeoutMs })
      if ('code' in question) return question
      checks.push(...question.checks)
    }
    return checks.length === 0 ? undefined : { checks }
  }

  /** Each item gets a span. They are decided together, so their forwards belong to the first span. */
  #trace(
    items: readonly CallItem[],
    decide: () => CallVerdict | Promise<CallVerdict>,
  ): CallVerdict | Promise<CallVerdict> {
    const { tracing } = this.#dependencies
    if (tracing === undefined) return decide()
    let verdict: CallVerdict | Promise<CallVerdict> | undefined
    for (const at of items.keys()) {
      void tracing.traceCheck(() => {
        verdict ??= decide()
        return verdict instanceof Promise
          ? verdict.then(({ results }) => results[at])
          : verdict.results[at]
      }, undefined)
    }
    return verdict ?? decide()
  }

  #recordItem(
    check: CheckInput,
    result: RuleCheckResult,
    isShadow: boolean,
    isUndone: boolean,
  ): Strategy {
    const { recorder, counters } = this.#dependencies
    if (result.type === 'rejected') return recorder.record(check, result)
    if (!result.allowed) return recorder.record(check, isShadow ? inShadowMode(result) : result)
    // The key has used nothing, so operators do not see it.
    const hasUsedNothing = isUndone && result.reason !== 'shadow'
    return hasUsedNothing ? counters.countAnswer(result) : recorder.record(check, result)
  }
}

function isCheck(item: CallItem): item is Extract<CallItem, { check: CheckInput }> {
  return item !== undefined && 'check' in item
}

/** Turns a refusal into a shadow answer, and also the refusals of its single rules. */
function inShadowMode(answer: RuleAnswer): RuleAnswer {
  if (answer.allowed) return answer
  const shadowed = applyShadowMode(answer)
  return answer.each === undefined ? shadowed : { ...shadowed, each: answer.each.map(inShadowMode) }
}
