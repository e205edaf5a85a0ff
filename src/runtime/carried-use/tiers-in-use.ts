import type { Node } from '../../core/node/node.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import { findKey, hasCounts, type KeyInCounter, lacksUse, type Target } from './raise-use.ts'

/** Where a key is counted: in one counter, or in one for each tier. */
export function targetsOf(book: RuleBook, rule: string, key: string, nowMs: number): Target[] {
  return book.inEachTier(rule, key, nowMs).flatMap(({ counter, limits }) => {
    return counter === undefined ? [] : [{ rule: counter, key, limits }]
  })
}

/** Only a request names the tier of a key. Nodes know it by its counts there, also after a reset. */
export function tiersInUse(node: Node, tiers: readonly Target[]): Target[] {
  return tiers.filter(({ rule, key }) => {
    const counted = findKey(node, rule, key)
    return counted !== undefined && hasCounts(counted)
  })
}

/** Leaves out the tiers that a key has entered after another one has got the use of the `sources`. */
export function tiersToRaise(
  node: Node,
  tiers: readonly Target[],
  sources: readonly KeyInCounter[],
  nowMs: number,
): Target[] {
  const counted = tiers.flatMap(({ rule, key }) => findKey(node, rule, key) ?? [])
  return tiers.filter((tier) => lacksUse(node, tier, counted, sources, nowMs))
}
