import { isBlock } from '../../control/managed/blocks.ts'
import { uncovered } from '../../control/managed/later-limits.ts'
import { isOfOneKey } from '../../control/managed/limit-entry.ts'
import { defaultAlgorithm } from '../../control/managed/limit-index.ts'
import type { ManagedLimits } from '../../control/managed/managed-limits.ts'
import { isPattern } from '../../rules/book/override-table.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { isTiered, type RuleDefinition, type TierDefinition } from '../../rules/definition.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import { foldSelector } from '../../rules/matching/selector.ts'
import { writtenLimits } from '../../rules/render-limit.ts'
import { type AskedNode, findTiersOfKey } from './tiers-of-key.ts'

/** The limits that a change would replace, as a rules file has them: without grants, and below a block. */
export interface PresentLimits {
  /** Absent if they depend on a tier that is not known, or with `isUnknown`. */
  readonly limits?: LimitsInput | undefined
  /** The key's checks bring limits, and its owner cannot name them. */
  readonly isUnknown?: true
  readonly billing_day?: string | undefined
  /** When the key's own limits end. */
  readonly expires?: string
  /** With `expires`: the limits that last. Several if they depend on a tier that is not named. */
  readonly lasting?: readonly LimitsInput[]
  /** If the limits are those of a tier: all tiers, and the key's if it is known. */
  readonly tiers?: readonly { readonly tier: string; readonly limits: LimitsInput }[]
  readonly tier?: string | undefined
}

export function presentLimitsOfRule(book: RuleBook, rule: string): PresentLimits {
  const tiers = book.possibleTiers(rule).map((tier) => {
    return { tier, limits: presentLimitsOfTier(book, tier).limits ?? [] }
  })
  if (tiers.length > 0) return { tiers }
  const fixedTier = book.tierOf(rule)
  if (fixedTier !== undefined) return presentLimitsOfTier(book, fixedTier)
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
  node: AskedNode & { readonly status: { readonly nowMs: number }; readonly limits: ManagedLimits },
  { rule, key, tier }: { readonly rule: string; readonly key: string; readonly tier?: string },
): Promise<PresentLimits> {
  const { book, nowMs } = node.status
  const ofRule = presentLimitsOfRule(book, rule)
  const { tiers } = ofRule
  const possible = tiers?.filter((one) => tier === undefined || one.tier === foldSelector(tier))
  const usual = (possible ?? [ofRule]).map(({ limits }) => limits ?? [])
  const covered = isPattern(key) ? belowBlock(node.limits, rule, key) : undefined
  const own = covered ?? ownLimits(book, rule, key, nowMs)
  if (own !== undefined) return own.expires === undefined ? own : { lasting: usual, ...own }
  const requested = tier === undefined ? await node.checks.lastLimits.find(rule, key) : undefined
  if (requested !== undefined)
    return requested.limits === undefined ? { isUnknown: true } : { limits: requested.limits }
  if (tiers === undefined) return ofRule
  const name = tier === undefined ? await knownTier(node, rule, key) : foldSelector(tier)
  return { ...tiers.find((one) => one.tier === name), tiers }
}

function ownLimits(
  book: RuleBook,
  rule: string,
  key: string,
  nowMs: number,
): PresentLimits | undefined {
  const ownAt = (atMs: number) =>
    book.named(rule, key, () => undefined, atMs, undefined, { skipsBlocks: true })?.override
  const own = ownAt(nowMs)
  if (own === undefined) return undefined
  const present = { limits: written(book, own), billing_day: own.billingDay }
  if (own.expiresMs === undefined) return present
  let last: typeof own | undefined = own
  while (last?.expiresMs !== undefined) last = ownAt(last.expiresMs)
  const expires = new Date(own.expiresMs).toISOString()
  return { ...present, expires, ...(last && { lasting: [written(book, last) ?? []] }) }
}

/** The rules have only the block of a pattern, and not the limits that it covers. */
function belowBlock(limits: ManagedLimits, name: string, key: string): PresentLimits | undefined {
  const id = limits.ids.idOf({ kind: 'key', name, key }, limits.rule(name))
  const entry = limits.presentEntry(limits.store.get(id)?.value)
  if (entry === undefined || !isOfOneKey(entry) || !isBlock(entry.limits)) return undefined
  const covered = uncovered(entry, limits.nowMs())
  if (covered === undefined) return undefined
  const { expires, billing_day, afterwards } = covered
  const last = afterwards?.find((one) => one.expires === undefined)
  return {
    limits: covered.limits as LimitsInput,
    billing_day,
    ...(expires !== undefined && { expires }),
    ...(last && { lasting: [last.limits as LimitsInput] }),
  }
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
