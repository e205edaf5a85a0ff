import type { RuleBook } from '../book/rule-book.ts'
import type { RequestFacts } from '../matching/request-facts.ts'
import { PRIORITIES, type Priority } from '../priority.ts'
import { isJoint, type JointCheck } from './rule-answer.ts'

/** A check that names its rules, or the facts of a request. */
export type RuledCheck = { readonly rule: string } | JointCheck | { readonly facts: RequestFacts }

/** The names of the rules that apply to a check. */
export function ruleNamesOf(book: RuleBook, check: RuledCheck): string[] {
  // The time only determines which limits apply, and not which rules.
  if ('facts' in check) return book.resolve(check.facts, 0).matched.map(({ rule }) => rule.name)
  if (!isJoint(check)) return [check.rule]
  // A program without types can pass any value.
  return Array.isArray(check.all) ? check.all.map((step) => step?.rule) : []
}

/** The rules of a book that limit the priority of their checks. */
const prioritiesOfBooks = new WeakMap<RuleBook, ReadonlyMap<string, Priority>>()

/**
 * The highest priority that the rules of a check allow. If several rules apply to a request, it is
 * the lowest of them.
 */
export function priorityByRules(book: RuleBook, check: RuledCheck): Priority {
  const priorities = prioritiesOf(book)
  if (priorities.size === 0) return 'high'
  const ofRules = ruleNamesOf(book, check).map((name) => priorities.get(name))
  return PRIORITIES.find((priority) => ofRules.includes(priority)) ?? 'high'
}

function prioritiesOf(book: RuleBook): ReadonlyMap<string, Priority> {
  const known = prioritiesOfBooks.get(book)
  if (known !== undefined) return known
  const priorities = new Map<string, Priority>()
  for (const { name, priority } of book.definitions) {
    if (priority !== undefined) priorities.set(name, priority)
  }
  prioritiesOfBooks.set(book, priorities)
  return priorities
}
