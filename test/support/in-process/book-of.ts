import type { RuleBook } from '../../../src/rules/book/rule-book.ts'
import type { RunningNode } from '../../../src/runtime/node-api.ts'

/** The rules that a node enforces. Its public type does not show them. */
export function bookOf(node: RunningNode): RuleBook {
  return (node as RunningNode & { readonly book: RuleBook }).book
}
