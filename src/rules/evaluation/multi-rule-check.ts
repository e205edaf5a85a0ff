import type {
  Adjustment,
  Answer,
  BackendCheck,
  CheckRequest,
  Rejection,
} from '../../core/limiter/check.ts'
import { regionCounterName } from '../counter-name.ts'
import type { Matched } from '../find-limits.ts'
import type { RuleAnswer } from './rule-answer.ts'

export type BackendResult = Answer | Rejection | Promise<Answer>

/** Decides checks whose `rule` is the name of a counter. A node implements it. */
export interface LimiterBackend {
  check(request: BackendCheck): BackendResult
  adjust(action: Adjustment, request: CheckRequest): BackendResult
}

/** Applies `next` to a result. Returns a promise only if one of them is asynchronous. */
export function mapResult(
  result: BackendResult,
  next: (result: Answer | Rejection) => BackendResult,
): BackendResult {
  if (!(result instanceof Promise)) return next(result)
  return result.then((answer) => next(answer) as Answer | Promise<Answer>)
}

/** The check of one of the rules that match a request. */
export type PreparedCheck =
  | { readonly type: 'counted'; readonly matched: Matched; readonly request: CheckRequest }
  /** The answer needs no counting. */
  | { readonly type: 'answered'; readonly answer: RuleAnswer }

export type RuleCheckResult = RuleAnswer | Rejection

/**
 * Checks a request under all its rules. It is allowed if all rules allow it; otherwise it takes
 * tokens from none.
 *
 * All rules are checked in parallel, because their keys may have different owners. If one refuses,
 * the tokens taken from the others are given back. Until then, for about the duration of one check,
 * other requests may be refused because of these tokens. No request is admitted wrongly.
 *
 * The combined answer is the first one that exists:
 *
 * 1. the refusal for a missing key
 * 2. the refusal with the longest `retryAfterMs`
 * 3. the refusal of a rule in shadow mode, which allows the request
 * 4. the allowance with the fewest remaining tokens
 */
export function checkAllRules(
  backend: LimiterBackend,
  checks: readonly PreparedCheck[],
  nowMs: () => number,
): RuleCheckResult | Promise<RuleCheckResult> {
  const askedMs = nowMs()
  const results = checks.map((check) => {
    return check.type === 'answered' ? check.answer : backend.check(check.request)
  })
  if (results.some((result) => result instanceof Promise)) {
    return Promise.all(results).then((resolved) =>
      combineResults(backend, checks, resolved, nowMs() - askedMs),
    )
  }
  return combineResults(backend, checks, results as RuleCheckResult[], 0)
}

function combineResults(
  backend: LimiterBackend,
  checks: readonly PreparedCheck[],
  results: readonly RuleCheckResult[],
  ageMs: number,
): RuleCheckResult {
  const ruleResults = results.map((result, index) => {
    const check = checks[index]
    return check?.type === 'counted' ? toRuleAnswer(result, check.matched, check.request) : result
  })
  const rejection = ruleResults.find((result) => result.type === 'rejected')
  const each = ruleResults.filter((result) => result.type === 'answer')
  const isAllowed = rejection === undefined && each.every(({ allowed }) => allowed)
  if (!isAllowed) undoAdmissions(backend, checks, results, ageMs)
  return rejection ?? combineAnswers(each)
}

/**
 * Gives the tokens of admissions back. `results` come straight from the backend: a refusal in
 * shadow mode is still a refusal there, so it is not mistaken for an admission.
 */
function undoAdmissions(
  backend: LimiterBackend,
  checks: readonly PreparedCheck[],
  results: readonly RuleCheckResult[],
  ageMs: number,
): void {
  for (const [index, check] of checks.entries()) {
    const result = results[index]
    const hasTakenTokens = result?.type === 'answer' && result.allowed
    if (check.type === 'counted' && hasTakenTokens && check.request.cost > 0) {
      // Does not wait for the result: the adjustment is sent before any later check.
      void backend.adjust('undo', { ...check.request, ageMs })
    }
  }
}

function combineAnswers(each: readonly RuleAnswer[]): RuleAnswer {
  const refusals = each.filter(({ allowed }) => !allowed)
  const shadowRefusals = each.filter(({ reason }) => reason === 'shadow')
  const chosen =
    refusals.find(({ reason }) => reason === 'key_missing') ??
    maxBy(refusals, ({ retryAfterMs }) => retryAfterMs) ??
    shadowRefusals[0] ??
    maxBy(each, ({ remaining }) => -remaining)
  if (chosen === undefined) throw new RangeError('a request was checked under no rule')
  // `Object.assign` and no spread: an object literal with a spread and more properties takes V8
  // some microseconds.
  return each.length === 1 ? chosen : Object.assign({}, chosen, { each })
}

function maxBy(
  answers: readonly RuleAnswer[],
  by: (answer: RuleAnswer) => number,
): RuleAnswer | undefined {
  return answers.reduce<RuleAnswer | undefined>((best, answer) => {
    return best === undefined || by(answer) > by(best) ? answer : best
  }, undefined)
}

/** Converts the result of a counter to that of the rule in the rules file. */
export function toRuleAnswer(
  result: Answer | RuleCheckResult,
  matched: Matched,
  request?: CheckRequest,
): RuleCheckResult {
  const { name, mode, regionLimits } = matched.rule
  if (result.type === 'rejected') {
    const counters = [matched.counter, ...(regionLimits ? [regionCounterName(name)] : [])]
    const detail = counters.reduce<string>(
      (text, one) => text.replaceAll(`"${one}"`, `"${name}"`),
      result.detail,
    )
    return { ...result, detail }
  }
  // Changes `result` itself, which has no other reader. A copy takes V8 as long as the check
  // itself.
  const isOfRegion = regionLimits !== undefined && result.rule === regionCounterName(name)
  const counted = isOfRegion
    ? { ...matched, counter: result.rule, limits: undefined, everywhere: matched }
    : matched
  const answer: RuleAnswer = Object.assign(result, { rule: name, matched: counted })
  if (mode !== 'shadow') return answer
  if (!result.allowed) return applyShadowMode(answer)
  // A rule in shadow mode must not delay the request, although its slot is reserved.
  return request?.maxWaitMs === undefined ? answer : { ...answer, delayMs: undefined }
}

/** Allows a request that a rule in shadow mode has refused. */
export function applyShadowMode(refusal: RuleAnswer): RuleAnswer {
  const { reason } = refusal
  return { ...refusal, allowed: true, reason: 'shadow', shadowed: reason, retryAfterMs: 0 }
}
