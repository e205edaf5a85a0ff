import { quote } from '../../../../base/documents/diagnostic.ts'
import { suggestion } from '../../../../base/documents/suggestion.ts'
import { findUnknownRule, type RuleBook } from '../../../../rules/book/rule-book.ts'
import { foldSelector } from '../../../../rules/matching/selector.ts'
import { parseDuration } from '../../../../rules/values/duration.ts'
import { ProblemError, problem } from '../../../server/problem.ts'
import { optionalText } from '../shared-schemas.ts'

const DAY_MS = 86_400_000

/** The schema of a query parameter that says how far back to read stored usage or events. */
export function storedTime(byDefault: string) {
  return optionalText(`the last 1 m to 30 d, such as 90m or 7d; default ${byDefault}`)
}

/** In milliseconds. @throws ProblemError if the text is not such a time. */
export function parseStoredTime(text: string): number {
  const ms = parseDuration(text) ?? 0
  if (ms >= 60_000 && ms <= 30 * DAY_MS) return ms
  const detail = 'since: write a time from 1m to 30d, such as 90m or 7d'
  throw new ProblemError(problem('invalid_request', detail))
}

/** @throws ProblemError if a query names a rule that does not exist. */
export function assertKnownRule(book: RuleBook, rule: string | undefined): void {
  const unknown = findUnknownRule(book, rule)
  if (unknown !== undefined) throw new ProblemError(problem(unknown.code, unknown.detail))
}

/** @throws ProblemError if a query names a tier that its rule does not have. */
export function assertKnownTier(book: RuleBook, rule: string, tier: string | undefined): void {
  const tiers = book.possibleTiers(rule)
  if (tier === undefined || tiers.includes(foldSelector(tier))) return
  assertKnownRule(book, rule)
  const fix = tiers.length === 0 ? '(it has no tiers: leave it out)' : suggestion(tier, tiers)
  const detail = `tier: rule "${rule}" has no tier ${quote(tier)} ${fix}`
  throw new ProblemError(problem('invalid_request', detail))
}
