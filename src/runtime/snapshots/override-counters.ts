import type { Limiter } from '../../core/limiter/limiter.ts'
import { withInternalRules } from '../../core/limiter/settlement.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Matched } from '../../rules/find-limits.ts'
import type { RuleBook } from '../../rules/rule-book.ts'

/**
 * Calls `load`, which merges a snapshot. Release 0.1.0 stored each override under its own counter,
 * so these counters exist during the load, and their keys then move to the present counters.
 * `isFirstNode`: no other node can have newer counts, so this node moves the tokens of buckets, as
 * an owner does. Nodes store only hashes, so keys that match a network or pattern do not move.
 */
export async function loadCountsOfOverrides(
  limiter: Limiter,
  book: RuleBook,
  { nowMs, isFirstNode }: { readonly nowMs: () => number; readonly isFirstNode: boolean },
  load: () => Promise<void>,
): Promise<void> {
  const former = book.withOverridesAsRules(true)
  if (former === book) return load()
  const rules = withInternalRules(book.coreRules)
  const names = new Set(rules.map(({ name }) => name))
  const overrides = former.coreRules.filter(({ name }) => !names.has(name))
  limiter.changeRules([...rules, ...overrides], nowMs())
  await load()
  const atMs = nowMs()
  for (const { rule, key } of keysWithOtherRule(former, book, atMs)) {
    const before = findState(limiter, former, rule, key, atMs)
    const after = findState(limiter, book, rule, key, atMs)
    if (before !== undefined && before !== after) after?.inheritKey(before, key, isFirstNode, atMs)
  }
  limiter.changeRules(rules, atMs)
}

/** The keys with an override that have a different counter in `book` than in `previous`. */
function keysWithOtherRule(
  previous: RuleBook,
  book: RuleBook,
  nowMs: number,
): readonly { readonly rule: string; readonly key: string }[] {
  return previous.overriddenKeys.filter(({ rule, key }) => {
    const next = findMatch(book, rule, key, nowMs)
    const isOther = next?.counter !== findMatch(previous, rule, key, nowMs)?.counter
    return next?.override !== undefined && isOther
  })
}

function findMatch(book: RuleBook, rule: string, key: string, nowMs: number): Matched | undefined {
  return book.named(rule, key, () => undefined, nowMs)
}

function findState(
  limiter: Limiter,
  book: RuleBook,
  rule: string,
  key: string,
  nowMs: number,
): RuleState | undefined {
  const { counter, limits } = findMatch(book, rule, key, nowMs) ?? {}
  if (counter === undefined) return undefined
  return limits === undefined ? limiter.rule(counter) : limiter.ruleWithLimits(counter, limits)
}
