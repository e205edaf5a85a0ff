import type { Answer, Consistency } from '../../core/limiter/check.ts'
import { regionCounterName } from '../book/counter-name.ts'
import type { Matched } from '../book/find-limits.ts'
import type { CounterResult } from './backend.ts'
import type { RuleAnswer, RuleCheckResult } from './rule-answer.ts'
import { toUsage } from './usage.ts'

// Answers are copied with `Object.assign`: an object literal with a spread and more properties takes
// V8 some microseconds.

/**
 * One answer for several steps. Its numbers are those of the refusal with the longest wait. If all
 * steps allow, they are those of the step with the fewest tokens, with the longest delay of all. It is
 * only as exact as the least exact step. If all are equally exact, `decider` says who has decided;
 * default: the step that gives the numbers.
 */
export function strictest<One extends Answer | RuleAnswer>(
  answers: readonly One[],
  decider?: One,
): One {
  const [first] = answers
  if (first === undefined) throw new RangeError('a check has no step')
  if (answers.length === 1) return first
  const chosen = answers.reduce((a, b) => (isStricter(b, a) ? b : a))
  const leastExact = answers.reduce((a, b) => (isLessExact(b, a) ? b : a), decider ?? chosen)
  const { consistency, overshootBound, weight } = leastExact
  // `at_once` says that the numbers are estimates, and never describes a refusal.
  const { decidedBy, owner } = consistency === 'bounded' ? (decider ?? chosen) : leastExact
  const delays = answers.flatMap(({ delayMs }) => delayMs ?? [])
  const delayMs = chosen.allowed && delays.length > 0 ? Math.max(...delays) : undefined
  const adapt = chosen.adapt ?? answers.find((answer) => answer.adapt !== undefined)?.adapt
  const others = { decidedBy, consistency, overshootBound, weight, owner, delayMs, adapt }
  return withPermitOf(answers, Object.assign({}, chosen, others))
}

/** Changes `combined`: it has a permit if it is allowed and one of its steps has one. */
function withPermitOf<One extends Answer | RuleAnswer>(steps: readonly One[], combined: One): One {
  if (!steps.some(({ permit }) => permit)) return combined
  return Object.assign(combined, { permit: combined.allowed || undefined })
}

function isStricter(a: Answer | RuleAnswer, b: Answer | RuleAnswer): boolean {
  if (a.allowed !== b.allowed) return b.allowed
  if (a.allowed) return a.remaining < b.remaining
  // Waiting does not help a request without a key.
  if (b.reason === 'key_missing') return false
  return a.reason === 'key_missing' || a.retryAfterMs > b.retryAfterMs
}

const INEXACTNESS: Readonly<Record<Consistency, number>> = {
  exact: 0,
  bounded: 1,
  degraded: 2,
  partitioned: 3,
}

function isLessExact(a: Answer | RuleAnswer, b: Answer | RuleAnswer): boolean {
  const difference = INEXACTNESS[a.consistency] - INEXACTNESS[b.consistency]
  return difference === 0 ? a.overshootBound > b.overshootBound : difference > 0
}

/**
 * The answer to a check under several rules. Rules in shadow mode give its numbers only if there is no
 * other rule. If one of them would have refused an allowed check, `rule` and `reason` say so.
 */
export function combineRules(each: readonly RuleAnswer[]): RuleAnswer {
  const answer = enforcedAnswer(each)
  const shadow = answer.allowed ? each.find(({ reason }) => reason === 'shadow') : undefined
  const combined = withPermitOf(each, Object.assign({}, answer, { each }))
  if (answer.usage !== undefined) {
    const isComplete = each.every(({ usage }) => usage !== undefined)
    Object.assign(combined, {
      usage: isComplete ? each.flatMap(({ usage }) => usage ?? []) : undefined,
    })
  }
  if (shadow === undefined) return combined
  const { rule, reason, shadowed } = shadow
  return Object.assign(combined, { rule, reason, shadowed })
}

/** What the rules that are not in shadow mode answer together. */
export function enforcedAnswer(each: readonly RuleAnswer[]): RuleAnswer {
  const enforced = each.filter(({ reason, matched }) => {
    return reason !== 'shadow' && matched?.rule.mode !== 'shadow'
  })
  if (enforced.length > 0) return strictest(enforced)
  return each.find(({ reason }) => reason === 'shadow') ?? strictest(each)
}

/** Converts the result of a counter to that of the rule in the rules file. */
export function toRuleAnswer(result: CounterResult, matched: Matched): RuleCheckResult {
  const { name, mode, regionLimits } = matched.rule
  if (result.type === 'rejected') {
    const counters = [matched.counter, ...(regionLimits ? [regionCounterName(name)] : [])]
    const detail = counters.reduce<string>(
      (text, one) => text.replaceAll(`"${one}"`, `"${name}"`),
      result.detail,
    )
    return { ...result, detail }
  }
  // Changes `result` itself, which has no other reader. A copy takes V8 as long as the check itself.
  const isOfRegion = regionLimits !== undefined && result.rule === regionCounterName(name)
  const counted = isOfRegion
    ? { ...matched, counter: result.rule, limits: undefined, everywhere: matched }
    : matched
  const answer: RuleAnswer = Object.assign(result, { rule: name, matched: counted })
  if (result.limitStates) Object.assign(answer, { usage: toUsage(result.limitStates, matched) })
  if (mode !== 'shadow') return answer
  if (!result.allowed) return applyShadowMode(answer)
  // A rule in shadow mode must not delay the request, neither by a slot nor by a leaky bucket.
  return answer.delayMs === undefined ? answer : { ...answer, delayMs: undefined }
}

/** Allows a request that a rule in shadow mode has refused. */
export function applyShadowMode(refusal: RuleAnswer): RuleAnswer {
  const { reason } = refusal
  return { ...refusal, allowed: true, reason: 'shadow', shadowed: reason, retryAfterMs: 0 }
}
