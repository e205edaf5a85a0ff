import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'
import { NOW_MS } from '../../support/core/limiters.ts'

/** The limits of a key. Undefined: those of its rule. */
type Limits = readonly LimitPolicy[] | undefined

export function stateFor(limiter: Limiter, limits?: Limits): RuleState {
  const state = limits === undefined ? limiter.rule('rule') : limiter.ruleWithLimits('rule', limits)
  if (state === undefined) throw new Error('no such limits')
  return state
}

/** Takes tokens of a key with these limits. Returns what remains, or -1 for a refusal. */
export function take(limiter: Limiter, limits: Limits, cost: number, atMs = NOW_MS, key = 'key') {
  const state = stateFor(limiter, limits)
  const decision = state.decide(state.hash(key), cost, atMs)
  return decision.type === 'allowed' ? decision.remaining : -1
}
