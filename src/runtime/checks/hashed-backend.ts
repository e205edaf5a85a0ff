import type { Adjustment, Answer, HashedCheckRequest, Rejection } from '../../core/limiter/check.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import type { Rule } from '../../core/limiter/policy.ts'
import type { Driver } from '../driver.ts'

/** Checks and adjusts keys that are given by their hashes, under all rules of the core. */
export interface HashedLimiterBackend {
  rule(name: string): Rule | undefined
  /** The name of a rule together with these limits. */
  nameWith(rule: string, limits: Rule['limits']): string | undefined
  hash(rule: string, key: string): KeyHash | undefined
  execute(
    action: Adjustment | 'check',
    request: HashedCheckRequest,
  ): Answer | Rejection | Promise<Answer>
  nowMs(): number
}

export function createHashedBackend(driver: Driver): HashedLimiterBackend {
  const { limiter } = driver.core
  return {
    rule: (name) => limiter.rule(name)?.rule,
    nameWith: (rule, limits) => limiter.ruleWithLimits(rule, limits)?.rule.name,
    hash: (rule, key) => limiter.rule(rule)?.hash(key),
    execute: (action, request) => driver.execute(action, request),
    nowMs: () => driver.timeMs(),
  }
}
