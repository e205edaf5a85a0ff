import type { Node } from '../../core/node/node.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import {
  findKey,
  hasCounts,
  type KeyInCounter,
  lacksUse,
  lastUseOf,
  type Target,
  takesUse,
} from './raise-use.ts'

/** Where a key is counted: in one counter, or in one for each tier. */
export function targetsOf(book: RuleBook, rule: string, key: string, nowMs: number): Target[] {
  return book.inEachTier(rule, key, nowMs).flatMap(({ counter, limits }) => {
    return counter === undefined ? [] : [{ rule: counter, key, limits }]
  })
}

/**
 * Only a request names the tier of a key. Nodes know it by its counts there, also after a reset. A tier
 * with only permits is left out, so that the use waits for one that can count it.
 */
export function tiersInUse(node: Node, tiers: readonly Target[]): Target[] {
  return tiers.filter((tier) => {
    const counted = findKey(node, tier.rule, tier.key)
    return counted !== undefined && hasCounts(counted) && takesUse(node, tier)
  })
}

/** Leaves out the tiers that a key has entered after another one has got the use of the `sources`. */
export function tiersToRaise(
  node: Node,
  tiers: readonly Target[],
  sources: readonly KeyInCounter[],
  nowMs: number,
): readonly Target[] {
  if (tiers.length === 1) return tiers
  const counted = keysIn(node, tiers)
  return tiers.filter((tier) => lacksUse(node, tier, counted, sources, nowMs))
}

/** Whether the key was used in one of the `tiers` after its last use in the `sources`. */
export function usedLater(
  node: Node,
  tiers: readonly Target[],
  sources: readonly KeyInCounter[],
  nowMs: number,
): boolean {
  return lastUseOf(keysIn(node, tiers), nowMs) > lastUseOf(sources, nowMs)
}

function keysIn(node: Node, tiers: readonly Target[]): readonly KeyInCounter[] {
  return tiers.flatMap(({ rule, key }) => findKey(node, rule, key) ?? [])
}
