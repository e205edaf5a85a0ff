import type { RuleBook } from '../../../src/rules/book/rule-book.ts'

/** The rules that a node enforces. Its public type does not show them. */
export function bookOf(node: { readonly name: string }): RuleBook {
  return (node as typeof node & { readonly book: RuleBook }).book
}
