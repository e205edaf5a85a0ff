import type { Adjustment } from '../../core/limiter/check.ts'
import type { RuleCheck, RuleCheckResult } from '../../rules/evaluation/rule-answer.ts'
import { addressOfNetwork, countedNetwork } from '../../rules/matching/ip-address.ts'

/**
 * Middleware counts the address `192.0.2.3` as `192.0.2.3/32`, and other programs count it as it is. So
 * an adjustment of an address changes both keys. Undefined if there is no second key.
 */
export function secondKeyOf(action: Adjustment, { key, cost }: RuleCheck): string | undefined {
  if (typeof key !== 'string') return undefined
  if (action === 'reset') return countedNetwork(key) ?? addressOfNetwork(key)
  return cost === 0 ? undefined : countedNetwork(key)
}

/** The state of the key that has less room. Limits that were set for the named key have precedence. */
export function stricterOf(named: RuleCheckResult, second: RuleCheckResult): RuleCheckResult {
  if (named.type === 'rejected' || second.type === 'rejected') return named
  return named.matched?.override === undefined && second.remaining < named.remaining
    ? second
    : named
}
