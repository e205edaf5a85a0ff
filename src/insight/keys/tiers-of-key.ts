import type { RuleAnswer, RuleCheck } from '../../rules/evaluation/rule-answer.ts'
import type { KeyUsage } from '../../rules/evaluation/usage.ts'
import type { Checks } from '../../runtime/checks/checks.ts'
import { type ExplainableNode, explain, type TierOfKey } from './explanation.ts'

interface AskedNode {
  readonly checks: Pick<Checks, 'peek' | 'usage' | 'awaitsTier' | 'lastTiers'>
  readonly status: ExplainableNode
}

/**
 * The tiers in which a key has tokens in use, the one with the fewest left first. An operator often
 * knows only the key of a customer. Empty if the check names its tier, or if the key has none.
 *
 * If its use has no tier yet, no tier has refused it. Then only the one with the most left is assumed.
 * If the tiers count together, that of its last check is assumed.
 *
 * It asks the owner in each tier, because in a large cluster this node lacks most counts.
 */
export async function findTiersOfKey(node: AskedNode, check: RuleCheck): Promise<TierOfKey[]> {
  const possible = node.status.book.possibleTiers(check.rule, check.descriptor)
  const last =
    possible.length === 0 ? undefined : await node.checks.lastTiers.find(check.rule, check.key)
  const found = await Promise.all(
    (last === undefined ? possible : [last]).map(async (tier): Promise<TierOfKey[]> => {
      const answer = await node.checks.peek({ ...check, tier })
      if (answer.type === 'rejected' || answer.matched?.tier !== tier) return []
      const { limit, used } = answer
      const remaining = used === undefined ? answer.remaining : Math.max(0, limit - used)
      if (node.checks.awaitsTier(answer)) return [{ tier, limit, remaining, assumed: true }]
      if (!isInUse(node.status, check, answer)) return []
      return [{ tier, limit, remaining, ...(last !== undefined && { assumed: true }) }]
    }),
  )
  const tiers = found.flat().sort((a, b) => a.remaining - b.remaining || a.limit - b.limit)
  const counted = tiers.filter(({ assumed }) => !assumed)
  return counted.length > 0 ? counted : tiers.slice(-1)
}

/** The usage of a key for operators, who know only its text. */
export interface PresentUsage extends KeyUsage {
  /** Whether the key may have another tier than the one whose limits are shown. */
  readonly isTierAssumed?: true
}

/** `tiers`: see `findTiersOfKey`. Undefined if the key is not valid. */
export async function findPresentUsage(
  { checks }: AskedNode,
  { rule, key }: RuleCheck,
  [first]: readonly TierOfKey[],
): Promise<PresentUsage | undefined> {
  const read = await checks.usage({ rule, keys: [key], tier: first?.tier })
  const [usage] = 'code' in read ? [] : read
  const isAssumed = usage?.tier !== undefined && (first === undefined || first.assumed)
  return usage && { ...usage, ...(isAssumed && { isTierAssumed: true }) }
}

/** Whether the key of a check with cost 0 has tokens in use. */
export function isInUse(node: ExplainableNode, check: RuleCheck, answer: RuleAnswer): boolean {
  const isOwnerAhead = answer.resetMs > 0 && answer.matched?.rule.blockMs === undefined
  return explain(node, check, answer).rules.some(({ limits }) => {
    return limits.some(({ inUse }) => inUse > 0 || isOwnerAhead)
  })
}
