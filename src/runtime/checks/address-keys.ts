import type { Adjustment } from '../../core/limiter/check.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { RuleCheck, RuleCheckResult } from '../../rules/evaluation/rule-answer.ts'
import { addressOfNetwork, countedNetwork } from '../../rules/matching/ip-address.ts'

/**
 * Middleware counts the address `192.0.2.3` as `192.0.2.3/32`, and other programs count it as it is. So
 * an adjustment of an address changes both keys. Undefined if there is no second key.
 */
export function secondKeyOf(
  book: RuleBook,
  action: Adjustment,
  { rule, key, cost }: RuleCheck,
): string | undefined {
  if (typeof key !== 'string' || (cost === 0 && action !== 'reset')) return undefined
  const second = countedNetwork(key) ?? (action === 'reset' ? addressOfNetwork(key) : undefined)
  return second === book.countedKey(rule, key) ? undefined : second
}

/** The state of the key that has less room. Limits that were set for the named key have precedence. */
export function stricterOf(named: RuleCheckResult, second: RuleCheckResult): RuleCheckResult {
  if (named.type === 'rejected' || second.type === 'rejected') return named
  return named.matched?.override === undefined && second.remaining < named.remaining
    ? second
    : named
}
