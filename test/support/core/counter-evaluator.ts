import type { Adjustment, CheckRequest } from '../../../src/core/limiter/check.ts'
import type { Matched } from '../../../src/rules/book/find-limits.ts'
import type { Consequence } from '../../../src/rules/definition.ts'
import type { LimiterBackend } from '../../../src/rules/evaluation/backend.ts'
import type { ResetCounter } from '../../../src/rules/evaluation/deny-actions.ts'
import type { RuleCheckResult } from '../../../src/rules/evaluation/rule-answer.ts'
import type { CountedCheck } from '../../../src/rules/evaluation/steps.ts'
import { onlyResult, VerdictMaker } from '../../../src/rules/evaluation/verdict-maker.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'

/** The evaluator in front of a backend of the test, for checks of one counter. */
export class CounterEvaluator {
  readonly #verdicts: VerdictMaker

  constructor(
    backend: LimiterBackend,
    consequences: ReadonlyMap<string, Consequence>,
    resets?: ResetCounter,
  ) {
    const book = { consequences, coreRules: [], regionCounters: new Map() }
    this.#verdicts = new VerdictMaker({
      book,
      backend,
      resets,
      validate: () => undefined,
      nowMs: () => 0,
    })
  }

  check(request: CheckRequest): RuleCheckResult | Promise<RuleCheckResult> {
    const verdict = this.#verdicts.decide([{ checks: [counted(request)] }])
    return verdict instanceof Promise ? verdict.then(onlyResult) : onlyResult(verdict)
  }

  adjust(action: Adjustment, request: CheckRequest): RuleCheckResult | Promise<RuleCheckResult> {
    return this.#verdicts.adjust(action, counted(request))
  }
}

function counted(request: CheckRequest): CountedCheck {
  const book = parseRulesValue([{ name: request.rule, limits: [{ rate: '1/s' }] }])
  const matched = book.named(request.rule, request.key, () => undefined, 0) as Matched
  return { type: 'counted', matched, request }
}
