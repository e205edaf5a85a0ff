import { defaultAlgorithm } from '../../control/managed/limit-index.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { isTiered, type RuleDefinition, type TierDefinition } from '../../rules/definition.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import { foldSelector } from '../../rules/matching/selector.ts'
import { writtenLimits } from '../../rules/render-limit.ts'
import { type AskedNode, findTiersOfKey } from './tiers-of-key.ts'

/** The limits that a change would replace, as a rules file has them: without grants, and below a block. */
export interface PresentLimits {
  /** Absent if they depend on a tier that is not known. */
  readonly limits?: LimitsInput | undefined
  /** Whether an override or a change at run time gives them to the key. */
  readonly isOwn?: true
  readonly billing_day?: string | undefined
  /** If the key has the limits of its tier: all tiers, and the key's if it is known. */
  readonly tiers?: readonly { readonly tier: string; readonly limits: LimitsInput }[]
  readonly tier?: string | undefined
}

export function presentLimitsOfRule(book: RuleBook, rule: string): PresentLimits {
  const definition = book.definitions.find(({ name }) => name === rule)
  return { limits: written(book, definition) }
}

export function presentLimitsOfTier(book: RuleBook, tier: string): PresentLimits {
  const wanted = foldSelector(tier)
  const definition = book.definition.tiers.find(({ name }) => name === wanted)
  return { limits: written(book, definition) }
}

/** `tier`: default: that of the key's checks, if it has tokens in use. */
export async function presentLimitsOfKey(
  node: AskedNode & { readonly status: { readonly nowMs: number } },
  { rule, key, tier }: { readonly rule: string; readonly key: string; readonly tier?: string },
): Promise<PresentLimits> {
  const { book, nowMs } = node.status
  const belowBlock = { skipsBlocks: true }
  const { override } = book.named(rule, key, () => undefined, nowMs, undefined, belowBlock) ?? {}
  if (override !== undefined)
    return { limits: written(book, override), isOwn: true, billing_day: override.billingDay }
  const tiers = book.possibleTiers(rule).map((name) => {
    return { tier: name, limits: presentLimitsOfTier(book, name).limits ?? [] }
  })
  if (tier === undefined) {
    const ofRequests = (await node.checks.lastLimits.find(rule, key))?.limits
    if (ofRequests !== undefined) return { limits: ofRequests }
  }
  if (tiers.length === 0) return presentLimitsOfRule(book, rule)
  const name = tier === undefined ? await knownTier(node, rule, key) : foldSelector(tier)
  return { ...tiers.find((one) => one.tier === name), tiers }
}

async function knownTier(node: AskedNode, rule: string, key: string): Promise<string | undefined> {
  const { tiers, isKnown } = await findTiersOfKey(node, { rule, key })
  return isKnown && tiers.length === 1 ? tiers[0]?.tier : undefined
}

function written(
  book: RuleBook,
  plan: Pick<RuleDefinition | TierDefinition, 'limits' | 'zeroQuota'> | undefined,
): LimitsInput | undefined {
  const limits = plan?.zeroQuota ?? plan?.limits
  if (limits === undefined || isTiered(limits)) return undefined
  return writtenLimits(limits, defaultAlgorithm(book)) as LimitsInput
}
