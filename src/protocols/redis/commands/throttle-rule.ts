import type { RuleBook } from '../../../rules/book/rule-book.ts'

/** Why there is no rule for the keys of Redis clients, and how to fix it. */
export interface NoThrottleRule {
  readonly error: string
}

/**
 * Finds the rule that counts the keys of Redis clients. Their commands contain the limits of the
 * key, so the rule must accept them. Without a name, it is the only one that does.
 */
export function findThrottleRule(
  { definitions }: Pick<RuleBook, 'definitions'>,
  name: string | undefined,
): string | NoThrottleRule {
  const accepting = definitions.filter((rule) => rule.limitsFromRequest !== undefined)
  if (name !== undefined) {
    if (accepting.some((rule) => rule.name === name)) return name
    return definitions.some((rule) => rule.name === name)
      ? { error: `rule "${name}" accepts no limits: set limits_from_request: true in it` }
      : { error: `there is no rule "${name}": add it with limits_from_request: true` }
  }
  const [only, ...others] = accepting
  if (only === undefined) {
    return { error: 'no rule accepts limits: set limits_from_request: true in one' }
  }
  if (others.length === 0) return only.name
  const names = accepting.slice(0, NAMES_LISTED_MAX).map((rule) => rule.name)
  return { error: `several rules accept limits (${names.join(', ')}): choose one (--redis-rule)` }
}

const NAMES_LISTED_MAX = 5

/**
 * `ruleName`: the rule for the keys of Redis clients. Without a name, the only one that is possible.
 *
 * @throws Error if there is none
 */
export function assertThrottleRule(book: RuleBook, ruleName: string | null | undefined): void {
  const rule = findThrottleRule(book, ruleName ?? undefined)
  if (typeof rule !== 'string') throw new Error(`Redis clients: ${rule.error}`)
}
